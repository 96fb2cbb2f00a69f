// Package tablecodec maps the rows of a table to storage keys, stored values and index entries.
//
// It depends only on the catalog and the cluster's slot count, so that code which copies or
// follows a shard's data can interpret it without a shard.
package tablecodec

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/standin"
	"github.com/heliosdb/helios/types"
)

// Table is a relation at one catalog version, compiled for reading and writing. It is immutable
// and safe for concurrent use.
type Table struct {
	Rel      *catalog.Relation
	Placer   *placement.Placer
	Types    []types.Type // of the columns; a dropped one may have a stand-in
	Missing  types.Row    // the values of columns in rows that were written before the column was added
	Indexes  []*Index     // all indexes that have entries: secondary ones, and an ordered primary key
	Vectors  []*Index     // the vector indexes among them
	Inverted []*Index     // the inverted indexes among them

	// KeySpansUnits is set if the primary key lacks the shard key and no global unique index
	// enforces it, as on a cluster of one shard. A row with an equal key can then be in any unit.
	KeySpansUnits bool

	referable       []int          // positions of the columns that a foreign key may reference
	dropped         []int          // positions of the dropped columns
	layout          storage.Layout // of the summaries of its rows; 0 if they have none
	summariesPlaced bool           // see placesSummaries
}

// Compile compiles a relation and its indexes for a cluster with the given number of slots.
func Compile(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation, slots int) (*Table, error) {
	t, err := CompileColumns(ctx, cat, rel)
	if err != nil {
		return nil, err
	}
	if t.Placer, err = placement.For(rel, slots); err != nil {
		return nil, err
	}
	for _, x := range rel.Indexes {
		if err := t.addIndex(ctx, cat, x); isUnbound(x, err) {
			t.Indexes = append(t.Indexes, unboundIndex(x, err))
		} else if err != nil {
			return nil, err
		}
	}
	if rel.Placement.Ordered {
		key := *rel.PrimaryKey
		key.Unique = false // the row's own key, or a global index, enforces that
		if err := t.addBTree(ctx, cat, &key); err != nil {
			return nil, err
		}
	}
	for _, x := range t.Indexes {
		x.Summaries = t.SummariesForIndex(cat, x.Index)
	}
	t.referable, t.KeySpansUnits = rel.Referable(), keySpansUnits(rel, slots)
	t.summariesPlaced = t.placesSummaries(cat)
	return t, nil
}

func (t *Table) addIndex(ctx context.Context, cat *catalog.Catalog, x *catalog.Index) error {
	switch env := IndexEnv(cat, t.Rel); {
	case x.Inverted:
		v, err := compileInvertedIndex(ctx, t.Rel, x, env)
		if err == nil {
			t.Indexes, t.Inverted = append(t.Indexes, v), append(t.Inverted, v)
		}
		return err
	case x.MaxSim():
		return t.addSketches(ctx, cat, x)
	case x.Method != "btree":
		v, err := compileVectorIndex(ctx, t.Rel, x, env)
		if err == nil && v != nil {
			t.Indexes, t.Vectors = append(t.Indexes, v), append(t.Vectors, v)
		}
		return err
	}
	return t.addBTree(ctx, cat, x)
}

// isUnbound reports whether an index has failed to compile because an expression names a missing object, which
// a DROP or RENAME of an earlier release could leave.
func isUnbound(x *catalog.Index, err error) bool {
	_, plain := x.Columns()
	return err != nil && (!plain || x.Where != "") && slices.Contains([]string{"42704", "42P01", "42883", "42703", "3F000"}, types.CodeOf(err))
}

// unboundIndex stands for such an index. The table can be read, since no plan uses the index. Computing an
// entry fails, so that no write leaves the index behind.
func unboundIndex(x *catalog.Index, cause error) *Index {
	plain := *x
	plain.Inverted = false
	return &Index{Index: &plain, Unbound: true, where: func(types.Row) (bool, error) {
		return false, types.Errorf("55000", "index %q is invalid: %s", x.Name, types.AsError(cause).Message).WithHint("Drop the index.")
	}}
}

// CompileUnique is CompileColumns with the unique indexes.
func CompileUnique(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation) (*Table, error) {
	t, err := CompileColumns(ctx, cat, rel)
	for _, x := range rel.Indexes {
		if x.Unique && err == nil {
			err = t.addBTree(ctx, cat, x)
		}
	}
	return t, err
}

func (t *Table) addBTree(ctx context.Context, cat *catalog.Catalog, x *catalog.Index) error {
	ix, err := exec.CompileIndex(ctx, t.Rel, x, IndexEnv(cat, t.Rel))
	if err == nil {
		t.Indexes = append(t.Indexes, &Index{Index: x, keys: ix.Values, types: ix.Types, where: ix.Where, Outdated: ix.Outdated})
	}
	return err
}

