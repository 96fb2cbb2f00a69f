package shard

import (
	"cmp"
	"context"
	"maps"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
)

// ownRows streams the rows that a search's transaction has written, when they are too many to hold. They are in no
// index, so the search skips their stored versions, and returns them after its hits unless they are too far away.
type ownRows struct {
	n      *vectorSearch
	sieve  *vecindex.Sieve
	writes *txn.OwnIterator // nil before the first batch
	err    error            // the first error of any call of ownRows.has
	key    []byte
	steps  uint
}

// has reports whether the transaction has written or deleted a row, whose key lacks the table's prefix. A nil o
// has none.
func (o *ownRows) has(key string) bool {
	if o == nil {
		return false
	}
	o.key = append(o.key[:tablecodec.IndexPrefixBytes], key...)
	own, err := o.n.s.view().Owns(o.key)
	o.err = cmp.Or(o.err, err)
	return own
}

// leaveOut is called when the index search has finished. It stores the sieve, by which o.next tests rows, and
// removes the transaction's own rows from uncertain, because o.next returns them. It returns the first error of any
// call of o.has. o may be nil.
func (o *ownRows) leaveOut(sieve *vecindex.Sieve, uncertain map[string]bool) error {
	if o == nil {
		return nil
	}
	o.sieve = sieve
	maps.DeleteFunc(uncertain, func(key string, _ bool) bool { return o.has(key) })
	return o.err
}

// next returns the next rows that pass the filter and may be among the nearest, or none at the end.
func (o *ownRows) next(ctx context.Context) (rows []types.Row, _ error) {
	n := o.n
	if o.writes == nil {
		prefix := tablecodec.TablePrefix(n.t.Rel.StorageID())
		o.writes = n.s.view().ScanOwn(prefix, tablecodec.PrefixEnd(prefix))
	}
	for size := 0; len(rows) < batchRows && size < batchBytes && o.writes.Next(); {
		o.steps++
		if err := checkScan(ctx, o.steps); err != nil {
			return nil, err
		}
		stored := o.writes.Row()
		if row, ok, err := n.streamedRow(o.sieve, stored, tablecodec.UnitOfRowKey(stored.Key)); err != nil {
			return nil, err
		} else if ok {
			rows, size = append(rows, row), size+len(stored.Value)
		}
	}
	return rows, o.writes.Err()
}

// streamedRow decodes a row that the index could not answer for. ok is false unless it passes the filter, and may be
// nearer than what the search has found so far.
func (n *vectorSearch) streamedRow(sieve *vecindex.Sieve, stored txn.Row, unit uint32) (row types.Row, ok bool, err error) {
	if n.decoder.need = n.need; n.vector == nil {
		n.vector = make([]float32, n.x.Shape.Dims)
	}
	vector, _, _ := n.t.StoredVector(n.x, n.vector, stored.Value) // decoding the row reports a failure
	if !n.units.has(unit) {
		return nil, false, nil
	}
	ok, err = sieve.Admit(vector, func() (bool, error) {
		if _, err := n.decoder.decode(stored); err != nil {
			return false, err
		}
		row = n.decoder.project(unit)
		return n.filter(row)
	})
	if ok && err == nil {
		n.decoder.keep()
	}
	return row, ok, err
}

// close ends the stream. o may be nil.
func (o *ownRows) close() error {
	if o == nil || o.writes == nil {
		return nil
	}
	writes := o.writes
	o.writes = nil
	return writes.Close()
}
