package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// journal lists the keys of recent versions, so that a reader of a short window need not scan the
// memtables, which have no time filter. It is filled only while somebody reads it. The apply lock
// guards it. Entries are never changed, so a reader may keep the slice.
type journal struct {
	tags    string        // first bytes of the keys to list; "" while the journal is off
	since   hlc.Timestamp // all versions of those keys that were committed above since are listed
	entries []journalEntry
	bytes   int
	read    bool // Written has been called since the last eviction
}

type journalEntry struct {
	key      string
	time     hlc.Timestamp
	greatest hlc.Timestamp // maximum time up to this entry; commit times do not ascend in log order
}

const journalEntryBytes = 32

var journalBytes = threshold.Of("storage.journalBytes", 16<<20, 1<<10, 64<<10)

// note adds the key of an op that is applied at commit time ts to the journal, if the op writes a version and the
// key's first byte is among j.tags.
func (j *journal) note(op Op, ts hlc.Timestamp) {
	switch op.Kind {
	case OpVersion:
		ts = op.Time
	case OpPut, OpDelete, OpPutMoved, OpDeleteMoved, opIntent, OpPatch:
	default:
		return
	}
	if ts <= j.since || len(op.Key) == 0 || strings.IndexByte(j.tags, op.Key[0]) < 0 {
		return
	}
	e := journalEntry{string(op.Key), ts, ts}
	if n := len(j.entries); n > 0 {
		e.greatest = max(ts, j.entries[n-1].greatest)
	}
	j.entries = append(j.entries, e)
	if j.bytes += len(op.Key) + journalEntryBytes; j.bytes > journalBytes {
		j.evict()
	}
}

// evict drops the older half of the entries, or turns the journal off if nobody reads it.
func (j *journal) evict() {
	if !j.read {
		*j = journal{}
		return
	}
	n := (len(j.entries) + 1) / 2
	for _, e := range j.entries[:n] {
		j.bytes -= len(e.key) + journalEntryBytes
	}
	j.since, j.entries, j.read = j.entries[n-1].greatest, slices.Clone(j.entries[n:]), false
}

// Written is the set of versions that were committed in a window of time. It must be closed.
type Written struct {
	store        *Store
	tags         string
	after, until hlc.Timestamp
	listed       []journalEntry
	scan         *cursor // nil if the journal covers the window
}

// Written returns the versions committed above after and at or below until, of the keys whose
// first byte is among tags. All callers must pass the same tags. Intents are not included. The
// result may name a version that a range deletion has removed.
func (s *Store) Written(tags string, after, until hlc.Timestamp) (*Written, error) {
	w := &Written{store: s, tags: tags, after: after, until: until}
	s.apply.Lock()
	j := &s.apply.journal
	if j.tags == "" {
		*j = journal{tags: tags, since: s.Visible()}
	}
	j.read, w.listed = true, j.entries
	covered := j.since <= after
	s.apply.Unlock()
	if !covered {
		var err error
		w.listed = nil
		if w.scan, err = s.newIter(&pebble.IterOptions{PointKeyFilters: committedAbove(after)}); err != nil {
			return nil, err
		}
	}
	if err := s.checkHorizon(after); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

// checkHorizon returns ErrTooOld if at is below the garbage horizon. Call it after opening an iterator: a
// collection raises the horizon before it removes anything.
func (s *Store) checkHorizon(at hlc.Timestamp) error {
	if h := s.Horizon(); at < h {
		return fmt.Errorf("%w: %v is below the horizon %v", ErrTooOld, at, h)
	}
	return nil
}

// Each calls f with every version's key and commit time, in no particular order and possibly more
// than once. The key is valid until f returns.
func (w *Written) Each(ctx context.Context, f func(key []byte, ts hlc.Timestamp) error) error {
	if w.scan != nil {
		return w.eachScanned(ctx, f)
	}
	first := sort.Search(len(w.listed), func(i int) bool { return w.listed[i].greatest > w.after })
	var key []byte
	for _, e := range w.listed[first:] {
		if e.time <= w.after || e.time > w.until {
			continue
		}
		key = append(key[:0], e.key...)
		if err := f(key, e.time); err != nil {
			return err
		}
	}
	return nil
}

func (w *Written) eachScanned(ctx context.Context, f func(key []byte, ts hlc.Timestamp) error) error {
	const stepsPerCheck = 4096
	it, steps := w.scan, 0
	for _, tag := range []byte(w.tags) {
		it.SetBounds(prefixOf(spaceData, []byte{tag}), endOf(spaceData, []byte{tag + 1}))
		for ok := it.First(); ok; ok = it.Next() {
			if steps++; steps%stepsPerCheck == 0 && ctx.Err() != nil {
				return context.Cause(ctx)
			}
			k := it.Key()
			n := split(k)
			if ts, isVersion := suffixTime(k[n:]); isVersion && ts > w.after && ts <= w.until {
				if err := f(userKey(k[:n]), ts); err != nil {
					return err
				}
			}
		}
		if err := it.Error(); err != nil {
			return err
		}
	}
	return nil
}

// Close releases the state of the store that w reads.
func (w *Written) Close() error {
	if w.scan == nil {
		return nil
	}
	return w.store.closeIter(w.scan)
}

// Revisions looks up single versions with their predecessors, in one state of the store. It is for
// one goroutine, and must be closed.
type Revisions struct {
	store       *Store
	it          *cursor
	seek, value []byte
	moved       bool
}

// Revisions returns a reader of the versions above after. It fails with ErrTooOld if their predecessors may
// have been collected.
func (s *Store) Revisions(after hlc.Timestamp) (*Revisions, error) {
	it, err := s.newIter(pointRead)
	if err != nil {
		return nil, err
	}
	if err := s.checkHorizon(after); err != nil {
		return nil, errors.Join(err, s.closeIter(it))
	}
	return &Revisions{store: s, it: it}, nil
}

// At returns a key's value just before ts and from ts on. Nil stands for a key that does not exist
// then. found is false if no version was committed at ts. The values are valid until the next call.
func (r *Revisions) At(key []byte, ts hlc.Timestamp) (before, after []byte, found bool, err error) {
	r.seek = appendTime(appendPrefix(r.seek[:0], spaceData, key), ts)
	if !r.it.SeekPrefixGE(r.seek) || string(r.it.Key()) != string(r.seek) {
		return nil, nil, false, r.it.Error()
	}
	if after, r.moved, err = r.current(); err != nil {
		return nil, nil, false, err
	}
	if len(after) > 0 {
		r.value = append(r.value[:0], after...)
		after = r.value
	}
	if !r.it.Next() {
		if err := r.it.Error(); err != nil {
			return nil, nil, false, err
		}
		v, ok, err := r.store.inherited(&seeker{it: r.it}, key)
		if ok {
			before = v.Value
		}
		return before, after, true, err
	}
	before, _, err = r.current()
	return before, after, true, err
}

// Moved reports whether the version that At found last is that of a moved row, with an earlier write time.
func (r *Revisions) Moved() bool { return r.moved }

// current returns the value under the iterator, or nil for a tombstone.
func (r *Revisions) current() (value []byte, moved bool, err error) {
	stored, err := r.it.ValueAndErr()
	if err != nil {
		return nil, false, err
	}
	tombstone, written, value, err := decodeHead(stored)
	if tombstone {
		value = nil
	}
	return value, written != 0, err
}

// Close releases the state of the store that r reads.
func (r *Revisions) Close() error { return r.store.closeIter(r.it) }
