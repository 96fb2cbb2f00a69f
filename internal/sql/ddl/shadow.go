package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A table changes its placement online through a shadow: a hidden table with the same columns and
// indexes and the new placement. Routers write both and copy the existing rows. Then the two
// exchange their storage. See docs/internals/sharding.md.

// checkShadowable returns an error if a relation cannot get a shadow now.
func checkShadowable(rel *catalog.Relation) error {
	switch {
	case rel.Kind != catalog.KindTable || rel.Materialized() || rel.Hidden || rel.Virtual:
		return types.Errorf("42809", "%q is not a table", rel.Name)
	case rel.Partitioned():
		return types.Errorf("42809", "%q is a partitioned table", rel.Name).WithHint("Change the placement of each partition.")
	case rel.Placement.Shadow != 0:
		return errChanging(rel)
	case slices.ContainsFunc(rel.AllIndexes(), func(x *catalog.Index) bool { return x.Filling || x.GlobalFilling }):
		return types.Errorf("55006", "an index of table %q is not built yet", rel.Name).WithHint("Wait for it, or drop it.")
	}
	return nil
}

func (a *applier) beginChange(rel *catalog.Relation, step Step) error {
	if p := rel.Placement; step.State.Automatic && (!p.Auto && !rel.Managed() || p.Shadow != 0) { // the user has come first
		return types.Errorf("55000", "table %q is no longer placed automatically", rel.Name)
	}
	if err := checkShadowable(rel); err != nil {
		return err
	}
	set := &sql.AlterCmd{Kind: "set options", Options: step.Options}
	if step.Reset {
		set.Kind = "reset options"
	}

	// A trial on the table itself gives errors that name it, and not the shadow.
	trial := &applier{env: a.env, user: a.user, before: a.before, edit: catalog.NewEdit(a.before)}
	if err := cmp.Or(trial.alterTable(withStrategy(rel), set), trial.checkPolicies()); err != nil {
		return err
	}
	if !slices.ContainsFunc(trial.change.Fills, Fill.TakesOut) {
		return types.Errorf("22023", "these options do not move any row of table %q", rel.Name).
			WithHint("ALTER TABLE … SET changes such options without blocking writers.")
	}
	for _, parent := range a.cat().Ancestors(rel) { // later partitions begin where this one goes
		if step.State.Automatic && (parent.Placement.Auto || parent.Managed()) {
			if err := a.alterTable(parent, set); err != nil {
				return err
			}
		}
	}
	return a.addShadow(rel, withStrategy(rel), step, func(shadow *catalog.Relation) error { return a.alterTable(shadow, set) })
}

func (a *applier) beginRehash(rel *catalog.Relation, step Step) error {
	if err := checkShadowable(rel); err != nil {
		return err
	}
	return a.addShadow(rel, rel.Clone(), step, func(shadow *catalog.Relation) error {
		b := &builder{applier: a, rel: shadow.Clone()}
		b.rel.Placement.OneSlot, b.rel.Placement.Zones = false, rel.Placement.Zones
		b.rel.Placement.Ordered = wantsOrder(b.env, b.rel)
		if err := b.addKeyTables(); err != nil {
			return err
		}
		return a.edit.ReplaceRelation(b.rel)
	})
}

// addShadow makes a copy of a table's definition its shadow, and calls place to give it the new placement.
func (a *applier) addShadow(rel, shadow *catalog.Relation, step Step, place func(*catalog.Relation) error) error {
	shadow.OID, shadow.Storage, shadow.Placement.Space = a.edit.NextOID(), 0, 0
	for _, x := range shadow.AllIndexes() {
		x.OID, x.Global, x.Storage = a.edit.NextOID(), 0, 0
	}
	hide(shadow)
	shadow.Placement.Zones = nil // its units are new, so its zones are numbered afresh
	shadow.Transition = &catalog.Transition{Source: rel.OID, RowsPerSecond: step.State.RowsPerSecond, Automatic: step.State.Automatic}
	if err := a.edit.AddRelation(shadow); err != nil {
		return err
	}
	if err := place(shadow); err != nil {
		return err
	}
	a.change.Fills = []Fill{{Kind: LockTable, Table: rel.OID}} // later writers see the shadow
	next := rel.Clone()
	next.Placement.Shadow = shadow.OID
	if placed, _ := a.cat().ByOID(shadow.OID); placed.Placement.Strategy == catalog.Vector {
		next.Placement.ShadowIdle = MetricChosen(placed) && !a.cat().OneShard()
	}
	return a.edit.ReplaceRelation(next)
}

