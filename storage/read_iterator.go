package storage

import (
	"bytes"
	"cmp"
	"context"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/threshold"
)

// Iterator walks over the rows of a snapshot, each key's visible version, in key order
// or against it. It sees one state of the store from its making to its close, unless Reach
// meets a staged batch. It is used by one goroutine.
type Iterator struct {
	snap    *Snapshot
	it      *cursor
	reverse bool
	begun   bool
	valid   bool // the Pebble iterator stands on something
	row     Version
	err     error

	ctx    context.Context // ends the walk; nil: nothing does
	passed int             // rows that are gone, since the walk began

	prefix []byte // of the key at hand
	value  []byte // backing of row.Value when reversed

	base       *baseScan // nil unless the keys belong to an overlay
	tombstones bool      // nextOwn returns them too

	dead   deadScan
	ranges int // that it has begun
}

// Scan returns an iterator over the keys from lo to before hi; an empty hi means no
// end. It must be closed.
func (sn *Snapshot) Scan(lo, hi []byte, reverse bool) *Iterator {
	i := &Iterator{snap: sn, reverse: reverse}
	i.dead.epoch = sn.store.dead.epoch.Load()
	from, to := prefixOf(spaceData, lo), endOf(spaceData, hi)
	if i.it, i.err = sn.iterator(&pebble.IterOptions{LowerBound: from, UpperBound: to}); i.err != nil {
		return i
	}
	i.resolveStaged(lo, hi)
	i.openBase(lo, hi)
	if i.beginRange(from, to, i.base == nil); !bytes.Equal(i.dead.from, from) || !bytes.Equal(i.dead.to, to) {
		i.it.SetBounds(i.dead.from, i.dead.to)
	}
	return i
}

// Reach goes on with other keys, those from lo to before hi, of the same state of the store. It
// costs much less than another iterator.
func (i *Iterator) Reach(lo, hi []byte) {
	if i.resolveStaged(lo, hi); i.err != nil {
		return
	}
	i.openBase(lo, hi)
	i.beginRange(prefixOf(spaceData, lo), endOf(spaceData, hi), !i.tombstones)
	i.it.SetBounds(i.dead.from, i.dead.to)
	i.begun, i.valid = false, false
}

// Next moves to the next row, and reports whether there is one.
func (i *Iterator) Next() bool {
	if i.base != nil {
		return i.nextMerged()
	}
	return i.nextOwn()
}

func (i *Iterator) nextOwn() bool {
	for i.err == nil {
		if i.nextInSegment() {
			return true
		}
		if i.err == nil {
			i.err = i.it.Error()
		}
		if i.err != nil || !i.advanceSegment() {
			break
		}
	}
	return false
}

func (i *Iterator) nextInSegment() bool {
	for i.move(); i.valid && i.err == nil; {
		var ok, deleted bool
		if i.reverse {
			ok, deleted = i.readKeyBackward()
		} else {
			ok, deleted = i.readKeyForward()
		}
		if deleted {
			i.noteDeadKey()
		} else if i.dead.keys > 0 || i.dead.leading {
			i.endRun(false)
		}
		if ok {
			return i.err == nil
		}
		if i.Interrupted() {
			return false
		}
	}
	return false
}

// Heed ends the walk with the cause of ctx once that is done, even amid rows that are gone, which
// Next passes over.
func (i *Iterator) Heed(ctx context.Context) { i.ctx = ctx }

// Interrupted is to be asked for each row that is passed over; now and then it looks whether the
// walk is to end.
func (i *Iterator) Interrupted() bool {
	i.passed++
	if i.passed%heedEvery == 0 && i.err == nil && i.ctx != nil && i.ctx.Err() != nil {
		i.err = context.Cause(i.ctx)
	}
	return i.err != nil
}

// heedEvery is how many rows are passed over at a time.
var heedEvery = threshold.Of("storage.heedEvery", 4096, 2, 64)

