package storage

import (
	"maps"

	"github.com/heliosdb/helios/hlc"
)

// decided maps prepared transactions that have committed to their commit timestamps. It is immutable,
// and nil when empty.
type decided map[string]hlc.Timestamp

// MarkCommitted makes Newest and Lookup treat the intents of gid as versions at a commit timestamp,
// until its Resolve is applied. The transaction's row locks can then be released early. Snapshots still
// ask their Resolver.
func (s *Store) MarkCommitted(gid string, commit hlc.Timestamp) {
	s.changeDecided(func(d decided) { d[gid] = commit })
}

// HasMarked reports whether any transaction is marked by MarkCommitted, so that Newest may return a version above
// Visible. A caller that also reads Visible must call HasMarked first, because Apply raises Visible before it
// removes a mark.
func (s *Store) HasMarked() bool { return s.decided.Load() != nil }

// LastMarked returns the greatest commit timestamp among transactions that are marked by MarkCommitted and
// not resolved yet, or 0.
func (s *Store) LastMarked() (last hlc.Timestamp) {
	for _, commit := range s.marked() {
		last = max(last, commit)
	}
	return last
}

func (s *Store) marked() decided {
	if d := s.decided.Load(); d != nil {
		return *d
	}
	return nil
}

// unmark removes the mark of MarkCommitted from a transaction whose versions are now visible.
func (s *Store) unmark(gid string) {
	if _, ok := s.marked()[gid]; ok {
		s.changeDecided(func(d decided) { delete(d, gid) })
	}
}

func (s *Store) changeDecided(change func(decided)) {
	for {
		old, next := s.decided.Load(), decided{}
		if old != nil {
			maps.Copy(next, *old)
		}
		change(next)
		stored := &next
		if len(next) == 0 {
			stored = nil
		}
		if s.decided.CompareAndSwap(old, stored) {
			return
		}
	}
}

// newestMarked returns the intent at key as a version, if its transaction is marked as committed. If ok is
// false, any intent that was resolved meanwhile is already among the stored versions.
func (s *Store) newestMarked(key []byte) (v Version, ok bool, err error) {
	d := s.marked()
	if d == nil || !s.pending.Load().mayHave(key) {
		return Version{}, false, nil
	}
	in, ok, err := s.IntentAt(key)
	commit, marked := d[in.GID]
	return in.At(commit), ok && marked, err
}

// markedAt is newestMarked for the Lookup's state of the store. It ignores a commit above ts.
func (l *Lookup) markedAt(key []byte, ts hlc.Timestamp) (v Version, ok bool, err error) {
	if l.decided == nil || !l.seeker.it.mayHaveIntent(key) {
		return Version{}, false, nil
	}
	l.seeker.from = l.seeker.from[:0] // the iterator moves
	in, ok, err := l.seeker.it.intentAt(key)
	commit, marked := l.decided[in.GID]
	return in.At(commit), ok && marked && commit <= ts, err
}
