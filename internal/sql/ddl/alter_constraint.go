package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

func (b *builder) alterAddConstraint(c *sql.AlterCmd) error {
	switch c.Constraint.Kind {
	case "primary key", "unique", "exclude":
		if c.Constraint.Index != "" {
			return b.useIndex(*c.Constraint)
		}
		return b.alterAddKey(keyDecl{*c.Constraint, -1})
	}
	if c.Constraint.Kind == "foreign key" {
		return b.alterAddForeign(*c.Constraint)
	}
	before := len(b.rel.Constraints)
	if err := b.tableConstraint(*c.Constraint); err != nil {
		return err
	}
	if err := b.edit.ReplaceRelation(b.rel); err != nil {
		return err
	}
	if err := b.checkExpressions(); err != nil {
		return err
	}
	if k := b.rel.Constraints[before]; k.Valid {
		b.fill(Fill{Kind: FillCheck, Table: b.rel.OID, Constraint: k.Name})
	}
	return nil
}

// alterAddKey adds a key to a table that may have rows. A primary key takes the place of
// the hidden row id: all rows move under it, and where nobody chose a placement also to
// the shard of its hash.
func (b *builder) alterAddKey(k keyDecl) error {
	if k.Kind == "primary key" && !k.Deferrable && b.rel.PrimaryKey.Hidden {
		return b.alterAddPrimaryKey(k)
	}
	known, before := len(b.rel.Indexes), slices.Clone(b.rel.Columns)
	if err := b.addKey(k); err != nil {
		return err
	}
	b.fillNotNull(before)
	for _, x := range b.rel.Indexes[known:] {
		if x.Backfilled() {
			b.fill(Fill{Kind: FillIndex, Table: b.rel.OID, Index: x.OID})
		}
		if err := b.fillKeyTable(x); err != nil {
			return err
		}
		b.checkDeferrable(x)
	}
	return b.edit.ReplaceRelation(b.rel)
}

// checkDeferrable has the rows looked at for equal keys of a deferrable index, which it takes,
// and for conflicts under an exclusion constraint.
func (b *builder) checkDeferrable(x *catalog.Index) {
	if x.Excludes != nil {
		b.fill(Fill{Kind: LockTable, Table: b.rel.OID})
	}
	if x.Deferrable || x.Excludes != nil {
		i := slices.IndexFunc(b.rel.Constraints, func(c catalog.Constraint) bool { return c.Index == x.OID })
		b.change.Keys = append(b.change.Keys, catalog.ForeignRef{Table: b.rel.OID, Constraint: b.rel.Constraints[i].OID})
	}
}

// fillNotNull has the rows looked at for columns that a primary key has made NOT NULL.
func (b *builder) fillNotNull(before []catalog.Column) {
	for i, c := range before {
		if b.rel.Columns[i].NotNull && !c.NotNull {
			b.fill(Fill{Kind: FillNotNull, Table: b.rel.OID, Column: c.Num})
		}
	}
}

// droppedName is what PostgreSQL calls a dropped column.
func droppedName(num int16) string { return "........pg.dropped." + itoa(int(num)) + "........" }

func (a *applier) dropConstraint(rel *catalog.Relation, c *sql.AlterCmd) error {
	i := slices.IndexFunc(rel.Constraints, func(k catalog.Constraint) bool { return k.Name == c.Name })
	if i < 0 {
		if c.IfExists {
			a.notice("00000", "constraint %q of relation %q does not exist, skipping", c.Name, rel.Name)
			return nil
		}
		return types.Errorf("42704", "constraint %q of relation %q does not exist", c.Name, rel.Name)
	}
	return a.dropObjects(c.Cascade, depend.PartOf(depend.Constraint, rel.OID, rel.Constraints[i].OID))
}

// dropIndexOf takes an index and the constraint it serves out of a table being edited.
func (a *applier) dropIndexOf(rel *catalog.Relation, index types.OID) {
	if x, ok := rel.IndexByOID(index); ok {
		a.dropKeyTable(x)
	}
	rel.Indexes = slices.DeleteFunc(rel.Indexes, func(x *catalog.Index) bool { return x.OID == index })
	rel.Constraints = slices.DeleteFunc(rel.Constraints, func(k catalog.Constraint) bool { return k.Index == index && k.OwnsIndex() })
	a.fill(Fill{Kind: DropIndex, Table: rel.OID, Index: index})
}

