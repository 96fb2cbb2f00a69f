package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// rowIDName is the hidden column of a table without a primary key.
const rowIDName = "helios_rowid"

// indexKeysMax is PostgreSQL's INDEX_MAX_KEYS.
const indexKeysMax = 32

// addKey makes a PRIMARY KEY, UNIQUE or EXCLUDE constraint and its index.
func (b *builder) addKey(k keyDecl) error {
	if k.Exclusion != nil {
		return b.addExclusion(k.Constraint)
	}
	primary := k.Kind == "primary key"
	if err := b.mayDefer(k); err != nil {
		return place(err, k.at)
	}
	if primary && declaredKey(b.rel) != nil {
		return place(types.Errorf("42P16", "multiple primary keys for table %q are not allowed", b.rel.Name), k.at)
	}
	keys, err := b.keyColumns(k)
	if err != nil {
		return place(err, k.at)
	}
	if !primary && k.Name == "" && b.hasKey(keys, k) {
		return nil // PostgreSQL makes one index of equal declarations
	}
	include, err := includeColumns(b.rel, k.Include)
	if err != nil {
		return place(err, k.at)
	}
	column, label := sqlJoin(numbered(slices.Concat(k.Columns, k.Include))), "key"
	if primary {
		column, label = "", "pkey"
	}
	taken := relationTaken(b.cat(), b.rel.Schema, append(b.names, b.rel.Name)...)
	name := types.TruncateName(k.Name)
	switch {
	case name == "":
		name = chooseName(b.rel.Name, column, label, func(name string) bool { return taken(name) || b.hasConstraint(name) })
	case taken(name):
		return place(types.Errorf("42P07", "relation %q already exists", name), k.at)
	case b.hasConstraint(name):
		return place(b.sameConstraint(name), k.at)
	}
	b.names = append(b.names, name)
	x := &catalog.Index{
		OID: b.edit.NextOID(), Name: name, Unique: true, Primary: primary, Constraint: true, Method: "btree",
		Include: include, NullsNotDistinct: k.NullsNotDistinct, Options: k.Options, Deferrable: k.Deferrable,
	}
	for _, num := range keys {
		x.Keys = append(x.Keys, catalog.IndexKey{Column: num})
		b.rel.Columns[num-1].NotNull = b.rel.Columns[num-1].NotNull || primary
	}
	contype := byte('u')
	if primary {
		contype = 'p'
	}
	if primary && !k.Deferrable {
		b.rel.PrimaryKey = x
	} else { // rows with equal keys, as a deferrable one has for a while, need another to lie under
		b.rel.Indexes = append(b.rel.Indexes, x)
	}
	b.rel.Constraints = append(b.rel.Constraints, catalog.Constraint{
		OID: b.edit.NextOID(), Name: name, Kind: contype, Columns: keys, Index: x.OID, Valid: true,
		Deferrable: k.Deferrable, InitiallyDeferred: k.InitiallyDeferred,
	})
	return nil
}

// declaredKey is the primary key that a table was declared with, nil for none.
func declaredKey(rel *catalog.Relation) *catalog.Constraint {
	i := slices.IndexFunc(rel.Constraints, func(c catalog.Constraint) bool { return c.Kind == 'p' })
	if i < 0 {
		return nil
	}
	return &rel.Constraints[i]
}

// mayDefer refuses the kinds of keys that can be checked at once alone.
func (b *builder) mayDefer(k keyDecl) error {
	switch {
	case !k.Deferrable:
		return nil
	case b.rel.Temp:
		return notYet("a deferrable key of a temporary table", "Declare it without DEFERRABLE.")
	}
	return nil
}

// hasKey tells whether the table has a key of exactly these columns.
func (b *builder) hasKey(keys []int16, k keyDecl) bool {
	return slices.ContainsFunc(b.rel.AllIndexes(), func(x *catalog.Index) bool {
		nums, ok := x.Columns()
		return ok && x.Constraint && x.Unique && x.NullsNotDistinct == k.NullsNotDistinct && x.Deferrable == k.Deferrable && slices.Equal(nums, keys)
	})
}

// sqlJoin makes the middle of a name: a_b.
func sqlJoin(columns []string) string { return strings.Join(columns, "_") }

func (b *builder) keyColumns(k keyDecl) ([]int16, error) {
	if len(k.Columns) > indexKeysMax {
		return nil, types.Errorf("54011", "cannot use more than %d columns in an index", indexKeysMax)
	}
	var nums []int16
	for _, name := range k.Columns {
		c, ok := b.rel.Column(name)
		if !ok || c.Hidden {
			return nil, types.Errorf("42703", "column %q named in key does not exist", name)
		}
		if slices.Contains(nums, c.Num) {
			what := map[string]string{"primary key": "primary key", "unique": "unique"}[k.Kind]
			return nil, types.Errorf("42701", "column %q appears twice in %s constraint", name, what)
		}
		if err := checkOrdered(c.Type); err != nil {
			return nil, err
		}
		nums = append(nums, c.Num)
	}
	return nums, nil
}

// checkOrdered refuses types that have no order.
func checkOrdered(t types.Type) error {
	if !types.Comparable(t.OID) || slices.Contains([]types.OID{27, 28, 29, 1033}, t.OID) { // tid, xid, cid, aclitem
		return types.Errorf("42704", "data type %s has no default operator class for access method \"btree\"", t.OID.Name()).
			WithHint("You must specify an operator class for the index or define a default operator class for the data type.")
	}
	return nil
}

func includeColumns(rel *catalog.Relation, names []string) ([]int16, error) {
	var nums []int16
	for _, name := range names {
		c, ok := rel.Column(name)
		if !ok || c.Hidden {
			return nil, types.Errorf("42703", "column %q named in key does not exist", name)
		}
		nums = append(nums, c.Num)
	}
	return nums, nil
}

// placeColumns are the columns whose values decide where a row lives.
func placeColumns(rel *catalog.Relation) []int16 {
	p := rel.Placement
	switch p.Strategy {
	case catalog.Hash, catalog.Range:
		return p.KeyColumns
	case catalog.Geo:
		nums, _ := rel.PrimaryKey.Columns()
		if !slices.Contains(nums, p.ZoneColumn) {
			nums = append([]int16{p.ZoneColumn}, nums...)
		}
		return nums
	case catalog.Vector:
		return []int16{p.VectorColumn}
	}
	return nil
}

// addRowID gives a table without a primary key its hidden one: the columns that decide
// its placement and a 64-bit row id, which whoever inserts a row draws.
func (b *builder) addRowID(before []int16) {
	row, ok := b.rel.RowID() // there when the table only changes its placement
	if !ok {
		b.rel.Columns = append(b.rel.Columns, catalog.Column{
			Num: int16(len(b.rel.Columns) + 1), Name: rowIDName, Type: types.T(types.Int8OID), NotNull: true, Hidden: true,
			Unnumbered: true,
		})
		row = &b.rel.Columns[len(b.rel.Columns)-1]
	}
	x := &catalog.Index{
		OID: b.edit.NextOID(), Name: hiddenName(b.rel), Unique: true, Primary: true, Hidden: true, Method: "btree",
	}
	for _, n := range append(slices.Clone(before), row.Num) {
		x.Keys = append(x.Keys, catalog.IndexKey{Column: n})
	}
	b.rel.PrimaryKey = x
}

// hiddenName names the index of a hidden row id; the number keeps it unique.
func hiddenName(rel *catalog.Relation) string { return "helios_rowid_" + itoa(int(rel.OID)) }