// move leaves the row at hand.
func (i *Iterator) move() {
	switch {
	case !i.begun && i.reverse:
		i.valid = i.it.Last()
	case !i.begun && i.dead.from != nil && !i.it.mayHaveIntent(userKey(i.dead.from)): // the range may be that of one key
		i.prefix = appendTime(append(i.prefix[:0], i.dead.from...), hlc.Max)
		i.valid = i.it.SeekGE(i.prefix)
	case !i.begun:
		i.valid = i.it.First()
	case !i.reverse:
		i.skipKey()
	}
	i.begun = true
}

// skipKey moves a forward iterator behind the key at hand, unless it is there already. Most
// keys have one version: one step, and only then a search for what comes behind the others.
func (i *Iterator) skipKey() {
	if !i.valid || !samePrefix(i.it.Key(), i.prefix) {
		return
	}
	if _, isVersion := suffixTime(i.it.Key()[len(i.prefix):]); !isVersion { // see pending
		i.valid = i.it.NextPrefix()
	} else if i.valid = i.it.Next(); i.valid && samePrefix(i.it.Key(), i.prefix) {
		i.valid = i.it.NextPrefix()
	}
}

// readKeyForward looks at the key under the iterator; ok says that it has a row, and deleted
// that the snapshot sees its tombstone.
func (i *Iterator) readKeyForward() (ok, deleted bool) {
	k := i.it.Key()
	n := split(k)
	i.prefix = append(i.prefix[:0], k[:n]...)
	value, ts, ok, err := i.snap.readPlain(i.it, k[n:])
	if ok {
		r := &i.row // written in place: a copy costs as much as all the rest
		r.Key, r.Value, r.Time, r.WriteTime, r.Tombstone = userKey(i.prefix), value, ts, ts, false
		return true, false
	}
	if i.err = err; err == nil {
		i.row, ok, i.err = i.snap.seekVisible(i.it, i.prefix)
		i.valid = i.it.Valid()
	}
	if i.err != nil {
		return false, false
	}
	if !ok || i.row.Tombstone && !i.tombstones {
		i.skipKey()
		return false, ok
	}
	return true, false
}

// readKeyBackward looks at the key under the iterator from its oldest version on, and
// leaves the iterator before the key. The last candidate is the newest that the
// snapshot sees; intents come last.
func (i *Iterator) readKeyBackward() (ok, deleted bool) {
	k := i.it.Key()
	i.prefix = append(i.prefix[:0], k[:split(k)]...)
	for steps := 0; i.valid && samePrefix(i.it.Key(), i.prefix); steps++ {
		var v Version
		var seen bool
		many := steps == 2*nextsBeforeSeek // a much updated row is read from its newest version instead
		if !many {
			v, seen, i.err = i.readEntry()
		} else if i.it.SeekGE(i.prefix) {
			v, seen, i.err = i.snap.seekVisible(i.it, i.prefix)
		}
		if i.err = cmp.Or(i.err, i.it.Error()); i.err != nil {
			return false, false
		}
		if seen {
			i.value = append(i.value[:0], v.Value...)
			v.Key, v.Value = userKey(i.prefix), i.value
			i.row, ok = v, true
		}
		if many {
			i.valid = i.it.SeekLT(i.prefix)
		} else {
			i.valid = i.it.Prev()
		}
	}
	deleted = ok && i.row.Tombstone && !i.tombstones
	return ok && !deleted, deleted
}

// readEntry returns the version or intent under the iterator if the snapshot sees it.
func (i *Iterator) readEntry() (v Version, seen bool, err error) {
	k := i.it.Key()
	ts, isVersion := suffixTime(k[len(i.prefix):])
	if !isVersion {
		return i.snap.readIntent(i.it, i.prefix)
	}
	if ts > i.snap.at {
		i.snap.noteNewer(ts)
		return Version{}, false, nil
	}
	value, err := i.it.ValueAndErr()
	if err != nil {
		return Version{}, false, err
	}
	v, err = decodeVersion(nil, ts, value)
	return v, true, err
}

// Values are the values of rows, one behind the other.
type Values struct {
	Bytes []byte
	Ends  []int // of each in Bytes
}

