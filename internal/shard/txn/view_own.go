package txn

// Owns reports whether the view has a key from its transaction, which has written or deleted it.
func (v View) Owns(key []byte) (bool, error) {
	_, own, err := v.Tx.buf.get(key, v.Before.at())
	return own, err
}

// OwnIterator walks over the rows that a view has from its transaction, in key order.
type OwnIterator struct {
	own ownWrites
	row Row
}

// ScanOwn is Scan without the snapshot's rows. It must be closed.
func (v View) ScanOwn(lo, hi []byte) *OwnIterator {
	return &OwnIterator{own: v.Tx.ownValues(lo, hi, false, v.Before.at())}
}

// Next moves to the next row.
func (it *OwnIterator) Next() bool {
	for !it.own.empty() {
		if w := it.own.next(); !w.deleted {
			row, ok := it.own.row(append(it.row.Key[:0], w.key...), w.write)
			it.row = row
			return ok
		}
	}
	return false
}

// Row is the row at hand.
func (it *OwnIterator) Row() Row { return it.row }

// Err tells what ended the walk early.
func (it *OwnIterator) Err() error { return it.own.err() }

// Close ends the walk.
func (it *OwnIterator) Close() error { return it.own.close() }
