package ha

import (
	"time"

	"github.com/heliosdb/helios/wal"
)

// standbyState is a standby's state of the stream that it follows.
type standbyState struct {
	leader        string // the node that it follows; empty: none
	term          uint32 // of the lease that named the leader
	stream        uint64 // the open stream's id; 0: none
	helloPending  bool   // a hello awaits its reply
	streaming     bool   // the logs are matched, and records may arrive
	heard         time.Duration
	progressed    time.Duration // when it last received records, or learned that it has them all
	acked         time.Duration // when it sent the last ack
	end           wal.LSN       // end of the primary's log, as last reported
	commit        wal.LSN       // the primary's commit LSN, as last reported
	safe          wal.LSN
	retry         time.Duration // it starts no election before this time
	failsafe      time.Duration // when the newest failsafe request was sent, by the primary's clock
	failsafeUntil time.Duration // it neither starts an election nor promises a term before this time
	withholdUntil time.Duration // it confirms no failsafe request before this time
	catchUpTo     wal.LSN       // see keepsUp
	catchUpBy     time.Duration
}

// retarget follows the lease's holder, or the configured upstream. Without automatic failover it keeps
// dialling a holder that was shut down, which may restart soon.
func (c *Core) retarget() {
	leader := c.lease.Holder
	replaced := c.lease.Released && (c.rules.Auto || c.lease.Target != "")
	if leader == c.rules.Node || replaced || c.stopped || c.role == Primary {
		leader = ""
	}
	leader = c.upstream(leader)
	if leader == c.standby.leader && c.lease.Term == c.standby.term {
		return
	}
	c.standby = standbyState{leader: leader, term: c.lease.Term, retry: c.standby.retry, failsafeUntil: c.standby.failsafeUntil}
	c.emit(follow{leader, c.lease.Term})
}

// dropStream closes the stream to the leader. The follower then redials.
func (c *Core) dropStream() {
	if c.standby.stream != 0 {
		c.emit(drop{c.standby.leader, c.standby.stream})
	}
	c.standby.stream, c.standby.helloPending, c.standby.streaming = 0, false, false
}

func (c *Core) onConnected(ev connected) {
	if ev.peer != c.standby.leader || c.role == Primary {
		c.emit(drop(ev))
		return
	}
	c.standby.stream, c.standby.helloPending, c.standby.streaming = ev.stream, false, false
	c.standby.heard, c.standby.progressed = c.now, c.now
	c.hello()
}

// hello describes the log to the leader, once all of it is on disk.
func (c *Core) hello() {
	s := &c.standby
	if s.stream == 0 || s.helloPending || s.streaming || c.rewriting || c.log.written != c.log.flushed {
		return
	}
	s.helloPending = true
	c.emit(sendHello{c.standby.leader, c.standby.stream, c.promise.Term})
}

func (c *Core) onDisconnected(ev disconnected) {
	if ev.stream == c.standby.stream {
		c.standby.stream, c.standby.helloPending, c.standby.streaming = 0, false, false
	}
	for i := range c.primary.progress {
		if p := &c.primary.progress[i]; p.stream == ev.stream {
			p.stream = 0
		}
	}
}

// acceptMessage reports whether this standby should handle a message, and if so records the time of contact. The
// message must belong to the open stream, and its term must not be below the promised term. For a lower term, the
// standby sends an ack with the promised term, which makes a primary step down, and closes the stream.
func (c *Core) acceptMessage(stream uint64, term uint32) bool {
	if stream != c.standby.stream || stream == 0 || c.role == Primary {
		return false
	}
	if term < c.promise.Term {
		c.ack()
		c.dropStream()
		return false
	}
	c.standby.heard = c.now
	return true
}

