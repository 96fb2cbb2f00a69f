package txn

import (
	"bytes"
	"errors"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// Summaries returns a view whose readers and scans may give summaries of a layout in place of rows.
func (v View) Summaries(layout storage.Layout) SummaryView { return SummaryView{v, layout} }

// SummaryView is a View for those who do not need the parts of rows that are stored out of line.
type SummaryView struct {
	view   View
	layout storage.Layout
}

// Get is like View.Get.
func (v SummaryView) Get(key []byte) (Row, bool, error) {
	if v.layout == 0 {
		return v.view.Get(key)
	}
	r := Reader{view: v.view, layout: v.layout, scattered: true}
	row, ok, err := r.Get(key)
	row.Value = bytes.Clone(row.Value)
	return row, ok, errors.Join(err, r.Close())
}

// Reader is like View.Reader.
func (v SummaryView) Reader() *Reader { return &Reader{view: v.view, layout: v.layout} }

// ScatteredReader is like View.ScatteredReader.
func (v SummaryView) ScatteredReader() *Reader {
	return &Reader{view: v.view, layout: v.layout, scattered: true}
}

// Scan is like View.Scan.
func (v SummaryView) Scan(lo, hi []byte, reverse bool) *Iterator {
	it := v.view.Scan(lo, hi, reverse)
	it.stored.Summaries(v.layout)
	return it
}

// Whole returns the current row of a forward scan, even if Row gives a summary.
func (it *Iterator) Whole() (row Row, err error) {
	if row = it.row; !it.peeked { // else it is the transaction's own
		row.Value, err = it.stored.Whole()
	}
	return row, err
}

// WholeLen returns the length of the value that Whole returns, without reading that.
func (it *Iterator) WholeLen() int {
	if it.peeked {
		return len(it.row.Value)
	}
	return it.stored.WholeLen()
}

// ResumeReader makes a reader of the same snapshot one of this view, for another series of keys.
func (v SummaryView) ResumeReader(r *Reader) {
	r.view, r.layout = v.view, v.layout
	if r.stored != nil {
		r.stored.Summaries(v.layout)
		r.stored.ExpectAny()
	}
}

// Resume is a Scan by an iterator that was parked, of the same snapshot, direction, and table or index.
func (v SummaryView) Resume(it *Iterator, lo, hi []byte) {
	it.stored.Summaries(v.layout)
	_ = it.Reach(v.view, lo, hi) // only closing its own writes can fail, which Park has done
}

// Park ends the walk as Close does, but keeps the store's iterator for Resume.
func (it *Iterator) Park() error {
	it.endWalk()
	err := it.own.close()
	it.own = ownWrites{}
	return err
}

// NewestSummary is Newest for a caller that can use a summary of a layout in place of the row.
func (t *Tx) NewestSummary(key []byte, layout storage.Layout) (value []byte, ok bool, err error) {
	if layout == 0 {
		return t.Newest(key)
	}
	if w, own, err := t.ownValue(key, now); own || err != nil {
		return w.value, !w.deleted, err
	}
	stored, err := t.store.Lookup()
	if err != nil {
		return nil, false, err
	}
	stored.Summaries(layout)
	v, ok, err := stored.At(key, hlc.Max)
	return bytes.Clone(v.Value), ok && !v.Tombstone, errors.Join(err, stored.Close())
}