// CompileColumns compiles only what encoding and decoding rows needs. The table has no Placer and
// no indexes.
func CompileColumns(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation) (*Table, error) {
	t := &Table{Rel: rel}
	for i, c := range rel.Columns {
		if t.Types = append(t.Types, c.Type); c.Dropped {
			t.dropped = append(t.dropped, i)
		}
	}
	t.layout = readerLayout(t.Types) // of the catalog's types, which are the same in all processes
	for _, i := range t.dropped {
		t.Types[i] = standin.Type(t.Types[i], true)
	}
	var err error
	t.Missing, err = exec.MissingValues(ctx, rel, IndexEnv(cat, rel))
	return t, err
}

// IndexEnv returns the environment in which a relation's index expressions are compiled. It takes
// nothing from a session, so that every writer computes the same entries.
func IndexEnv(cat *catalog.Catalog, rel *catalog.Relation) binder.Env {
	return binder.Env{Catalog: cat.In(rel.Database), SearchPath: []string{"public"}, Builtin: &builtin.Context{}}
}

// keySpansUnits computes Table.KeySpansUnits.
func keySpansUnits(rel *catalog.Relation, slots int) bool {
	if rel.PrimaryKey == nil || rel.PrimaryKey.Gathered() || rel.PrimaryKey.Hidden { // no row id is drawn twice
		return false
	}
	primary, _ := rel.PrimaryKey.Columns()
	outside := func(num int16) bool { return !slices.Contains(primary, num) }
	switch p := rel.Placement; p.Strategy {
	case catalog.Hash:
		return slots > 1 && slices.ContainsFunc(p.KeyColumns, outside)
	case catalog.Range:
		return slices.ContainsFunc(p.KeyColumns, outside)
	case catalog.Geo:
		return outside(p.ZoneColumn)
	}
	return false // a vector-placed table without cells places its rows by primary key
}

// Index returns the secondary index with an OID, or nil if no such index has entries.
func (t *Table) Index(oid types.OID) *Index {
	for _, x := range t.Indexes {
		if x.OID == oid {
			return x
		}
	}
	return nil
}

// Unit qualifies the unit number in a row key: it is a slot, unless the table has its own units.
func (t *Table) Unit(n uint32) placement.Unit {
	u := placement.Unit{N: n}
	if t.Placer.Own() {
		u.Space = t.Rel.Space()
	}
	return u
}

// Encode returns the stored form of a row. It has NULL for dropped columns, so that a write frees their space, and equal
// rows are equal bytes.
func (t *Table) Encode(row types.Row) []byte {
	if slices.ContainsFunc(t.dropped, func(i int) bool { return i < len(row) && !row[i].IsNull() }) {
		row = slices.Clone(row)
		for _, i := range t.dropped {
			if i < len(row) {
				row[i] = types.Null
			}
		}
	}
	return types.AppendRow(nil, t.Types, row)
}

// Decode decodes the columns of a stored row that need marks, or all if need is nil. The row points
// into a copy of value, so the caller may reuse value.
func (t *Table) Decode(value []byte, need []bool) (types.Row, error) {
	return t.DecodeInPlace(slices.Clone(value), need)
}

// DecodeInPlace is Decode without the copy: the row points into value.
func (t *Table) DecodeInPlace(value []byte, need []bool) (types.Row, error) {
	row := make(types.Row, len(t.Types))
	stored, err := types.DecodeRow(row, value, t.Types, need)
	if err != nil {
		return nil, err
	}
	for i := stored; i < len(row); i++ {
		row[i] = t.Missing[i]
	}
	return row, nil
}

// ColumnsOf marks the columns that a scan must decode: its output attrs and, if x is not nil, the
// key columns of the index that it uses. It returns nil, meaning all columns, for an expression
// index or a partial index.
func (t *Table) ColumnsOf(x *Index, attrs []int) []bool {
	need := make([]bool, len(t.Types))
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

// SameKeys reports whether two rows have the same stored values in all columns that a foreign key may reference. A key's
// actions also follow a change to an equal value, such as 1.0 to 1.00.
func (t *Table) SameKeys(a, b types.Row) bool {
	var buf [2][64]byte
	return !slices.ContainsFunc(t.referable, func(i int) bool {
		typ := t.Types[i : i+1]
		return !bytes.Equal(types.AppendRow(buf[0][:0], typ, a[i:i+1]), types.AppendRow(buf[1][:0], typ, b[i:i+1]))
	})
}

// KeyLock returns the lock key that guards the uniqueness of the primary key in a row key. That is
// the row key itself, unless the primary key spans units: then it is a lock on the value alone.
func (t *Table) KeyLock(key []byte) []byte {
	if !t.KeySpansUnits {
		return key
	}
	return Entry{Prefix: append(IndexPrefix(t.Rel.PrimaryKey.StorageID()), key[UnitPrefixBytes:]...)}.ValueLock()
}
