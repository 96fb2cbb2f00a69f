package storage

import (
	"bytes"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// seeker positions an iterator at a sequence of keys. While they ascend and are close together, a few steps
// reach the next key or show that it is absent. Otherwise it seeks each key separately, with the bloom
// filters.
type seeker struct {
	it    *cursor
	from  []byte // the last key sought; empty if the position says nothing about later keys
	seeks int    // consecutive keys that steps did not reach

	limit  []byte // behind all versions of the key that is being looked for
	paused bool   // the iterator has stopped at the limit, and can go on from there
}

var (
	nearSteps = threshold.Of("storage.nearSteps", 3, 1, 2)
	apartMax  = threshold.Of("storage.apartMax", 4, 1, 2)
)

// find positions the iterator at the first physical key at or after to, and reports whether there is one. It
// may also return false if the next key has another prefix than to.
func (n *seeker) find(to []byte) bool {
	if n.stepTo(to) {
		n.seeks = 0
		return n.it.Valid()
	}
	if n.paused = false; n.seeks == apartMax {
		n.from = n.from[:0]
		return n.it.SeekPrefixGE(to)
	}
	n.seeks++
	n.from = append(n.from[:0], to...)
	return n.moved(n.it.SeekGEWithLimit(to, n.limitOf(to)))
}

// limitOf returns the least physical key above all versions of the key that the physical key to belongs to. An
// iterator without such a limit would skip every deleted key up to the next live one, even those of other tables.
func (n *seeker) limitOf(to []byte) []byte {
	n.limit = append(append(n.limit[:0], to[:split(to)]...), 0)
	return n.limit
}

// next steps to the following physical key, unless that is beyond the versions of to.
func (n *seeker) next(to []byte) bool { return n.moved(n.it.NextWithLimit(n.limitOf(to))) }

// moved records the outcome of a move with a limit, and reports whether the iterator is on a key.
func (n *seeker) moved(state pebble.IterValidityState) bool {
	n.paused = state == pebble.IterAtLimit
	return state == pebble.IterValid
}

// stepTo tries to reach to by a few steps from the last key sought, and reports whether it did.
func (n *seeker) stepTo(to []byte) bool {
	if len(n.from) == 0 {
		return false
	}
	steps, valid := 0, n.it.Valid()
	if !valid || compare(n.it.Key(), to) >= 0 {
		if bytes.Compare(n.from[:split(n.from)], to[:split(to)]) >= 0 { // the iterator may have passed it
			return false
		}
		if n.paused {
			valid = n.next(to)
		}
	}
	for ; valid && compare(n.it.Key(), to) < 0; steps++ {
		if steps == nearSteps {
			return false
		}
		valid = n.next(to)
	}
	n.from = append(n.from[:0], to...)
	return valid || n.it.Error() == nil
}

// Reader looks up many keys of a snapshot with one iterator. It sees the state of the store at its creation, and
// switches to a newer state when it needs the versions of a staged batch that has committed. Keys that ascend in
// small steps cost least. It is for one goroutine, and must be closed.
type Reader struct {
	snap   *Snapshot
	seeker seeker
	seek   []byte
	run    bool // steps reached the previous key, and the iterator is at one of its versions
}

// Reader returns a Reader for the snapshot.
func (sn *Snapshot) Reader() (*Reader, error) {
	it, err := sn.iterator(pointRead)
	if err != nil {
		return nil, err
	}
	return &Reader{snap: sn, seeker: seeker{it: it}}, nil
}

// ExpectScattered tells the reader that its keys are far apart, so that it uses the bloom filters
// from the first one on.
func (r *Reader) ExpectScattered() { r.seeker.seeks = apartMax }

// ExpectAny tells the reader that its next keys may be close together, although the last were not.
func (r *Reader) ExpectAny() { r.seeker.seeks = min(r.seeker.seeks, apartMax-1) }

// Get returns the value and write time of the version that Snapshot.Get would return. The value is valid
// until the next call.
func (r *Reader) Get(key []byte) (value []byte, written hlc.Timestamp, ok bool, err error) {
	if reopened, err := r.snap.resolveStagedKey(r.seeker.it, key); err != nil {
		return nil, 0, false, err
	} else if reopened {
		r.seeker.from, r.run = r.seeker.from[:0], false
	}
	r.seek = r.seeker.it.appendFirst(appendPrefix(r.seek[:0], spaceData, key))
	it, prefix := r.seeker.it, r.seek[:len(r.seek)-suffixBytes]
	run := r.run && !bytes.Equal(r.seek, r.seeker.from) // a step within the same key leads to an older version
	r.run = false
	if run && r.seeker.next(r.seek) && samePrefix(it.Key(), prefix) { // usual for rows that were written in an index's order
		r.seek, r.seeker.from = r.seeker.from, r.seek
	} else if !r.seeker.find(r.seek) {
		return r.inherited(key)
	} else if !samePrefix(it.Key(), prefix) {
		return r.inherited(key)
	}
	if value, written, ok, err = r.snap.readPlain(it, it.Key()[len(prefix):]); ok || err != nil {
		r.run = r.seeker.seeks == 0
		return value, written, ok, err
	}
	v, ok, err := r.snap.seekVisible(it, prefix)
	if err == nil && !ok {
		return r.inherited(key)
	}
	if err != nil || v.Tombstone {
		return nil, 0, false, err
	}
	return v.Value, v.WriteTime, true, nil
}

// inherited completes Get for a key without a visible version of its own, by reading the base of its overlay.
func (r *Reader) inherited(key []byte) (value []byte, written hlc.Timestamp, ok bool, err error) {
	if err := r.seeker.it.Error(); err != nil {
		return nil, 0, false, err
	}
	v, ok, err := r.snap.store.inherited(&r.seeker, key)
	return v.Value, v.WriteTime, ok, err
}

// Close releases the reader's iterator.
func (r *Reader) Close() error { return r.snap.store.closeIter(r.seeker.it) }

// Lookup finds versions of many keys at any timestamp, with one iterator. It sees the state of the store at its
// creation, and no intents except those of transactions that were passed to Store.MarkCommitted. Keys in ascending
// order cost least. It is for one goroutine, and must be closed.
type Lookup struct {
	store   *Store
	seeker  seeker
	seek    []byte
	decided decided       // from before the iterator was opened
	visible hlc.Timestamp // likewise
}

// Lookup returns a Lookup over the current state of the store.
func (s *Store) Lookup() (*Lookup, error) {
	marked, visible := s.marked(), s.Visible()
	it, err := s.newIter(pointRead)
	if err != nil {
		return nil, err
	}
	return &Lookup{store: s, seeker: seeker{it: it}, decided: marked, visible: visible}, nil
}

// ExpectScattered is [Reader.ExpectScattered] for At.
func (l *Lookup) ExpectScattered() { l.seeker.seeks = apartMax }

// At returns a key's newest version at or below ts, which may be a tombstone. With hlc.Max it equals
// Store.Newest. The value is valid until the next call.
func (l *Lookup) At(key []byte, ts hlc.Timestamp) (v Version, ok bool, err error) {
	if v, ok, err := l.markedAt(key, ts); ok || err != nil {
		return v, ok, err
	}
	l.seek = appendTime(appendPrefix(l.seek[:0], spaceData, key), ts)
	it := l.seeker.it
	if !l.seeker.find(l.seek) || !samePrefix(it.Key(), l.seek[:len(l.seek)-suffixBytes]) {
		if err := it.Error(); err != nil {
			return Version{}, false, err
		}
		return l.store.inherited(&l.seeker, key)
	}
	value, err := it.ValueAndErr()
	if err != nil {
		return Version{}, false, err
	}
	found, _ := suffixTime(it.Key()[len(key)+2:])
	v, err = decodeVersion(key, found, value)
	return v, err == nil, err
}

// Close releases the Lookup's iterator.
func (l *Lookup) Close() error { return l.store.closeIter(l.seeker.it) }

// intentFinder looks up the intents at the keys of one transaction, for the applier. It asks the pending list
// first. Otherwise it uses one iterator for many keys, which come in order, and point reads for a few: an
// iterator would step over every intent that a hot row has had since the last flush, while a point read stops
// at the newest.
type intentFinder struct {
	store   *Store
	pending pending
	many    bool
	seeker  seeker // has no iterator before the first use
	key     []byte // the physical key of the last intent sought
}

// fewIntents is the most keys whose intents are found by point reads instead of an iterator.
var fewIntents = threshold.Of("storage.fewIntents", 32, 1, 8)

// newIntentFinder returns a finder for the intents of n keys. It must be closed.
func (s *Store) newIntentFinder(n int) *intentFinder {
	return &intentFinder{store: s, pending: *s.pending.Load(), many: n > fewIntents}
}

// find returns the stored intent at key, including its stub. It is valid until the next call.
func (in *intentFinder) find(key []byte) (value []byte, found bool, err error) {
	in.key = appendIntent(appendPrefix(slices.Grow(in.key[:0], len(key)+2+suffixBytes), spaceData, key))
	if value, known := in.pending.find(key); known {
		return value, value != nil, nil
	}
	if !in.many {
		return in.store.read(in.key)
	}
	if in.seeker.it == nil {
		if in.seeker.it, err = in.store.newIter(pointRead); err != nil {
			return nil, false, err
		}
	}
	it := in.seeker.it
	if !in.seeker.find(in.key) || !bytes.Equal(it.Key(), in.key) {
		return nil, false, it.Error()
	}
	value, err = it.watchedIter.ValueAndErr()
	return value, err == nil, err
}

func (in *intentFinder) close() error {
	if in.seeker.it == nil {
		return nil
	}
	return in.store.closeIter(in.seeker.it)
}
