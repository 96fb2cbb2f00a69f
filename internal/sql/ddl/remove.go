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

// dropObjects drops some objects and, with cascade, all that depends on them: else 2BP01.
func (a *applier) dropObjects(cascade bool, targets ...depend.Object) error {
	g := depend.New(a.bind())
	closure := g.Closure(targets)
	users := g.ExtensionUsers(targets, closure)
	if err := g.Err(); err != nil {
		return err
	}
	if len(closure.Cascades) > 0 && !cascade {
		return dependencyError(a.cat(), a.env.SearchPath, targets, closure)
	}
	if err := checkExtensionUsers(a.cat(), a.env, users); err != nil {
		return err
	}
	for _, e := range closure.Cascades {
		what := depend.Describe(a.cat(), a.env.SearchPath, e.From)
		a.cascades = append(a.cascades, what)
		if r, ok := a.cat().ByOID(e.From.OID); ok && r.Temp {
			a.change.temporaryCascades = append(a.change.temporaryCascades, what)
		}
	}
	a.partitions.cascade = a.partitions.cascade || cascade
	steps, narrowed := removals(a.cat(), closure)
	r := remover{a, closure, cascade}
	return a.follow(g.ColumnUsers(depend.ColumnChange{}, narrowed...), func() error {
		for _, step := range steps {
			if err := r.remove(step); err != nil {
				return err
			}
		}
		return nil
	})
}

// checkExtensionUsers refuses the drop of a schema that would take along, through one of its extensions, an object that
// may have existed without the extension. CREATE EXTENSION is optional, so PostgreSQL has no such objects to lose.
func checkExtensionUsers(cat *catalog.Catalog, env Env, users []depend.Edge) error {
	const hint = "Keep it by ALTER EXTENSION ... SET SCHEMA, or drop it by DROP EXTENSION ... CASCADE."
	for _, e := range users {
		r, ok := cat.ByOID(e.From.OID)
		temporary := ok && r.Temp // its OID does not tell its age
		if !temporary && !e.From.MayPrecede(e.To) {
			continue
		}
		user, extension := depend.Describe(cat, env.SearchPath, e.From), depend.Describe(cat, env.SearchPath, e.To)
		return types.Errorf("0A000", "cannot drop the schema of %s, which %s uses", extension, user).
			WithDetail("It may be older than the extension.").WithHint(hint)
	}
	return nil
}

