package wal

import "time"

// lazyWait is how long a record of AppendLazy waits for another record to cause a sync.
const lazyWait = 10 * time.Millisecond

// lazy is the timer that flushes the records of AppendLazy. Log.mu guards it.
type lazy struct {
	end   LSN // of the last such record
	timer *time.Timer
	armed bool
}

// AppendLazy is like Append, but does not wake the writer. The record is synced with the next group, or after
// lazyWait if none comes, and does not count towards the group sizes that the writer expects.
func (l *Log) AppendLazy(term uint32, typ Type, flags uint8, txid uint64, fill Fill) (end LSN, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if end, err = l.add(term, typ, flags, txid, fill); err != nil {
		return 0, err
	}
	l.mu.delay.queued--
	z := &l.mu.lazy
	if z.timer == nil {
		z.timer = time.AfterFunc(lazyWait, l.flushLazy)
	} else if !z.armed || z.end <= l.Flushed() {
		z.timer.Reset(lazyWait)
	}
	z.end, z.armed = end, true
	return end, nil
}

func (l *Log) flushLazy() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.lazy.armed = false; l.mu.err == nil && l.mu.lazy.end > l.Flushed() {
		l.announce()
	}
}