func (c *Core) onHelloReplied(ev helloReplied) {
	if !c.acceptMessage(ev.stream, ev.term) || c.standby.streaming || c.rewriting {
		return
	}
	c.standby.helloPending = false
	if ev.verdict == verdictNotPrimary {
		c.dropStream()
		return
	}
	c.promiseTerm(ev.term)
	if c.recordLossFirst(ev) {
		return
	}
	switch ev.verdict {
	case verdictOK:
		if ev.lsn != c.log.flushed || c.log.written != c.log.flushed {
			c.dropStream()
			return
		}
		c.standby.streaming, c.needsBackup, c.lastReceived = true, false, c.now
		c.ack()
	case verdictTruncate:
		c.truncateLog(ev.lsn)
	case verdictBaseCopy:
		if c.diverged(ev.lsn) {
			return
		}
		c.info("cannot resume the write-ahead log from %v, taking a base backup", c.log.flushed)
		c.dropRelayed()
		c.rewriting, c.needsBackup, c.bootCommit = true, true, 0
		c.emit(baseBackup{c.standby.leader, ev.lsn, c.mayBeAcknowledged(ev.lsn)})
	}
}

// diverged halts the node, and returns true, if truncating the log to the LSN would remove records whose commit
// waited for a standby. If an operator has forced a later term and so accepted the loss, diverged instead lowers
// the safe LSN durably and returns false, so that the truncation can proceed.
func (c *Core) diverged(to wal.LSN) bool {
	if to >= c.safe {
		return false
	}
	if c.lease.Forced > lastTerm(c.log.terms) {
		c.safe = to
		c.promise.Safe = to
		c.emit(persist{c.promise})
		return false
	}
	c.halted = true
	c.emit(halt{"DIVERGED: " + c.standby.leader + " asks to truncate the log to " + to.String() +
		", but it was committed up to " + c.safe.String()})
	return true
}

func (c *Core) truncateLog(to wal.LSN) {
	if c.diverged(to) {
		return
	}
	if to < c.commit {
		c.warn("undoing records from %v to %v, committed without a standby", to, c.commit)
	}
	c.dropRelayed()
	c.rewriting = true
	c.emit(truncate{to, c.mayBeAcknowledged(to)})
	c.commit, c.bootCommit = min(c.commit, to), 0
}

// mayBeAcknowledged reports whether the records at or above an LSN, which a later term lacks, may have been
// acknowledged to clients. That is so if an election was lossy, or if they were committed here, which happens
// after a control store has lost a term.
func (c *Core) mayBeAcknowledged(from wal.LSN) bool {
	return from < c.log.flushed && (c.lease.Lossy > termBelow(c.log.terms, from) || from < c.commit)
}

func (c *Core) onTruncated(ev truncated) {
	if ev.err != nil {
		c.warn("cannot truncate the write-ahead log to %v, taking a base backup: %v", ev.lsn, ev.err)
		c.needsBackup = true
		c.emit(baseBackup{peer: c.standby.leader})
		return
	}
	c.rewriting = false
	c.log.terms, c.log.written, c.log.flushed = ev.terms, ev.lsn, ev.lsn
	c.log.applied = min(c.log.applied, ev.lsn)
	c.hello()
}

func (c *Core) onBaseBackupDone(ev baseBackupDone) {
	c.rewriting = false
	if ev.err != nil {
		c.warn("base backup failed: %v", ev.err)
		if ev.peer == c.standby.leader {
			c.dropStream() // the follower retries later
		}
		c.hello()
		return
	}
	c.needsBackup = false
	end := max(ev.lsn, ev.end)
	c.log.terms, c.log.written, c.log.flushed, c.log.applied = ev.terms, end, end, ev.lsn
	c.commit = ev.lsn
	c.hello()
}

func (c *Core) onAppend(ev appendReceived) {
	if !c.acceptMessage(ev.stream, ev.term) {
		return
	}
	if !c.standby.streaming || ev.term != c.promise.Term || ev.prev != c.log.written {
		c.dropStream()
		return
	}
	c.notePrimaryPositions(ev.end, ev.commit, ev.safe)
	c.emit(writeRecords{ev.prev, ev.records}) // last, since the goroutine woken last runs first, and clients wait for this write
	c.log.written = ev.end
	c.standby.progressed = c.now
}

func (c *Core) onHeartbeat(ev heartbeatReceived) {
	if !c.acceptMessage(ev.stream, ev.term) {
		return
	}
	if c.standby.streaming {
		if ev.end <= c.log.written {
			c.standby.progressed = c.now
		}
		if ev.failsafe > c.standby.failsafe && c.now >= c.standby.withholdUntil {
			c.confirmFailsafe(ev.failsafe)
		}
		c.notePrimaryPositions(ev.end, ev.commit, ev.safe)
		c.heartbeat() // passes the closed timestamp on to cascading standbys
	}
}