func (a *applier) validateConstraint(rel *catalog.Relation, name string) error {
	i := slices.IndexFunc(rel.Constraints, func(k catalog.Constraint) bool { return k.Name == name })
	if i < 0 {
		return types.Errorf("42704", "constraint %q of relation %q does not exist", name, rel.Name)
	}
	if k := &rel.Constraints[i]; k.Valid && (k.Kind == 'f' || k.Kind == 'c') {
		return nil
	}
	k := &rel.Constraints[i]
	switch k.Kind {
	case 'f':
		a.fill(Fill{Kind: LockTable, Table: rel.OID})
		a.change.Keys = append(a.change.Keys, catalog.ForeignRef{Table: rel.OID, Constraint: k.OID})
	case 'c':
		a.fill(Fill{Kind: FillCheck, Table: rel.OID, Constraint: name})
	default:
		return types.Errorf("42809", "constraint %q of relation %q is not a foreign key or check constraint", name, rel.Name)
	}
	k.Valid = true
	return a.edit.ReplaceRelation(rel)
}

// tableOptions sets and resets WITH options. Placement options place all rows anew.
func (b *builder) tableOptions(c *sql.AlterCmd) error {
	said := catalog.NormalOptions(c.Options)
	options := slices.DeleteFunc(slices.Clone(b.rel.Options), func(o sql.Option) bool {
		return slices.ContainsFunc(said, func(n sql.Option) bool { return n.Name == o.Name && n.Namespace == o.Namespace })
	})
	if options = handOver(options, said, c.Kind == "set options"); c.Kind == "set options" {
		options = append(withoutFormerStrategy(options, b.rel.Placement.StrategyOption(), said), said...)
	}
	before, err := catalog.ParsePlacement(b.rel.Options)
	if err != nil {
		return err
	}
	after, err := catalog.ParsePlacement(options)
	if err != nil {
		return err
	}
	if b.rel.Options = options; b.rel.Partitioned() { // they are for new partitions
		p, err := b.placement(grouper{b}.withDefaults(after))
		if !sql.Equal(before, after) {
			b.rel.Placement = partitionedPlacement(p)
		}
		return cmp.Or(err, b.edit.ReplaceRelation(b.rel))
	}
	if before.Copies, before.Policy = after.Copies, after.Policy; !sql.Equal(before, after) {
		return b.replace(after)
	}
	if err := b.setCopies(after.Copies); err != nil {
		return err
	}
	return b.edit.ReplaceRelation(b.rel)
}

// replace gives an existing table another placement.
func (b *builder) replace(o catalog.PlacementOptions) error {
	if (grouper{b}).staysInSlot(o) {
		return b.edit.ReplaceRelation(b.rel)
	}
	old := b.rel.Clone()
	b.dropKeyTables(b.rel)
	// A shadow's storage is new, and the rows that a branch has inherited are tied to theirs.
	if !b.rel.Hidden && !b.rel.Temp && b.cat().BaseOf(b.rel) == 0 {
		renewStorage(b.edit, b.rel)
	}
	if b.rel.PrimaryKey.Hidden {
		b.hiddenKey = b.rel.PrimaryKey
		b.rel.PrimaryKey = nil
	}
	if err := b.place(o); err != nil {
		return err
	}
	zones, err := placement.NumberZones(old, b.rel.Placement.Zones)
	if err != nil {
		return err
	}
	b.rel.Placement.Zones = zones
	b.fill(Fill{Kind: FillReplace, Table: b.rel.OID})
	return b.edit.ReplaceRelation(b.rel)
}

// indexOptions sets the options of an index.
func (a *applier) indexOptions(r *catalog.Relation, c *sql.AlterCmd) error {
	table, _ := a.cat().ByOID(r.Parent)
	next := table.Clone()
	for _, x := range next.AllIndexes() {
		if x.OID != r.OID {
			continue
		}
		known := vectorOptions[x.Method]
		if known == nil {
			known = invertedOptions[x.Method]
		}
		if known == nil {
			known = btreeOptions
		}
		if err := checkIndexOptions(c.Options, known); err != nil {
			return err
		}
		x.Options = slices.DeleteFunc(x.Options, func(o sql.Option) bool {
			return slices.ContainsFunc(c.Options, func(n sql.Option) bool { return n.Name == o.Name })
		})
		if c.Kind == "set options" {
			x.Options = append(x.Options, c.Options...)
		}
	}
	return a.edit.ReplaceRelation(next)
}
