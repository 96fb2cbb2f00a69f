package ddl

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/pghash"
	"github.com/heliosdb/helios/types"
)

// partitioner defines partitioned tables, and attaches and detaches their partitions. A partitioned
// table is a table that never gets rows; partitionsync.go copies its definition to its partitions.
type partitioner struct{ *applier }

// finishTable stores a new table, with its partition key and as a partition if it has those.
func (d partitioner) finishTable(b *builder, s *sql.CreateTable, options catalog.PlacementOptions) error {
	if s.PartitionBy != nil {
		if err := d.partitionBy(b.rel, s.PartitionBy); err != nil {
			return err
		}
	}
	if s.PartitionOf == nil {
		return b.finish(options)
	}
	parent, err := d.parent(s.PartitionOf.Table)
	if err != nil {
		return err
	}
	b.partitionOf = parent
	if err := b.finish(options); err != nil {
		return err
	}
	return d.attach(d.table(parent.OID), d.table(b.rel.OID), s.PartitionOf, true)
}

// partitionBy gives a new table its partition key.
func (d partitioner) partitionBy(rel *catalog.Relation, by *sql.PartitionBy) error {
	if rel.Temp {
		return notYet("a temporary partitioned table", "Use an ordinary table.")
	}
	p := &catalog.Partitioning{Strategy: catalog.PartitionStrategy(by.Strategy[0])}
	switch {
	case len(by.Keys) > indexKeysMax:
		return types.Errorf("54011", "cannot partition using more than %d columns", indexKeysMax)
	case p.Strategy == catalog.ByList && len(by.Keys) > 1:
		return types.Errorf("42P17", "cannot use \"list\" partition strategy with more than one column")
	}
	for _, written := range by.Keys {
		if ref, ok := written.Expr.(*sql.ColumnRef); ok && len(ref.Parts) == 1 && !ref.Star {
			written.Column, written.Expr = ref.Parts[0], nil
		}
		key, t, err := d.indexKey(rel, &written)
		if err = cmp.Or(err, checkBtreeKey(t, key)); err != nil {
			return err
		}
		keyed := &catalog.Index{Method: "btree", Keys: []catalog.IndexKey{key}}
		if err := cmp.Or(storedValues(d).admitIndex(rel, keyed), storedValues(d).requireBaseTypes(rel, keyed)); err != nil {
			return err
		}
		wholeRow := func(name string) bool { _, isColumn := rel.Column(name); return !isColumn && name == rel.Name }
		generated := func(num int16) bool { return num != 0 && rel.Columns[num-1].Generated != 0 }
		switch {
		case generated(key.Column) || slices.ContainsFunc(columnNums(rel, key.Expr), generated):
			return types.Errorf("42P17", "cannot use generated column in partition key")
		case slices.ContainsFunc(columnsOf(written.Expr), wholeRow):
			return notYet("a partition key that reads the whole row", "Name its columns.")
		case types.IsRow(t.OID) || p.Strategy == catalog.ByHash && !pghash.Supports(t.OID):
			return notYet(by.Strategy+" partitioning by type "+t.OID.Name(), "Partition by an expression of another type, such as a cast to text.")
		}
		p.Keys, p.Types = append(p.Keys, key), append(p.Types, t)
	}
	rel.Partitioning = p
	return nil
}

// parent finds the partitioned table of PARTITION OF.
func (d partitioner) parent(name sql.Name) (*catalog.Relation, error) {
	parent, err := d.relation(name, false, catalog.KindTable)
	if err == nil && !parent.Partitioned() {
		err = errNotPartitioned(parent)
	}
	return parent, err
}

func errNotPartitioned(r *catalog.Relation) error {
	return types.Errorf("42P17", "table %q is not partitioned", r.Name)
}

// withParentsPlacement returns CREATE TABLE … PARTITION OF with the parent's placement options, unless
// it has some of its own.
func (d partitioner) withParentsPlacement(s *sql.CreateTable) (*sql.CreateTable, error) {
	parent, err := d.parent(s.PartitionOf.Table)
	if err != nil {
		return nil, err
	}
	if own, err := catalog.ParsePlacement(s.Options); err != nil || own.Given {
		return s, err
	}
	next := *s
	next.Options = slices.DeleteFunc(slices.Clone(parent.Options), func(o sql.Option) bool { return o.Namespace != "helios" })
	next.Options = append(next.Options, s.Options...)
	return &next, nil
}

