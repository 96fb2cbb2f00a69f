package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Rows lie under their primary key, or under a hidden row id. When the one takes the place of the
// other, all rows are written anew.

// rekeys tells whether a command may have the rows of a table written under another key, or
// elsewhere.
func rekeys(rel *catalog.Relation, c *sql.AlterCmd) bool {
	primary := func(k sql.Constraint) bool { return k.Kind == "primary key" }
	switch c.Kind {
	case "add constraint":
		return primary(*c.Constraint)
	case "add column":
		return slices.ContainsFunc(c.Column.Constraints, primary)
	case "drop constraint":
		key := declaredKey(rel)
		return key != nil && key.Name == c.Name
	case "drop column":
		col, ok := rel.Column(c.Name)
		return ok && (keyedBy(rel, col) || inHiddenKey(rel, col) || placesByVector(rel, col) || isManagedKey(rel, col))
	}
	return c.Kind == "set options" || c.Kind == "reset options"
}

// keyedBy tells whether rows lie under a declared primary key that has a column in it.
func keyedBy(rel *catalog.Relation, col *catalog.Column) bool {
	key := declaredKey(rel)
	return key != nil && !key.Deferrable && slices.Contains(key.Columns, col.Num)
}

func (b *builder) alterAddPrimaryKey(k keyDecl) error {
	class := b.rel.KeyClass()
	b.rel.PrimaryKey = nil
	before := slices.Clone(b.rel.Columns)
	if err := b.addKey(k); err != nil {
		return err
	}
	b.fillNotNull(before)
	for i, c := range before {
		if c.Hidden && !b.rel.Partitioned() { // there it carries the row ids of leaves without the key
			last := i == len(before)-1 // no other column changes its attnum
			b.rel.Columns[i] = catalog.Column{Num: c.Num, Name: droppedName(c.Num), Type: c.Type, Dropped: true, Unnumbered: c.Unnumbered || last}
		}
	}
	if placedByKey(b.rel) {
		b.rel.Placement.KeyColumns, _ = b.rel.PrimaryKey.Columns()
		b.notice("00000", "rows of table %q move to the shards of their primary key", b.rel.Name)
	}
	return b.rekeyed(class)
}

// dropPrimaryKey puts a row id in the place of a table's primary key.
func (a *applier) dropPrimaryKey(rel *catalog.Relation) error {
	key := *declaredKey(rel)
	if c, taken := rel.Column(rowIDName); taken && !c.Hidden {
		return types.Errorf("42701", "column name %q conflicts with a system column name", rowIDName)
	}
	b := &builder{applier: a, rel: a.renewed(rel)}
	class := b.rel.KeyClass()
	b.dropKeyTable(b.rel.PrimaryKey)
	b.rel.Constraints = slices.DeleteFunc(b.rel.Constraints, func(k catalog.Constraint) bool { return k.OID == key.OID })
	if placedByKey(b.rel) {
		b.rel.Placement.KeyColumns = nil
	} else if p := b.rel.Placement; p.Strategy == catalog.Range && !hasOption(b.rel, "shard_key") {
		name := sql.QuoteIdent(b.rel.Columns[p.KeyColumns[0]-1].Name) // so that a dump of the table still restores
		b.rel.Options = append(b.rel.Options, sql.Option{Namespace: "helios", Name: "shard_key", Value: &name})
	}
	b.hideKey()
	return b.rekeyed(class)
}

// placedByKey tells whether a table is hashed by whatever its key is.
func placedByKey(rel *catalog.Relation) bool {
	return !rel.Temp && rel.Placement.Strategy == catalog.Hash && !hasOption(rel, "shard_key")
}

func hasOption(rel *catalog.Relation, name string) bool {
	return slices.ContainsFunc(rel.Options, func(o sql.Option) bool { return o.Name == name })
}

// rekeyed has the rows written under the key that the table has got; class is that of its shard
// key before.
func (b *builder) rekeyed(class []types.OID) error {
	if err := b.colocateAgain(class); err != nil {
		return err
	}
	b.rel.Placement.DropBorders()
	b.rel.Placement.Ordered = wantsOrder(b.env, b.rel)
	b.dropKeyTables(b.rel) // they hold the former key
	if err := b.addKeyTables(); err != nil {
		return err
	}
	b.fill(Fill{Kind: FillReplace, Table: b.rel.OID})
	return b.edit.ReplaceRelation(b.rel)
}
