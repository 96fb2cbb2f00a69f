package ha

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/wal"
)

// primaryWith returns the core of n1, primary of a pair with n2 published, and
// the pair's world.
func primaryWith(t *testing.T) (*world, *Core) {
	t.Helper()
	rules := Rules{Mode: SemiSync, Class: SemiSync, Auto: true, Profile: DefaultProfile}
	one, two := rules, rules
	one.Node, one.Bootstrap, two.Node = "n1", true, "n2"
	w := newWorld(one, two)
	w.fail = func(format string, args ...any) { t.Errorf(format, args...) }
	w.start("n1")
	w.start("n2")
	w.quiesce()
	c := w.nodes["n1"].core
	if c.role != Primary || c.lease.Acks != 1 {
		t.Fatalf("n1 is %s, lease %s", c.role, describe(c.lease))
	}
	return w, c
}

// Acks of another term, of a stream that is no more, or of what was never sent
// do not count (I4). Proves F20.
func TestStaleAcks(t *testing.T) {
	w, c := primaryWith(t)
	p := c.primary.progress[0]
	w.write(w.nodes["n1"])
	w.flush(w.nodes["n1"])
	end := lsn(len(w.nodes["n1"].log))
	good := ackReceived{peer: "n2", stream: p.stream, term: c.primary.term, write: end, flush: end}
	commit := c.commit
	for name, change := range map[string]func(*ackReceived){
		"older term":      func(a *ackReceived) { a.term-- },
		"other stream":    func(a *ackReceived) { a.stream += 100 },
		"unknown standby": func(a *ackReceived) { a.peer = "n9" },
	} {
		bad := good
		change(&bad)
		c.Step(w.now, bad)
		if c.commit != commit {
			t.Errorf("%s: the ack counted", name)
		}
	}
	effects := c.Step(w.now, good) // nothing was sent up to end
	if c.commit != commit {
		t.Error("an ack of what was not sent counted")
	}
	dropped := false
	for _, e := range effects {
		if d, ok := e.(drop); ok && d.stream == p.stream {
			dropped = true
		}
	}
	if !dropped {
		t.Error("the stream of a standby that acknowledges too much goes on")
	}
}

// A standby that has just connected does not seem to lack all there is: what it has applied is
// known with its first ack.
func TestConnecting(t *testing.T) {
	w, c := primaryWith(t)
	p := c.primary.progress[0]
	c.Step(w.now, helloReceived{
		peer: "n2", stream: p.stream + 100, term: c.promise.Term, member: p.member, history: c.log.terms, flush: p.flush, end: p.flush, same: true, retained: true,
	})
	p = c.primary.progress[0]
	if state := c.stateOf(p, p.flush, w.now); state != "connecting" || p.applied() != p.flush {
		t.Errorf("before the first ack it is %s and has applied %v, want connecting and %v", state, p.applied(), p.flush)
	}
	c.Step(w.now, ackReceived{peer: "n2", stream: p.stream, term: c.promise.Term, write: p.flush, flush: p.flush, apply: lsn(1)})
	p = c.primary.progress[0]
	if state := c.stateOf(p, p.flush, w.now); state != "streaming" || p.applied() != lsn(1) {
		t.Errorf("after the first ack it is %s and has applied %v, want streaming and %v", state, p.applied(), lsn(1))
	}
}

// A standby whose log cannot be continued has nothing to serve until a copy is in place, also
// while it waits to try again.
func TestCopying(t *testing.T) {
	w, _ := primaryWith(t)
	c := w.nodes["n2"].core
	c.safe = 0
	hello := func(stream uint64, verdict verdict) {
		c.Step(w.now, disconnected{"n1", c.standby.stream})
		c.Step(w.now, connected{"n1", stream})
		c.Step(w.now, helloReplied{peer: "n1", stream: stream, term: c.promise.Term, verdict: verdict})
	}
	expect := func(when string, void bool) {
		t.Helper()
		if c.needsBackup != void {
			t.Errorf("%s: its rows are void: %v, want %v", when, c.needsBackup, void)
		}
	}
	expect("at first", false)
	hello(77, verdictBaseCopy)
	expect("while it copies", true)
	c.Step(w.now, baseBackupDone{peer: "n1", err: errors.New("broken off")})
	expect("after a copy that failed", true)
	hello(78, verdictBaseCopy)
	c.Step(w.now, baseBackupDone{lsn: lsn(5), terms: c.log.terms})
	expect("with the copy", false)
}

