package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

// A statement changes a partitioned table like any other. The partitioner then compares the table
// with what it was, and makes the same changes of columns, checks, indexes and row triggers in its
// partitions. So a change that another object brings about, by CASCADE or a rename, reaches them too.

// syncState is what the partitioner remembers during one statement.
type syncState struct {
	only    types.OID                       // the table that the statement names with ONLY
	cascade bool                            // the statement drops what depends on the partitions' columns and indexes too
	synced  map[types.OID]*catalog.Relation // partitioned tables as their partitions last followed them
}

// followed notes that a column's default has been rewritten in a partitioned table. The partitions have their own
// defaults, which may differ and have been rewritten too, so they do not get the table's.
func (s *syncState) followed(before *catalog.Catalog, table *catalog.Relation, text catalog.TextID) {
	was := s.synced[table.OID]
	if was == nil {
		was, _ = before.ByOID(table.OID)
	}
	if text.Kind != catalog.DefaultText || was == nil || text.Position > len(was.Columns) {
		return
	}
	if s.synced == nil {
		s.synced = map[types.OID]*catalog.Relation{}
	}
	s.synced[table.OID] = was.Clone()
	s.synced[table.OID].Columns[text.Position-1].Default = table.Columns[text.Position-1].Default
}

// syncAll lets the partitions follow all tables that the statement has changed.
func (d partitioner) syncAll(stmt sql.Statement) error {
	if _, imports := stmt.(*sql.ImportCatalog); imports { // it brings the partitions as they are
		return nil
	}
	for _, r := range d.edit.Relations() {
		if err := d.sync(r.OID); err != nil {
			return err
		}
	}
	return nil
}

// sync lets the partitions of a table follow its changes.
func (d partitioner) sync(oid types.OID) error {
	now, ok := d.cat().ByOID(oid)
	if !ok || !now.Partitioned() {
		return nil
	}
	was := d.partitions.synced[oid]
	if was == nil {
		was, _ = d.before.ByOID(oid)
	}
	if was == now {
		return nil
	}
	if err := cmp.Or(checkNoExclusions(now), checkUniqueKeys(now)); err != nil {
		return err
	}
	if d.partitions.synced == nil {
		d.partitions.synced = map[types.OID]*catalog.Relation{}
	}
	if d.partitions.synced[oid] = now; was == nil { // a new table, or one of a new branch
		return nil
	}
	for _, child := range d.cat().Partitions(now) {
		if err := d.syncPartition(was, now, child.OID); err != nil {
			return err
		}
	}
	foreign := func(r *catalog.Relation) []catalog.Constraint {
		return slices.DeleteFunc(slices.Clone(r.Constraints), func(k catalog.Constraint) bool { return k.Kind != 'f' })
	}
	same := func(a, b catalog.Constraint) bool {
		return a.OID == b.OID && a.Deferrable == b.Deferrable && a.InitiallyDeferred == b.InitiallyDeferred
	}
	if !slices.Equal(was.Referenced, now.Referenced) || !slices.EqualFunc(foreign(was), foreign(now), same) {
		return cmp.Or(d.dropCopiedForeignKeys(was, now), d.revise(d.cat().Descendants(now)))
	}
	return nil
}

// syncPartition lets one partition follow its parent. was is nil for a partition that is being attached.
func (d partitioner) syncPartition(was, now *catalog.Relation, child types.OID) error {
	if was != nil {
		if err := d.syncColumns(was, now, child); err != nil {
			return err
		}
	}
	for _, step := range []func(was, now *catalog.Relation, child types.OID) error{d.syncChecks, d.syncIndexes, d.syncTriggers} {
		if err := step(was, now, child); err != nil {
			return err
		}
	}
	return d.sync(child)
}

// table returns a copy of a table as it is by now.
func (d partitioner) table(oid types.OID) *catalog.Relation {
	r, _ := d.cat().ByOID(oid)
	return r.Clone()
}

