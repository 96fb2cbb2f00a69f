package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/types"
)

// putEntry writes one index entry of a row. For a vector index it first computes the entry's value, which
// assigns the vector to a list.
func (s *source) putEntry(ctx context.Context, e tablecodec.Entry, row types.Row) error {
	if !e.Index.IsVector() {
		return s.t.tx.Put(e.Key, e.Value)
	}
	p, err := s.e.vectors.Place(ctx, e.Index, row)
	if err != nil {
		return err
	}
	p.Key, s.t.placed = e.Key, &p
	return s.t.tx.Put(e.Key, p.Value)
}

// lastVectorEntry returns the vector index entry that the transaction wrote last, or nil if there is none or it
// was since undone or overwritten.
func (t *Tx) lastVectorEntry() *vecstore.Placed {
	if t.placed == nil {
		return nil
	}
	if value, ok, err := t.tx.Newest(t.placed.Key); err != nil || !ok || len(value) == 0 || &value[0] != &t.placed.Value[0] {
		return nil
	}
	return t.placed
}

// checkVectors verifies that each existing row yields a valid vector for a new vector index, which is built later
// in the background. done is false for other kinds of index. Writers are not blocked, so a second pass checks the
// rows that changed during the first. A transaction that began to write before the index was known, and commits
// after the second pass, escapes the check: an invalid row of it counts as having no vector.
func (t *Tx) checkVectors(ctx context.Context, before, after *catalog.Catalog, f ddl.Fill) (done bool, err error) {
	rel, _ := after.ByOID(f.Table)
	if x, ok := rel.IndexByOID(f.Index); !ok || x.Backfilled() {
		return false, nil
	}
	tb, err := t.e.table(ctx, after, rel)
	if err != nil {
		return true, err
	}
	x := tb.Index(f.Index)
	if _, old := before.ByOID(f.Table); !old || x == nil { // a new table has no rows
		return true, nil
	}
	// Transactions that are still prepared here may already have been acknowledged.
	if _, err := t.resolveDecided(ctx, t.e.locks.Holders(string(tablecodec.TableLock(rel.StorageID())))); err != nil {
		return true, err
	}
	since := t.e.Visible()
	err = t.eachOwnedRow(ctx, tb, 0, func(row types.Row) error {
		_, _, err := x.VectorOf(row)
		return err
	})
	if err != nil {
		return true, err
	}
	return true, vecstore.EachRow(ctx, vectorHost{t.e.Shard}, tb.Rel.StorageID(), func(v storage.Version) error {
		if v.Time <= since || !t.e.ownsUnit(tb, tablecodec.UnitOfRowKey(v.Key)) {
			return nil
		}
		row, err := tb.Decode(v.Value, x.Reads)
		if err == nil {
			_, _, err = x.VectorOf(row)
		}
		return err
	})
}

// clearEntries empties a table's vector indexes. It deletes the entry of every row, including entries that a
// running build has yet to write, and marks each index as ready, since only later writes remain to be
// indexed.
func (t *Tx) clearEntries(ctx context.Context, tb *table) error {
	if len(tb.Vectors) == 0 {
		return nil
	}
	s, err := t.newestSource(ctx)
	if err != nil {
		return err
	}
	defer s.r.close()
	prefix := tablecodec.TablePrefix(tb.Rel.StorageID())
	it := s.view().Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	for it.Next() {
		if err := t.admitDelete(); err != nil {
			return err
		}
		for _, x := range tb.Vectors {
			if err := t.tx.Delete(append(tablecodec.IndexPrefix(x.StorageID()), it.Row().Key[5:]...)); err != nil {
				return err
			}
		}
	}
	for _, x := range tb.Vectors {
		state := vecindex.State{Ready: true}
		if ix, err := t.e.vectors.Index(ctx, x); err != nil {
			return err
		} else if ix != nil {
			state.Next = ix.View().State().Next
		}
		if err := t.tx.Put(append(tablecodec.IndexPrefix(x.StorageID()), vecindex.StateKey()...), state.Append(nil)); err != nil {
			return err
		}
	}
	return it.Err()
}
