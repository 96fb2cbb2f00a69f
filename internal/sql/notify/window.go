package notify

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// Key is the storage key whose versions are a shard's batches, so garbage collection expires them.
// Writers take no lock on it, and it therefore must never get an intent: only a coordinator shard
// writes it, and it sorts before the catalog, which a transaction in parts keeps for its last record.
var Key = []byte{'N'}

// windowBytes bounds a window of more than one commit.
const windowBytes = 4 << 20

// Commit is an encoded batch with its commit timestamp.
type Commit struct {
	Time  hlc.Timestamp
	Batch []byte
}

// Window holds all commits above some timestamp and at or below Until, oldest first.
type Window struct {
	Until   hlc.Timestamp
	Commits []Commit
}

func versionsAbove(store *storage.Store, after hlc.Timestamp) *storage.Versions {
	return store.Versions(storage.Export{Lo: Key, Hi: []byte{Key[0] + 1}, Above: after})
}

// AnyAbove reports whether a store has a commit above a timestamp.
func AnyAbove(store *storage.Store, after hlc.Timestamp) (bool, error) {
	it := versionsAbove(store, after)
	defer it.Close()
	found := it.Next()
	return found, it.Err()
}

// Read returns a store's commits in (after, until], or the oldest of them if they are too large. It
// returns storage.ErrTooOld if garbage collection may have removed some.
func Read(store *storage.Store, after, until hlc.Timestamp) (Window, error) {
	it := versionsAbove(store, after)
	defer it.Close()
	w, size := Window{Until: until}, 0
	for it.Next() { // newest first
		v := it.Version()
		if v.Time > until {
			continue
		}
		w.Commits, size = append(w.Commits, Commit{v.Time, bytes.Clone(v.Value)}), size+len(v.Value)
		for size > windowBytes && len(w.Commits) > 1 {
			w.Until, size = w.Commits[0].Time-1, size-len(w.Commits[0].Batch)
			w.Commits[0] = Commit{}
			w.Commits = w.Commits[1:]
		}
	}
	slices.Reverse(w.Commits)
	return w, it.Err()
}

// Merge joins the windows of all shards as far as each is complete. Commits with one timestamp keep
// the order of their windows, so every process finds the same sequence.
func Merge(windows []Window) Window {
	all := Window{Until: hlc.Max}
	for _, w := range windows {
		all.Until, all.Commits = min(all.Until, w.Until), append(all.Commits, w.Commits...)
	}
	all.Commits = slices.DeleteFunc(all.Commits, func(c Commit) bool { return c.Time > all.Until })
	slices.SortStableFunc(all.Commits, func(a, b Commit) int { return cmp.Compare(a.Time, b.Time) })
	return all
}

// Encode returns the form in which a shard sends the window.
func (w Window) Encode() []byte {
	out := binary.AppendUvarint(nil, uint64(w.Until))
	for _, c := range w.Commits {
		out = appendField(binary.AppendUvarint(out, uint64(c.Time)), c.Batch)
	}
	return out
}

// DecodeWindow is the inverse of Window.Encode. The result points into data.
func DecodeWindow(data []byte) (Window, error) {
	d := decoder{rest: data}
	w := Window{Until: hlc.Timestamp(d.number())}
	for len(d.rest) > 0 {
		w.Commits = append(w.Commits, Commit{hlc.Timestamp(d.number()), d.field()})
	}
	return w, d.err
}

// Signal wakes all who wait for it. The zero value is ready, and it is safe for concurrent use.
type Signal struct {
	mu   syncutil.Mutex
	next chan struct{}
}

// Next returns a channel that the next Broadcast closes. Call it before checking the condition.
func (s *Signal) Next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = make(chan struct{})
	}
	return s.next
}

// Broadcast wakes the waiters.
func (s *Signal) Broadcast() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}
