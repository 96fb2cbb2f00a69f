package txn

import (
	"bytes"

	"github.com/heliosdb/helios/internal/shard/serial"
)

// walked is the range of an Iterator whose view records its reads.
type walked struct {
	reads  *serial.Reads
	lo, hi []byte
}

// beginWalk notes the iterator's next range.
func (it *Iterator) beginWalk(v View, lo, hi []byte) {
	if v.Reads != nil {
		it.walked, it.row = &walked{v.Reads, bytes.Clone(lo), bytes.Clone(hi)}, Row{}
	}
}

// endWalk records the part of the range that the iterator has passed: keys beyond its last row
// cannot have influenced the statement.
func (it *Iterator) endWalk() {
	w := it.walked
	if w == nil {
		return
	}
	it.walked = nil
	switch last := it.row.Key; {
	case last == nil || !it.inStored:
		w.reads.Range(w.lo, w.hi)
	case it.reverse:
		w.reads.Range(last, w.hi)
	default:
		w.reads.Range(w.lo, append(last[:len(last):len(last)], 0))
	}
}

// WriteSet returns the keys that the transaction has written. Once it has spilled, those are the
// whole tables and indexes.
func (t *Tx) WriteSet() serial.Spans {
	var spans []serial.Span
	for key := range t.Written(nil, nil) {
		spans = append(spans, serial.Span{Lo: key})
	}
	if t.buf.spilled == nil {
		return spans
	}
	for kind := range t.buf.spilled.kinds {
		spans = append(spans, serial.Prefix(kind))
	}
	return serial.Merge(spans)
}

// Guards returns the list of committing transactions. A guard leaves it with its transaction's locks.
func (l *Locks) Guards() *serial.Guards { return &l.guards }
