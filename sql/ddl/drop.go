package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

func (a *applier) drop(s *sql.Drop) error {
	a.change.Tag = "DROP " + strings.ToUpper(s.Kind)
	a.willDrop(s)
	if s.Concurrently && len(s.Names) > 1 {
		return types.Errorf("0A000", "DROP INDEX CONCURRENTLY does not support dropping multiple objects")
	}
	if s.Concurrently && s.Cascade {
		return types.Errorf("0A000", "DROP INDEX CONCURRENTLY does not support CASCADE")
	}
	for _, name := range s.Names {
		var err error
		switch s.Kind {
		case "table":
			err = a.dropRelation(name, s, catalog.KindTable)
		case "view":
			err = a.dropRelation(name, s, catalog.KindView)
		case "materialized view":
			err = a.dropRelation(name, s, materialized)
		case "sequence":
			err = a.dropRelation(name, s, catalog.KindSequence)
		case "index":
			err = a.dropIndex(name, s)
		case "schema":
			err = a.dropSchema(name[0], s)
		case "role":
			err = a.dropRole(name[0], s.IfExists)
		case "type":
			err = a.dropType(name, s)
		case "domain":
			err = a.dropDomainNamed(name, s)
		case sql.SearchConfiguration, sql.SearchDictionary:
			err = searchDefiner{a}.dropNamed(name, s)
		case "collation":
			err = collationDefiner{a}.dropNamed(name, s)
		case "publication":
			err = a.dropPublication(name[0], s.IfExists)
		case "extension":
			err = a.dropExtension(name[0], s)
		case "database":
			err = a.dropDatabase(name[0], s.IfExists)
		default:
			err = notYet("DROP "+strings.ToUpper(s.Kind), "There is no such object.")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// willDrop notes the tables or views that the statement names, and their partitions: what ties them to
// one another goes with them.
func (a *applier) willDrop(s *sql.Drop) {
	if !slices.Contains([]string{"table", "view", "materialized view"}, s.Kind) {
		return
	}
	for _, name := range s.Names {
		if r, err := a.cat().Resolve(a.env.SearchPath, name); err == nil {
			a.dropping[r.OID] = true
			for _, partition := range a.cat().Descendants(r) {
				a.dropping[partition.OID] = true
			}
		}
	}
}

// renewed gives a relation as it is by now.
func (a *applier) renewed(r *catalog.Relation) *catalog.Relation {
	if now, ok := a.cat().ByOID(r.OID); ok {
		return now.Clone()
	}
	return r
}

// missing is the error or, with IF EXISTS, the notice for what is to be dropped.
func (a *applier) missing(kind string, name string, ifExists bool, code string) error {
	if ifExists {
		a.notice("00000", "%s %q does not exist, skipping", kind, name)
		return nil
	}
	return types.Errorf(code, "%s %q does not exist", kind, name)
}

func (a *applier) dropRelation(name sql.Name, s *sql.Drop, kind byte) error {
	r, err := a.resolve(name)
	if types.CodeOf(err) == "42P01" {
		if was, err := a.before.Resolve(a.env.SearchPath, name); err == nil && kindOf(was) == kind { // it went with an earlier one
			return nil
		}
		return a.missing(words[kind], strings.Join(name, "."), s.IfExists, "42P01")
	}
	if err != nil {
		return err
	}
	if is := kindOf(r); is != kind {
		e := types.Errorf("42809", "%q is not a %s", r.Name, words[kind])
		if is != catalog.KindSequence {
			e = e.WithHint("Use DROP %s to remove %s.", strings.ToUpper(words[is]), article(words[is]))
		}
		return e
	}
	if r.Virtual || r.Hidden {
		return types.Errorf("42501", "permission denied: %q is a system catalog", r.Name)
	}
	if err := a.mayDrop(r); err != nil {
		return err
	}
	return a.dropWith(r, s.Cascade)
}

// mayDrop holds that the user owns a relation or its schema.
func (a *applier) mayDrop(r *catalog.Relation) error {
	if s, ok := a.cat().Schema(r.Schema); ok && a.cat().Acts(a.user.OID, s.Owner) {
		return nil
	}
	return a.owns(r.Owner, words[r.Kind], r.Name)
}

// dependent is something that cannot be without a relation, and how it goes with it.
type dependent struct {
	what string    // as in "view v"
	on   string    // what of the relation it needs, when that is not the whole
	oid  types.OID // of the relation it is or belongs to
	of   types.OID // of the routine or domain it is or belongs to
	drop func() error
}

// dropAll drops what depends on something, but for what went with another before.
func (a *applier) dropAll(deps []dependent) error {
	for _, d := range deps {
		if _, ok := a.cat().ByOID(d.oid); !ok && d.oid != 0 {
			continue
		}
		a.cascades = append(a.cascades, d.what)
		if err := d.drop(); err != nil {
			return err
		}
	}
	return nil
}

// tellCascades tells what went with CASCADE, in one notice.
func (a *applier) tellCascades() {
	switch n := len(a.cascades); n {
	case 0:
	case 1:
		a.notice("00000", "drop cascades to %s", a.cascades[0])
	default:
		a.notice("00000", "drop cascades to %d other objects", n).Detail = "drop cascades to " + strings.Join(a.cascades, "\ndrop cascades to ")
	}
}

// described names a relation as the user can: with its schema only if the search path
// does not lead to it.
func (a *applier) described(r *catalog.Relation) string {
	name := sql.Name{r.Schema, r.Name}
	if seen, err := a.cat().Resolve(a.env.SearchPath, name[1:]); err == nil && seen.OID == r.OID {
		name = name[1:]
	}
	return words[kindOf(r)] + " " + name.String()
}

// dropWith drops a relation, and with cascade what depends on it: else 2BP01.
func (a *applier) dropWith(r *catalog.Relation, cascade bool) error {
	if _, ok := a.cat().ByOID(r.OID); !ok {
		return nil // already gone with another
	}
	deps, err := a.dependents(r)
	if err != nil {
		return err
	}
	if len(deps) > 0 && !cascade {
		return dependencyError(a.described(r), deps)
	}
	if err := a.dropAll(deps); err != nil {
		return err
	}
	if err := cmp.Or(partitioner{a}.dropPartitions(r, cascade), a.dropForeignOf(a.renewed(r))); err != nil {
		return err
	}
	a.edit.DropRelation(r.OID)
	switch r.Kind {
	case catalog.KindTable:
		a.fill(Fill{Kind: DropTable, Table: r.OID})
		a.dropKeyTables(r.Clone())
		if err := a.retire(r.Placement.Shadow); err != nil {
			return err
		}
		for _, s := range a.ownedSequences(r.OID, 0) {
			if err := a.dropWith(s, cascade); err != nil {
				return err
			}
		}
	case catalog.KindSequence:
		a.fill(Fill{Kind: DropSequence, Table: r.OID})
	}
	return nil
}

func dependencyError(what string, deps []dependent) error {
	var lines []string
	for _, d := range deps {
		lines = append(lines, d.what+" depends on "+cmp.Or(d.on, what))
	}
	return types.Errorf("2BP01", "cannot drop %s because other objects depend on it", what).
		WithDetail("%s", strings.Join(lines, "\n")).
		WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

// dependents finds the views over a relation, but for those that the statement names, and the
// defaults that draw from a sequence. Defaults of the table that owns the sequence go with it
// and do not count when the table itself is gone.
func (a *applier) dependents(r *catalog.Relation) ([]dependent, error) {
	out := slices.Concat(withDependents(a.routinesUsing(r.OID), nameUsers{a}.ofRelation(r)), a.columnsOfType(r.RowType), policies{a}.naming(r))
	for _, v := range a.dependentViews(r) {
		if a.dropping[v.OID] {
			continue
		}
		out = append(out, dependent{what: a.described(v), oid: v.OID, drop: func() error { return a.dropWith(v, true) }})
	}
	if r.Kind != catalog.KindSequence {
		return append(out, a.foreignTo(r, "", func(*catalog.Constraint) bool { return true })...), nil
	}
	if r.Sequence.Identity {
		if t, ok := a.cat().ByOID(r.Sequence.OwnerTable); ok && !t.Columns[r.Sequence.OwnerColumn-1].Dropped {
			return nil, types.Errorf("2BP01", "cannot drop sequence %s because column %s of table %s requires it",
				r.Name, t.Columns[r.Sequence.OwnerColumn-1].Name, t.Name).
				WithHint("You can drop column %s of table %s instead.", t.Columns[r.Sequence.OwnerColumn-1].Name, t.Name)
		}
	}
	for _, t := range a.cat().Mentioning(sql.Name{r.Schema, r.Name}) {
		for _, c := range t.Visible() {
			if e := c.DefaultExpr(); e != nil && namesRelation(e, r) {
				out = append(out, dependent{
					what: fmt.Sprintf("default value for column %s of %s", c.Name, a.described(t)), oid: t.OID,
					drop: func() error { return a.clearDefault(t.OID, c.Num) },
				})
			}
		}
	}
	return out, nil
}

func (a *applier) clearDefault(table types.OID, num int16) error {
	t, ok := a.cat().ByOID(table)
	if !ok {
		return nil
	}
	next := t.Clone()
	next.Columns[num-1].Default = ""
	return a.edit.ReplaceRelation(next)
}

// dependentViews finds the views whose query names a relation.
func (a *applier) dependentViews(r *catalog.Relation) []*catalog.Relation {
	var out []*catalog.Relation
	for _, v := range a.cat().Mentioning(sql.Name{r.Schema, r.Name}) {
		if q := v.ViewQuery(); q != nil && !v.Virtual && v.OID != r.OID && namesTable(q, r) {
			out = append(out, v)
		}
	}
	return out
}

// viewsOf finds the views that read a column.
func (a *applier) viewsOf(r *catalog.Relation, column int16) []*catalog.Relation {
	return slices.DeleteFunc(a.dependentViews(r), func(v *catalog.Relation) bool {
		q, err := plan.Bind(v.ViewQuery(), a.bindKept())
		return err == nil && !q.Reads(r.OID, column)
	})
}

// namesTable tells whether a view's query, whose names are qualified, reads a relation.
func namesTable(q *sql.Select, r *catalog.Relation) (found bool) {
	sql.Inspect(q, func(n any) bool {
		if t, ok := n.(*sql.Table); ok && slices.Equal(t.Name, sql.Name{r.Schema, r.Name}) {
			found = true
		}
		if e, ok := n.(sql.Expr); ok && namesRelation(e, r) {
			found = true
		}
		return !found
	})
	return found
}

func (a *applier) dropIndex(name sql.Name, s *sql.Drop) error {
	r, err := a.resolve(name)
	if types.CodeOf(err) == "42P01" {
		return a.missing("index", strings.Join(name, "."), s.IfExists, "42704")
	}
	if err != nil {
		return err
	}
	if r.Kind != catalog.KindIndex {
		return types.Errorf("42809", "%q is not an index", r.Name)
	}
	table, _ := a.cat().ByOID(r.Parent)
	if r.Hidden || table.Virtual {
		return types.Errorf("42501", "permission denied: %q is a system catalog", r.Name)
	}
	if err := a.mayDrop(r); err != nil {
		return err
	}
	next := table.Clone()
	if x, _ := next.IndexByOID(r.OID); x.Constraint {
		return types.Errorf("2BP01", "cannot drop index %s because constraint %s on table %s requires it", x.Name, x.Name, table.Name).
			WithHint("You can drop constraint %s on table %s instead.", x.Name, table.Name)
	}
	if err := a.releaseKey(table, r.OID, "index "+r.Name, s.Cascade); err != nil {
		return err
	}
	next = a.renewed(table)
	a.dropIndexOf(next, r.OID)
	for i := range a.change.Fills {
		a.change.Fills[i].Online = s.Concurrently
	}
	return a.edit.ReplaceRelation(next)
}

func (a *applier) dropSchema(name string, s *sql.Drop) error {
	schema, ok := a.cat().Schema(name)
	if !ok {
		return a.missing("schema", name, s.IfExists, "3F000")
	}
	if schema.System {
		return types.Errorf("2BP01", "cannot drop schema %s because it is required by the database system", name)
	}
	if err := a.owns(schema.Owner, "schema", name); err != nil {
		return err
	}
	var deps []dependent
	for r := range a.cat().Relations() {
		if r.Schema == name && r.Kind != catalog.KindIndex && !r.Hidden {
			if q := r.Sequence; q != nil && q.OwnerTable != 0 {
				if t, ok := a.cat().ByOID(q.OwnerTable); ok && t.Schema == name {
					continue // goes with its table
				}
			}
			a.dropping[r.OID] = kindOf(r) == catalog.KindTable || r.Kind == catalog.KindComposite // views are told where they depend on one
			deps = append(deps, dependent{what: a.described(r), oid: r.OID, drop: func() error { return a.dropWith(r, true) }})
		}
	}
	deps = append(deps, a.routinesWhere(catalog.Mention{}, func(f *catalog.Function) bool { return f.Schema == name })...)
	enums := a.enumsOf(name)
	for _, e := range enums {
		deps = append(deps, dependent{what: "type " + e.Name, drop: func() error { return a.dropEnum(e, true) }})
	}
	for _, d := range a.domainsOf(name) {
		deps = append(deps, dependent{what: "type " + d.Name, drop: func() error { return a.dropDomain(d, true) }})
	}
	deps = append(deps, searchDefiner{a}.inSchema(schema.OID)...)
	deps = append(deps, collationDefiner{a}.dependents(func(c catalog.Collation) bool { return c.Schema == schema.OID }, true)...)
	for _, x := range a.extensionsOf(name) { // its types stay available, so columns in other schemas are kept
		deps = append(deps, dependent{what: "extension " + x.Name, drop: func() error { a.edit.DropExtension(x.Name); return nil }})
	}
	if len(deps) > 0 && !s.Cascade {
		return dependencyError("schema "+name, deps)
	}
	if err := a.dropAll(deps); err != nil {
		return err
	}
	a.edit.DropSchema(name)
	a.unpublishSchema(schema.OID)
	for _, r := range a.cat().Roles() {
		if slices.ContainsFunc(r.Defaults, func(d catalog.Default) bool { return d.Schema == schema.OID }) {
			next := *r
			next.Defaults = slices.DeleteFunc(slices.Clone(r.Defaults), func(d catalog.Default) bool { return d.Schema == schema.OID })
			a.edit.PutRole(&next)
		}
	}
	return nil
}

// dropColumn marks a column dropped, and takes with it the indexes, constraints and
// sequences that need it.
func (a *applier) dropColumn(rel *catalog.Relation, c *sql.AlterCmd) error {
	col, ok := rel.Column(c.Name)
	if !ok || col.Hidden {
		if c.IfExists {
			a.notice("00000", "column %q of relation %q does not exist, skipping", c.Name, rel.Name)
			return nil
		}
		return types.Errorf("42703", "column %q of relation %q does not exist", c.Name, rel.Name)
	}
	a.keepWritersOut(rel)
	what := fmt.Sprintf("column %s of %s", col.Name, a.described(rel))
	if err := a.dropViews(a.viewsOf(rel, col.Num), what, c.Cascade); err != nil {
		return err
	}
	if err := cmp.Or(a.releaseTriggers(rel, col, what, c.Cascade), policies{a}.releaseColumn(rel, col.Num, what, c.Cascade)); err != nil {
		return err
	}
	rel = a.renewed(rel)
	if err := a.dropGenerated(rel, col, c.Cascade); err != nil {
		return err
	}
	if err := a.releaseColumn(rel, col, c.Cascade); err != nil {
		return err
	}
	if err := (manager{&builder{applier: a, rel: a.renewed(rel)}}).releaseKey(col); err != nil {
		return err
	}
	if rel = a.renewed(rel); keyedBy(rel, col) {
		if err := a.dropPrimaryKey(rel, c.Cascade); err != nil {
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
	col, _ = rel.Column(c.Name)
	if err := a.unpublishColumn(rel, col, what, c.Cascade); err != nil {
		return err
	}
	for _, x := range slices.Clone(rel.Indexes) {
		if usesColumn(rel, x, col) {
			a.dropIndexOf(rel, x.OID)
		}
	}
	owned := a.ownedSequences(rel.OID, col.Num)
	if err := a.edit.ReplaceRelation(withoutColumn(rel, col)); err != nil {
		return err
	}
	if err := a.keepNames(a.dependentViews(rel), rel, func(t *sql.Table) bool { return len(t.Alias.Columns) > 0 }); err != nil {
		return err
	}
	for _, s := range owned {
		if err := a.dropWith(s, c.Cascade); err != nil {
			return err
		}
	}
	return nil
}

// withoutColumn marks a column of rel as dropped, removes the checks that read it, and returns rel.
func withoutColumn(rel *catalog.Relation, col *catalog.Column) *catalog.Relation {
	rel.Constraints = slices.DeleteFunc(rel.Constraints, func(k catalog.Constraint) bool {
		return k.Kind == 'c' && slices.Contains(k.Columns, col.Num)
	})
	*col = catalog.Column{Num: col.Num, Name: droppedName(col.Num), Type: col.Type, Dropped: true}
	return rel
}

// dropViews drops, with CASCADE, views that need what goes: else 2BP01.
func (a *applier) dropViews(views []*catalog.Relation, what string, cascade bool) error {
	if len(views) > 0 && !cascade {
		return dependencyError(what, []dependent{{what: a.described(views[0])}})
	}
	for _, v := range views {
		a.cascades = append(a.cascades, a.described(v))
		if err := a.dropWith(v, true); err != nil {
			return err
		}
	}
	return nil
}

// dropGenerated drops, with CASCADE, the columns that are generated from a column.
func (a *applier) dropGenerated(rel *catalog.Relation, col *catalog.Column, cascade bool) error {
	for i := range rel.Columns {
		g := &rel.Columns[i]
		if g.Generated == 0 || g.Dropped || g.Num == col.Num || !slices.Contains(columnsOf(g.DefaultExpr()), col.Name) {
			continue
		}
		if !cascade {
			return dependencyError(fmt.Sprintf("column %s of %s", col.Name, a.described(rel)),
				[]dependent{{what: fmt.Sprintf("column %s of %s", g.Name, a.described(rel))}})
		}
		a.cascades = append(a.cascades, fmt.Sprintf("column %s of %s", g.Name, a.described(rel)))
		if err := a.dropColumn(rel, &sql.AlterCmd{Name: g.Name, Cascade: true}); err != nil {
			return err
		}
	}
	return nil
}

func usesColumn(rel *catalog.Relation, x *catalog.Index, col *catalog.Column) bool {
	reads := func(e sql.Expr) bool { return e != nil && slices.Contains(columnsOf(e), col.Name) }
	return slices.Contains(x.Include, col.Num) || reads(x.WhereExpr()) ||
		slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == col.Num || reads(k.ParsedExpr()) })
}

func (a *applier) truncate(s *sql.Truncate) error {
	var list []*catalog.Relation
	for _, name := range s.Tables {
		r, err := a.resolve(name)
		if err != nil {
			return err
		}
		if kindOf(r) != catalog.KindTable {
			return types.Errorf("42809", "%q is not a table", r.Name)
		}
		if r.Partitioned() && s.NamesOnly(name) {
			return types.Errorf("42809", "cannot truncate only a partitioned table").
				WithHint("Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly.")
		}
		list = append(list, r)
	}
	list, err := a.truncated(list, s.Cascade)
	if err != nil {
		return err
	}
	for _, r := range list {
		covered := slices.ContainsFunc(a.cat().Ancestors(r), func(parent *catalog.Relation) bool { return slices.Contains(list, parent) })
		if r.Virtual || r.Hidden || !covered && !a.cat().May(a.user.OID, a.cat().Access(r), "D") {
			return types.Errorf("42501", "permission denied for table %s", r.Name)
		}
		a.fill(Fill{Kind: FillEmpty, Table: r.OID})
		for _, x := range r.AllIndexes() {
			if x.Global != 0 {
				a.fill(Fill{Kind: FillEmpty, Table: x.Global})
			}
		}
		if s.RestartIdentity {
			for _, seq := range a.ownedSequences(r.OID, 0) {
				a.fill(Fill{Kind: SetSequence, Table: seq.OID, Value: seq.Sequence.Start})
			}
		}
	}
	return nil
}