// A node that is asked to cut what was committed for good stops instead (I13).
func TestDiverged(t *testing.T) {
	for _, verdict := range []verdict{verdictTruncate, verdictBaseCopy} {
		w, _ := primaryWith(t)
		w.write(w.nodes["n1"])
		w.quiesce()
		c := w.nodes["n2"].core
		for range 3 { // a heartbeat tells n2 how far it is committed for good
			w.now += DefaultProfile.Heartbeat
			w.step("n1", tick{})
			w.quiesce()
		}
		if index(c.safe) != 2 {
			t.Fatalf("committed for good: %d, want 2", index(c.safe))
		}
		c.Step(w.now, disconnected{"n1", c.standby.stream})
		c.Step(w.now, connected{"n1", 77})
		c.lease.Lossy = c.lease.Term + 1 // it has recorded the loss; see TestLossFoundLater
		effects := c.Step(w.now, helloReplied{peer: "n1", stream: 77, term: c.promise.Term, verdict: verdict, lsn: lsn(1)})
		halted := false
		for _, e := range effects {
			_, ok := e.(halt)
			halted = halted || ok
			if _, ok := e.(truncate); ok {
				t.Error("the log is cut")
			}
		}
		if !halted || c.Step(w.now, tick{}) != nil {
			t.Errorf("%v: the node goes on", verdict)
		}
	}
}

// A control store from before another one was founded elects nobody: neither against what the
// node itself has in its log, nor against what another one has, unless an operator says so.
func TestOldStore(t *testing.T) {
	w, _ := primaryWith(t)
	before := w.store.lease
	w.crash("n1")
	w.run(30*time.Second, time.Second)
	if w.primary() != "n2" {
		t.Fatalf("%s is primary, want n2", w.primary())
	}
	w.store.lease, w.store.rev = before, w.store.rev+1
	w.start("n1")
	w.run(time.Minute, time.Second)
	if p := w.store.lease; p.Term != before.Term {
		t.Errorf("%s leads term %d by a store that had lost term 2", p.Holder, p.Term)
	}
	w.lossy = true
	w.step("n1", promote{allowLoss: true})
	w.run(30*time.Second, time.Second)
	if p := w.store.lease; p.Holder != "n1" || p.Term < 3 {
		t.Errorf("%s leads term %d, want n1 a later one", p.Holder, p.Term)
	}
}

// A restored store lets a term begin a second time, at a node that knows nothing of the first.
// What was answered in that is not thrown away without a word when the two nodes meet.
func TestTermTwice(t *testing.T) {
	for _, writes := range []int{1, 5} { // a shorter and a longer log than the other's
		w, _ := primaryWith(t)
		before := w.store.lease
		w.crash("n1")
		w.run(30*time.Second, time.Second)
		for range 3 {
			w.write(w.nodes["n2"])
		}
		w.quiesce()
		w.crash("n2")

		w.store.lease, w.store.rev, w.lossy = before, w.store.rev+1, true
		delete(w.terms, 2)
		w.start("n1")
		w.run(30*time.Second, time.Second)
		if p := w.store.lease; p.Holder != "n1" || p.Term != 2 {
			t.Fatalf("%s leads term %d, want n1 a second term 2", p.Holder, p.Term)
		}
		for range writes {
			w.write(w.nodes["n1"])
		}
		w.quiesce()
		kept := false
		w.trace = func(node, what string) { kept = kept || node == "n2" && strings.Contains(what, "keeps") }
		w.start("n2")
		w.run(30*time.Second, time.Second)
		if n := w.nodes["n2"]; !slices.Equal(n.log, w.nodes["n1"].log) || !kept {
			t.Errorf("after %d writes: n2 is %s with %d records, n1 has %d; kept %v", writes, n.core.role, len(n.log), len(w.nodes["n1"].log), kept)
		}
	}
}

