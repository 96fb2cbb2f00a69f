package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// addForeign makes a foreign key of a table that is in the catalog already, and notes it at
// the table it points to. Writers of that table are kept out until it is there.
func (b *builder) addForeign(k sql.Constraint) (*catalog.Constraint, error) {
	parent, err := b.referencedTable(k.RefTable)
	if err != nil {
		return nil, err
	}
	c := catalog.Constraint{
		Kind: 'f', Valid: !k.NotValid, RefTable: parent.OID, OnDelete: k.OnDelete, OnUpdate: k.OnUpdate, Match: k.Match,
		Deferrable: k.Deferrable, InitiallyDeferred: k.InitiallyDeferred,
	}
	if c.Columns, err = foreignColumns(b.rel, k.Columns); err != nil {
		return nil, err
	}
	if err := b.references(&c, parent, k.RefColumns); err != nil {
		return nil, err
	}
	if !b.mayReference(parent, c.RefColumns) {
		return nil, binder.Denied(parent)
	}
	for _, name := range k.SetColumns {
		num, err := foreignColumns(b.rel, []string{name})
		if err != nil {
			return nil, err
		}
		if !slices.Contains(c.Columns, num[0]) {
			return nil, types.Errorf("42P10", "column %q referenced in ON DELETE SET action must be part of foreign key", name)
		}
		if !slices.Contains(c.SetColumns, num[0]) {
			c.SetColumns = append(c.SetColumns, num[0])
		}
	}
	if c.Name, err = b.constraintName(k.Name, sqlJoin(k.Columns), "fkey"); err != nil {
		return nil, err
	}
	if err := b.checkForeign(&c, parent); err != nil {
		return nil, err
	}
	c.OID = b.edit.NextOID()
	b.rel = b.rel.Clone()
	b.rel.Constraints = append(b.rel.Constraints, c)
	if parent.OID == b.rel.OID {
		addReference(b.rel, catalog.ForeignRef{Table: b.rel.OID, Constraint: c.OID})
		return &c, b.edit.ReplaceRelation(b.rel)
	}
	next := parent.Clone()
	addReference(next, catalog.ForeignRef{Table: b.rel.OID, Constraint: c.OID})
	b.fill(Fill{Kind: LockTable, Table: parent.OID})
	if err := b.edit.ReplaceRelation(b.rel); err != nil {
		return nil, err
	}
	return &c, b.edit.ReplaceRelation(next)
}

func addReference(parent *catalog.Relation, r catalog.ForeignRef) {
	parent.Referenced = append(parent.Referenced, r)
	slices.SortFunc(parent.Referenced, func(a, b catalog.ForeignRef) int { return cmp.Compare(a.Constraint, b.Constraint) })
}

// referencedTable finds the table that a foreign key names.
func (b *builder) referencedTable(name sql.Name) (*catalog.Relation, error) {
	parent, err := b.resolve(name)
	if err != nil {
		return nil, err
	}
	switch {
	case parent.Kind != catalog.KindTable:
		return nil, types.Errorf("42809", "referenced relation %q is not a table", parent.Name)
	case parent.Virtual || parent.Hidden:
		return nil, types.Errorf("42501", "permission denied: %q is a system catalog", parent.Name)
	case parent.Temp || parent.Unlogged && !b.rel.Unlogged:
		return nil, types.Errorf("42P16", "constraints on permanent tables may reference only permanent tables")
	}
	if parent.OID == b.rel.OID {
		return b.rel, nil
	}
	return parent, nil
}

// mayReference tells whether the user may point foreign keys to columns of a table.
func (b *builder) mayReference(parent *catalog.Relation, nums []int16) bool {
	return b.cat().May(b.user.OID, b.cat().Access(parent), "x") || !slices.ContainsFunc(nums, func(n int16) bool {
		return !b.cat().MayColumn(b.user.OID, parent, &parent.Columns[n-1], "x")
	})
}

func foreignColumns(rel *catalog.Relation, names []string) ([]int16, error) {
	if len(names) > indexKeysMax {
		return nil, types.Errorf("54011", "cannot have more than %d keys in a foreign key", indexKeysMax)
	}
	var nums []int16
	for _, name := range names {
		c, ok := rel.Column(name)
		if !ok || c.Hidden {
			return nil, types.Errorf("42703", "column %q referenced in foreign key constraint does not exist", name)
		}
		nums = append(nums, c.Num)
	}
	return nums, nil
}

// references finds the key that a foreign key points to: the one of the columns named, or
// the primary key.
func (b *builder) references(c *catalog.Constraint, parent *catalog.Relation, names []string) error {
	if len(names) == 0 {
		key := declaredKey(parent)
		if key == nil {
			return types.Errorf("42704", "there is no primary key for referenced table %q", parent.Name)
		}
		c.RefColumns = key.Columns
	} else {
		var err error
		if c.RefColumns, err = foreignColumns(parent, names); err != nil {
			return err
		}
		for i, num := range c.RefColumns {
			if slices.Contains(c.RefColumns[:i], num) {
				return types.Errorf("42830", "foreign key referenced-columns list must not contain duplicates")
			}
		}
	}
	if len(c.Columns) != len(c.RefColumns) {
		return types.Errorf("42830", "number of referencing and referenced columns for foreign key disagree")
	}
	deferrable := false
	wanted := slices.Sorted(slices.Values(c.RefColumns))
	for _, x := range parent.AllIndexes() {
		nums, ok := x.Columns()
		if !ok || !x.Unique || x.Hidden || x.Filling || x.Where != "" || !slices.Equal(slices.Sorted(slices.Values(nums)), wanted) {
			continue
		}
		if x.Deferrable {
			deferrable = true
			continue
		}
		c.Index = x.OID
		return nil
	}
	if deferrable {
		return types.Errorf("55000", "cannot use a deferrable unique constraint for referenced table %q", parent.Name)
	}
	return types.Errorf("42830", "there is no unique constraint matching given keys for referenced table %q", parent.Name)
}

