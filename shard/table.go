package shard

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vecindex"
)

// table is what reading and writing a relation at one catalog version needs, compiled
// once and cached by the relation's address. It is immutable.
type table struct {
	rel     *catalog.Relation
	placer  *placement.Placer
	types   []types.Type
	missing types.Row  // values of columns added after a row was written
	indexes []*index   // without the primary key
	vectors []*index   // of them, those that find the nearest vectors
	keyed   []int      // positions of the columns of keys that a foreign key may point to
	loose   bool       // see isLoose
	byKey   *scanCount // reads by the primary key, nil if there is none
}

// index is a secondary index, compiled.
type index struct {
	*catalog.Index
	keys  []func(types.Row) (types.Value, error)
	types []types.Type
	where func(types.Row) (bool, error) // nil: every row

	// Of a vector index: it has no key columns, its entries have a value.
	shape vecindex.Shape
	value func(types.Row) (types.Value, error) // the vector
	reads []bool                               // columns that value and where take; nil: any
}

// compiled is the index as messages about its keys take it.
func (x *index) compiled() *exec.Index {
	return &exec.Index{Index: x.Index, Values: x.keys, Types: x.types}
}

// vector tells whether an index is one that finds the nearest vectors.
func (x *index) vector() bool { return x.shape.Dims > 0 }

// table compiles a relation.
func (s *Shard) table(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation) (*table, error) {
	if t, ok := s.tables.Load(rel); ok {
		return t.(*table), nil
	}
	t, err := newTable(ctx, cat, rel)
	if err != nil {
		return nil, err
	}
	if rel.PrimaryKey != nil {
		t.byKey = s.scanned(rel.PrimaryKey.OID)
	}
	if t.placer, err = placement.For(rel, s.opts.Slots); err != nil {
		return nil, err
	}
	env := indexEnv(cat, rel)
	for _, x := range rel.Indexes {
		if x.Method != "btree" {
			v, err := compileVectors(ctx, rel, x, env)
			if err != nil {
				return nil, err
			}
			if v != nil {
				t.indexes, t.vectors = append(t.indexes, v), append(t.vectors, v)
			}
			continue
		}
		ix, err := exec.CompileIndex(ctx, rel, x, env)
		if err != nil {
			return nil, err
		}
		t.indexes = append(t.indexes, &index{Index: x, keys: ix.Values, types: ix.Types, where: ix.Where})
	}
	t.keyed, t.loose = rel.Referable(), isLoose(rel, s.opts.Slots)
	s.tables.Store(rel, t)
	return t, nil
}

// newTable compiles what it takes to read a relation's rows.
func newTable(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation) (*table, error) {
	t := &table{rel: rel}
	for _, c := range rel.Columns {
		t.types = append(t.types, c.Type)
	}
	var err error
	t.missing, err = exec.MissingValues(ctx, rel, indexEnv(cat, rel))
	return t, err
}

// indexEnv is what the expressions of a relation's indexes are compiled in.
func indexEnv(cat *catalog.Catalog, rel *catalog.Relation) plan.Env {
	return plan.Env{Catalog: cat.In(rel.Database), SearchPath: []string{"public"}, Builtin: &builtin.Context{}}
}

// index finds a secondary index by number, nil if it has no entries.
func (t *table) index(oid types.OID) *index {
	for _, x := range t.indexes {
		if x.OID == oid {
			return x
		}
	}
	return nil
}

// encode gives a row's stored form.
func (t *table) encode(row types.Row) []byte { return types.AppendRow(nil, t.types, row) }

// decode reads a stored row; need says which columns are wanted, nil means all. The row
// points into a copy of value.
func (t *table) decode(value []byte, need []bool) (types.Row, error) {
	row := make(types.Row, len(t.types))
	stored, err := types.DecodeRow(row, slices.Clone(value), t.types, need)
	if err != nil {
		return nil, err
	}
	for i := stored; i < len(row); i++ {
		row[i] = t.missing[i]
	}
	return row, nil
}

// entry is an index entry of a row: the prefix with its key columns, for uniqueness,
// and the whole key.
type entry struct {
	index  *index
	prefix []byte
	key    []byte
	nulls  bool // a key column is NULL
}

