package storage

import (
	"bytes"
	"cmp"
	"context"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// Iterator iterates over the rows that a snapshot sees, forward or in reverse. It reads one state of the store
// until it is closed, except that Reach switches to a newer state if the snapshot sees a staged batch in the new
// range. It is for one goroutine.
type Iterator struct {
	snap    *Snapshot
	it      *cursor
	reverse bool
	begun   bool
	valid   bool // the Pebble iterator is positioned at an entry
	row     Version
	err     error

	ctx    context.Context // cancels the scan; may be nil
	passed int             // rows skipped since the scan began

	prefix []byte // of the current key
	value  []byte // backing of row.Value when reversed

	base       *baseScan // nil unless the keys belong to an overlay
	tombstones bool      // nextOwn returns them too

	dead   deadScan
	ranges int // number of ranges begun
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
	if !reverse {
		i.it.scans = sn.store.valueFiles
	}
	i.resolveStaged(lo, hi)
	i.openBase(lo, hi)
	if i.beginRange(from, to, i.base == nil); !bytes.Equal(i.dead.from, from) || !bytes.Equal(i.dead.to, to) {
		i.it.SetBounds(i.dead.from, i.dead.to)
	}
	return i
}

// Reach restarts the iterator on the keys from lo to before hi, in the same state of the store. It costs much
// less than a new iterator.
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

// Heed makes the scan end with the cause of ctx once that is done, even while Next is skipping deleted rows.
func (i *Iterator) Heed(ctx context.Context) { i.ctx = ctx }

// Interrupted counts a skipped row, and reports whether the scan has failed or was canceled. Call it for each
// skipped row; it checks the context of Heed only periodically.
func (i *Iterator) Interrupted() bool {
	i.passed++
	if i.passed%heedEvery == 0 && i.err == nil && i.ctx != nil && i.ctx.Err() != nil {
		i.err = context.Cause(i.ctx)
	}
	return i.err != nil
}

// heedEvery is the number of skipped rows between two checks of the context.
var heedEvery = threshold.Of("storage.heedEvery", 4096, 2, 64)

// move positions the Pebble iterator at the first key of the segment, or advances it past the current row.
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

// skipKey advances a forward iterator past the current key, unless it is there already. Most keys have one
// version, so it tries one step before it seeks.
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

// readKeyForward reads the snapshot's version of the current key into i.row. ok reports that there is a row
// to return, which may be a tombstone if i.tombstones is set. Otherwise it skips the key, and deleted reports
// that it did so because of a tombstone. On failure it sets i.err and returns false for both.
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

// readKeyBackward is readKeyForward for a reverse scan. It reads from the key's oldest version on, and leaves
// the iterator before the key. The last visible entry wins; an intent comes last.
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

// readEntry returns the version or intent at the iterator's position, if the snapshot sees it.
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

// Values holds the values of several rows, concatenated in one buffer.
type Values struct {
	Bytes []byte
	Ends  []int // the end offset of each in Bytes
}

// valuesMax is the size at which Values is full. The last value may exceed it.
var valuesMax = threshold.Of("storage.valuesMax", 4<<20, 64, 16<<10)

// Full reports whether v has reached its size limit, so that Gather adds no more.
func (v *Values) Full() bool { return len(v.Bytes) >= valuesMax }

// Reset empties v and keeps its memory.
func (v *Values) Reset() { v.Bytes, v.Ends = v.Bytes[:0], v.Ends[:0] }

// Append adds a copy of a value.
func (v *Values) Append(value []byte) {
	v.Bytes = append(v.Bytes, value...)
	v.Ends = append(v.Ends, len(v.Bytes))
}

// At returns the i-th value, which is valid until v changes.
func (v *Values) At(i int) []byte {
	from := 0
	if i > 0 {
		from = v.Ends[i-1]
	}
	return v.Bytes[from:v.Ends[i]]
}

// Gather advances over up to n rows and appends their values to v, stopping early when v is full. If wanted is not
// nil, Gather appends only the rows for whose keys wanted returns true; the others still count toward n. It reports
// whether more rows may follow. The iterator has no current row until the next call of Next.
func (i *Iterator) Gather(v *Values, n int, wanted func(key []byte) bool) bool {
	return i.gather(v, n, wanted, false)
}

// GatherKeys is like Gather, but appends the key of every row.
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

// gatherPlain is the fast path of gather in a forward scan. It stops at the first row that readPlain would
// not return, and returns the number of rows consumed. It does nothing unless the iterator is still at the
// row returned last. Scans spend most of their time here, so it makes few calls and copies only the last
// row's prefix.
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

// Version returns the current row. Its bytes are valid until the next call of Next or Close.
func (i *Iterator) Version() Version { return i.row }

// Row returns the key, value and write time of the current row.
func (i *Iterator) Row() (key, value []byte, written hlc.Timestamp) {
	return i.row.Key, i.row.Value, i.row.WriteTime
}

// Err returns the error that ended the scan, if any: ErrTooOld, the resolver's error, or a failed read.
func (i *Iterator) Err() error { return i.err }

// Close releases the iterator. It returns Err, or else the error of closing.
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
