package shard

import (
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// rehomeRows is helios.rehome_rows(table, moves). It moves rows that the transaction has locked to other
// cells of this shard. A row keeps its stored bytes, its write time and its place in each vector index, so
// nothing is parsed, checked or encoded again. The router maintains the global unique indexes.
func rehomeRows(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	s, tb, err := tableToWrite(ctx, t, a[0])
	if err != nil {
		return types.Null, err
	}
	if tb.Rel.Placement.Strategy != catalog.Vector {
		return types.Null, types.Errorf("42809", "table %q is not placed by vector", tb.Rel.Name)
	}
	if err := t.grow(); err != nil {
		return types.Null, err
	}
	for _, element := range a[1].AsArray().Elems {
		move, err := shardproto.ParseRowMove(element.AsBytes())
		if err == nil {
			err = s.rehome(ctx, tb, move)
		}
		if err != nil {
			return types.Null, err
		}
	}
	return types.Text(""), nil
}

func (s *source) rehome(ctx context.Context, tb *table, m shardproto.RowMove) error {
	tx, storage := s.t.tx, tb.Rel.StorageID()
	from, to := append(tablecodec.UnitPrefix(storage, m.From), m.Key...), append(tablecodec.UnitPrefix(storage, m.To), m.Key...)
	if err := cmp.Or(s.touch(ctx, tb, tb.Unit(m.From)), s.touch(ctx, tb, tb.Unit(m.To))); err != nil {
		return err
	}
	if err := tx.Lock(ctx, from, txn.Update, txn.Block, 0); err != nil {
		return err
	}
	value, exists, err := tx.Newest(from)
	if err != nil || !exists {
		return cmp.Or(err, error(types.Errorf("40001", "a row of table %q is no longer in cell %d", tb.Rel.Name, m.From)))
	}
	row, err := tb.DecodeInPlace(value, nil)
	if err != nil {
		return err
	}
	listed, err := s.vectorEntries(tb, from)
	if err != nil {
		return err
	}
	if err := s.remove(ctx, tb, from, row); err != nil {
		return err
	}
	if err := tx.Lock(ctx, to, txn.Update, txn.Block, 0); err != nil {
		return err
	}
	if err := s.vacant(tb, to, row); err != nil {
		return err
	}
	entries, err := tb.Entries(m.To, row)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if i := slices.Index(tb.Vectors, e.Index); i >= 0 && listed[i] != nil {
			err = tx.Put(e.Key, listed[i])
		} else if err = s.unique(ctx, tb, e, row, nil); err == nil {
			err = s.putEntry(ctx, e, row)
		}
		if err != nil {
			return err
		}
	}
	return tx.PutMoved(to, value, m.Written)
}

// vectorEntries returns the value of a locked row's entry in each vector index, or nil where it has none,
// as during a backfill.
func (s *source) vectorEntries(tb *table, key []byte) ([][]byte, error) {
	values := make([][]byte, len(tb.Vectors))
	for i, x := range tb.Vectors {
		value, exists, err := s.t.tx.Newest(append(tablecodec.IndexPrefix(x.StorageID()), key[tablecodec.IndexPrefixBytes:]...))
		if err != nil {
			return nil, err
		}
		if exists {
			values[i] = value
		}
	}
	return values, nil
}