// columnsOf marks the columns that a scan gives and, if it goes by an index, those that the
// index is over; nil for all.
func (t *table) columnsOf(x *index, attrs []int) []bool {
	need := make([]bool, len(t.types))
	if x != nil {
		for _, k := range x.Keys {
			if k.Column == 0 || x.where != nil {
				return nil
			}
			need[k.Column-1] = true
		}
	}
	for _, a := range attrs {
		if a >= 0 {
			need[a] = true
		}
	}
	return need
}

// hasEntry tells whether an index entry is that of a row as it is: a copied table may
// have entries of values that the row had before.
func (t *table) hasEntry(x *index, unit uint32, row types.Row, key []byte) (bool, error) {
	e, in, err := t.entry(x, unit, row)
	return in && bytes.Equal(e.key, key), err
}

// entries gives the index entries of a row in a unit.
func (t *table) entries(unit uint32, row types.Row) ([]entry, error) {
	var out []entry
	for _, x := range t.indexes {
		e, in, err := t.entry(x, unit, row)
		if err != nil {
			return nil, err
		}
		if in {
			out = append(out, e)
		}
	}
	return out, nil
}

// entriesElsewhere gives the index entries of a row that another shard answers for. Where there
// is none to be had, the shard has refused the row, or replaced it before it made the index.
func (t *table) entriesElsewhere(unit uint32, row types.Row) []entry {
	var out []entry
	for _, x := range t.indexes {
		if e, in, err := t.entry(x, unit, row); err == nil && in {
			out = append(out, e)
		}
	}
	return out
}

// entry gives the entry of a row in one index, if it is in it.
func (t *table) entry(x *index, unit uint32, row types.Row) (e entry, in bool, err error) {
	if cluster.IsBorder(unit) && !x.vector() { // a copy
		return entry{}, false, nil
	}
	if x.where != nil {
		if in, err := x.where(row); err != nil || !in {
			return entry{}, false, err
		}
	}
	const usualBytes = 32
	e = entry{index: x, prefix: append(make([]byte, 0, usualBytes), indexKeyPrefix(x.OID)...)}
	for i, key := range x.keys {
		v, err := key(row)
		if err != nil {
			return entry{}, false, err
		}
		e.nulls = e.nulls || v.IsNull()
		e.prefix = types.AppendKey(e.prefix, v, x.Keys[i].Desc, x.Keys[i].NullsFirst)
	}
	e.key = appendPrimaryKey(binary.BigEndian.AppendUint32(e.prefix, unit), t.rel, row)
	e.prefix = slices.Clip(e.prefix)
	return e, true, nil
}

// leadsTo tells whether a row has the values of the index entry that led to it. room is for
// their encoding.
func (x *index) leadsTo(row types.Row, entry, room []byte) (bool, error) {
	if x.where != nil {
		if in, err := x.where(row); err != nil || !in {
			return false, err
		}
	}
	rest := entry[indexPrefixBytes:]
	for i, key := range x.keys {
		v, err := key(row)
		if err != nil {
			return false, err
		}
		room = types.AppendKey(room[:0], v, x.Keys[i].Desc, x.Keys[i].NullsFirst)
		if !bytes.HasPrefix(rest, room) {
			return false, nil
		}
		rest = rest[len(room):]
	}
	return true, nil
}

// rowKeyOf finds the row that an index entry stands for.
func (x *index) rowKeyOf(table types.OID, key []byte) (row []byte, unit uint32, err error) {
	return x.appendRowKeyOf(nil, table, key)
}

// appendRowKeyOf is rowKeyOf into dst: what follows an entry's key columns is unit and primary
// key.
func (x *index) appendRowKeyOf(dst []byte, table types.OID, key []byte) (row []byte, unit uint32, err error) {
	rest := key[indexPrefixBytes:]
	for i, t := range x.types {
		if rest, err = types.SkipKey(rest, t, x.Keys[i].Desc); err != nil {
			return nil, 0, err
		}
	}
	if len(rest) < 4 {
		return nil, 0, types.Errorf("XX001", "index %q has a damaged entry", x.Name)
	}
	dst = binary.BigEndian.AppendUint32(append(dst, rowPrefix), uint32(table))
	return append(dst, rest...), binary.BigEndian.Uint32(rest), nil
}
