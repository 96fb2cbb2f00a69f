package wal

import "time"

// company decides how long the writer waits for a group to fill. A group costs a sync here, a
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
type company struct {
	gathered int           // records that no group has taken yet
	blocked  int           // transactions that have begun to wait for a lock since the last group
	expected int           // in the next group
	syncTime time.Duration // of a group, smoothed
	solo     bool          // a lone client is writing its own group

	wanted int // in the next group on a busy machine; 0 on others
	debt   int // groups to go before more are wanted, if above debtFree
}

const (
	companyMax = 8 // beyond, a record's share of the cost is small
	waitMax    = time.Millisecond

	// On a busy machine, groups from crowd records on are waited for up to busyWait. When that was
	// in vain it costs vainDebt groups.
	crowd    = 3
	busyWait = 4 * time.Millisecond
	vainDebt = 128
	debtFree = 2 * vainDebt
)

// present counts the clients that the group need not wait for.
func (c *company) present() int { return c.gathered + c.blocked }

// lacking is the number of records that the group waits for.
func (c *company) lacking() int { return max(0, max(c.expected, c.wanted)-c.present()) }

// patience is how long the writer waits for them.
func (c *company) patience() time.Duration {
	if c.present() < c.wanted {
		return busyWait
	}
	return min(time.Duration(c.lacking())*c.syncTime, waitMax)
}

// take begins a group with all that has gathered.
func (c *company) take() {
	if c.debt = max(c.debt-1, 0); c.present() < c.wanted {
		c.wanted, c.debt = c.present(), c.debt+vainDebt
	} else if c.debt <= debtFree {
		c.wanted = min(c.present()+1, companyMax)
	}
	if c.gathered < crowd {
		c.wanted = 0
	}
	c.expected, c.gathered, c.blocked = min(c.gathered, companyMax), 0, 0
}

// synced notes how long the group took, and expects those that came meanwhile, too.
func (c *company) synced(took time.Duration, busy bool) {
	if !busy {
		c.wanted = 0
	}
	c.syncTime += (took - c.syncTime) / 8
	c.expected = min(c.expected+c.gathered, companyMax)
}

// gather lets the writer wait for the records that it expects.
func (l *Log) gather() {
	l.mu.Lock()
	patience := l.mu.company.patience()
	if l.mu.company.gathered == 0 || patience == 0 {
		l.mu.Unlock()
		return
	}
	select {
	case <-l.work: // of a record that is counted already
	default:
	}
	l.mu.Unlock()
	timer := time.NewTimer(patience)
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
	c := &l.mu.company
	if c.blocked++; c.gathered > 0 && c.lacking() == 0 {
		l.summon()
	}
}