// checkUniqueKeys refuses a key that a single partition cannot enforce.
func checkUniqueKeys(r *catalog.Relation) error {
	for _, x := range r.AllIndexes() {
		for _, k := range r.Partitioning.Keys {
			if x.Unique && !x.Hidden && (k.Column == 0 || !slices.ContainsFunc(x.Keys, func(o catalog.IndexKey) bool { return o.Column == k.Column })) {
				return types.Errorf("0A000", "unique constraint on partitioned table must include all partitioning columns").
					WithDetail("Index %q on table %q lacks a part of the partition key.", x.Name, r.Name).
					WithHint("Add the columns of the partition key, which must not be an expression.")
			}
		}
	}
	return nil
}

func errOnly(what string) error {
	return types.Errorf("42P16", "%s must be changed in the partitions too", what).WithHint("Do not specify the ONLY keyword.")
}

func (d partitioner) syncColumns(was, now *catalog.Relation, oid types.OID) error {
	only := d.partitions.only == now.OID
	for i, c := range now.Columns {
		var old catalog.Column
		if i < len(was.Columns) {
			old = was.Columns[i]
		}
		child := d.table(oid)
		own, exists := child.Column(old.Name)
		var err error
		switch {
		case c.Hidden || old.Hidden || old.Dropped || old.Num != 0 && !exists:
		case only && (old.Num == 0 || c.Dropped || c.NotNull && !own.NotNull):
			err = errOnly("a column")
		case old.Num == 0:
			err = d.addColumn(child, c)
		case c.Dropped:
			if err = checkNotInPartitionKey(child, own, "drop"); err == nil {
				err = d.removeColumn(child, old.Name)
			}
		case c.Name != old.Name:
			err = d.renameColumn(child, old.Name, c.Name)
		case !only:
			err = d.alterColumn(child, own, old, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addColumn copies a new column. The parent's UPDATE gives it a value that is not constant.
func (d partitioner) addColumn(child *catalog.Relation, c catalog.Column) error {
	b := &builder{applier: d.applier, rel: child}
	if err := b.newColumn(c.Name, c.Type); err != nil {
		return err
	}
	c.Num, c.Identity, c.ACL, c.Comment = int16(len(child.Columns)), 0, nil, ""
	child.Columns[c.Num-1] = c
	if d.keepWritersOut(child); c.NotNull && c.Missing == "" && d.change.Then == nil {
		d.fill(Fill{Kind: FillNotNull, Table: child.OID, Column: c.Num})
	}
	return d.edit.ReplaceRelation(child)
}

// alterColumn copies the change of a default, of NOT NULL, or of a generation expression.
func (d partitioner) alterColumn(child *catalog.Relation, own *catalog.Column, old, c catalog.Column) error {
	if c.Default == old.Default && c.NotNull == old.NotNull || own.Generated != 0 && c.Generated != 0 && c.NotNull == old.NotNull {
		return nil
	}
	if c.Default != old.Default {
		own.Default, own.Generated = c.Default, c.Generated
	}
	b := &builder{applier: d.applier, rel: child}
	switch {
	case c.NotNull && !old.NotNull:
		return b.alterColumn(own, &sql.AlterCmd{Kind: "set not null"})
	case !c.NotNull && old.NotNull:
		return b.alterColumn(own, &sql.AlterCmd{Kind: "drop not null"})
	}
	return d.edit.ReplaceRelation(child)
}

// retype converts a column in the partitions of a table, by the command that has converted its own.
func (d partitioner) retype(r *catalog.Relation, c *sql.AlterCmd) error {
	for _, child := range d.cat().Descendants(r) {
		col, _ := child.Column(c.Name)
		if d.partitions.only == r.OID {
			return errOnly("the type of a column")
		}
		if err := checkNotInPartitionKey(child, col, "alter"); err != nil {
			return err
		}
		if err := d.alterTable(d.table(child.OID), c); err != nil {
			return err
		}
	}
	return nil
}

func (d partitioner) syncChecks(was, now *catalog.Relation, oid types.OID) error {
	child, changed := d.table(oid), false
	child.Constraints = slices.DeleteFunc(child.Constraints, func(k catalog.Constraint) bool {
		_, stays := now.Constraint(k.Parent)
		gone := k.Kind == 'c' && k.Parent != 0 && !stays
		changed = changed || gone
		return gone
	})
	for _, want := range now.Constraints {
		if want.Kind != 'c' {
			continue
		}
		at := slices.IndexFunc(child.Constraints, func(k catalog.Constraint) bool { return k.Parent == want.OID })
		switch own := constraintNamed(child, want.Name); {
		case at >= 0:
		case own != nil && own.Expr != want.Expr:
			return types.Errorf("42710", "constraint %q for relation %q already exists", want.Name, child.Name)
		case own != nil:
			at = slices.IndexFunc(child.Constraints, func(k catalog.Constraint) bool { return k.OID == own.OID })
		case d.partitions.only == now.OID && was != nil:
			return errOnly("a constraint")
		default:
			at = len(child.Constraints)
			child.Constraints = append(child.Constraints, catalog.Constraint{
				OID: d.edit.NextOID(), Kind: 'c', Expr: want.Expr, Columns: columnNums(child, want.Expr),
			})
		}
		k := &child.Constraints[at]
		if want.Valid && !k.Valid {
			d.fill(Fill{Kind: FillCheck, Table: oid, Constraint: want.Name})
		}
		changed = changed || k.Parent != want.OID || k.Name != want.Name || want.Valid && !k.Valid
		k.Parent, k.Name, k.Valid = want.OID, want.Name, k.Valid || want.Valid
	}
	if !changed {
		return nil
	}
	return d.edit.ReplaceRelation(child)
}

func (d partitioner) syncIndexes(was, now *catalog.Relation, oid types.OID) error {
	for _, x := range d.table(oid).AllIndexes() {
		if _, stays := now.IndexByOID(x.Parent); x.Parent != 0 && !stays {
			if err := d.dropIndex(d.table(oid), x); err != nil {
				return err
			}
		}
	}
	for _, want := range now.AllIndexes() {
		if was != nil {
			if _, known := was.IndexByOID(want.OID); known {
				continue
			}
		}
		if want.Hidden || attachedTo(d.table(oid), want.OID) != nil {
			continue
		}
		if was != nil && d.partitions.only == now.OID {
			return d.markIncomplete(now.OID, want.OID)
		}
		if matchingIndex(now, want, d.table(oid)) == nil {
			if err := d.createIndexLike(now, want, d.table(oid)); err != nil {
				return err
			}
		}
		child := d.table(oid)
		matchingIndex(now, want, child).Parent = want.OID
		if err := d.edit.ReplaceRelation(child); err != nil {
			return err
		}
	}
	return nil
}

func (d partitioner) markIncomplete(table, index types.OID) error {
	next := d.table(table)
	x, _ := next.IndexByOID(index)
	x.Incomplete, d.partitions.synced[table] = true, next
	return d.edit.ReplaceRelation(next)
}

func (d partitioner) dropIndex(child *catalog.Relation, x *catalog.Index) error {
	if x.Constraint {
		return d.dropConstraint(child, &sql.AlterCmd{Name: x.Name, Cascade: d.partitions.cascade})
	}
	return d.dropObjects(d.partitions.cascade, depend.PartOf(depend.Index, child.OID, x.OID))
}

// attachedTo returns the index of a partition that is attached to one of its parent, or nil.
func attachedTo(child *catalog.Relation, index types.OID) *catalog.Index {
	for _, x := range child.AllIndexes() {
		if x.Parent == index {
			return x
		}
	}
	return nil
}

// matchingIndex returns an index of a table that can be attached to one of the parent, or nil.
func matchingIndex(parent *catalog.Relation, want *catalog.Index, child *catalog.Relation) *catalog.Index {
	for _, x := range child.AllIndexes() {
		if x.Parent == 0 && !x.Hidden && x.Excludes == nil && !x.Filling && sameIndex(parent, want, child, x) {
			return x
		}
	}
	return nil
}

func sameIndex(parent *catalog.Relation, want *catalog.Index, child *catalog.Relation, x *catalog.Index) bool {
	a, b := indexDefinition(parent, want), indexDefinition(child, x)
	a.Table, a.Options, b.Table, b.Options = nil, nil, nil, nil
	return sql.Equal(a, b) && (!want.Constraint || x.Constraint && x.Primary == want.Primary && x.Deferrable == want.Deferrable)
}

// indexDefinition returns the statement that creates an index like x, without a name.
func indexDefinition(r *catalog.Relation, x *catalog.Index) *sql.CreateIndex {
	s := &sql.CreateIndex{
		Table: sql.Name{r.Schema, r.Name}, Unique: x.Unique, Method: x.DeclaredMethod(), Include: columnNames(r, x.Include), Where: x.WhereExpr(),
		Options: x.Options, NullsNotDistinct: x.NullsNotDistinct,
	}
	for i, k := range x.Keys {
		key := sql.IndexKey{
			Expr: x.Keys[i].ParsedExpr(), OpClass: sqlName(k.OpClass), Collation: keyCollation(k),
			Desc: k.Desc, NullsFirst: k.NullsFirst, NullsLast: k.Desc && !k.NullsFirst,
		}
		if k.Column != 0 {
			key.Column = r.Columns[k.Column-1].Name
		}
		s.Keys = append(s.Keys, key)
	}
	return s
}

// createIndexLike gives a partition an index like one of its parent, with its constraint.
func (d partitioner) createIndexLike(parent *catalog.Relation, x *catalog.Index, child *catalog.Relation) error {
	s := indexDefinition(parent, x)
	if !x.Constraint {
		defer d.ofCatalog()()
		s.Table = sql.Name{child.Schema, child.Name}
		return unplaced(d.createIndex(s))
	}
	k := sql.Constraint{Kind: "unique", Include: s.Include, NullsNotDistinct: x.NullsNotDistinct, Deferrable: x.Deferrable, Options: x.Options}
	if k.InitiallyDeferred = constraintNamed(parent, x.Name).InitiallyDeferred; x.Primary {
		k.Kind = "primary key"
	}
	for _, key := range s.Keys {
		k.Columns = append(k.Columns, key.Column)
	}
	b := &builder{applier: d.applier, rel: child.Clone()}
	k.Name = chooseName(child.Name, sqlJoin(k.Columns), "key", relationTaken(d.cat(), child.Schema)) // a name keeps it apart from an equal key
	if x.Primary {
		k.Name = ""
	}
	return b.alterAddKey(keyDecl{k, -1})
}

func (d partitioner) syncTriggers(was, now *catalog.Relation, oid types.OID) error {
	child := d.table(oid)
	before := child.Triggers
	child.Triggers = slices.DeleteFunc(slices.Clone(before), func(t catalog.Trigger) bool { return t.Parent != 0 })
	for _, t := range now.Triggers {
		if !t.Type.Has(catalog.TriggerRow) {
			continue
		}
		if _, taken := child.Trigger(t.Name); taken {
			return types.Errorf("42710", "trigger %q for relation %q already exists", t.Name, child.Name)
		}
		if t.OldTable+t.NewTable != "" {
			return types.Errorf("0A000", "%q is a partitioned table", now.Name).WithDetail("Row triggers on partitioned tables cannot have transition tables.")
		}
		own := t
		own.Parent, own.Comment, own.Columns = t.OID, "", nil
		for _, name := range columnNames(now, t.Columns) {
			c, _ := child.Column(name)
			own.Columns = append(own.Columns, c.Num)
		}
		if at := slices.IndexFunc(before, func(o catalog.Trigger) bool { return o.Parent == t.OID }); at >= 0 {
			own.OID, own.Constraint, own.Comment = before[at].OID, before[at].Constraint, before[at].Comment
			if old, ok := was.Trigger(t.Name); !ok || old.Enabled == t.Enabled || d.partitions.only == now.OID {
				own.Enabled = before[at].Enabled
			}
		} else if own.OID = d.edit.NextOID(); t.Constraint != 0 {
			own.Constraint = d.edit.NextOID()
		}
		child.Triggers = append(child.Triggers, own)
	}
	slices.SortFunc(child.Triggers, func(a, b catalog.Trigger) int { return strings.Compare(a.Name, b.Name) })
	if stored, _ := d.cat().ByOID(oid); stored.Same(child) {
		return nil
	}
	return d.storeTriggers(child)
}

// dropCopiedForeignKeys drops the copies that attached tables have of the foreign keys which a table has lost.
func (d partitioner) dropCopiedForeignKeys(was, now *catalog.Relation) error {
	for _, child := range d.cat().Descendants(now) {
		for _, k := range child.Constraints {
			_, had := was.Constraint(k.Parent)
			if _, has := now.Constraint(k.Parent); k.Kind == 'f' && had && !has {
				if err := d.dropForeign(child.OID, k.OID); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
