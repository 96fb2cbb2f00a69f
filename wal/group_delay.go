package wal

import "time"

// groupDelay decides the group commit delay: how long the writer waits for more records before it syncs. However
// few records a group has, it costs a local sync, a message to each standby, a sync there and a reply. On a fast
// disk all that can finish before the next client commits, even with eight busy clients, so without a delay groups
// would hardly form.
//
// The writer therefore expects as many records as the last group had, plus those that arrived during its sync. It
// waits one sync time for each missing record, which is what that record saves by joining. A client that does not
// arrive in time is not expected again. A single client does not wait, nor do clients that queue for one lock,
// except once after an unrelated record, such as a heartbeat, has raised the expected number. Linux's jbd2 also
// batches commits by the duration of a commit; PostgreSQL has commit_delay and commit_siblings, which are set by
// hand.
//
// On a busy machine a group takes processor time from the clients that are preparing the next one, and
// waiting costs nothing while they work. There the writer waits longer, and aims for one more record after
// each group that filled. Each timeout adds to a penalty, which suspends that growth.
type groupDelay struct {
	queued   int           // records that no group has taken yet
	blocked  int           // transactions that have begun to wait for a lock since the last group
	expected int           // records expected in the next group
	syncTime time.Duration // smoothed duration of writing and syncing a group
	inline   bool          // a client is writing its own group in an inline commit

	wanted  int // target size of the next group on a busy machine; 0 on others
	penalty int // falls by one with each group; wanted does not grow while it is above penaltyAllowed
}

const (
	groupRecordsMax = 8 // most records waited for; beyond, a record's share of the cost is small
	waitMax         = time.Millisecond

	// On a busy machine, the writer waits up to busyWait once groups have busyGroupMin records. A wait that
	// times out adds timeoutPenalty to the penalty.
	busyGroupMin   = 3
	busyWait       = 4 * time.Millisecond
	timeoutPenalty = 128
	penaltyAllowed = 2 * timeoutPenalty
)

// present counts the clients that the group need not wait for: those with a queued record, and those blocked
// on a lock.
func (c *groupDelay) present() int { return c.queued + c.blocked }

// missing returns the number of records that the group still waits for.
func (c *groupDelay) missing() int { return max(0, max(c.expected, c.wanted)-c.present()) }

// timeout returns how long the writer waits for the missing records.
func (c *groupDelay) timeout() time.Duration {
	if c.present() < c.wanted {
		return busyWait
	}
	return min(time.Duration(c.missing())*c.syncTime, waitMax)
}

// take notes that a group has taken all queued records, and sets the expected and wanted sizes of the next group
// from their number.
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

// synced records how long a group took, and adds the records that arrived meanwhile to those expected.
func (c *groupDelay) synced(took time.Duration, busy bool) {
	if !busy {
		c.wanted = 0
	}
	c.syncTime += (took - c.syncTime) / 8
	c.expected = min(c.expected+c.queued, groupRecordsMax)
}

// awaitGroup blocks the writer until the expected records have arrived, the delay has passed or the log
// closes.
func (l *Log) awaitGroup() {
	l.mu.Lock()
	timeout := l.mu.delay.timeout()
	if l.mu.delay.queued == 0 || timeout == 0 {
		l.mu.Unlock()
		return
	}
	select {
	case <-l.work: // a stale signal, for a record that is already counted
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
