package depend

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Graph answers for one database of a catalog, which must not change meanwhile. It is for one goroutine.
type Graph struct {
	cat *catalog.Catalog
	env binder.Env
	out map[Object][]Edge // by definition
	in  map[Object][]Edge // by Edge.To, of the definitions in out
	// searched has the definitions whose dependents are all in out.
	searched map[Object]bool
	// interrupted is shared with the graphs that are made for other versions of the catalog.
	interrupted *error
}

// New returns the graph of env.Catalog. Of env it also takes Functions, and Builtin for cancellation
// and memory.
func New(env binder.Env) *Graph {
	g := Graph{env: binder.Env{Functions: env.Functions, Builtin: env.Builtin}, interrupted: new(error)}
	return g.on(env.Catalog)
}

// on returns a graph like g for another catalog, or for the same after a change.
func (g *Graph) on(cat *catalog.Catalog) *Graph {
	return &Graph{cat, g.env, map[Object][]Edge{}, map[Object][]Edge{}, map[Object]bool{}, g.interrupted}
}

// Err returns the cancellation or the lack of memory that has interrupted a binding. The answers may
// then be incomplete, so a caller must check it before it acts on them.
func (g *Graph) Err() error { return *g.interrupted }

// Definitions returns all definitions of the database except schemas. It scans the catalog.
func (g *Graph) Definitions() (all []Object) {
	for _, x := range g.cat.Extensions() {
		all = append(all, Of(Extension, x.OID))
	}
	for _, c := range g.cat.Database().Collations {
		all = append(all, Of(Collation, c.OID))
	}
	for _, d := range g.cat.TextSearch().All() {
		all = append(all, Of(TextSearch, d.OID))
	}
	for _, e := range g.cat.Enums() {
		all = append(all, Of(Enum, e.OID))
	}
	for _, d := range g.cat.Domains() {
		all = append(all, Of(Domain, d.OID))
	}
	for r := range g.cat.Relations() {
		if !r.Virtual && r.Kind != catalog.KindIndex {
			all = append(all, Of(Relation, r.OID))
		}
	}
	for _, f := range g.cat.Functions() {
		all = append(all, Of(Routine, f.OID))
	}
	return all
}

// Members returns the definitions in a schema.
func (g *Graph) Members(schema string) []Object {
	return g.scan(func(o Object) bool { return Name(g.cat, o)[0] == schema })
}

