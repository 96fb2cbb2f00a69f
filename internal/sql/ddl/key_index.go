package ddl

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

// useIndex is ADD CONSTRAINT … USING INDEX. A primary or deferrable key is kept in another way than
// an index: it is made anew, and the index goes.
func (b *builder) useIndex(k sql.Constraint) error {
	x, err := b.keyIndex(k.Index)
	if err != nil {
		return err
	}
	if k.Name = types.TruncateName(k.Name); k.Name == "" {
		k.Name = x.Name
	}
	if k.Name != x.Name {
		if relationTaken(b.cat(), b.rel.Schema)(k.Name) {
			return types.Errorf("42P07", "relation %q already exists", k.Name)
		}
		b.notice("00000", "ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index %q to %q", x.Name, k.Name)
	}
	if b.hasConstraint(k.Name) {
		return b.sameConstraint(k.Name)
	}
	keys, _ := x.Columns()
	if k.Kind == "unique" && !k.Deferrable {
		x.Name, x.Constraint = k.Name, true
		b.rel.Constraints = append(b.rel.Constraints, catalog.Constraint{
			OID: b.edit.NextOID(), Name: k.Name, Kind: 'u', Columns: keys, Index: x.OID, Valid: true,
		})
		return b.edit.ReplaceRelation(b.rel)
	}
	if err := b.dropObjects(false, depend.PartOf(depend.Index, b.rel.OID, x.OID)); err != nil {
		return err
	}
	k.Index, k.Columns, k.Include = "", b.columnNames(keys), b.columnNames(x.Include)
	k.NullsNotDistinct, k.Options = x.NullsNotDistinct, x.Options
	b.rel = b.renewed(b.rel)
	return b.alterAddKey(keyDecl{k, -1})
}

// keyIndex finds an index of the table that can be a key.
func (b *builder) keyIndex(name string) (*catalog.Index, error) {
	for _, x := range b.rel.Indexes {
		if x.Name == name && !x.Hidden {
			return x, mayBeKey(x)
		}
	}
	return nil, types.Errorf("42704", "index %q does not exist", name)
}

func mayBeKey(x *catalog.Index) error {
	if x.Constraint {
		return types.Errorf("55000", "index %q is already associated with a constraint", x.Name)
	}
	if x.Filling {
		return types.Errorf("55000", "index %q is not valid", x.Name)
	}
	why := ""
	_, columns := x.Columns()
	switch {
	case !x.Unique:
		why = "%q is not a unique index"
	case !columns:
		why = "index %q contains expressions"
	case x.Where != "":
		why = "%q is a partial index"
	}
	for i, key := range x.Keys {
		if why == "" && (key.Desc || key.NullsFirst) {
			why = "index %q column number " + itoa(i+1) + " does not have default sorting behavior"
		}
	}
	if why == "" {
		return nil
	}
	return types.Errorf("42809", why, x.Name).WithDetail("Cannot create a primary key or unique constraint using such an index.")
}

func (b *builder) columnNames(nums []int16) []string {
	var out []string
	for _, num := range nums {
		out = append(out, b.rel.Columns[num-1].Name)
	}
	return out
}
