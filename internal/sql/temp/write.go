package temp

import (
	"slices"

	"github.com/heliosdb/helios/internal/resource/spillmap"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// writer changes the rows of one table.
type writer struct {
	store *Store
	*table
	since uint64 // the first generation of the statement
}

// entry is an index entry of a row.
type entry struct {
	index  int    // in the table's indexes
	prefix string // its key columns
	key    string // these, and the row's key
	nulls  bool   // a key column is NULL
}

// filled draws the row id of a table without a primary key.
func (w *writer) filled(row types.Row) types.Row {
	c, ok := w.rel.RowID()
	if !ok || !row[c.Num-1].IsNull() {
		return row
	}
	row = slices.Clone(row)
	row[c.Num-1] = types.Int(w.store.nextRowID())
	return row
}

// rowKey is the row's primary key in the order-preserving form.
func rowKey(rel *catalog.Relation, row types.Row) string {
	var key []byte
	for _, k := range rel.PrimaryKey.Keys {
		key = types.AppendKey(key, row[k.Column-1], k.Desc, k.NullsFirst)
	}
	return string(key)
}

// entries gives the index entries of a row.
func (s *shape) entries(row types.Row) ([]entry, error) {
	var out []entry
	key := rowKey(s.rel, row)
	for i, x := range s.indexes {
		if x.Where != nil {
			if in, err := x.Where(row); err != nil {
				return nil, err
			} else if !in {
				continue
			}
		}
		var prefix []byte
		nulls := false
		for j, value := range x.Values {
			v, err := value(row)
			if err != nil {
				return nil, err
			}
			nulls = nulls || v.IsNull()
			prefix = types.AppendKey(prefix, v, x.Keys[j].Desc, x.Keys[j].NullsFirst)
		}
		out = append(out, entry{index: i, prefix: string(prefix), key: string(prefix) + key, nulls: nulls})
	}
	return out, nil
}

// holder finds the key of another row with the unique value of an entry.
func (w *writer) holder(e entry) (rowKey string, found bool, err error) {
	x := w.shape.indexes[e.index]
	if !x.Unique || e.nulls && !x.NullsNotDistinct {
		return "", false, nil
	}
	err = w.table.indexes[e.index].Ascend(e.prefix, string(exec.PrefixEnd([]byte(e.prefix))), func(key string, held spillmap.Entry) bool {
		rowKey, found = key[held.Stamp:], true
		return false
	})
	return rowKey, found, err
}

// insert stores a row that must not exist, with its index entries: 23505 if it does.
func (w *writer) insert(row types.Row) error {
	entries, err := w.entries(row)
	if err != nil {
		return err
	}
	key := rowKey(w.rel, row)
	if _, found, err := w.rows.Get(key); err != nil {
		return err
	} else if found {
		return exec.DuplicateKey(w.rel, exec.PrimaryKey(w.rel), row)
	}
	for _, e := range entries {
		if _, found, err := w.holder(e); err != nil {
			return err
		} else if found {
			return exec.DuplicateKey(w.rel, w.shape.indexes[e.index], row)
		}
	}
	before := w.size()
	for _, e := range entries {
		w.table.indexes[e.index].Put(e.key, spillmap.Entry{Row: types.Row{}, Stamp: uint64(len(e.prefix))})
	}
	w.rows.Put(key, spillmap.Entry{Row: row, Stamp: w.gen})
	return w.resized(before)
}

// resized follows a change of the table, which had a size before.
func (w *writer) resized(before int64) error {
	w.store.now.bytes += w.size() - before
	return w.store.fit()
}

// remove deletes a stored row and its index entries.
func (w *writer) remove(key string, old types.Row) error {
	entries, err := w.entries(old)
	if err != nil {
		return err
	}
	before := w.size()
	w.rows.Delete(key)
	for _, e := range entries {
		w.table.indexes[e.index].Delete(e.key)
	}
	if after := w.size(); after <= before { // it must not fail where memory is full
		w.store.now.bytes += after - before
		return nil
	}
	return w.resized(before)
}

// change replaces or deletes rows; false for those that are gone.
func (w *writer) change(changes []exec.Change) ([]bool, error) {
	done := make([]bool, len(changes))
	for i, c := range changes {
		key := rowKey(w.rel, c.Old)
		old, found, err := w.rows.Get(key)
		if done[i] = found; found { // otherwise this statement has deleted it
			err = w.remove(key, old.Row)
		}
		if found && err == nil && c.New != nil {
			err = w.insert(c.New)
		}
		if err != nil {
			return nil, err
		}
	}
	return done, nil
}

// upsert is INSERT … ON CONFLICT for one row; nil when the existing row stays.
func (w *writer) upsert(o *ir.OnConflict, row types.Row, conflict exec.Conflict) (types.Row, error) {
	x, key, err := w.conflicting(o.Arbiters, row)
	switch {
	case err != nil:
		return nil, err
	case x == nil:
		return row, w.insert(row)
	case !o.DoUpdate:
		return nil, nil
	}
	old, _, err := w.rows.Get(key)
	if err != nil {
		return nil, err
	}
	next, err := conflict(old.Row, row, old.Stamp >= w.since)
	if err != nil {
		return nil, err
	}
	if w.table = w.store.writable(w.rel.OID); next == nil { // conflict may have run other statements
		return nil, nil
	}
	done, err := w.change([]exec.Change{{Old: old.Row, New: next}})
	if err != nil || !done[0] {
		return nil, err
	}
	return next, nil
}

// conflicting finds the row that an insert would run into on one of the arbiters, or on any unique index if there are
// none. x is nil if there is no such row.
func (w *writer) conflicting(arbiters []*catalog.Index, row types.Row) (x *exec.Index, key string, err error) {
	arbiter := func(oid types.OID) bool {
		return len(arbiters) == 0 || slices.ContainsFunc(arbiters, func(x *catalog.Index) bool { return x.OID == oid })
	}
	if arbiter(w.rel.PrimaryKey.OID) {
		key = rowKey(w.rel, row)
		if _, found, err := w.rows.Get(key); err != nil {
			return nil, "", err
		} else if found {
			return exec.PrimaryKey(w.rel), key, nil
		}
	}
	entries, err := w.entries(row)
	if err != nil {
		return nil, "", err
	}
	for _, e := range entries {
		if !arbiter(w.shape.indexes[e.index].OID) {
			continue
		}
		if key, found, err := w.holder(e); err != nil {
			return nil, "", err
		} else if found {
			return w.shape.indexes[e.index], key, nil
		}
	}
	return nil, "", nil
}
