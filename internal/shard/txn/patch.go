package txn

import (
	"cmp"
	"math"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
)

// keptPatch in the place of a write time marks a write whose value is a patch. It is no timestamp, and spills like one.
const keptPatch hlc.Timestamp = math.MaxUint64

// PutPatch writes a locked row as a patch that storage.SummaryPatcher has made. It keeps patch. The transaction's
// readers get the whole row.
func (t *Tx) PutPatch(key, patch []byte) error {
	return t.set(key, write{value: patch, kept: keptPatch})
}

// whole returns a write of a key with its whole value.
func (w write) whole(store *storage.Store, key []byte) (write, error) {
	if w.kept != keptPatch {
		return w, nil
	}
	op := storage.Op{Kind: storage.OpPatch, Key: key, Value: w.value}
	ts, _ := op.Patch()
	anchor, ok, err := store.Anchor(key, ts)
	if !ok { // the row's lock keeps the anchor, unless its unit has been away; the commit would then fail too
		return write{}, cmp.Or[error](err, types.Errorf("40001", "could not serialize access: an updated row has moved to another shard"))
	}
	value, err := op.Whole(anchor)
	return write{value: value}, err
}

// ownValue is buffer.get for a caller that uses the value.
func (t *Tx) ownValue(key []byte, mark int) (w write, own bool, err error) {
	if w, own, err = t.buf.get(key, mark); own && err == nil {
		w, err = w.whole(t.store, key)
	}
	return w, own, err
}

// ownValues is buffer.own for a caller that uses ownWrites.row.
func (t *Tx) ownValues(lo, hi []byte, reverse bool, mark int) ownWrites {
	o := t.buf.own(lo, hi, reverse, mark)
	o.store = t.store
	return o
}

// row returns the row of a write that is no deletion. If ok is false, err has the reason.
func (o *ownWrites) row(key []byte, w write) (_ Row, ok bool) {
	w, err := w.whole(o.store, key)
	o.failed = cmp.Or(o.failed, err)
	return Row{Key: key, Value: w.value, Written: w.kept}, err == nil
}