// hide reduces a relation to its storage, under names that no user can take. Nothing in the
// catalog depends on the result.
func hide(r *catalog.Relation) {
	if !r.Hidden { // a key table keeps its name, so that a stale plan binds, and is then found stale
		r.Schema, r.Name, r.Hidden = "helios", "rows_"+itoa(int(r.OID)), true
	}
	r.Triggers, r.Policies = nil, nil
	r.Detach()
	r.Constraints, r.Referenced, r.ACL, r.Comment, r.RowType, r.Parent = nil, nil, nil, "", 0, 0
	r.Published = nil
	for i, c := range r.Columns {
		r.Columns[i] = catalog.Column{
			Num: c.Num, Name: c.Name, Type: c.Type, Collation: c.Collation, NotNull: c.NotNull, Missing: c.Missing, Dropped: c.Dropped, Hidden: c.Hidden,
			Unnumbered: c.Unnumbered,
		}
	}
	for _, x := range r.AllIndexes() {
		x.Name = "index_" + itoa(int(x.OID))
	}
}

// retire hides a table and its key tables, for routers to delete their rows.
func (a *applier) retire(oid types.OID) error {
	rel, ok := a.cat().ByOID(oid)
	if !ok {
		return nil
	}
	next := rel.Clone()
	for _, x := range next.AllIndexes() {
		if err := a.retire(x.Global); err != nil {
			return err
		}
		x.Global, x.GlobalFilling = 0, false
	}
	hide(next)
	next.Options, next.Transition, next.Placement.Shadow = nil, &catalog.Transition{}, 0
	next.Placement.DropBorders()
	return a.edit.ReplaceRelation(next)
}

func (a *applier) abortChange(shadow *catalog.Relation) error {
	source, _ := a.cat().ByOID(shadow.Transition.Source)
	next := source.Clone()
	next.Placement.Shadow, next.Placement.ShadowIdle = 0, false
	a.fill(Fill{Kind: LockTable, Table: source.OID})
	return cmp.Or(a.edit.ReplaceRelation(next), a.retire(shadow.OID))
}

// finishChange gives a table the storage of its shadow, and retires the shadow with the former rows.
func (a *applier) finishChange(shadow *catalog.Relation) error {
	source, _ := a.cat().ByOID(shadow.Transition.Source)
	a.fill(Fill{Kind: LockTable, Table: source.OID})
	for _, oid := range a.referrers(source) {
		if other, _ := a.cat().ByOID(oid); other.Kind == catalog.KindTable { // its writers check foreign keys against the source
			a.fill(Fill{Kind: LockTable, Table: oid})
		}
	}
	next, former := source.Clone(), shadow.Clone()
	exchangeStorage(next, former)
	if s := a.cat().Statistics(source.OID); s != nil { // without what describes the former placement
		a.edit.PutStatistics(&catalog.Statistics{Table: next.OID, Rows: s.Rows, Bytes: s.Bytes, Auto: s.Auto, Columns: s.Columns, Analyzed: s.Analyzed})
	}
	if err := cmp.Or(adoptKeyTables(a.edit, next), a.edit.ReplaceRelation(former), a.retire(former.OID)); err != nil {
		return err
	}
	return a.edit.ReplaceRelation(next)
}

// adoptKeyTables makes a table the parent of the key tables that its indexes name.
func adoptKeyTables(edit *catalog.Edit, rel *catalog.Relation) error {
	for _, x := range rel.AllIndexes() {
		if keys, ok := edit.Catalog().ByOID(x.Global); ok {
			keys = keys.Clone()
			keys.Parent = rel.OID
			if err := edit.ReplaceRelation(keys); err != nil {
				return err
			}
		}
	}
	return nil
}

// referrers returns the other relations that hold the OID of a table or of its indexes, ascending.
func (a *applier) referrers(rel *catalog.Relation) []types.OID {
	var oids []types.OID
	for _, k := range rel.Constraints {
		oids = append(oids, k.RefTable)
	}
	for _, ref := range rel.Referenced {
		oids = append(oids, ref.Table)
	}
	for _, s := range a.cat().OwnedSequences(rel.OID) {
		oids = append(oids, s.OID)
	}
	slices.Sort(oids)
	return slices.DeleteFunc(slices.Compact(oids), func(oid types.OID) bool { return oid == 0 || oid == rel.OID })
}
