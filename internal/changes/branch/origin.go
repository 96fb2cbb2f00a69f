package branch

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// inherit sets the definition by which to read a table's inherited rows. Where the branch has dropped its copy of a column's
// type, that of the parent's unconverted column stands in, which has the same stored form. Otherwise only a process that has read the
// dropped type in a catalog can read the column.
func (t *table) inherit(ctx context.Context, cat *catalog.Catalog, inherited catalog.BranchTable) error {
	base, exists := cat.ByOID(inherited.Base)
	unchanged := exists && base.Fingerprint() == inherited.BaseFingerprint
	inherited.Columns = slices.Clone(inherited.Columns)
	for i, c := range inherited.Columns {
		kept := unchanged || exists && keepsType(base, i, cat.Database().Branch.NextOID)
		switch {
		case !lacksTypeOf(cat, c):
		case kept && (c.Missing == "") == (base.Columns[i].Missing == ""): // a conversion clears Missing, and may keep the fingerprint
			inherited.Columns[i].Type, inherited.Columns[i].Missing = base.Columns[i].Type, base.Columns[i].Missing
		case types.Lookup(c.Type.OID) == nil:
			inherited.Columns[i], t.unreadable = catalog.Column{Num: c.Num, Name: c.Name, Type: c.Type, Dropped: true}, c.Name
		}
	}
	origin, err := inherited.Relation()
	if err != nil {
		return err
	}
	origin.Database = t.Rel.Database
	t.origin, err = rowsync.NewTable(ctx, cat, origin)
	return err
}

// keepsType reports whether the parent's column at a position has not been dropped or converted since the branch point,
// at which the next OID was since.
func keepsType(base *catalog.Relation, i int, since types.OID) bool {
	if i >= len(base.Columns) {
		return false
	}
	c := base.Columns[i]
	return !c.Dropped && types.IsUserDefined(c.Type.OID) && base.Rewrites.Columns[c.Num] < since
}

func lacksTypeOf(cat *catalog.Catalog, c catalog.Column) bool {
	_, isEnum := cat.EnumByOID(c.Type.OID &^ 1)
	_, isComposite := cat.CompositeByOID(c.Type.OID)
	return !c.Dropped && types.IsUserDefined(c.Type.OID) && !isEnum && !isComposite
}

// decodeInherited converts a row as it was stored at the branch point.
func (t *table) decodeInherited(stored []byte) (conflict.Row, error) {
	if t.unreadable != "" {
		return nil, types.Errorf("0A000", "comparing rows of table %q is not supported, because the branch has dropped the former type of column %q, "+
			"and the parent has altered the table", t.Rel.Name, t.unreadable).WithHint("Create a new branch, and repeat the change there.")
	}
	return t.origin.Decode(stored)
}

// checkTraceable refuses a diff in which rows that the branch has written under other keys would appear as new, or not at all.
// The caller has read the table's differences; inserted is whether one of them lacked an old row.
func (t *table) checkTraceable(inserted bool) error {
	if t.rekeyed && (t.vanished || inserted) {
		return t.errRekeyed()
	}
	return nil
}

// hasOtherKeys reports whether the branch has converted or replaced an inherited table's primary key, so that
// equal keys may be those of different rows.
func (t *table) hasOtherKeys(inherited catalog.BranchTable) bool {
	key, _ := t.Rel.PrimaryKey.Columns()
	converted := slices.ContainsFunc(t.Rel.Conversions, func(c catalog.Conversion) bool { return c.Rekeys })
	return t.origin != nil && (converted || !slices.Equal(key, inherited.Key))
}

func (t *table) errRekeyed() error {
	return types.Errorf("0A000", "comparing table %q is not supported, because the branch has changed its primary key and written rows",
		t.Rel.Name).WithHint("Change the key in the parent, and create a new branch.")
}
