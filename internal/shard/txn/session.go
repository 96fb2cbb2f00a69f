package txn

import (
	"cmp"
	"slices"
	"time"
)

// Advisory locks belong to a session, not to its transactions. The session has an ID of its
// own in the lock table; what it and its transactions hold never keeps the others out, and
// one of them that waits keeps all of them waiting.

// Join makes a transaction one with the locks of its session, until it ends or Leave.
func (l *Locks) Join(id, session ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.owner[id] = session
}

// Leave parts a transaction from its session: it is prepared, and anybody may end it.
func (l *Locks) Leave(id ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.owner, id)
}

// same tells whether two IDs are of one session; mu is held.
func (l *Locks) same(a, b ID) bool { return a == b || l.sessionOf(a) == l.sessionOf(b) }

func (l *Locks) sessionOf(id ID) ID {
	if owner, ok := l.mu.owner[id]; ok {
		return owner
	}
	return id
}

// Weaken gives back the strength of a lock that is above mode.
func (l *Locks) Weaken(id ID, key string, mode Mode) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.weaken(id, key, 1<<mode)
	if held := l.mu.held[id]; held != nil {
		l.mu.held[id] = slices.DeleteFunc(held, func(g grip) bool { return g.stronger && g.key == key && g.was.covers(mode) })
	}
}

func (l *Locks) weaken(id ID, key string, to modeSet) {
	if lk := l.mu.locks[key]; lk != nil {
		if held, holds := lk.modes(id); holds && held > to {
			lk.set(id, to)
			l.wake(key, lk)
		}
	}
}

// Held is a lock that somebody has or, when it is not granted, waits for.
type Held struct {
	ID      ID
	Key     string
	Mode    Mode
	Granted bool
	Since   time.Time // of a wait
}

// List gives all locks and waits in order of their keys, of a run only those that others
// have asked for and the first, and of an overflow those that have a lock in the table.
func (l *Locks) List() []Held {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []Held
	for key, lk := range l.mu.locks {
		for _, h := range lk.holders {
			for mode := range h.all().all() {
				out = append(out, Held{ID: h.id, Key: key, Mode: mode, Granted: true})
			}
		}
		for _, w := range lk.queue {
			out = append(out, Held{ID: w.id, Key: key, Mode: w.mode, Since: w.since})
		}
	}
	for _, r := range l.mu.runs {
		if !slices.Contains(r.apart, r.keys[0]) {
			out = append(out, Held{ID: r.id, Key: r.keys[0], Mode: Update, Granted: true})
		}
	}
	slices.SortFunc(out, func(a, b Held) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Mode, b.Mode))
	})
	return out
}