// checkForeign holds that the columns can be compared and that the actions can be taken.
func (b *builder) checkForeign(c *catalog.Constraint, parent *catalog.Relation) error {
	for i, num := range c.Columns {
		from, to := b.rel.Columns[num-1], parent.Columns[c.RefColumns[i]-1]
		if _, ok := binder.KeyType(from.Type, to.Type); !ok {
			return types.Errorf("42804", "foreign key constraint %q cannot be implemented", c.Name).
				WithDetail("Key columns %q and %q are of incompatible types: %s and %s.",
					from.Name, to.Name, types.FormatType(from.Type), types.FormatType(to.Type))
		}
		if from.Generated == 0 {
			continue
		}
		for _, on := range []struct{ event, action string }{{"UPDATE", c.OnUpdate}, {"DELETE", c.OnDelete}} {
			if on.action == "set null" || on.action == "set default" || on.action == "cascade" && on.event == "UPDATE" {
				return types.Errorf("42601", "invalid ON %s action for foreign key constraint containing generated column", on.event)
			}
		}
	}
	return nil
}

// alterAddForeign adds a foreign key to a table that may have rows.
func (b *builder) alterAddForeign(k sql.Constraint) error {
	b.fill(Fill{Kind: LockTable, Table: b.rel.OID})
	c, err := b.addForeign(k)
	if err != nil {
		return err
	}
	if c.Valid {
		b.change.Keys = append(b.change.Keys, catalog.ForeignRef{Table: b.rel.OID, Constraint: c.OID})
	}
	return nil
}

// unreference takes a foreign key off the table that it points to.
func (a *applier) unreference(c *catalog.Constraint) error {
	parent, ok := a.cat().ByOID(c.RefTable)
	if !ok {
		return nil
	}
	next := parent.Clone()
	next.Referenced = slices.DeleteFunc(next.Referenced, func(r catalog.ForeignRef) bool { return r.Constraint == c.OID })
	a.fill(Fill{Kind: LockTable, Table: parent.OID})
	return a.edit.ReplaceRelation(next)
}

// dropForeign drops a foreign key by its number.
func (a *applier) dropForeign(table, constraint types.OID) error {
	rel, ok := a.cat().ByOID(table)
	if !ok {
		return nil
	}
	c, ok := rel.Constraint(constraint)
	if !ok {
		return nil
	}
	if err := a.unreference(c); err != nil {
		return err
	}
	rel, _ = a.cat().ByOID(table)
	next := rel.Clone()
	next.Constraints = slices.DeleteFunc(next.Constraints, func(c catalog.Constraint) bool { return c.OID == constraint })
	a.fill(Fill{Kind: LockTable, Table: table})
	return a.edit.ReplaceRelation(next)
}

// dropForeignOf takes the foreign keys of a table that goes off the tables that they point
// to, and those of tables that are being dropped with it.
func (a *applier) dropForeignOf(rel *catalog.Relation) error {
	for i := range rel.Constraints {
		if c := &rel.Constraints[i]; c.Kind == 'f' && c.RefTable != rel.OID {
			if err := a.unreference(c); err != nil {
				return err
			}
		}
	}
	for _, r := range rel.Referenced {
		if r.Table != rel.OID {
			if err := a.dropForeign(r.Table, r.Constraint); err != nil {
				return err
			}
		}
	}
	return nil
}

// truncated adds, with CASCADE, the tables whose foreign keys point to those that are
// emptied: else 0A000.
func (a *applier) truncated(list []*catalog.Relation, cascade bool) ([]*catalog.Relation, error) {
	has := func(oid types.OID) bool {
		return slices.ContainsFunc(list, func(r *catalog.Relation) bool { return r.OID == oid })
	}
	for i := 0; i < len(list); i++ {
		for _, partition := range a.cat().Partitions(list[i]) {
			if !has(partition.OID) {
				list = append(list, partition)
			}
		}
		for _, ref := range a.cat().ReferencesTo(list[i]) {
			child, ok := a.cat().ByOID(ref.Table)
			if !ok || has(ref.Table) {
				continue
			}
			if !cascade {
				return nil, types.Errorf("0A000", "cannot truncate a table referenced in a foreign key constraint").
					WithDetail("Table %q references %q.", child.Name, list[i].Name).
					WithHint("Truncate table %q at the same time, or use TRUNCATE ... CASCADE.", child.Name)
			}
			a.notice("00000", "truncate cascades to table %q", child.Name)
			list = append(list, child)
		}
	}
	return list, nil
}

// alterConstraint is ALTER CONSTRAINT, which changes when a foreign key is checked.
func (b *builder) alterConstraint(k *sql.Constraint) error {
	i := slices.IndexFunc(b.rel.Constraints, func(c catalog.Constraint) bool { return c.Name == k.Name })
	if i < 0 {
		return types.Errorf("42704", "constraint %q of relation %q does not exist", k.Name, b.rel.Name)
	}
	c := &b.rel.Constraints[i]
	if c.Kind != 'f' {
		return types.Errorf("42809", "constraint %q of relation %q is not a foreign key constraint", k.Name, b.rel.Name)
	}
	c.Deferrable, c.InitiallyDeferred = k.Deferrable, k.InitiallyDeferred
	b.fill(Fill{Kind: LockTable, Table: b.rel.OID})
	return b.edit.ReplaceRelation(b.rel)
}
