package shard

import (
	"cmp"
	"context"
	"maps"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vecindex"
)

// ownRows streams the rows that a search's transaction has written, when they are too many to hold. They are in no
// index, so the search skips their stored versions, and returns them after its hits unless they are too far away.
type ownRows struct {
	n      *vectorSearch
	found  vecindex.Found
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

// leaveOut is called when the index search has finished. It stores found, with which o.next compares rows, and
// removes the transaction's own rows from uncertain, because o.next returns them. It returns the first error of any
// call of o.has. o may be nil.
func (o *ownRows) leaveOut(found vecindex.Found, uncertain map[string]bool) error {
	if o == nil {
		return nil
	}
	o.found = found
	maps.DeleteFunc(uncertain, func(key string, _ bool) bool { return o.has(key) })
	return o.err
}

// next returns the next rows that pass the filter and may be among the nearest, or none at the end.
func (o *ownRows) next(ctx context.Context) (rows []types.Row, _ error) {
	n := o.n
	if o.writes == nil {
		prefix := tablecodec.TablePrefix(n.t.Rel.StorageID())
		o.writes = n.s.view().ScanOwn(prefix, tablecodec.PrefixEnd(prefix))
		n.decoder.need, n.vector = n.need, make([]float32, n.x.Shape.Dims)
	}
	for size := 0; len(rows) < batchRows && size < batchBytes && o.writes.Next(); {
		o.steps++
		if err := checkScan(ctx, o.steps); err != nil {
			return nil, err
		}
		stored := o.writes.Row()
		unit := tablecodec.UnitOfRowKey(stored.Key)
		vector, _, _ := n.t.StoredVector(n.x, n.vector, stored.Value) // decoding the row reports a failure
		if !n.units.has(unit) || n.view.Excludes(o.found, n.query, vector) {
			continue
		}
		if _, err := n.decoder.decode(stored); err != nil {
			return nil, err
		}
		row := n.decoder.project(unit)
		if pass, err := n.filter(row); err != nil {
			return nil, err
		} else if pass {
			n.decoder.keep()
			rows, size = append(rows, row), size+len(stored.Value)
		}
	}
	return rows, o.writes.Err()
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
