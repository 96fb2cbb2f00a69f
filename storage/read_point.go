package storage

import (
	"bytes"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/threshold"
)

// seeker looks for one key after the other. As long as they lie near to each other and
// ascend, a few steps lead from one to the next, or show that there is nothing between;
// others are searched for each by itself, with the help of filters.
type seeker struct {
	it    *cursor
	from  []byte // what was looked for last, empty if the iterator knows nothing of what follows
	seeks int    // keys in a row to which no steps led
}

var (
	nearSteps = threshold.Of("storage.nearSteps", 3, 1, 2)
	apartMax  = threshold.Of("storage.apartMax", 4, 1, 2)
)

// find puts the iterator on the first physical key at or behind to; false if there is none.
// Behind a prefix that is not to's own it may stand nowhere.
func (n *seeker) find(to []byte) bool {
	if n.stepTo(to) {
		n.seeks = 0
		return n.it.Valid()
	}
	if n.seeks == apartMax {
		n.from = n.from[:0]
		return n.it.SeekPrefixGE(to)
	}
	n.seeks++
	n.from = append(n.from[:0], to...)
	return n.it.SeekGE(to)
}

// stepTo tries to get from the key looked for last to another one by steps.
func (n *seeker) stepTo(to []byte) bool {
	if len(n.from) == 0 {
		return false
	}
	steps, valid := 0, n.it.Valid()
	for ; valid && compare(n.it.Key(), to) < 0; steps++ {
		if steps == nearSteps {
			return false
		}
		valid = n.it.Next()
	}
	if steps == 0 && bytes.Compare(n.from[:split(n.from)], to[:split(to)]) >= 0 { // it may be beyond
		return false
	}
	n.from = append(n.from[:0], to...)
	return valid || n.it.Error() == nil
}

// Reader gets many keys of a snapshot with one iterator: it sees the state of the store at
// its making, or a later one once it has met a staged batch. Keys that ascend in small steps cost least. It is used by one goroutine and
// must be closed.
type Reader struct {
	snap   *Snapshot
	seeker seeker
	seek   []byte
	run    bool // steps led to the key before, and the iterator stands on a version of it
}

// Reader opens a reader.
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

// Get gives the value of what Snapshot.Get finds, valid until the next call, and its write time.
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
	if run && it.Next() && samePrefix(it.Key(), prefix) { // as rows do that were written in an index's order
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

// inherited completes Get for a key without a visible version of its own.
func (r *Reader) inherited(key []byte) (value []byte, written hlc.Timestamp, ok bool, err error) {
	if err := r.seeker.it.Error(); err != nil {
		return nil, 0, false, err
	}
	v, ok, err := r.snap.store.inherited(&r.seeker, key)
	return v.Value, v.WriteTime, ok, err
}

// Close ends the reader.
func (r *Reader) Close() error { return r.snap.store.closeIter(r.seeker.it) }

// Lookup finds versions of many keys with one iterator, whatever a snapshot would see of them:
// it sees the state of the store at its making, and no intents but those of MarkCommitted. Keys that come in ascending
// order cost least. It is used by one goroutine and must be closed.
type Lookup struct {
	store   *Store
	seeker  seeker
	seek    []byte
	decided decided // from before the iterator was opened
}

// Lookup opens such a look.
func (s *Store) Lookup() (*Lookup, error) {
	marked := s.marked()
	it, err := s.newIter(pointRead)
	if err != nil {
		return nil, err
	}
	return &Lookup{store: s, seeker: seeker{it: it}, decided: marked}, nil
}

// At gives a key's newest version that is not newer than ts, tombstone or not; with hlc.Max
// that is what Newest says. Its value is valid until the next call.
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

// Close ends the look.
func (l *Lookup) Close() error { return l.store.closeIter(l.seeker.it) }

// intentFinder finds the intents at the keys of one transaction, for the applier. Unless the pending list knows
// them, many are found by one iterator, as they come in order. A few are got one by one: an iterator would
// step over all intents that a much changed row has had since the last flush, where a get ends at the newest.
type intentFinder struct {
	store   *Store
	pending pending
	many    bool
	seeker  seeker // without an iterator before the first use
	key     []byte // physical, of the intent looked for last
}

// fewIntents is up to how many keys are got one by one.
var fewIntents = threshold.Of("storage.fewIntents", 32, 1, 8)

// newIntentFinder begins a search for n intents, which must be closed.
func (s *Store) newIntentFinder(n int) *intentFinder {
	return &intentFinder{store: s, pending: *s.pending.Load(), many: n > fewIntents}
}

// find gives the stored intent at key with its stub, valid until the next call.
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
	value, err = it.Iterator.ValueAndErr()
	return value, err == nil, err
}

func (in *intentFinder) close() error {
	if in.seeker.it == nil {
		return nil
	}
	return in.store.closeIter(in.seeker.it)
}