func dependencyError(cat *catalog.Catalog, path []string, targets []depend.Object, closure *depend.Closure) error {
	var lines []string
	for _, e := range closure.Cascades {
		if e.To.Kind == depend.Column && closure.Has(e.To.Definition()) {
			e.To = e.To.Definition()
		}
		on := depend.Describe(cat, path, e.To)
		if e.To.Kind == depend.Extension && e.Type != 0 {
			on = "type " + e.Type.Name()
		}
		lines = append(lines, depend.Describe(cat, path, e.From)+" depends on "+on)
	}
	what := "desired object(s) because other objects depend on them"
	if len(targets) == 1 || targets[0].Kind == depend.Column { // the other columns are those of partitions
		what = depend.Describe(cat, path, targets[0]) + " because other objects depend on it"
	}
	return types.Errorf("2BP01", "cannot drop %s", what).WithDetail("%s", strings.Join(lines, "\n")).
		WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

// cascadeNotice tells what went with CASCADE, in one notice.
func cascadeNotice(cascades []string) *types.Error {
	n := types.Errorf("00000", "drop cascades to %s", cascades[0])
	if len(cascades) > 1 {
		n = types.Errorf("00000", "drop cascades to %d other objects", len(cascades))
		n.Detail = "drop cascades to " + strings.Join(cascades, "\ndrop cascades to ")
	}
	n.Severity = "NOTICE"
	return n
}

// removal is an object of a closure, with the name that it has before anything is removed.
type removal struct {
	depend.Object
	name  sql.Name
	phase removalPhase
}

// removalPhase orders the removals. That of a column may give its table another key, for which the table's
// remaining expressions are bound, so what these may name is removed later.
type removalPhase int

const (
	removeUsers removalPhase = iota
	removeColumns
	removeUsed
	removeRetired // hidden tables, which the removal of their table may have retired just now
)

// removals returns the objects of a closure that are removed one by one, in their order, and the relations that
// stay with fewer columns.
func removals(cat *catalog.Catalog, closure *depend.Closure) (steps []removal, narrowed []*catalog.Relation) {
	for _, o := range closure.Objects {
		if o != o.Definition() && closure.Has(o.Definition()) {
			continue
		}
		step := removal{o, depend.Name(cat, o), removeUsed}
		r, _ := cat.ByOID(o.OID)
		switch cause := closure.Cause(o); {
		case o.Kind == depend.Column:
			if !slices.Contains(narrowed, r) {
				narrowed = append(narrowed, r)
			}
			if r.Partition != nil && losesColumn(cat, closure, r.Partition.Parent, step.name[0]) {
				continue // it follows its parent
			}
			step.phase = removeColumns
		case o.Kind == depend.Index && cause.Mode == depend.Internal:
			continue // it goes with its constraint
		case isIndexed(r, o) && cause.Mode == depend.Auto && cause.To.Kind == depend.Column:
			continue // it goes with its column
		case o.Kind == depend.Relation && r.Hidden:
			step.phase = removeRetired
		case o.Kind == depend.Relation && r.Kind != catalog.KindComposite, o.Kind > depend.Relation:
			step.phase = removeUsers
		}
		steps = append(steps, step)
	}
	slices.SortStableFunc(steps, func(a, b removal) int { return cmp.Compare(a.phase, b.phase) })
	return steps, narrowed
}

func losesColumn(cat *catalog.Catalog, closure *depend.Closure, table types.OID, name string) bool {
	r, _ := cat.ByOID(table)
	c, ok := r.Column(name)
	return ok && closure.Has(depend.ColumnOf(table, c.Num))
}

// isIndexed reports whether a part of a relation is an index, or a constraint that has one.
func isIndexed(r *catalog.Relation, o depend.Object) bool {
	if o.Kind != depend.Constraint {
		return o.Kind == depend.Index
	}
	k, _ := r.Constraint(o.Part)
	return k.OwnsIndex()
}

// remover takes the objects of a closure out of the catalog. It need not look for what depends on them.
type remover struct {
	*applier
	closure *depend.Closure
	cascade bool
}

// remove removes one object, unless it has gone with another.
func (d remover) remove(o removal) error {
	if o.Kind != depend.Column && depend.Name(d.cat(), o.Object) == nil {
		return nil
	}
	switch o.Kind {
	case depend.Schema:
		d.edit.DropSchema(o.name[0])
		d.unpublishSchema(o.OID)
		forgetSchemaDefaults(d.edit, o.OID)
	case depend.Extension:
		d.edit.DropExtension(o.name[1])
	case depend.Collation:
		definer := collationDefiner{d.applier}
		if len(depend.New(d.bind()).Closure([]depend.Object{o.Object}).Objects) > 1 { // its last namesake has gone just now
			return d.dropObjects(d.cascade, o.Object)
		}
		definer.store(slices.DeleteFunc(definer.all(), func(c catalog.Collation) bool { return c.OID == o.OID }))
	case depend.TextSearch:
		searchDefiner{d.applier}.store(d.cat().TextSearch().Without(o.OID))
	case depend.Enum:
		d.edit.DropEnum(o.OID)
	case depend.Domain:
		d.edit.DropDomain(o.OID)
	case depend.DomainCheck:
		old, _ := d.cat().DomainByOID(o.OID)
		next := *old
		next.Checks = slices.DeleteFunc(slices.Clone(old.Checks), func(c catalog.Constraint) bool { return c.OID == o.Part })
		d.edit.PutDomain(&next)
		return d.renewDomain(&next, Fill{})
	case depend.Routine:
		d.edit.DropFunction(o.OID)
	case depend.Relation:
		r, _ := d.cat().ByOID(o.OID)
		return d.removeRelation(r)
	default:
		r, _ := d.cat().ByOID(o.OID)
		return d.removePart(r.Clone(), o)
	}
	return nil
}

func forgetSchemaDefaults(edit *catalog.Edit, schema types.OID) {
	inSchema := func(d catalog.Default) bool { return d.Schema == schema }
	for _, r := range edit.Catalog().Roles() {
		if slices.ContainsFunc(r.Defaults, inSchema) {
			next := *r
			next.Defaults = slices.DeleteFunc(slices.Clone(r.Defaults), inSchema)
			edit.PutRole(&next)
		}
	}
}

func (d remover) removeRelation(r *catalog.Relation) error {
	if r.Hidden && !r.Retired() { // its table is being changed too, which protectChanges refuses
		return nil
	}
	for _, ancestor := range d.cat().Ancestors(r) {
		for _, ref := range ancestor.Referenced {
			key := depend.PartOf(depend.Constraint, ref.Table, ref.Constraint)
			if d.cascade && !d.closure.Has(key) {
				d.cascades = append(d.cascades, depend.Describe(d.cat(), d.env.SearchPath, key))
				if err := d.dropForeign(ref.Table, ref.Constraint); err != nil {
					return err
				}
			}
		}
	}
	partitioner{d.applier}.leaving(r, d.closure)
	if err := d.dropForeignOf(d.renewed(r)); err != nil {
		return err
	}
	d.edit.DropRelation(r.OID)
	switch r.Kind {
	case catalog.KindTable:
		if d.fill(Fill{Kind: DropTable, Table: r.OID}); !r.Hidden {
			d.dropKeyTables(r.Clone())
			return d.retire(r.Placement.Shadow)
		}
	case catalog.KindSequence:
		d.fill(Fill{Kind: DropSequence, Table: r.OID})
	}
	return nil
}

// removePart removes a part from a copy of its relation, and stores that.
func (d remover) removePart(r *catalog.Relation, o removal) error {
	switch o.Kind {
	case depend.Column:
		if r.Kind == catalog.KindComposite {
			return d.replaceComposite(withoutAttribute(r, o.name[0]))
		}
		if err := d.removeColumn(r, o.name[0]); err != nil {
			return err
		}
		return partitioner{d.applier}.sync(r.OID)
	case depend.Default:
		r.Columns[o.Column-1].Default = ""
	case depend.Constraint:
		switch k, _ := r.Constraint(o.Part); {
		case k.Kind == 'p' && !k.Deferrable:
			return d.dropPrimaryKey(r)
		case k.Kind == 'f':
			return d.dropForeign(r.OID, k.OID)
		case k.OwnsIndex():
			d.dropIndexOf(r, k.Index)
		default:
			r.Constraints = slices.DeleteFunc(r.Constraints, func(k catalog.Constraint) bool { return k.OID == o.Part })
		}
	case depend.Index:
		d.dropIndexOf(r, o.Part)
	case depend.Trigger:
		r.Triggers = slices.DeleteFunc(r.Triggers, func(t catalog.Trigger) bool { return t.OID == o.Part })
		return d.storeTriggers(r)
	case depend.Policy:
		return policies{d.applier}.remove(r.OID, o.Part)
	case depend.Membership:
		r.Published = slices.DeleteFunc(r.Published, func(m catalog.PublishedTable) bool { return m.OID == o.Part })
	}
	return d.edit.ReplaceRelation(r)
}

// removeColumn marks a column of a copy of a table as dropped, and removes the keys and indexes that have it.
// All else that depends on it has gone.
func (a *applier) removeColumn(rel *catalog.Relation, name string) error {
	col, ok := rel.Column(name)
	if !ok {
		return nil
	}
	a.keepWritersOut(rel)
	edges := depend.New(a.bind()).Edges(depend.Of(depend.Relation, rel.OID))
	if err := (manager{&builder{applier: a, rel: a.renewed(rel)}}).releaseKey(col); err != nil {
		return err
	}
	if rel = a.renewed(rel); keyedBy(rel, col) {
		if err := a.dropPrimaryKey(rel); err != nil {
			return err
		}
		rel = a.renewed(rel)
	}
	if placesByVector(rel, col) {
		if err := unplaceByVector(&builder{applier: a, rel: rel}); err != nil {
			return err
		}
		rel = a.renewed(rel)
	}
	if slices.Contains(placeColumns(rel), col.Num) {
		return notYet("dropping a column of the shard key", "Change the table's placement first, with ALTER TABLE … SET or RESET.")
	}
	if inHiddenKey(rel, col) {
		b := &builder{applier: a, rel: rel}
		b.dropKeyTables(rel)
		b.hideKey()
		if err := b.rekeyed(rel.KeyClass()); err != nil {
			return err
		}
		rel = a.renewed(rel)
	}
	for _, x := range slices.Clone(rel.Indexes) {
		index, column := depend.PartOf(depend.Index, rel.OID, x.OID), depend.ColumnOf(rel.OID, col.Num)
		if slices.ContainsFunc(edges, func(e depend.Edge) bool { return e.From == index && e.To == column }) {
			a.dropIndexOf(rel, x.OID)
		}
	}
	rel.Columns[col.Num-1] = catalog.Column{Num: col.Num, Name: droppedName(col.Num), Type: col.Type, Dropped: true}
	return a.edit.ReplaceRelation(rel)
}
