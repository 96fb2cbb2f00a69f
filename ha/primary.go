package ha

import (
	"slices"
	"time"

	"github.com/heliosdb/helios/wal"
)

// primaryState is a primary's state for one term. An upstream standby also uses progress, for the standbys
// that follow it.
type primaryState struct {
	term       uint32
	since      time.Duration
	validUntil time.Duration // it serves only before this time
	renewed    time.Duration // when the last renewal was sent
	granted    time.Duration // when the last successful renewal was sent
	confirmed  time.Duration // when the control store confirmed that renewal
	storeRetry time.Duration // after a failure, the control store is not called before this time
	loaded     bool          // the lease was read after the last failed swap
	beat       time.Duration // when the last heartbeats were sent
	probed     time.Duration // when the nodes that do not follow it were last probed
	end        wal.LSN       // end of the TERM_START record; 0: not appended yet
	serving    bool
	progress   []progress      // of the standbys, sorted by name
	waiting    []helloReceived // hellos that are answered once TERM_START is appended
	joining    *Lease          // a changed lease whose rule commits already obey, not yet sent to the control store
	joinUntil  time.Duration   // when joining is abandoned
	joinRetry  time.Duration   // an abandoned change is not tried again before this time
	handover   *handover
}

// progress is the replication state of one standby.
type progress struct {
	member     Member
	address    string
	cascade    bool   // it is configured to follow a standby
	stream     uint64 // 0: disconnected
	sent       wal.LSN
	write      wal.LSN
	flush      wal.LSN
	apply      wal.LSN
	acked      bool          // it has reported apply on this stream
	since      time.Duration // when it connected
	heard      time.Duration // time of its last ack
	progressed time.Duration // time of its last ack that advanced, or that covered the whole log
	failsafe   time.Duration // when the newest failsafe request that it confirmed was sent
	left       bool          // it has announced its shutdown
}

// handover is a switchover in progress.
type handover struct {
	target   string
	since    time.Duration // when it was requested
	until    time.Duration // when it is abandoned
	draining bool
	drained  bool
	end      wal.LSN // end of the HANDOVER record; 0: not appended yet
}

func (c *Core) becomePrimary(op storeOp) {
	waiting := c.primary.waiting
	c.dropRelayed()
	c.primary = primaryState{
		term: op.lease.Term, since: c.now, validUntil: c.leaseDeadline(op), renewed: op.sent, granted: op.sent, confirmed: c.now,
		beat: c.now, waiting: waiting, loaded: true,
	}
	c.promotion = nil
	c.info("primary of term %d", op.lease.Term)
	c.setRole(Primary, op.lease.Term)
	l, last := op.lease, lastTerm(c.log.terms) // a term may have been claimed but never begun
	c.emit(appendTermStart{term: l.Term, planned: c.candidate.planned, lossy: l.Lossy > last, forced: l.Forced > last, ceiling: l.Ceiling})
}

func (c *Core) onTermStarted(ev termStarted) {
	if c.role != Primary || ev.term != c.primary.term {
		return
	}
	c.primary.end = ev.end
	c.log.terms = append(slices.Clone(c.log.terms), wal.TermStart{Term: ev.term, LSN: ev.start})
	c.emit(appendSyncSet{c.lease})
	waiting := c.primary.waiting
	c.primary.waiting = nil
	for _, hello := range waiting {
		hello.end = max(hello.end, ev.end)
		c.onHello(hello)
	}
}

// stepDown makes this primary a standby. Acknowledged records are safe. Uncommitted ones stay in the log,
// with an unknown outcome.
func (c *Core) stepDown(why string) {
	c.warn("no longer primary of term %d: %s", c.primary.term, why)
	c.refuseCommand("the primary lost its role before the command completed: " + why)
	c.stopSending()
	c.standby = standbyState{}
	c.setRole(Standby, c.promise.Term)
	c.retarget()
}

// stopSending closes the streams that this node sends on, refuses the waiting hellos, and clears the
// primary's state.
func (c *Core) stopSending() {
	for _, p := range c.primary.progress {
		if p.stream != 0 {
			c.emit(drop{p.member.Node, p.stream})
		}
	}
	for _, hello := range c.primary.waiting {
		c.emit(replyHello{peer: hello.peer, stream: hello.stream, term: c.promise.Term, verdict: verdictNotPrimary})
	}
	c.primary = primaryState{}
}

