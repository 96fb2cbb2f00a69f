package txn

import (
	"slices"
	"strings"
)

// cover is keys that a transaction has for itself by one lock, which whoever locks one of them
// holds, too, in a weaker mode.
type cover struct{ prefix, lock string }

// Cover has the lock of key, which the transaction holds alone, stand for those of all keys that
// begin with one of the prefixes: those in the table are given back, and no more are taken.
func (t *Tx) Cover(key []byte, prefixes ...[]byte) {
	for _, p := range prefixes {
		t.covers = append(t.covers, cover{string(p), string(key)})
	}
	marks := make([]int, len(t.savepoints))
	for i, s := range t.savepoints {
		marks[i] = s.locks
	}
	t.locked = t.locks.drop(t.ID, string(key), t.covered, marks)
	for i := range marks {
		t.savepoints[i].locks = marks[i]
	}
}

// Covers reports whether all keys with these prefixes are covered.
func (t *Tx) Covers(prefixes ...[]byte) bool {
	return !slices.ContainsFunc(prefixes, func(p []byte) bool { return !t.covered(string(p)) })
}

func (t *Tx) covered(key string) bool {
	return slices.ContainsFunc(t.covers, func(c cover) bool { return strings.HasPrefix(key, c.prefix) })
}

// uncover forgets the covers whose locks a savepoint has taken back: what they stood for was
// locked after them.
func (t *Tx) uncover() {
	t.covers = slices.DeleteFunc(t.covers, func(c cover) bool { return !t.locks.holds(t.ID, c.lock, Update) })
}

// Locks counts the locks that the transaction has asked for since the last Cover, and those that
// were left then.
func (t *Tx) Locks() int { return t.locked }

func (l *Locks) holds(id ID, key string, mode Mode) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	lk := l.mu.locks[key]
	if lk == nil {
		return false
	}
	held, _ := lk.modes(id)
	return held.covers(mode)
}

// drop gives back the locks of id that covered tells of, corrects its marks, which ascend, and
// counts the locks that are left. The lock that stands for them stays as strong as it is, whatever
// savepoint came before: some of them may be older.
func (l *Locks) drop(id ID, lock string, covered func(string) bool, marks []int) (left int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := l.mu.held[id]
	ends := map[*run][]int{} // where the keys of each grip end
	for _, g := range held {
		if g.run != nil && g.from > 0 {
			ends[g.run] = append(ends[g.run], g.from)
		}
	}
	keys := map[*run][]string{}
	var kept []grip
	corrected := 0
	for i, g := range held {
		for ; corrected < len(marks) && marks[corrected] <= i+g.after; corrected++ {
			marks[corrected] -= i - len(kept)
		}
		if g.run == nil {
			if gone := covered(g.key); gone && !g.stronger {
				l.release(id, g.key)
			} else if !gone && !(g.stronger && g.key == lock) {
				kept = append(kept, g)
			}
			continue
		}
		to := len(g.run.keys)
		if e := ends[g.run]; len(e) > 0 {
			to, ends[g.run] = e[0], e[1:]
		}
		from := len(keys[g.run])
		for _, key := range g.run.keys[g.from:to] {
			if !covered(key) {
				keys[g.run] = append(keys[g.run], key)
			}
		}
		if len(keys[g.run]) > from {
			kept = append(kept, grip{run: g.run, from: from})
		}
	}
	for ; corrected < len(marks); corrected++ {
		marks[corrected] -= len(held) - len(kept)
	}
	l.mu.held[id] = kept
	l.mu.runs = slices.DeleteFunc(l.mu.runs, func(r *run) bool {
		if r.id != id {
			return false
		}
		r.apart = slices.DeleteFunc(r.apart, func(key string) bool {
			if !covered(key) {
				return false
			}
			l.release(id, key)
			return true
		})
		l.grow(runBytes(keys[r]) - runBytes(r.keys))
		r.keys = keys[r]
		left += len(r.keys)
		return len(r.keys) == 0
	})
	return left + len(kept)
}