// inherit gives a new partition the columns, checks and indexes of its parent, and what the statement
// adds to them.
func (d partitioner) inherit(b *builder, s *sql.CreateTable) error {
	if b.rel.Temp {
		return types.Errorf("42809", "cannot create a temporary relation as partition of a permanent relation")
	}
	if err := b.like(s.PartitionOf.Table, []string{"defaults", "generated", "constraints", "indexes"}); err != nil {
		return err
	}
	for i := range s.Columns {
		def := &s.Columns[i]
		c, ok := b.rel.Column(def.Name)
		if !ok {
			return place(types.Errorf("42703", "column %q does not exist", def.Name), def.At)
		}
		if slices.ContainsFunc(def.Constraints, func(k sql.Constraint) bool { return k.Kind == "identity" || k.Kind == "generated" }) {
			return types.Errorf("0A000", "identity and generated columns are not supported on partitions")
		}
		if err := b.columnConstraints(c, def, false); err != nil {
			return err
		}
	}
	for _, c := range s.Constraints {
		if err := b.tableConstraint(c); err != nil {
			return err
		}
	}
	return nil
}

// command applies ATTACH PARTITION and DETACH PARTITION of a table or an index.
func (d partitioner) command(r *catalog.Relation, c *sql.AlterCmd) error {
	if r.Kind == catalog.KindIndex && c.Kind == "attach partition" {
		return d.attachIndex(r, c.Partition.Table)
	}
	if !r.Partitioned() {
		return errNotPartitioned(r)
	}
	child, err := d.relation(c.Partition.Table, false, catalog.KindTable)
	switch {
	case err != nil:
		return err
	case c.Kind == "detach partition":
		return d.detach(r, child)
	case child.Partition != nil:
		return types.Errorf("42809", "%q is already a partition", child.Name)
	case child.Temp:
		return types.Errorf("42809", "cannot attach a temporary relation as partition of permanent relation %q", r.Name)
	case child.OID == r.OID || slices.Contains(d.cat().Ancestors(r), child):
		return types.Errorf("42P07", "circular inheritance not allowed")
	}
	if err := checkPartitionColumns(r, child); err != nil {
		return err
	}
	if key := r.PrimaryKey; !key.Hidden && matchingIndex(r, key, child) == nil {
		// All rows are written again under the key, and must be alone with that step.
		d.later = append(d.later, *c)
		if err := d.createIndexLike(r, key, child); err != nil {
			return err
		}
		return d.sync(child.OID)
	}
	return d.attach(r, child, c.Partition, false)
}

// checkPartitionColumns refuses a table whose columns or checks differ from those of the parent.
func checkPartitionColumns(parent, child *catalog.Relation) error {
	for _, c := range child.Visible() {
		if _, ok := parent.Column(c.Name); !ok {
			return types.Errorf("42804", "table %q contains column %q not found in parent %q", child.Name, c.Name, parent.Name).
				WithDetail("The new partition may contain only the columns present in parent.")
		}
	}
	for _, want := range parent.Visible() {
		switch c, ok := child.Column(want.Name); {
		case !ok:
			return types.Errorf("42804", "child table is missing column %q", want.Name)
		case c.Type != want.Type || c.Domain != want.Domain:
			return types.Errorf("42804", "child table %q has different type for column %q", child.Name, c.Name)
		case c.Collation != want.Collation:
			return types.Errorf("42P21", "child table %q has different collation for column %q", child.Name, c.Name)
		case want.NotNull && !c.NotNull:
			return types.Errorf("42804", "column %q in child table must be marked NOT NULL", c.Name)
		case c.Generated != want.Generated || c.Generated != 0 && c.Default != want.Default:
			return types.Errorf("42804", "column %q in child table has a conflicting generation expression", c.Name)
		}
	}
	for _, want := range parent.Constraints {
		switch c := constraintNamed(child, want.Name); {
		case want.Kind != 'c':
		case c == nil:
			return types.Errorf("42804", "child table is missing constraint %q", want.Name)
		case c.Expr != want.Expr:
			return types.Errorf("42804", "child table %q has different definition for check constraint %q", child.Name, c.Name)
		}
	}
	return nil
}