// onHello compares a standby's log with this one, and replies whether the standby can stream, must truncate,
// or needs a base backup.
func (c *Core) onHello(ev helloReceived) {
	if ev.term > c.promise.Term {
		c.onHigherTerm(ev.peer, ev.term)
	}
	starting := c.role == Candidate || c.role == Primary && c.primary.end == 0
	if starting && ev.term <= c.promise.Term {
		c.primary.waiting = slices.DeleteFunc(c.primary.waiting, func(h helloReceived) bool { return h.peer == ev.peer })
		c.primary.waiting = append(c.primary.waiting, ev)
		return
	}
	reply := replyHello{peer: ev.peer, stream: ev.stream, term: c.promise.Term, verdict: verdictNotPrimary}
	if c.role != Primary && !(ev.cascade && c.relays() && ev.term <= c.promise.Term) {
		c.emit(reply)
		return
	}
	if i, found := c.find(ev.peer); found && c.primary.progress[i].stream == ev.stream {
		c.emit(drop{ev.peer, ev.stream}) // a second hello, while records are already being sent
		c.primary.progress[i].stream = 0
		return
	} else if p := c.primary.progress; found && p[i].stream != 0 && p[i].member.Incarnation != ev.member.Incarnation {
		c.warn("two nodes are called %s: the later one is not replicated to; give it a unique --node-id", ev.peer)
		c.emit(reply)
		return
	}
	if c.role != Primary { // a standby knows the terms of its flushed records only
		ev.end = min(ev.end, c.log.flushed)
	}
	fork, ok := forkPoint(c.log.terms, ev.end, ev.history, ev.flush)
	if c.role != Primary && fork == ev.end && fork < ev.flush {
		c.emit(reply) // this standby is behind, and cannot judge the other's extra records
		return
	}
	if ok && ev.retained && ev.differs && fork == ev.flush {
		fork, ok = termStart(c.log.terms, fork), false // a control store lost the term and issued it twice
	}
	reply.lsn = fork
	switch {
	case !ok || fork == 0 && ev.flush > 0:
		reply.verdict = verdictBaseCopy
	case fork < ev.flush:
		reply.verdict = verdictTruncate
	case !ev.same || !ev.retained:
		reply.verdict = verdictBaseCopy
	default:
		reply.verdict = verdictOK
	}
	c.emit(reply)
	if reply.verdict == verdictOK {
		c.track(ev)
		c.emit(startSending{ev.peer, ev.stream, c.streamTerm(), ev.flush})
	}
}

// track starts tracking the progress of a standby whose log is a prefix of this one.
func (c *Core) track(ev helloReceived) {
	i, found := c.find(ev.peer)
	if !found {
		c.primary.progress = slices.Insert(c.primary.progress, i, progress{progressed: c.now})
	}
	p := &c.primary.progress[i]
	if p.stream != 0 && p.stream != ev.stream {
		c.emit(drop{ev.peer, p.stream})
	}
	fresh := p.progressed
	*p = progress{
		member: ev.member, address: ev.address, cascade: ev.cascade, stream: ev.stream, since: c.now, heard: c.now, progressed: fresh,
		sent: ev.flush, write: ev.flush, flush: ev.flush,
	}
}

func (c *Core) find(node string) (int, bool) {
	return slices.BinarySearchFunc(c.primary.progress, node, func(p progress, node string) int {
		return compareNames(p.member.Node, node)
	})
}

func (c *Core) onSent(ev sent) {
	if i, ok := c.find(ev.peer); ok && c.primary.progress[i].stream == ev.stream {
		c.primary.progress[i].sent = max(c.primary.progress[i].sent, ev.lsn)
	}
}

// onAck records a standby's progress. An ack counts only if it is of the current term and stream, and covers
// nothing that this stream has not sent.
func (c *Core) onAck(ev ackReceived) {
	if ev.term > c.streamTerm() {
		c.onHigherTerm(ev.peer, ev.term)
		return
	}
	i, ok := c.find(ev.peer)
	if !ok || c.primary.progress[i].stream != ev.stream || ev.term != c.streamTerm() {
		return
	}
	p := &c.primary.progress[i]
	if ev.flush > p.sent || ev.write > p.sent {
		c.warn("%s acknowledges %v, but only %v was sent", ev.peer, max(ev.flush, ev.write), p.sent)
		c.emit(drop{ev.peer, p.stream})
		p.stream = 0
		return
	}
	p.heard, p.acked = c.now, true
	if c.role == Primary && ev.failsafe > p.failsafe && ev.failsafe <= c.now {
		p.failsafe = ev.failsafe
		c.extendByFailsafe()
	}
	if ev.flush > p.flush || ev.flush >= c.log.flushed {
		p.progressed = c.now
	}
	p.write, p.flush, p.apply = max(p.write, ev.write), max(p.flush, ev.flush), max(p.apply, ev.apply)
}

// flushOf returns the LSN up to which a member is known to have flushed the log, also after its stream has
// ended.
func (c *Core) flushOf(m Member) wal.LSN {
	if i, ok := c.find(m.Node); ok && c.primary.progress[i].member.Incarnation == m.Incarnation {
		return c.primary.progress[i].flush
	}
	return 0
}

