package wal

import "time"

// groupDelay decides how long the writer waits for a group to fill. A group costs a sync here, a
// message to each standby, a sync there and an answer, however few records it has; and on a quick
// disk it is gone before the next of eight busy clients commits.
//
// So the writer expects as many records as the last group had, together with those that just
// missed it, and waits for each that lacks as long as a sync takes: what it saves if it comes. Who
// did not come in time is not expected again. A lone client does not wait, nor do clients that queue
// for one lock, but once after another record, such as a heartbeat, has come close to theirs. Linux's
// jbd2 batches commits by the duration of a commit, too; PostgreSQL has commit_delay and
// commit_siblings, to be set by hand.
//
// On a busy machine the processor time that a group takes is missed by those who are on their way
// to the next one, and to wait costs nothing as long as they work. There the writer is patient, and
// wants one record more after each group that filled. Waits in vain use up its credit for that.
type groupDelay struct {
	queued   int           // records that no group has taken yet
	blocked  int           // transactions that have begun to wait for a lock since the last group
	expected int           // in the next group
	syncTime time.Duration // of a group, smoothed
	inline   bool          // a lone client is writing its own group

	wanted  int // in the next group on a busy machine; 0 on others
	penalty int // groups to go before more are wanted, if above penaltyAllowed
}

const (
	groupRecordsMax = 8 // beyond, a record's share of the cost is small
	waitMax         = time.Millisecond

	// On a busy machine, groups from crowd records on are waited for up to busyWait. When that was
	// in vain it costs timeoutPenalty groups.
	busyGroupMin   = 3
	busyWait       = 4 * time.Millisecond
	timeoutPenalty = 128
	penaltyAllowed = 2 * timeoutPenalty
)

// present counts the clients that the group need not wait for.
func (c *groupDelay) present() int { return c.queued + c.blocked }

// missing is the number of records that the group waits for.
func (c *groupDelay) missing() int { return max(0, max(c.expected, c.wanted)-c.present()) }

// timeout is how long the writer waits for them.
func (c *groupDelay) timeout() time.Duration {
	if c.present() < c.wanted {
		return busyWait
	}
	return min(time.Duration(c.missing())*c.syncTime, waitMax)
}

// take begins a group with all that has gathered.
func (c *groupDelay) take() {
	if c.penalty = max(c.penalty-1, 0); c.present() < c.wanted {
		c.wanted, c.penalty = c.present(), c.penalty+timeoutPenalty
	} else if c.penalty <= penaltyAllowed {
		c.wanted = min(c.present()+1, groupRecordsMax)
	}
	if c.queued < busyGroupMin {
		c.wanted = 0
	}
	c.expected, c.queued, c.blocked = min(c.queued, groupRecordsMax), 0, 0
}

// synced notes how long the group took, and expects those that came meanwhile, too.
func (c *groupDelay) synced(took time.Duration, busy bool) {
	if !busy {
		c.wanted = 0
	}
	c.syncTime += (took - c.syncTime) / 8
	c.expected = min(c.expected+c.queued, groupRecordsMax)
}

// awaitGroup lets the writer wait for the records that it expects.
func (l *Log) awaitGroup() {
	l.mu.Lock()
	timeout := l.mu.delay.timeout()
	if l.mu.delay.queued == 0 || timeout == 0 {
		l.mu.Unlock()
		return
	}
	select {
	case <-l.work: // of a record that is counted already
	default:
	}
	l.mu.Unlock()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-l.work:
	case <-timer.C:
	case <-l.quit:
	}
}

// NoteLockWait tells the log that a transaction has begun to wait for a lock. The holder may be waiting for the
// next group, so the writer does not hold that group back for this transaction's record.
func (l *Log) NoteLockWait() {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &l.mu.delay
	if c.blocked++; c.queued > 0 && c.missing() == 0 {
		l.wakeWriter()
	}
}