func constraintNamed(r *catalog.Relation, name string) *catalog.Constraint {
	if i := slices.IndexFunc(r.Constraints, func(c catalog.Constraint) bool { return c.Name == name }); i >= 0 {
		return &r.Constraints[i]
	}
	return nil
}

// attach makes a table a partition. The rows of a table that is not new, and those of the default
// partition, are checked against their new bounds.
func (d partitioner) attach(parent, child *catalog.Relation, written *sql.Partition, created bool) error {
	bound, err := d.bound(parent, child.Name, written)
	if err != nil {
		return err
	}
	if other := d.cat().Overlapping(parent, bound); other != nil && bound.Default {
		return types.Errorf("42P17", "partition %q conflicts with existing default partition %q", child.Name, other.Name)
	} else if other != nil {
		return types.Errorf("42P17", "partition %q would overlap partition %q", child.Name, other.Name)
	}
	shrinking := d.cat().DefaultPartition(parent)
	next := child.Clone()
	next.Partition = bound
	if err := d.edit.ReplaceRelation(next); err != nil {
		return err
	}
	if !created {
		err = cmp.Or(d.recheck(next), d.adoptForeignKeys(next.OID))
	}
	if shrinking != nil && err == nil {
		err = d.recheck(shrinking)
	}
	if err != nil {
		return err
	}
	return d.syncPartition(nil, parent, child.OID)
}

// recheck has the leaves of a table check their rows against their partition constraints.
func (d partitioner) recheck(r *catalog.Relation) error {
	for _, leaf := range append(d.cat().Descendants(r), r) {
		if !leaf.Partitioned() {
			d.fill(Fill{Kind: FillCheck, Table: leaf.OID})
		}
	}
	return d.revise(append(d.cat().Descendants(r), r))
}

// revise waits for the writers of some partitions, and makes their older plans stale.
func (d partitioner) revise(list []*catalog.Relation) error {
	for _, r := range list {
		next := d.renewed(r)
		next.Partition.Revision++
		d.keepWritersOut(next)
		if err := d.edit.ReplaceRelation(next); err != nil {
			return err
		}
	}
	return nil
}

// bound converts FOR VALUES.
func (d partitioner) bound(parent *catalog.Relation, name string, w *sql.Partition) (p *catalog.Partition, err error) {
	by := parent.Partitioning
	p = &catalog.Partition{Parent: parent.OID, Default: w.Default}
	switch {
	case w.Default && by.Strategy == catalog.ByHash:
		err = types.Errorf("42P16", "a hash-partitioned table may not have a default partition")
	case w.Default:
	case by.Strategy == catalog.ByHash && w.Hash:
		p.Modulus, p.Remainder, err = uint32(w.Modulus), uint32(w.Remainder), d.checkModulus(parent, w)
	case by.Strategy == catalog.ByList && len(w.In) > 0:
		for _, e := range w.In {
			v, err := d.boundValue(e, by.Types[0])
			if err != nil {
				return nil, err
			}
			if b := catalog.Bound(nil).With(v); !slices.ContainsFunc(p.In, func(o catalog.Bound) bool { return bytes.Equal(o, b) }) {
				p.In = append(p.In, b)
			}
		}
	case by.Strategy == catalog.ByRange && len(w.From) > 0:
		if p.From, err = d.rangeBound(by, "FROM", w.From); err == nil {
			p.To, err = d.rangeBound(by, "TO", w.To)
		}
		if err == nil && bytes.Compare(p.From, p.To) >= 0 {
			err = types.Errorf("42P17", "empty range bound specified for partition %q", name)
		}
	default:
		err = types.Errorf("42P16", "invalid bound specification for a %s partition", by.Strategy)
	}
	return p, err
}

func (d partitioner) checkModulus(parent *catalog.Relation, w *sql.Partition) error {
	switch {
	case w.Modulus <= 0:
		return types.Errorf("42P16", "modulus for hash partition must be an integer value greater than zero")
	case w.Remainder >= w.Modulus:
		return types.Errorf("42P16", "remainder for hash partition must be less than modulus")
	case slices.ContainsFunc(d.cat().Moduli(parent), func(m uint32) bool { return int(m)%w.Modulus != 0 && w.Modulus%int(m) != 0 }):
		return types.Errorf("42P17", "every hash partition modulus must be a factor of the next larger modulus")
	}
	return nil
}

