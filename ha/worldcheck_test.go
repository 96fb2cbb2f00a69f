package ha

import (
	"fmt"
	"slices"
	"strings"
)

func (w *world) assert(ok bool, format string, args ...any) {
	if !ok {
		w.fail(format, args...)
	}
}

// committed checks what a node takes for committed against what others did.
func (w *world) committed(n *testNode, to int) {
	w.assert(to <= n.durable, "I5: %s commits %d, on disk are %d", n.id, to, n.durable)
	if n.serving {
		for _, e := range n.log[:to] {
			if e.id != 0 {
				w.acked[e.id] = true
			}
		}
	}
	if w.lossy {
		return
	}
	common := min(to, len(w.log))
	w.assert(slices.Equal(n.log[:common], w.log[:common]), "%s committed other records than before", n.id)
	if to > len(w.log) {
		w.assert(n.core.role == Primary, "I5: %s, no primary, commits first", n.id)
		w.log = slices.Clone(n.log[:to])
	}
}

// checkServe: whoever opens for clients has every answered write (I6, I8, I10).
func (w *world) checkServe(n *testNode) {
	if w.lossy {
		return
	}
	w.assert(len(n.log) >= len(w.log) && slices.Equal(n.log[:len(w.log)], w.log), "I8: %s serves without committed records", n.id)
	w.assert(n.applied >= index(n.core.primary.end), "I10: %s serves before its log is applied", n.id)
}

// checkCut: no record that a client was told of is given up without a word (I22).
func (w *world) checkCut(n *testNode, from int, lossy bool) {
	for _, e := range n.log[min(from, len(n.log)):] {
		unaware := w.rolledBack // after a rollback, see checkLossRecorded
		w.assert(lossy || unaware || e.id == 0 || !w.acked[e.id], "I22: %s gives up the answered record %d, and keeps nothing of it", n.id, e.id)
	}
}

// checkCounted: of what a standby has acknowledged, that counts which it has on disk, and has
// from this very node (I4).
func (w *world) checkCounted(n *testNode, ev Event) {
	var stream uint64
	switch ev := ev.(type) {
	case helloReceived:
		stream = ev.stream
	case ackReceived:
		i, _ := n.core.find(ev.peer)
		if i < len(n.core.primary.progress) {
			stream = n.core.primary.progress[i].stream
		}
	}
	for _, p := range n.core.primary.progress {
		if p.stream == 0 || p.stream != stream {
			continue
		}
		flush, shown := index(p.flush), w.shown[stream]
		w.assert(flush <= min(len(shown), len(n.log)) && slices.Equal(shown[:flush], n.log[:flush]),
			"I4: %s counts %d records on the disk of %s, which has shown it %d", n.id, flush, p.member.Node, len(shown))
	}
}

// checkClaim: whoever claims a term has the best log of those that have promised it and count,
// which are the ones that commits wait for, and all of them where an operator accepts a loss; or
// all that the last primary has (I9).
func (w *world) checkClaim(n *testNode, next Lease) {
	old := n.core.lease
	if next.Term == old.Term {
		return
	}
	if w.checkOutdatedClaim(n, old, next); old.holds(n.core.me()) {
		return
	}
	w.checkLoss(n, old, next)
	best := Position{}
	for _, r := range n.core.candidate.electors {
		if old.holds(r) && next.Start.Compare(r.Position) >= 0 {
			return
		}
		counts := next.Forced == next.Term || slices.Contains(old.rule().voters, r.Member)
		if counts && r.Position.Compare(best) > 0 {
			best = r.Position
		}
	}
	w.assert(next.Start.Compare(best) >= 0, "I9: %s claims term %d with a log that ends at %v, another one's ends at %v", n.id, next.Term, next.Start, best)
}

// checkLoss: a claim tells when it may lack something that the last primary answered (I22).
func (w *world) checkLoss(n *testNode, old, next Lease) {
	p := w.nodes[old.Holder]
	if p == nil || w.rolledBack || next.Lossy == next.Term || next.Forced == next.Term {
		return
	}
	for i, e := range p.log {
		lacks := e.term == old.Term && w.acked[e.id] && (i >= len(n.log) || n.log[i] != e)
		w.assert(!lacks, "I22: %s claims term %d without record %d that %s answered, and does not say so", n.id, next.Term, e.id, p.id)
	}
}

// checkFailsafe: a primary serves for as long as the store has granted, or every published standby
// has confirmed that it promotes nobody (I16).
func (w *world) checkFailsafe(n *testNode) {
	l, profile := w.store.lease, n.rules.Profile
	asked := n.core.servesUntil() - profile.TTL + profile.Margin
	if l.Term != n.core.primary.term || asked <= w.store.sent {
		return
	}
	for _, m := range l.Members {
		w.assert(w.failsafes[failsafe{m, n.id}] >= asked, "I16: %s goes on without the store, and without the word of %s", n.id, m.Node)
	}
	confirmed := false
	for v, at := range w.failsafes { // who has just been un-published will do
		confirmed = confirmed || v.to == n.id && at >= asked
	}
	w.assert(confirmed, "I16: %s goes on without the store, and without anybody's word", n.id)
}