// valuesMax is how many bytes values gathered together take, but for the last of them.
var valuesMax = threshold.Of("storage.valuesMax", 4<<20, 64, 16<<10)

// Full tells that Gather adds nothing more.
func (v *Values) Full() bool { return len(v.Bytes) >= valuesMax }

// Reset makes v empty; its memory is used again.
func (v *Values) Reset() { v.Bytes, v.Ends = v.Bytes[:0], v.Ends[:0] }

// Append adds a copy of a value.
func (v *Values) Append(value []byte) {
	v.Bytes = append(v.Bytes, value...)
	v.Ends = append(v.Ends, len(v.Bytes))
}

// At gives a value by its number. It is valid until the next change.
func (v *Values) At(i int) []byte {
	from := 0
	if i > 0 {
		from = v.Ends[i-1]
	}
	return v.Bytes[from:v.Ends[i]]
}

// Gather walks over the next n rows and appends their values to v, or of those alone whose
// keys are wanted, if that is not nil; it stops when v is full. It reports whether there may be
// more rows. Only Next makes a row the one at hand again.
func (i *Iterator) Gather(v *Values, n int, wanted func(key []byte) bool) bool {
	return i.gather(v, n, wanted, false)
}

// GatherKeys is Gather for the keys of all rows.
func (i *Iterator) GatherKeys(v *Values, n int) bool { return i.gather(v, n, nil, true) }

func (i *Iterator) gather(v *Values, n int, wanted func(key []byte) bool, keys bool) bool {
	for ; n > 0 && !v.Full(); n-- {
		if n -= i.gatherPlain(v, n, wanted, keys); n == 0 || v.Full() {
			break
		}
		if !i.Next() {
			return false
		}
		if keys {
			v.Append(i.row.Key)
		} else if wanted == nil || wanted(i.row.Key) {
			v.Append(i.row.Value)
		}
	}
	return true
}

// gatherPlain is gather, forward, for the rows up to the first that newest would not answer, and
// tells how many they were. It does nothing unless the iterator stands on the row given last. Scans
// spend most of their time here: it calls little, and notes a row's prefix only when it stays there.
func (i *Iterator) gatherPlain(v *Values, n int, wanted func(key []byte) bool, keys bool) (rows int) {
	if i.reverse || i.base != nil || !i.valid || i.err != nil || !samePrefix(i.it.Key(), i.prefix) {
		return 0
	}
	it, at := i.it, i.snap.at
	for ; rows < n && !v.Full(); rows++ {
		if i.valid = it.NextPrefix(); !i.valid {
			return rows
		}
		k := it.Key()
		prefix := k[:split(k)]
		if ts, isVersion := suffixTime(k[len(prefix):]); !isVersion || ts > at {
			return rows
		}
		value, err := it.ValueAndErr()
		if i.err = err; err != nil || len(value) == 0 || value[0] != 0 {
			return rows
		}
		if keys {
			v.Append(userKey(prefix))
		} else if wanted == nil || wanted(userKey(prefix)) {
			v.Append(value[1:])
		}
	}
	k := it.Key()
	i.prefix = append(i.prefix[:0], k[:split(k)]...)
	return rows
}

// Version returns the row at hand. Its bytes are valid until the next call of Next or
// Close.
func (i *Iterator) Version() Version { return i.row }

// Row returns the row at hand without its times: its key, its value and when that was written.
func (i *Iterator) Row() (key, value []byte, written hlc.Timestamp) {
	return i.row.Key, i.row.Value, i.row.WriteTime
}

// Err returns what ended the walk early: ErrTooOld, the resolver's error, or a failed
// read.
func (i *Iterator) Err() error { return i.err }

// Close ends the iterator and returns Err or what failed on the way.
func (i *Iterator) Close() error {
	if i.it == nil {
		return i.err
	}
	i.closeBase()
	if i.snap.store.ranges.Add(int64(i.ranges)); i.dead.total > 0 {
		i.snap.store.dead.read.Add(int64(i.dead.total))
	}
	err := i.snap.store.closeIter(i.it)
	i.it = nil
	if i.err == nil {
		i.err = err
	}
	return i.err
}
