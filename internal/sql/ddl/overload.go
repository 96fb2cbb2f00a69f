package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

// pinner keeps the calls in stored texts bound to their functions when a name gets other overloads.
// It rewrites those that would resolve differently (see binder.Meanings.Hold).
type pinner struct {
	*applier
	meant *catalog.Catalog // in which the texts mean what they should
	next  *catalog.Catalog // in which they must mean the same
}

// admit holds the calls of a name that f is about to get.
func (p pinner) admit(f *catalog.Function) error {
	scratch, added := catalog.NewEdit(p.cat()), *f
	scratch.PutFunction(&added)
	return pinner{p.applier, p.cat(), scratch.Catalog()}.holdAll(f, func(types.OID) bool { return true })
}

// holdAll holds the calls of the name of f in the chosen relations, domains and functions. A text that is
// invalid keeps the calls that have been resolved.
func (p pinner) holdAll(f *catalog.Function, chosen func(types.OID) bool) error {
	name, env := sql.Name{f.Schema, f.Name}, p.bind()
	texts := depend.New(env).Naming(name)
	env.Catalog = p.meant
	g := depend.New(env)
	for _, t := range texts {
		if !chosen(t.Owner.OID) {
			continue
		}
		b := g.Bind(t)
		changed, err := p.hold(b, callsOf(b.Trees, name))
		if changed {
			err = p.storeText(b.Printed())
		}
		if err != nil {
			return err
		}
	}
	return g.Err()
}

// hold pins those of some bound calls that would resolve differently.
func (p pinner) hold(b *depend.Bound, calls []*sql.FuncCall) (changed bool, err error) {
	for _, call := range calls {
		pinned, err := b.Meanings.Hold(call, p.next)
		if !pinned {
			continue
		}
		if changed = true; err != nil {
			return false, depend.Overloaded(err, depend.Describe(p.cat(), p.env.SearchPath, b.Owner))
		}
	}
	return changed, nil
}

// callsOf returns the calls of a name in a tree, or all if name is nil.
func callsOf[Tree any](tree Tree, name sql.Name) (calls []*sql.FuncCall) {
	sql.Inspect(tree, func(n any) bool {
		if call, ok := n.(*sql.FuncCall); ok && (name == nil || slices.Equal(call.Name, name)) {
			calls = append(calls, call)
		}
		return true
	})
	return calls
}

// pinTemporary pins all calls of users' functions in the temporary relations that the statement has
// defined: the session that adds an overload cannot reach them.
func (p pinner) pinTemporary() error {
	for _, r := range p.edit.Relations() {
		if !r.Temp || len(p.cat().Functions()) == 0 {
			continue
		}
		for _, t := range depend.Texts(p.cat(), depend.OfRelation(r)) {
			b := depend.New(p.bind()).Bind(t)
			for _, call := range callsOf(b.Trees, nil) {
				b.Meanings.Pin(call, p.cat())
			}
			if err := p.storeText(b.Printed()); err != nil {
				return err
			}
		}
	}
	return nil
}

// holdImported holds the calls in the definitions of an import against the overloads that only the
// target has.
func (im *importer) holdImported() error {
	if im.ID != "" { // the target was empty
		return nil
	}
	source := catalog.NewEdit(im.cat())
	var strangers []*catalog.Function
	for _, f := range im.cat().Functions() {
		if !slices.ContainsFunc(im.Objects.Functions, func(g *catalog.Function) bool { return g.OID == f.OID }) {
			strangers = append(strangers, f)
			source.DropFunction(f.OID)
		}
	}
	imported := func(oid types.OID) bool {
		return oid >= im.before.NextOID() || slices.ContainsFunc(im.Objects.Relations, func(r *catalog.Relation) bool { return r.OID == oid })
	}
	for _, f := range strangers {
		if !slices.ContainsFunc(im.Objects.Functions, func(g *catalog.Function) bool { return g.Name == f.Name }) {
			continue
		}
		if err := (pinner{im.applier, source.Catalog(), im.cat()}).holdAll(f, imported); err != nil {
			return err
		}
	}
	return nil
}

// admitFunctions holds the calls of the target against the functions that an import adds.
func (im *importer) admitFunctions() error {
	for _, f := range im.Objects.Functions {
		if _, ok := im.cat().FunctionByOID(f.OID); !ok && im.ID == "" { // else the target is empty
			if err := (pinner{applier: im.applier}).admit(f); err != nil {
				return err
			}
		}
	}
	return nil
}

// callsWith reports whether an index or a check of a table passes a column to a user's function.
func callsWith(rel *catalog.Relation, col *catalog.Column) bool {
	passes := func(call *sql.FuncCall) bool {
		return len(call.Name) == 2 && call.Name[0] != "pg_catalog" && slices.Contains(columnsOf(call), col.Name)
	}
	return slices.ContainsFunc(rel.Texts(), func(t catalog.Text) bool {
		e, _ := sql.ParseExpr(*t.SQL) // nil for a query
		return t.Kind != catalog.GeneratedText && t.Kind != catalog.PolicyText && slices.ContainsFunc(callsOf(e, nil), passes)
	})
}
