package txn

import (
	"context"
	"time"
)

// A key that is checked late, as a deferrable unique key is, may be written by several
// transactions at once. None waits for another then: who adds the key to a row locks it
// KeyShare, who takes it from one Share, which go together. When it is time to check, a
// transaction settles the key: it waits for those that have written it before and for those
// that are taking it away, because only their end tells whether it is free. Who has come later
// waits for this one when its own time comes.

// settled is the mode of a waiter that is to settle a key. It is never held.
const settled = Update + 1

// Settle waits until a key that id has locked can be checked. It returns what Acquire does.
func (l *Locks) Settle(ctx context.Context, id ID, key string, timeout time.Duration) error {
	l.mu.Lock()
	if err := l.mu.closed; err != nil {
		l.mu.Unlock()
		return err
	}
	lk := l.mu.locks[key]
	holds := false
	if lk != nil {
		holds = lk.of(id).all() != 0 // not if a savepoint has taken the lock back
	}
	if !holds || l.free(lk, id, settled) {
		l.mu.Unlock()
		return nil
	}
	w := l.enqueue(lk, id, key, settled)
	l.mu.Unlock()
	return l.await(ctx, w, timeout)
}

// enqueue makes id wait for a lock; mu is held.
func (l *Locks) enqueue(lk *lock, id ID, key string, mode Mode) *waiter {
	l.mu.waits++
	w := &waiter{id: id, key: key, mode: mode, n: l.mu.waits, since: time.Now(), ready: make(chan error, 1)}
	if lk.of(id).all() != 0 && mode != settled { // an upgrade goes first: it blocks everyone behind it anyway
		lk.queue = append([]*waiter{w}, lk.queue...)
	} else {
		lk.queue = append(lk.queue, w)
	}
	l.mu.waiting[id] = w
	return w
}

// bars tells whether holder i of a lock keeps id from it in a mode, or from settling it.
func (l *Locks) bars(lk *lock, i int, id ID, mode Mode) bool {
	h := lk.holders[i]
	if l.same(h.id, id) {
		return false
	}
	if mode != settled {
		return conflicts[mode]&h.all() != 0
	}
	for _, later := range lk.holders[i+1:] {
		if later.id == id {
			return true
		}
	}
	return h.all() != 1<<KeyShare
}

// contended tells whether somebody waits to hold the lock.
func (lk *lock) contended() bool {
	for _, w := range lk.queue {
		if w.mode != settled {
			return true
		}
	}
	return false
}

// Settle waits until a key that the transaction has locked in mode KeyShare can be checked.
func (t *Tx) Settle(ctx context.Context, key string) error {
	if t.covered(key) {
		return nil
	}
	return t.locks.Settle(ctx, t.ID, key, t.lockTimeout)
}