// A primary whose store was restored from a copy cannot renew its lease there. It sees that and
// begins a new term, if nobody else has begun one that the store has lost.
func TestRestoredStore(t *testing.T) {
	w, c := primaryWith(t)
	w.run(time.Minute, time.Second)
	w.store.rev, w.store.lease.Renewal = 2, 2
	w.run(time.Minute, time.Second)
	if p := w.store.lease; c.role != Primary || p.Term != 2 || p.Holder != "n1" {
		t.Errorf("n1 is %s, the store has %s", c.role, describe(p))
	}
	old := w.store.lease
	w.crash("n1")
	w.run(time.Minute, time.Second)
	w.store.rev, w.store.lease = 2, old
	w.run(time.Minute, time.Second)
	if p, n := w.store.lease, w.nodes["n2"]; p.Term != old.Term || n.core.role == Primary {
		t.Errorf("n2 is %s, the store has %s", n.core.role, describe(p))
	}
}

// A renewal whose answer was lost may reach the store late, after the next one was sent. What it
// grants is counted from when it was sent itself (I11).
func TestLateRenewal(t *testing.T) {
	w, c := primaryWith(t)
	call := func() *storeCall {
		t.Helper()
		w.step("n1", tick{})
		if len(w.store.ops) != 1 {
			t.Fatalf("n1 makes %d calls of the store, want 1", len(w.store.ops))
		}
		only := w.store.ops[0]
		w.store.ops = nil
		return only
	}
	w.now += DefaultProfile.Renew
	late := call()
	w.answer(late, true)
	w.now += DefaultProfile.Heartbeat
	look := call()
	w.serveStore(look)
	w.answer(look, false)
	next := w.store.ops
	if len(next) != 1 || next[0].sent == late.sent {
		t.Fatalf("n1 does not renew again: %v", next)
	}
	w.serveStore(late)
	w.watch(w.nodes["n1"])
	if got, want := c.servesUntil(), late.sent+DefaultProfile.TTL-DefaultProfile.Margin; got != want {
		t.Errorf("n1 serves until %v, and was granted a lease until %v", got, want)
	}
}

