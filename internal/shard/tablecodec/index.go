package tablecodec

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/maxsim"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
)

// Index is a compiled secondary index.
type Index struct {
	*catalog.Index
	keys  []func(types.Row) (types.Value, error)
	types []types.Type
	where func(types.Row) (bool, error) // nil unless the index is partial
	kinds []inverted.Kind               // of the keys of an inverted index

	// Summaries is the layout of the row summaries from which its entries can be computed, or 0.
	Summaries storage.Layout

	Unbound bool // its expressions name a missing object, so it has no keys; see unboundIndex

	Outdated bool // as in exec.Index; not set for a vector index

	Sketcher *maxsim.Sketcher // of a MaxSim index, whose only key column is a sketch

	// The remaining fields describe a vector index. Its entries have no key columns, and unlike
	// those of a B-tree they have a value.
	Shape vecindex.Shape
	Reads []bool                               // the columns that VectorOf, or an inverted index, needs; nil means all
	value func(types.Row) (types.Value, error) // computes the vector
}

// Compiled returns the index in the form that the executor uses to report key violations.
func (x *Index) Compiled() *exec.Index {
	return &exec.Index{Index: x.Index, Values: x.keys, Types: x.types}
}

// IsVector reports whether x is a vector index.
func (x *Index) IsVector() bool { return x.Shape.Dims > 0 }

// Entry is an entry of one row in one index. Only an inverted index has several for a row.
type Entry struct {
	Index  *Index
	Prefix []byte // Key up to the end of the key columns; rows with equal values share it
	Key    []byte
	Value  []byte // the payload of a posting
	nulls  bool   // a key column is NULL
}

// Distinct reports whether the index forbids another row with the entry's value.
func (e Entry) Distinct() bool { return e.Index.Unique && (!e.nulls || e.Index.NullsNotDistinct) }

// ValueLock returns the lock key of the entry's unique value.
func (e Entry) ValueLock() []byte { return append([]byte{'u'}, e.Prefix...) }

// Entries returns the index entries of a row in a unit.
func (t *Table) Entries(unit uint32, row types.Row) (out []Entry, err error) {
	for i := 0; i < len(t.Indexes) && err == nil; i++ {
		out, err = t.AppendEntries(out, t.Indexes[i], unit, row)
	}
	return out, err
}

// SingleEntries is like Entries, but leaves out inverted indexes.
func (t *Table) SingleEntries(unit uint32, row types.Row) (out []Entry, err error) {
	for i := 0; i < len(t.Indexes) && err == nil; i++ {
		if !t.Indexes[i].Inverted {
			out, err = t.AppendEntries(out, t.Indexes[i], unit, row)
		}
	}
	return out, err
}

// EntriesOfCopy returns the index entries of a row that another shard owns. It skips an index
// whose expression fails for the row: the owner has then rejected the row, or replaced it before
// it created the index.
func (t *Table) EntriesOfCopy(unit uint32, row types.Row) (out []Entry) {
	for _, x := range t.Indexes {
		out, _ = t.AppendEntries(out, x, unit, row)
	}
	return out
}

// AppendEntries appends the entries of a row in one index, in key order. On an error it appends none.
func (t *Table) AppendEntries(dst []Entry, x *Index, unit uint32, row types.Row) ([]Entry, error) {
	if x.Inverted {
		return t.appendPostings(dst, x, unit, row)
	}
	e, in, err := t.Entry(x, unit, row)
	if err != nil || !in {
		return dst, err
	}
	return append(dst, e), nil
}

// Entry returns the entry of a row in an index that is not inverted; in is false if the index excludes the row.
func (t *Table) Entry(x *Index, unit uint32, row types.Row) (e Entry, in bool, err error) {
	if cluster.IsBorder(unit) && !x.IsVector() { // only vector searches read boundary replicas
		return Entry{}, false, nil
	}
	if x.where != nil {
		if in, err := x.where(row); err != nil || !in {
			return Entry{}, false, err
		}
	}
	const usualBytes = 32
	e = Entry{Index: x, Prefix: append(make([]byte, 0, usualBytes), IndexPrefix(x.StorageID())...)}
	for i, key := range x.keys {
		v, err := key(row)
		if err != nil {
			return Entry{}, false, err
		}
		e.nulls = e.nulls || v.IsNull()
		e.Prefix = types.AppendKey(e.Prefix, v, x.Keys[i].Desc, x.Keys[i].NullsFirst)
	}
	e.Key = AppendPrimaryKey(binary.BigEndian.AppendUint32(e.Prefix, unit), t.Rel, row)
	e.Prefix = slices.Clip(e.Prefix)
	return e, true, nil
}

// HasEntry reports whether key is the current entry of a row. Readers must check, because a copied
// table can retain entries for a row's earlier values.
func (t *Table) HasEntry(x *Index, unit uint32, row types.Row, key []byte) (bool, error) {
	e, in, err := t.Entry(x, unit, row)
	return in && bytes.Equal(e.Key, key), err
}

// Matches reports whether a row has the key column values of the entry that led to it. It encodes
// them into the scratch buffer buf, so that a scan does not allocate for each row.
func (x *Index) Matches(row types.Row, entry, buf []byte) (bool, error) {
	if x.where != nil {
		if in, err := x.where(row); err != nil || !in {
			return false, err
		}
	}
	rest := entry[IndexPrefixBytes:]
	for i, key := range x.keys {
		v, err := key(row)
		if err != nil {
			return false, err
		}
		buf = types.AppendKey(buf[:0], v, x.Keys[i].Desc, x.Keys[i].NullsFirst)
		if !bytes.HasPrefix(rest, buf) {
			return false, nil
		}
		rest = rest[len(buf):]
	}
	return true, nil
}

// RowKeyOf returns the key and the unit of the row that an entry key refers to. A damaged entry
// is an error.
func (x *Index) RowKeyOf(table catalog.StorageID, key []byte) (row []byte, unit uint32, err error) {
	return x.AppendRowKeyOf(nil, table, key)
}

// AppendRowKeyOf is like RowKeyOf, but appends the row key to dst.
func (x *Index) AppendRowKeyOf(dst []byte, table catalog.StorageID, key []byte) (row []byte, unit uint32, err error) {
	rest, err := x.afterColumns(key)
	if err != nil {
		return nil, 0, err
	}
	dst = binary.BigEndian.AppendUint32(append(dst, RowTag), uint32(table))
	return append(dst, rest...), binary.BigEndian.Uint32(rest), nil
}

// UnitOf is RowKeyOf for a caller that needs only the unit.
func (x *Index) UnitOf(key []byte) (uint32, error) {
	rest, err := x.afterColumns(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint32(rest), nil
}

// afterColumns returns the unit and the primary key, which follow the key columns of an entry key.
func (x *Index) afterColumns(key []byte) (rest []byte, err error) {
	rest = key[IndexPrefixBytes:]
	for i, t := range x.types {
		if rest, err = types.SkipKey(rest, t, x.Keys[i].Desc); err != nil {
			return nil, err
		}
	}
	if len(rest) < 4 {
		return nil, types.Errorf("XX001", "index %q has a damaged entry", x.Name)
	}
	return rest, nil
}