func (d partitioner) rangeBound(by *catalog.Partitioning, clause string, list []sql.Expr) (bound catalog.Bound, err error) {
	if len(list) != len(by.Keys) {
		return nil, types.Errorf("42P16", "%s must specify exactly one value per partitioning column", clause)
	}
	infinite := ""
	for i, e := range list {
		word := ""
		if ref, ok := e.(*sql.ColumnRef); ok && len(ref.Parts) == 1 && (ref.Parts[0] == "minvalue" || ref.Parts[0] == "maxvalue") {
			word = strings.ToUpper(ref.Parts[0])
		}
		if infinite != "" && word != infinite {
			return nil, place(types.Errorf("42804", "every bound following %s must also be %[1]s", infinite), sql.At(e.Pos()))
		}
		if infinite = word; word != "" {
			bound = append(bound, map[string]byte{"MINVALUE": catalog.BoundMin, "MAXVALUE": catalog.BoundMax}[word])
			continue
		}
		v, err := d.boundValue(e, by.Types[i])
		if err != nil {
			return nil, err
		}
		if v.IsNull() {
			return nil, types.Errorf("42P17", "cannot specify NULL in range bound")
		}
		bound = bound.With(v)
	}
	return bound, nil
}

// boundValue computes one value of a bound. Shards and followers compute it again, so it must be immutable:
// the session has replaced the others by their values.
func (d partitioner) boundValue(e sql.Expr, t types.Type) (types.Value, error) {
	_, x, err := d.expression(e, nil, t, boundExpression)
	if err != nil {
		return types.Null, err
	}
	c, ok := x.(*ir.Const)
	if !ok {
		return types.Null, notYet("a partition bound that is not an immutable expression", "Compute the value first, and write it as a constant.")
	}
	return c.Value, nil
}

// detach makes a partition a table of its own, with the foreign keys that it had through its ancestors.
func (d partitioner) detach(parent, child *catalog.Relation) error {
	if child.Partition == nil || child.Partition.Parent != parent.OID {
		return types.Errorf("42P01", "relation %q is not a partition of relation %q", child.Name, parent.Name)
	}
	ancestors := d.cat().Ancestors(child)
	d.leaving(child, &depend.Closure{})
	if err := d.revise(append(d.cat().Descendants(child), child)); err != nil {
		return err
	}
	next := d.renewed(child)
	copied := map[types.OID]bool{}
	for _, k := range next.Constraints {
		copied[k.Parent] = true
	}
	next.Detach()
	if err := d.edit.ReplaceRelation(next); err != nil {
		return err
	}
	for _, ancestor := range ancestors {
		for _, k := range ancestor.Constraints {
			if k.Kind != 'f' || k.Parent != 0 || copied[k.OID] {
				continue
			}
			b := &builder{applier: d.applier, rel: d.renewed(child)}
			if _, err := b.addForeign(d.foreignKeyLike(ancestor, k, child)); err != nil {
				return err
			}
		}
	}
	return d.sync(child.OID)
}

// leaving has the foreign keys that point to a partition's ancestors checked once its rows have left them.
func (d partitioner) leaving(child *catalog.Relation, dropped *depend.Closure) {
	for _, ancestor := range d.cat().Ancestors(child) {
		for _, ref := range ancestor.Referenced {
			table, _ := d.cat().ByOID(ref.Table)
			if dropped.Has(depend.PartOf(depend.Constraint, ref.Table, ref.Constraint)) || slices.Contains(d.change.Keys, ref) {
				continue
			}
			for _, r := range append(d.cat().Descendants(table), table) {
				d.keepWritersOut(r)
			}
			d.change.Keys = append(d.change.Keys, ref)
		}
	}
}