// onLogEnd restarts the stream if the log has fewer records than writeRecords asked for.
func (c *Core) onLogEnd(ev logEnd) {
	if c.role == Primary || c.rewriting {
		return
	}
	if ev.lsn < c.log.written {
		c.dropStream()
	}
	c.log.written = ev.lsn
	c.hello()
}

// confirmFailsafe promises a primary that cannot reach the control store that this node will take part in no
// election for one TTL plus the margin. The promise is sent as an ack that echoes asked, the time of the primary's
// request.
func (c *Core) confirmFailsafe(asked time.Duration) {
	c.standby.failsafe = asked
	c.standby.failsafeUntil = c.now + c.rules.Profile.TTL + c.rules.Profile.Margin
	c.ack()
}

// failsafeForbids reports whether this node's failsafe confirmation still forbids it to support the given
// candidate, which may be this node. A confirmation never forbids supporting the lease's holder, and ends when the
// lease is released.
func (c *Core) failsafeForbids(candidate string) bool {
	return c.now < c.standby.failsafeUntil && candidate != c.lease.Holder && !c.lease.Released
}

// notePrimaryPositions records the primary's positions. Records that are below its commit LSN and on this
// node's disk may be applied.
func (c *Core) notePrimaryPositions(end, commit, safe wal.LSN) {
	s := &c.standby
	c.lastReceived = c.now
	s.end, s.commit, s.safe = max(s.end, end), max(s.commit, commit), max(s.safe, safe)
	c.advanceStandby()
}

func (c *Core) advanceStandby() {
	lsn := min(c.standby.commit, c.log.flushed)
	if !c.standby.streaming || lsn <= c.commit {
		return
	}
	c.commit = lsn
	c.safe = max(c.safe, min(c.standby.safe, lsn))
	c.emit(advance{c.commit, c.safe, c.promise.Term})
	c.announceCommit()
}

// advanceToBootCommit raises the commit LSN to the one that this node had persisted before it started, so that
// those records are applied even without a primary: an operator must be able to log in to promote the node. Records
// that were committed without a standby may still be undone later, just as without the restart.
func (c *Core) advanceToBootCommit() {
	if lsn := min(max(c.safe, c.bootCommit), c.log.flushed); lsn > c.commit && !c.rewriting {
		c.commit = lsn
		c.emit(advance{lsn, min(c.safe, lsn), c.promise.Term})
	}
}

func (c *Core) onStandbyFlushed() {
	if !c.standby.streaming {
		c.hello()
		return
	}
	c.ack()
	c.advanceStandby()
}

func (c *Core) ack() {
	flush := c.log.flushed
	if seeded("acknowledge before the sync") {
		flush = c.log.written
	}
	c.standby.acked = c.now
	c.emit(sendAck{
		peer: c.standby.leader, stream: c.standby.stream, term: c.promise.Term,
		write: c.log.written, flush: flush, apply: c.log.applied, failsafe: c.standby.failsafe,
	})
}

func (c *Core) tickStandby() {
	c.tickStreams()
	s := &c.standby
	if s.streaming && c.now-s.acked >= c.rules.Profile.Heartbeat {
		c.ack()
	}
	silent := c.now-s.heard >= c.rules.Profile.TTL || s.streaming && c.now-s.progressed >= c.rules.Profile.TTL
	if s.stream != 0 && !c.rewriting && silent {
		c.info("nothing received from %s, reconnecting", s.leader)
		c.dropStream()
	}
	if c.now-c.lastReceived >= c.rules.Profile.TTL {
		c.dropRelayed() // otherwise cascading standbys would not notice that the primary is silent
	}
	c.considerBypass()
}

// hearsPrimary reports whether this node streams directly from the lease's holder, and has heard from it within
// three heartbeats.
func (c *Core) hearsPrimary() bool {
	return c.standby.streaming && c.standby.leader == c.lease.Holder && c.now-c.standby.heard < 3*c.rules.Profile.Heartbeat
}
