package search

import (
	"cmp"
	"context"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
)

// ownStream streams the rows that a search's transaction has written, when they are too many to hold.
type ownStream struct {
	reader *reader
	sieve  *vecindex.Sieve
	writes *txn.OwnIterator // nil before the first batch
	err    error            // the first error of any call of ownStream.has
	key    []byte
	steps  streamSteps
}

// has reports whether the transaction has written or deleted a row, whose key lacks the table's prefix. A nil o
// has none.
func (o *ownStream) has(key string) bool {
	if o == nil {
		return false
	}
	o.key = append(o.key[:tablecodec.IndexPrefixBytes], key...)
	own, err := o.reader.s.Source.View().Owns(o.key)
	o.err = cmp.Or(o.err, err)
	return own
}

// next returns the next rows that pass the filter and may be among the nearest, or none at the end.
func (o *ownStream) next(ctx context.Context) (rows []types.Row, _ error) {
	if s := o.reader.s; o.writes == nil {
		prefix := s.storedKey("")
		o.writes = s.Source.View().ScanOwn(prefix, tablecodec.PrefixEnd(prefix))
	}
	for size := 0; len(rows) < batchRows && size < batchBytes && o.writes.Next(); {
		if err := o.steps.add(ctx); err != nil {
			return nil, err
		}
		stored := o.writes.Row()
		if row, ok, err := o.reader.admit(o.sieve, stored, tablecodec.UnitOfRowKey(stored.Key)); err != nil {
			return nil, err
		} else if ok {
			rows, size = append(rows, row), size+len(stored.Value)
		}
	}
	return rows, o.writes.Err()
}

// close ends the stream. o may be nil.
func (o *ownStream) close() error {
	if o == nil || o.writes == nil {
		return nil
	}
	writes := o.writes
	o.writes = nil
	return writes.Close()
}