// lag in time is the age of the oldest record not applied, and nothing when all
// are, however old the last one is.
func TestLagMeter(t *testing.T) {
	var m lagMeter
	for i := range 10000 {
		m.sample(wal.LSN(i*10), seconds(i))
	}
	for _, test := range []struct {
		lsn  wal.LSN
		want int // seconds, give or take what thinning out costs
	}{{99990, 0}, {99980, 1}, {99000, 100}, {50000, 5000}} {
		_, got := m.behind(99990, test.lsn, seconds(10000))
		if d := got - seconds(test.want); d < -seconds(8) || d > seconds(8) {
			t.Errorf("%d: got %v, want about %d s", test.lsn, got, test.want)
		}
	}
	if bytes, got := m.behind(99990, 99990, seconds(99999)); bytes != 0 || got != 0 {
		t.Errorf("all applied: got %d bytes, %v, want 0", bytes, got)
	}
	if bytes, got := m.behind(500, 500, seconds(10000)); bytes != 0 || got != 0 { // the meter still knows what was cut
		t.Errorf("just after a cut: got %d bytes, %v, want 0", bytes, got)
	}
	m.sample(500, seconds(10001))
	if _, got := m.behind(510, 500, seconds(10002)); got != 0 {
		t.Errorf("after a cut: got %v, want 0", got)
	}
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// TestClaimAfterRestart: what a node claimed before it was restarted may reach the store only now.
// It claims a later term, or it would take that old grant for one of the claim it has just sent, and
// serve for too long.
func TestClaimAfterRestart(t *testing.T) {
	c := NewCore(Rules{Node: "a", Incarnation: 1, Mode: SemiSync, Class: SemiSync, Profile: FastProfile},
		Boot{Founder: 1, Promise: Promise{Term: 2}, Terms: []wal.TermStart{{Term: 1}}, Flushed: 8, Applied: 8, Commit: 8}, 0)
	lease := Lease{Term: 1, Holder: "a", Incarnation: 1, Founder: 1, Mode: SemiSync}
	c.Step(0, topology{[]Peer{{Node: "a"}}})
	c.Step(0, leaseSeen{lease, 1})
	for _, e := range c.Step(0, leaseLoaded{lease, 1, nil}) {
		if claim, ok := e.(swapLease); ok {
			if claim.lease.Term != 3 {
				t.Errorf("it claims term %d again", claim.lease.Term)
			}
			return
		}
	}
	t.Error("it claims nothing")
}

// TestBusyIsAway: a standby whose log is being replaced promises nothing. It knows of no other primary,
// so an operator's order goes on as if it were away.
func TestBusyIsAway(t *testing.T) {
	rules := func(name string) Rules {
		return Rules{Node: name, Mode: Async, Class: SemiSync, Bootstrap: name == "n1", Profile: FastProfile}
	}
	w := newWorld(rules("n1"), rules("n2"), rules("n3"))
	w.fail = t.Errorf
	for _, name := range w.names {
		w.start(name)
	}
	w.run(time.Second, 50*time.Millisecond)
	w.crash("n1")
	w.nodes["n3"].core.rewriting = true
	w.run(3*time.Second, 50*time.Millisecond)
	w.step("n2", promote{allowLoss: true})
	w.run(time.Second, 50*time.Millisecond)
	if n := w.nodes["n2"]; !n.serving {
		t.Errorf("it does not serve: %s", n.lastRefused)
	}
}

// A heartbeat may be logged behind the hand-over and reach one standby, but not the successor. Nobody
// was told of it, and it does not undo the switchover.
func TestSuccessorLacksHeartbeat(t *testing.T) {
	at := func(node string, flush wal.LSN) elector {
		return elector{Member{Node: node, Class: SemiSync}, Position{LastTerm: 1, Flush: flush}}
	}
	old, other := at("n1", 6), at("n3", 6)
	for _, c := range []struct {
		successor elector
		released  bool
		want      bool
	}{
		{at("n2", 5), true, true},
		{at("n2", 4), true, false},
		{at("n2", 5), false, false},
	} {
		l := Lease{Term: 1, Holder: "n1", Mode: SemiSync, Acks: 1, Members: []Member{c.successor.Member, other.Member}}
		if c.released {
			l.Released, l.Target, l.End = true, "n2", Position{LastTerm: 1, Flush: 5}
		}
		if ok, lossy := l.elects(c.successor, []elector{c.successor, old, other}); ok != c.want || lossy {
			t.Errorf("a log up to %v, released %v: elected %v, lossy %v", c.successor.Position.Flush, c.released, ok, lossy)
		}
	}
}

// A standby ousts a primary that has lost the control store only once it has what that had at the command.
func TestLaggingStandbyOustsNobody(t *testing.T) {
	w, _ := primaryWith(t)
	w.quiesce()
	c, now := w.nodes["n2"].core, w.now+2*DefaultProfile.TTL
	ousts := func(end wal.LSN) bool {
		now += time.Second
		c.Step(now, heartbeatReceived{stream: c.standby.stream, term: c.promise.Term, end: end, failsafe: now})
		c.Step(now, promote{command: 1})
		return c.op != nil && c.op.ousts
	}
	if ousts(lsn(5)) || ousts(lsn(6)) {
		t.Error("a standby that receives nothing ousts its primary")
	}
	if c.log.written, c.log.flushed = lsn(5), lsn(5); !ousts(lsn(7)) {
		t.Error("a standby that lags by two seconds does not oust its primary")
	}
}
