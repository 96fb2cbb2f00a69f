package txn

import (
	"cmp"
	"context"
	"errors"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/serial"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// View reads a snapshot with a transaction's own writes on top. A nil Tx reads the
// snapshot alone. With Before set, the writes since then are left out. With Reads set, the keys and
// ranges that it reads are recorded there.
type View struct {
	Snapshot *storage.Snapshot
	Tx       *Tx
	Before   *Before
	Reads    *serial.Reads
}

// Row is what a View finds. Its bytes are valid until the iterator moves on; Written is
// 0 for the transaction's own write.
type Row struct {
	Key, Value []byte
	Written    hlc.Timestamp
}

// Get finds the row of a key.
func (v View) Get(key []byte) (r Row, ok bool, err error) {
	v.Reads.Key(key)
	if v.Tx != nil {
		if w, own, err := v.Tx.ownValue(key, v.Before.at()); own || err != nil {
			return Row{Key: key, Value: w.value, Written: w.kept}, !w.deleted, err
		}
	}
	s, ok, err := v.Snapshot.Get(key)
	return Row{Key: key, Value: s.Value, Written: s.WriteTime}, ok, err
}

// Reader gets many keys of a view by one iterator of the storage. It must be closed.
type Reader struct {
	scattered bool
	layout    storage.Layout
	view      View
	stored    *storage.Reader // nil before the first key
}

// Reader makes a reader, which opens nothing yet.
func (v View) Reader() *Reader { return &Reader{view: v} }

// ScatteredReader is like Reader, for keys that are far apart.
func (v View) ScatteredReader() *Reader { return &Reader{view: v, scattered: true} }

// Get is View.Get, but for the row's bytes: they are valid until the next call.
func (r *Reader) Get(key []byte) (Row, bool, error) {
	v := &r.view
	v.Reads.Key(key)
	if v.Tx != nil && v.Tx.buf.len() > 0 {
		if w, own, err := v.Tx.ownValue(key, v.Before.at()); own || err != nil {
			return Row{Key: key, Value: w.value, Written: w.kept}, !w.deleted, err
		}
	}
	if r.stored == nil {
		var err error
		if r.stored, err = v.Snapshot.Reader(); err != nil {
			return Row{}, false, err
		}
		if r.stored.Summaries(r.layout); r.scattered {
			r.stored.ExpectScattered()
		}
	}
	value, written, ok, err := r.stored.Get(key)
	return Row{Key: key, Value: value, Written: written}, ok, err
}

// Close ends the reader.
func (r *Reader) Close() error {
	if r.stored == nil {
		return nil
	}
	stored := r.stored
	r.stored = nil
	return stored.Close()
}

// Scan walks over the rows from lo to before hi (nil: no end), in key order or against
// it. It sees the transaction's writes as they are now, not what is written while it
// walks. It must be closed.
func (v View) Scan(lo, hi []byte, reverse bool) *Iterator {
	it := &Iterator{stored: v.Snapshot.Scan(lo, hi, reverse), reverse: reverse}
	it.beginWalk(v, lo, hi)
	if v.Tx != nil {
		it.own = v.Tx.ownValues(lo, hi, reverse, v.Before.at())
	}
	return it
}

// Reach goes on with other rows, those from lo to before hi, as another scan of the view that
// the iterator was made by.
func (it *Iterator) Reach(v View, lo, hi []byte) error {
	it.endWalk()
	it.beginWalk(v, lo, hi)
	it.stored.Reach(lo, hi)
	it.peeked, it.inStored = false, false
	if v.Tx == nil {
		return nil
	}
	err := it.own.close()
	it.own = v.Tx.ownValues(lo, hi, it.reverse, v.Before.at())
	return err
}

// Iterator merges a stored scan with a transaction's own writes.
type Iterator struct {
	stored  *storage.Iterator
	own     ownWrites
	reverse bool
	walked  *walked // nil unless the view records its reads

	peeked   bool // stored has moved to the row after the one given last
	inStored bool // and there is one
	row      Row
}

// Heed ends the walk once ctx is done.
func (it *Iterator) Heed(ctx context.Context) { it.stored.Heed(ctx) }

// Next moves to the next row.
func (it *Iterator) Next() bool {
	if it.own.empty() && !it.peeked {
		if it.inStored = it.stored.Next(); it.inStored {
			it.row.Key, it.row.Value, it.row.Written = it.stored.Row()
		}
		return it.inStored
	}
	if !it.peeked {
		it.inStored, it.peeked = it.stored.Next(), true
	}
	for {
		switch {
		case it.ownFirst():
			if w := it.own.next(); !w.deleted {
				row, ok := it.own.row([]byte(w.key), w.write)
				it.row = row
				return ok
			}
			if it.stored.Interrupted() {
				return false
			}
		case it.inStored:
			it.row.Key, it.row.Value, it.row.Written = it.stored.Row()
			it.peeked = false
			return true
		default:
			return false
		}
	}
}

// Gather is storage's Iterator.Gather over the merged rows.
func (it *Iterator) Gather(v *storage.Values, n int, wanted func(key []byte) bool) bool {
	if it.own.empty() && !it.peeked && it.walked == nil {
		return it.stored.Gather(v, n, wanted)
	}
	for ; n > 0 && !v.Full(); n-- {
		if !it.Next() {
			return false
		}
		if wanted == nil || wanted(it.row.Key) {
			v.Append(it.row.Value)
		}
	}
	return true
}

// GatherKeys is storage's Iterator.GatherKeys over the merged rows.
func (it *Iterator) GatherKeys(v *storage.Values, n int) bool {
	if it.own.empty() && !it.peeked && it.walked == nil {
		return it.stored.GatherKeys(v, n)
	}
	for range n {
		if !it.Next() {
			return false
		}
		v.Append(it.row.Key)
	}
	return true
}

// ownFirst tells whether the next row is an own write; the stored row of the same key is
// passed over.
func (it *Iterator) ownFirst() bool {
	if it.own.empty() || !it.inStored {
		return !it.own.empty()
	}
	own, stored := it.own.first().key, string(it.stored.Version().Key)
	if own == stored {
		it.inStored = it.stored.Next()
		return true
	}
	return (own < stored) != it.reverse
}

// Row is the row at hand.
func (it *Iterator) Row() Row { return it.row }

// Current is Row without the copy, which costs a plain scan a tenth of its time. Next overwrites the result.
func (it *Iterator) Current() *Row { return &it.row }

// Err tells what ended the walk early.
func (it *Iterator) Err() error { return cmp.Or(it.own.err(), it.stored.Err()) }

// Close ends the walk.
func (it *Iterator) Close() error {
	it.endWalk()
	return errors.Join(it.own.close(), it.stored.Close())
}

// Before is a point in a transaction's writes, for views of what was there then: that of
// a statement sees nothing of the statement itself. It ends with an Undo to before it.
type Before struct {
	tx   *Tx
	mark int
}

// Before is a view's point at a mark.
func (t *Tx) Before(m Mark) *Before { return &Before{tx: t, mark: m.undo} }

// Changed tells whether a key was written since then.
func (b *Before) Changed(key []byte) (bool, error) {
	buf := &b.tx.buf
	if i := buf.find(key); i != none {
		return buf.first+int(i) >= b.mark, nil
	}
	d, ok, err := buf.spilled.find(key, now)
	return ok && d.Number >= b.mark, err
}

// at is the mark; a nil Before is now.
func (b *Before) at() int {
	if b == nil {
		return now
	}
	return b.mark
}