// checkNode: at most one node may serve at any moment (I11, I12).
func (w *world) checkNode(n *testNode) {
	if w.now >= n.core.servesUntil() {
		return
	}
	for _, name := range w.names {
		o := w.nodes[name]
		both := o != n && o.up && w.now < o.core.servesUntil()
		w.assert(!both, "I11: %s and %s may both serve", n.id, o.id)
	}
	w.checkFailsafe(n)
	// A client that reads now sees every answered write.
	w.assert(!n.serving || w.lossy || index(n.core.commit) >= len(w.log), "I11: %s serves %d of %d committed records", n.id, index(n.core.commit), len(w.log))
}

// checkMembers: a published standby has what was answered, if that was answered
// on the word of so few that this one alone may be promoted (I7).
func (w *world) checkMembers() {
	l := w.store.lease
	if w.lossy || l.Acks == 0 || l.rule().promisesNeeded() != 1 {
		return
	}
	for _, m := range l.rule().voters {
		n := w.nodes[m.Node]
		if n.rules.Incarnation == m.Incarnation && len(l.rule().voters) <= l.Acks {
			w.assert(n.durable >= len(w.log), "I7: %s is published with %d of %d committed records", m.Node, n.durable, len(w.log))
		}
	}
}

func keeps(lossy bool) string {
	if lossy {
		return " and keeps what it loses"
	}
	return ""
}

func (w *world) traceEffect(n *testNode, e Effect) {
	switch e := e.(type) {
	case persist:
		w.trace(n.id, fmt.Sprintf("promises term %d", e.promise.Term))
	case swapLease:
		now, next := w.store.lease, e.lease
		now.Renewal, next.Renewal = 0, 0
		if describe(now) != describe(next) {
			w.trace(n.id, "writes lease "+describe(e.lease))
		}
	case setRole:
		w.trace(n.id, fmt.Sprintf("is %s, term %d", e.role, e.term))
	case serve:
		w.trace(n.id, fmt.Sprintf("serves, term %d", e.term))
	case replyHello:
		if e.verdict == verdictNotPrimary {
			return
		}
		w.trace(n.id, fmt.Sprintf("answers %s's hello: %v at %d", e.peer, e.verdict, index(e.lsn)))
	case truncate:
		w.trace(n.id, fmt.Sprintf("cuts its log to %d%s", index(e.lsn), keeps(e.lossy)))
	case baseBackup:
		w.trace(n.id, "copies "+e.peer+keeps(e.lossy))
	case replyPromise:
		word := "promises"
		if e.refused {
			word = "refuses; promised"
		}
		if e.rewriting {
			word = "is too busy to promise"
		}
		w.trace(n.id, fmt.Sprintf("%s term %d, log at %d/%d", word, e.term, e.elector.Position.LastTerm, index(e.elector.Position.Flush)))
	case failedOver:
		w.trace(n.id, fmt.Sprintf("sees failover %s -> %s, term %d, at %d, planned=%v",
			e.failover.Old, e.failover.New, e.failover.Term, index(e.failover.LSN), e.failover.Planned))
	case report:
		w.trace(n.id, `"`+e.message+`"`)
	case halt:
		w.trace(n.id, "HALTS: "+e.reason)
	case commandRefused:
		w.trace(n.id, "refuses: "+e.reason)
	case drain:
		w.trace(n.id, "drains")
	case resume:
		w.trace(n.id, "resumes")
	case advance:
		if n.core.role == Primary {
			w.trace(n.id, fmt.Sprintf("commits up to %d", index(e.lsn)))
		}
	}
}

func describe(l Lease) string {
	var members []string
	for _, m := range l.Members {
		members = append(members, m.Node)
	}
	s := fmt.Sprintf("term %d, %s, renewal %d, acks %d of [%s]", l.Term, l.Holder, l.Renewal, l.Acks, strings.Join(members, " "))
	if l.Released {
		s += ", released to [" + l.Target + "]"
	}
	return s
}

// String shows what a node thinks.
func (n *testNode) String() string {
	if !n.up {
		return n.id + " is down " + n.halted
	}
	c := n.core
	s := fmt.Sprintf("%s %s promise=%d log=%d durable=%d applied=%d commit=%d safe=%d", n.id, c.role, c.promise.Term,
		len(n.log), n.durable, n.applied, index(c.commit), index(c.safe))
	s += fmt.Sprintf(" lease=%d@%d op=%v busy=%v stuck=%v leader=%q stream=%d ok=%v retry=%v", c.lease.Term, c.rev, c.op != nil,
		c.rewriting, c.stuck, c.standby.leader, c.standby.stream, c.standby.streaming, c.standby.retry)
	for _, p := range c.primary.progress {
		s += fmt.Sprintf(" %s:%d flush=%d", p.member.Node, p.stream, index(p.flush))
	}
	return s
}