// foreignKeyLike returns the definition of an ancestor's foreign key for a partition.
func (d partitioner) foreignKeyLike(ancestor *catalog.Relation, k catalog.Constraint, child *catalog.Relation) sql.Constraint {
	to, _ := d.cat().ByOID(k.RefTable)
	def := sql.Constraint{
		Kind: "foreign key", Columns: columnNames(ancestor, k.Columns), RefTable: sql.Name{to.Schema, to.Name},
		RefColumns: columnNames(to, k.RefColumns), SetColumns: columnNames(ancestor, k.SetColumns), OnDelete: k.OnDelete, OnUpdate: k.OnUpdate,
		Match: k.Match, Deferrable: k.Deferrable, InitiallyDeferred: k.InitiallyDeferred, NotValid: !k.Valid,
	}
	if constraintNamed(child, k.Name) == nil {
		def.Name = k.Name
	}
	return def
}

func columnNames(r *catalog.Relation, nums []int16) (names []string) {
	for _, num := range nums {
		names = append(names, r.Columns[num-1].Name)
	}
	return names
}

// adoptForeignKeys validates the rows of an attached table against its ancestors' foreign keys. It gives
// the table a copy of each, unless it has an equal one, so that only its own rows are read. Writers
// check the ancestor's key and skip the copy.
func (d partitioner) adoptForeignKeys(oid types.OID) error {
	child, _ := d.cat().ByOID(oid)
	for _, ancestor := range d.cat().Ancestors(child) {
		for _, k := range ancestor.Constraints {
			if k.Kind != 'f' || k.Parent != 0 {
				continue
			}
			next, want := d.renewed(child), d.foreignKeyLike(ancestor, k, child)
			at := slices.IndexFunc(next.Constraints, func(own catalog.Constraint) bool {
				if own.Kind != 'f' || own.Parent != 0 {
					return false
				}
				def := d.foreignKeyLike(next, own, child)
				def.Name = want.Name
				return sql.Equal(def, want)
			})
			if at < 0 {
				b := &builder{applier: d.applier, rel: next}
				if err := b.alterAddForeign(want); err != nil {
					return err
				}
				next = d.renewed(child)
				at = len(next.Constraints) - 1
			}
			next.Constraints[at].Parent = k.OID
			if err := d.edit.ReplaceRelation(next); err != nil {
				return err
			}
		}
	}
	return nil
}

// attachIndex is ALTER INDEX … ATTACH PARTITION.
func (d partitioner) attachIndex(r *catalog.Relation, name sql.Name) error {
	other, err := d.relation(name, false, catalog.KindIndex)
	if err != nil {
		return err
	}
	parent, _ := d.cat().ByOID(r.Parent)
	child := d.renewed(&catalog.Relation{OID: other.Parent})
	want, _ := parent.IndexByOID(r.OID)
	x, _ := child.IndexByOID(other.OID)
	refuse := func(code, detail string) error {
		return types.Errorf(code, "cannot attach index %q as a partition of index %q", x.Name, want.Name).WithDetail("%s", detail)
	}
	switch {
	case !parent.Partitioned():
		return types.Errorf("42809", "ALTER action ATTACH PARTITION cannot be performed on relation %q", r.Name)
	case x.Parent == want.OID:
		return nil
	case x.Parent != 0 || attachedTo(child, want.OID) != nil:
		return refuse("55000", "The index or its partition is already attached.")
	case child.Partition == nil || child.Partition.Parent != parent.OID:
		return refuse("55000", "Its table is not a partition of the other index's table.")
	case !sameIndex(parent, want, child, x):
		return refuse("42P17", "The index definitions do not match.")
	}
	x.Parent = want.OID
	if err := d.edit.ReplaceRelation(child); err != nil {
		return err
	}
	return d.completeIndex(parent, want.OID)
}

// completeIndex marks the index of a partitioned table valid once all partitions have a valid one,
// and then looks at the level above.
func (d partitioner) completeIndex(table *catalog.Relation, index types.OID) error {
	if slices.ContainsFunc(d.cat().Partitions(table), func(child *catalog.Relation) bool {
		x := attachedTo(child, index)
		return x == nil || x.Incomplete
	}) {
		return nil
	}
	next := d.renewed(table)
	x, _ := next.IndexByOID(index)
	x.Incomplete = false
	if err := d.edit.ReplaceRelation(next); err != nil || x.Parent == 0 {
		return err
	}
	return d.completeIndex(d.cat().Ancestors(next)[0], x.Parent)
}