// Dependents returns the edges that lead to an object, in the order of their dependents' age. Those of
// its own definition come last, so that a message blames the object rather than its index.
func (g *Graph) Dependents(o Object) []Edge {
	if definition := o.Definition(); !g.searched[definition] {
		g.searched[definition] = true
		for _, candidate := range g.candidates(definition) {
			g.Edges(candidate)
		}
	}
	edges := slices.Clone(g.in[o])
	own := func(e Edge) int {
		if e.From.OID == o.OID {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(edges, func(a, b Edge) int { return cmp.Or(own(a)-own(b), compareObjects(a.From, b.From)) })
	return edges
}

// candidates returns the definitions that may depend on a definition or its parts, possibly some twice.
func (g *Graph) candidates(o Object) []Object {
	name := Name(g.cat, o)
	switch {
	case name == nil:
		return nil
	case o.Kind == Schema:
		return append(g.Members(name[0]), g.scan(func(d Object) bool { return g.contains(d, name[0]) })...)
	case o.Kind == Extension:
		return g.Definitions()
	case o.Kind == TextSearch:
		return g.scan(func(d Object) bool { return d.Kind == TextSearch || g.contains(d, name[1]) })
	case o.Kind == Collation:
		return g.scan(func(d Object) bool { return g.contains(d, name[1]) || g.declaresCollation(d, name[1]) })
	}
	found := g.neighbours(o, name)
	r, ok := g.cat.ByOID(o.OID)
	if o.Kind != Relation || !ok {
		return found
	}
	for _, related := range slices.Concat(g.cat.OwnedSequences(r.OID), g.cat.Partitions(r)) {
		found = append(found, Of(Relation, related.OID))
	}
	for _, ref := range r.Referenced {
		found = append(found, Of(Relation, ref.Table))
	}
	return found
}

func (g *Graph) scan(wanted func(Object) bool) []Object {
	return slices.DeleteFunc(g.Definitions(), func(o Object) bool { return !wanted(o) })
}

// contains reports whether a text of a definition may have a name.
func (g *Graph) contains(definition Object, name string) bool {
	return slices.ContainsFunc(Texts(g.cat, definition), func(t Text) bool { return t.Contains(name) })
}

func (g *Graph) declaresCollation(o Object, name string) bool {
	if d, ok := g.cat.DomainByOID(o.OID); ok {
		return d.NamesCollation(name)
	}
	r, ok := g.cat.ByOID(o.OID)
	return ok && r.NamesCollation(name)
}

// neighbours returns a relation, type or routine with the definitions that may name it or have it as a type.
// A row of a relation can also reach a text through a routine or a view, so their users count too.
func (g *Graph) neighbours(o Object, name sql.Name) []Object {
	found := slices.Concat([]Object{o}, g.naming(name), g.referring(o.OID))
	r, ok := g.cat.ByOID(o.OID)
	if o.Kind != Relation || !ok {
		return found
	}
	if types.IsComposite(r.RowType) {
		found = append(found, g.referring(r.RowType)...)
	}
	for _, x := range r.AllIndexes() {
		found = append(found, g.naming(sql.Name{r.Schema, x.Name})...)
	}
	passed := map[Object]bool{o: true}
	for i := 0; i < len(found); i++ {
		if next := found[i]; !passed[next] && g.passesRows(next) {
			passed[next] = true
			found = append(found, g.naming(Name(g.cat, next))...)
		}
	}
	return found
}

// passesRows reports whether a routine or a view may return whole rows of a relation.
func (g *Graph) passesRows(o Object) bool {
	isRow := func(t types.Type) bool { return types.IsRow(cmp.Or(types.ElemOf(t.OID), t.OID)) }
	if o.Kind == Routine {
		f, ok := g.cat.FunctionByOID(o.OID)
		return ok && isRow(f.Result.Type)
	}
	r, ok := g.cat.ByOID(o.OID)
	return ok && r.View != "" && slices.ContainsFunc(r.Columns, func(c catalog.Column) bool { return isRow(c.Type) })
}

// naming returns the definitions whose texts may have a qualified name.
func (g *Graph) naming(name sql.Name) (found []Object) {
	for _, r := range g.cat.Naming(name[0], name[1]) {
		found = append(found, Of(Relation, r.OID))
	}
	for _, o := range g.mentioning(catalog.Mention{Name: name[1]}) { // the index has no schemas, and tenants share names
		if slices.ContainsFunc(Texts(g.cat, o), func(t Text) bool { return t.mayName(name) }) {
			found = append(found, o)
		}
	}
	return found
}

// referring returns the definitions that may have an OID in a field.
func (g *Graph) referring(oid types.OID) []Object {
	found := g.mentioning(catalog.Mention{OID: oid})
	for _, r := range g.cat.Referring(oid) {
		found = append(found, Of(Relation, r.OID))
	}
	for _, e := range g.cat.EnumsMentioning(catalog.Mention{OID: oid}) {
		found = append(found, Of(Enum, e.OID))
	}
	return found
}

func (g *Graph) mentioning(m catalog.Mention) (found []Object) {
	for _, d := range g.cat.DomainsMentioning(m) {
		found = append(found, Of(Domain, d.OID))
	}
	for _, f := range g.cat.FunctionsMentioning(m) {
		found = append(found, Of(Routine, f.OID))
	}
	return found
}

// Closure is what a DROP removes.
type Closure struct {
	// Objects has the targets and all that depends on them, each dependent before what it needs, unless
	// they need each other.
	Objects []Object
	// Cascades has an edge for each object that is removed only with CASCADE, in the order of a message.
	Cascades []Edge

	causes map[Object]Edge // a silent one, if there is any; the zero Edge for a target
}

// Has reports whether an object is removed.
func (c *Closure) Has(o Object) bool { _, ok := c.causes[o]; return ok }

// Cause returns the edge by which an object is removed, or the zero Edge for a target.
func (c *Closure) Cause(o Object) Edge { return c.causes[o] }

// Closure returns what cannot stay without some objects.
func (g *Graph) Closure(targets []Object) *Closure {
	return g.closure(targets, func(Edge) bool { return true })
}

// ExtensionUsers returns the edges by which a closure leads from the extensions of its schemas to objects that
// would otherwise stay.
func (g *Graph) ExtensionUsers(targets []Object, c *Closure) (users []Edge) {
	inSchema := func(o Object) bool { return o.Kind == Extension && c.Cause(o).To.Kind == Schema }
	if !slices.ContainsFunc(c.Objects, inSchema) {
		return nil
	}
	uses := func(e Edge) bool { return e.Mode == Normal && inSchema(e.To) }
	for _, o := range c.Objects {
		if inSchema(o) {
			users = append(users, g.Dependents(o)...)
		}
	}
	without := g.closure(targets, func(e Edge) bool { return !uses(e) })
	return slices.DeleteFunc(users, func(e Edge) bool { return without.Has(e.From) || without.Has(e.From.Definition()) })
}

// closure is Closure over some of the edges.
func (g *Graph) closure(targets []Object, follows func(Edge) bool) *Closure {
	c := &Closure{causes: map[Object]Edge{}}
	for _, o := range targets {
		c.causes[o] = Edge{}
	}
	var reached []Object
	visited := map[Object]bool{}
	var visit func(Object)
	visit = func(o Object) {
		if visited[o] {
			return
		}
		visited[o], reached = true, append(reached, o)
		for _, e := range g.Dependents(o) {
			if !follows(e) {
				continue
			}
			if r, ok := g.cat.ByOID(e.From.OID); ok && e.From.Kind == Column && r.View != "" && e.Mode == Normal {
				e.From = e.From.Definition() // a view cannot lose a column
			}
			if cause, known := c.causes[e.From]; !known || cause.Mode == Normal && e.Mode != Normal {
				c.causes[e.From] = e
			}
			visit(e.From)
		}
		c.Objects = append(c.Objects, o)
	}
	for _, o := range targets {
		visit(o)
	}
	for _, o := range reached {
		if e := c.causes[o]; e.Mode == Normal && !g.isHidden(o) {
			c.Cascades = append(c.Cascades, e)
		}
	}
	return c
}

// isHidden reports whether users do not know of an object, which then goes with one that they know.
func (g *Graph) isHidden(o Object) bool {
	if o.Kind != Index {
		return false
	}
	x, ok := g.cat.ByOID(o.Part)
	return ok && x.Hidden
}

// Naming returns the texts that may have a qualified name, whether or not an object has it.
func (g *Graph) Naming(name sql.Name) (texts []Text) {
	for _, o := range slices.Compact(g.naming(name)) {
		texts = append(texts, slices.DeleteFunc(Texts(g.cat, o), func(t Text) bool { return !t.mayName(name) })...)
	}
	return texts
}
