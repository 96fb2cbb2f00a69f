package txn

import (
	"iter"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// run is a stretch of ascending keys that one transaction has locked for itself, many at
// once: a load locks a million rows that mostly nobody else asks for, and a lock of its own
// for each would cost more than the row. Who does ask for one of them gives it one.
type run struct {
	id    ID
	keys  []string
	apart []string // keys that have a lock of their own by now, held by id
}

// maxRuns bounds the runs of all transactions: whoever wants a lock looks into each.
var maxRuns = threshold.Of("txn.maxRuns", 8, 1, 3)

func (r *run) has(key string) bool {
	if n := len(r.keys); key < r.keys[0] || key > r.keys[n-1] {
		return false
	}
	_, found := slices.BinarySearch(r.keys, key)
	return found
}

// meets tells whether ascending keys lie, some of them, between those of a run.
func (r *run) meets(keys []string) bool {
	return r.keys[0] <= keys[len(keys)-1] && keys[0] <= r.keys[len(r.keys)-1]
}

// AcquireRun locks ascending keys for id alone if that needs neither a wait nor a run that
// lies across another of id's, as the batches of a load in no order would, and id has not too
// many; false means that nothing was locked. The table keeps the keys.
func (l *Locks) AcquireRun(id ID, keys []string) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.mu.closed; err != nil {
		return false, err
	}
	if len(keys) == 0 {
		return true, nil
	}
	if l.overflowOf(id) != nil {
		return false, nil
	}
	if l.hasMany(id, len(keys)) {
		l.beginOverflow(id)
		return false, nil
	}
	at := slices.IndexFunc(l.mu.runs, func(r *run) bool { return r.id == id && r.keys[len(r.keys)-1] < keys[0] })
	scattered := at < 0 && slices.ContainsFunc(l.mu.runs, func(r *run) bool { return r.id == id && r.meets(keys) })
	if scattered || at < 0 && len(l.mu.runs) == maxRuns || l.anyHeld(keys) {
		return false, nil
	}
	if at < 0 {
		at = len(l.mu.runs)
		l.mu.runs = append(l.mu.runs, &run{id: id})
	}
	r := l.mu.runs[at]
	l.mu.held[id] = append(l.mu.held[id], grip{run: r, from: len(r.keys)})
	r.keys = append(r.keys, keys...)
	l.grow(runBytes(keys))
	return true, nil
}

// runBytes is what keys of a run take in memory.
func runBytes(keys []string) int64 {
	const header = 16
	n := int64(header * len(keys))
	for _, key := range keys {
		n += int64(len(key))
	}
	return n
}

// anyHeld tells whether anybody holds, or waits for, one of ascending keys; mu is held.
func (l *Locks) anyHeld(keys []string) bool {
	if len(l.mu.locks) < len(keys) {
		for key := range l.mu.locks {
			if _, found := slices.BinarySearch(keys, key); found {
				return true
			}
		}
	} else if slices.ContainsFunc(keys, func(key string) bool { return l.mu.locks[key] != nil }) {
		return true
	}
	if len(l.mu.overflows) > 0 && slices.ContainsFunc(keys, func(key string) bool { return l.peek(key) != nil }) {
		return true
	}
	return slices.ContainsFunc(l.mu.runs, func(r *run) bool {
		return r.meets(keys) && slices.ContainsFunc(keys, r.has)
	})
}

// cut gives back the keys of a run from a place on; mu is held.
func (l *Locks) cut(r *run, from int) {
	r.apart = slices.DeleteFunc(r.apart, func(key string) bool {
		if key < r.keys[from] {
			return false
		}
		l.release(r.id, key)
		return true
	})
	l.grow(-runBytes(r.keys[from:]))
	clear(r.keys[from:])
	if r.keys = r.keys[:from]; from == 0 {
		l.mu.runs = slices.DeleteFunc(l.mu.runs, func(other *run) bool { return other == r })
	}
}

// Of gives the keys that a transaction has locked, a table's once for each mode. The caller must not ask the table meanwhile.
func (l *Locks) Of(id ID) iter.Seq2[string, Mode] {
	return func(yield func(string, Mode) bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, g := range l.mu.held[id] {
			keys, modes := []string{g.key}, modeSet(1<<Update)
			switch {
			case g.stronger || g.from > 0: // given with the first grip of the key, or of the run
				continue
			case g.run == nil:
				modes, _ = l.mu.locks[g.key].modes(id)
			default:
				keys = g.run.keys
			}
			for _, key := range keys {
				for mode := range modes.all() {
					if !yield(key, mode) {
						return
					}
				}
			}
		}
	}
}