// advancePrimary advances the commit LSN as far as every rule that may be in force allows. Those are the
// lease's rule, and the rule of any change that is being prepared, is being written, or has an unknown
// outcome.
func (c *Core) advancePrimary() {
	if c.role != Primary || c.primary.end == 0 || c.now >= c.primary.validUntil {
		return
	}
	lsn, replicated := c.log.flushed, true
	take := func(l Lease) {
		r := l.rule()
		lsn = min(lsn, r.commit(c.log.flushed, c.flushOf))
		replicated = replicated && r.acks > 0
	}
	take(c.lease)
	if c.op != nil && c.op.swap {
		take(c.op.lease)
	}
	for _, op := range c.ambiguous {
		take(op.lease)
	}
	if c.primary.joining != nil {
		take(*c.primary.joining)
	}
	if lsn >= c.primary.end && lsn > c.commit {
		c.commit = lsn
		if replicated {
			c.safe = lsn
		}
		c.emit(advance{c.commit, c.safe, c.primary.term})
		c.announceCommit()
	}
	if !c.primary.serving && c.commit >= c.primary.end && c.log.applied >= c.primary.end {
		c.primary.serving = true
		c.emit(serve{c.primary.term})
		c.finishCommand(c.rules.Node)
	}
}

// onlyCopy reports whether this async primary has acknowledged records that no member of its sync set has
// flushed, while a member is connected.
func (c *Core) onlyCopy() bool {
	streams := false
	for _, m := range c.lease.Members {
		if c.flushOf(m) >= c.commit {
			return false
		}
		i, ok := c.find(m.Node)
		streams = streams || ok && c.primary.progress[i].stream != 0
	}
	return streams && c.lease.Mode == Async
}

// heartbeat sends a heartbeat on every stream that this node sends on.
func (c *Core) heartbeat() {
	c.primary.beat = c.now
	for _, p := range c.primary.progress {
		c.beat(p, false)
	}
}

// announceCommit sends the commit LSN in a heartbeat to each connected standby that has been sent only committed
// records. Any other standby learns the LSN with its next records, or once the records sent to it are committed.
func (c *Core) announceCommit() {
	for _, p := range c.primary.progress {
		if p.sent <= c.commit {
			c.beat(p, true)
		}
	}
}

func (c *Core) beat(p progress, commit bool) {
	if p.stream == 0 {
		return
	}
	beat := sendHeartbeat{peer: p.member.Node, stream: p.stream, term: c.streamTerm(), commit: commit}
	if c.role == Primary && c.inFailsafe() {
		beat.failsafe = c.now
	}
	c.emit(beat)
}

// inFailsafe reports whether the shard is in failsafe mode, as far as this node knows: the lease has gone unrenewed
// for more than two renewal intervals, and this node is either the primary or a standby whose failsafe confirmation
// still binds it.
func (c *Core) inFailsafe() bool {
	if c.role == Primary {
		return c.now-c.primary.granted > 2*c.rules.Profile.Renew
	}
	return c.now < c.standby.failsafeUntil && c.now-c.seen > 2*c.rules.Profile.Renew
}

// extendByFailsafe extends the time until which a primary that cannot reach the control store may serve, if every
// member of the sync set has confirmed that it will take part in no election. All must confirm, because the
// remaining members could otherwise elect a new primary. With an empty sync set it extends nothing.
func (c *Core) extendByFailsafe() {
	oldest := c.now
	all := true
	take := func(l Lease) {
		for _, m := range l.Members {
			i, ok := c.find(m.Node)
			all = all && ok && c.primary.progress[i].member == m && c.primary.progress[i].failsafe > 0
			if all {
				oldest = min(oldest, c.primary.progress[i].failsafe)
			}
		}
	}
	take(c.lease)
	if c.op != nil && c.op.swap {
		take(c.op.lease)
	}
	for _, op := range c.ambiguous {
		take(op.lease)
	}
	if until := oldest + c.rules.Profile.TTL - c.rules.Profile.Margin; all && len(c.lease.Members) > 0 && until > c.primary.validUntil {
		c.primary.validUntil = until
	}
}

// tickStreams sends the heartbeats that are due, and closes the streams of standbys that have been silent for
// a TTL.
func (c *Core) tickStreams() {
	if c.now-c.primary.beat >= c.rules.Profile.Heartbeat {
		c.heartbeat()
	}
	for i := range c.primary.progress {
		if p := &c.primary.progress[i]; p.stream != 0 && c.now-p.heard >= c.rules.Profile.TTL {
			c.emit(drop{p.member.Node, p.stream})
			p.stream = 0
		}
	}
}

func (c *Core) tickPrimary() {
	c.tickStreams()
	c.probeAbsentPeers()
	if c.primary.joining != nil && c.now >= c.primary.joinUntil {
		c.primary.joining, c.primary.joinRetry = nil, c.now+c.rules.Profile.Renew
	}
	if h := c.primary.handover; h != nil && c.now >= h.until {
		c.abortSwitchover(TookTooLong)
	}
}

func compareNames(a, b string) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}
