package vecstore

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/filterterm"
	"github.com/heliosdb/helios/types"
)

// Sorting is what an order is sorted by: the keys of a B-tree's entries, or the keys of some fields. The row's key
// follows these, so the zero Sorting is the order of row keys.
type Sorting struct {
	Tree   *tablecodec.Index
	Fields []filterterm.Field
}

func (s Sorting) tree() catalog.StorageID {
	if s.Tree == nil {
		return 0
	}
	return s.Tree.StorageID()
}

// serves reports whether an order of s serves all searches that one of other would.
func (s Sorting) serves(other Sorting) bool {
	if n := len(other.Fields); n > 0 {
		return len(s.Fields) >= n && slices.Equal(s.Fields[:n], other.Fields)
	}
	return len(s.Fields) == 0 && s.tree() == other.tree()
}

// Name returns how EXPLAIN and helios.vector_orders show the sorting of a table's rows.
func (s Sorting) Name(rel *catalog.Relation) string {
	if s.Tree != nil {
		return cmp.Or(storedIndex(rel, s.tree()), s.Tree.Index).Name
	}
	if len(s.Fields) == 0 {
		return cmp.Or(rel.PrimaryKey.Name, "row keys")
	}
	var names []string
	for _, f := range s.Fields {
		names = append(names, f.Describe(rel.Columns[f.Column].Name))
	}
	return "(" + strings.Join(names, ", ") + ")"
}

func (r *order) name() string { return r.layout.Name(cmp.Or(r.fitted.Load(), r.layout.t.Rel)) }

// orderLayout turns row versions into the keys of an order's members. It is immutable.
type orderLayout struct {
	Sorting
	subject subject
	t       *tablecodec.Table
	x       *tablecodec.Index
	need    []bool // the columns that the keys are made of; nil for all
	// replaceable says that the B-tree may call a user's function, which can have changed before a REINDEX.
	replaceable bool
	// volatile says that the B-tree or the vector index may call one. Such an order has no checkpoint.
	volatile bool
}

func newOrderLayout(cat *catalog.Catalog, t *tablecodec.Table, x *tablecodec.Index, by Sorting) orderLayout {
	var columns []int
	for _, f := range by.Fields {
		columns = append(columns, f.Column)
	}
	l := orderLayout{Sorting: by, subject: subjectOf(t, x), t: t, x: x}
	if by.Tree != nil {
		for _, k := range t.Rel.PrimaryKey.Keys {
			columns = append(columns, int(k.Column)-1)
		}
		l.replaceable = namesRoutine(cat.In(t.Rel.Database), by.Tree.Index)
	}
	l.volatile = l.replaceable || namesRoutine(cat.In(t.Rel.Database), x.Index)
	l.need = t.ColumnsOf(by.Tree, columns)
	return l
}

// namesRoutine reports whether the expressions of an index contain the name of a user's function. It goes by their
// text, because binding them would inline such a function.
func namesRoutine(cat *catalog.Catalog, x *catalog.Index) bool {
	text := x.Where
	for _, k := range x.Keys {
		text += " " + k.Expr
	}
	if strings.TrimSpace(text) == "" {
		return false
	}
	for _, routine := range cat.Functions() {
		if strings.Contains(strings.ToLower(text), strings.ToLower(routine.Name)) || strings.Contains(routine.Name, `"`) {
			return true
		}
	}
	return false
}

// positions returns the keys of a row version's members. It has none if the B-tree excludes it, and several if a field
// has several values.
func (l *orderLayout) positions(v storage.Version) ([][]byte, error) {
	rowKey := v.Key[tablecodec.IndexPrefixBytes:]
	if l.Tree == nil && len(l.Fields) == 0 {
		return [][]byte{rowKey}, nil
	}
	row, err := l.t.DecodeInPlace(v.Value, l.need)
	if err != nil {
		return nil, err
	}
	if l.Tree == nil {
		return fieldPositions(l.Fields, row, rowKey), nil
	}
	e, in, err := l.t.Entry(l.Tree, tablecodec.UnitOfRowKey(v.Key), row)
	if !in || err != nil {
		return nil, err
	}
	return [][]byte{e.Key[tablecodec.IndexPrefixBytes:]}, nil
}

// fieldPositions returns the row's key after each combination of its fields' keys, as postings if they are more than
// copiesMax. A field that would multiply several keys beyond that counts as unknown.
func fieldPositions(fields []filterterm.Field, row types.Row, rowKey []byte) [][]byte {
	out := [][]byte{nil}
	for _, f := range fields {
		keys := f.AppendKeys(nil, row[f.Column])
		if len(out)*len(keys) > max(copiesMax, len(out), len(keys)) {
			keys = []filterterm.Key{filterterm.Unknown}
		}
		out = extended(out, keys)
	}
	for i := range out {
		out[i] = append(out[i], rowKey...)
	}
	if len(out) > copiesMax {
		return asPostings(out, rowKey)
	}
	return out
}

// extended returns each prefix followed by each key, in new memory.
func extended(prefixes [][]byte, keys []filterterm.Key) [][]byte {
	out := make([][]byte, 0, len(prefixes)*len(keys))
	for _, prefix := range prefixes {
		for _, key := range keys {
			out = append(out, binary.BigEndian.AppendUint64(slices.Clip(prefix), uint64(key)))
		}
	}
	return out
}

func (r *order) definedIn(cat *catalog.Catalog) bool {
	rel, ok := cat.ByStorage(r.layout.subject.table)
	return ok && r.fits(rel)
}

// fits reports whether a definition of the table gives its rows the same keys and vectors as the order's own.
func (r *order) fits(rel *catalog.Relation) bool {
	own := r.layout.t.Rel
	if rel == own || rel == r.fitted.Load() {
		return true
	}
	has := func(x *tablecodec.Index) bool {
		if x == nil || x.IsUnindexed() {
			return true
		}
		y := storedIndex(rel, x.StorageID())
		return y != nil && y.Where == x.Where && slices.EqualFunc(y.Keys, x.Keys, sameKey)
	}
	same := func(a, b catalog.Column) bool {
		return a.Type == b.Type && a.Collation == b.Collation && a.Missing == b.Missing
	}
	n := len(own.Columns)
	sameRows := rel.StorageID() == own.StorageID() && len(rel.Columns) >= n && slices.EqualFunc(rel.Columns[:n], own.Columns, same) &&
		slices.EqualFunc(rel.PrimaryKey.Keys, own.PrimaryKey.Keys, sameKey)
	if r.layout.replaceable || !sameRows || r.layout.namesDropped(rel) || !has(r.layout.x) || !has(r.layout.Tree) {
		return false
	}
	r.fitted.Store(rel)
	return true
}

// namesDropped reports whether a later definition has dropped a column that the order uses without an index.
func (l *orderLayout) namesDropped(rel *catalog.Relation) bool {
	return l.x.IsUnindexed() && rel.Columns[l.x.Keys[0].Column-1].Dropped ||
		slices.ContainsFunc(l.Fields, func(f filterterm.Field) bool { return rel.Columns[f.Column].Dropped })
}

// storedIndex returns the index of a table that has a storage id, or nil.
func storedIndex(rel *catalog.Relation, id catalog.StorageID) *catalog.Index {
	for _, x := range rel.AllIndexes() {
		if x.StorageID() == id {
			return x
		}
	}
	return nil
}

func sameKey(a, b catalog.IndexKey) bool {
	return a.Column == b.Column && a.Expr == b.Expr && a.OpClass == b.OpClass && a.Collation == b.Collation &&
		a.Desc == b.Desc && a.NullsFirst == b.NullsFirst
}
