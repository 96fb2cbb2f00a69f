package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// pinner keeps the calls in stored texts bound to their functions when a name gets other overloads.
// It rewrites those that would resolve differently (see plan.Meanings.Hold).
type pinner struct {
	*applier
	meant *catalog.Catalog // in which the texts mean what they should
	next  *catalog.Catalog // in which they must mean the same
}

// admitting returns the pinner for a function that is about to be added, or to get another name.
func (p pinner) admitting(f *catalog.Function) pinner {
	scratch, added := catalog.NewEdit(p.cat()), *f
	scratch.PutFunction(&added)
	return pinner{p.applier, p.cat(), scratch.Catalog()}
}

// admit holds the calls of a name that f is about to get.
func (p pinner) admit(f *catalog.Function) error {
	return p.admitting(f).holdAll(f, func(types.OID) bool { return true })
}

// holdAll holds the calls of the name of f in the chosen relations, domains and functions.
func (p pinner) holdAll(f *catalog.Function, chosen func(types.OID) bool) error {
	name := sql.Name{f.Schema, f.Name}
	texts := p.textsOfTypes(f.Name)
	for _, r := range p.cat().Calling(f) {
		texts = append(texts, p.textsOf(r)...)
	}
	for _, t := range texts {
		if !chosen(t.of) || !strings.Contains(*t.text, name.String()) {
			continue
		}
		env := p.bindMeant()
		tree, _ := t.bind(*t.text, env) // a text that is invalid keeps the calls that have been resolved
		changed, err := p.hold(env.Meanings, callsOf(tree, name), t.what)
		if changed {
			*t.text = sql.Print(tree)
			err = t.save()
		}
		if err != nil {
			return err
		}
	}
	for _, body := range p.bodiesCalling(name) {
		if !chosen(body.OID) {
			continue
		}
		changed, err := p.hold(body.meanings, body.calls, p.routineDependent(body.Function).what)
		if err != nil {
			return err
		}
		if changed {
			body.save(p.edit)
		}
	}
	return nil
}

// boundBody is a body in the standard's form with some of its calls. Quoted bodies are resolved when
// they run, as in PostgreSQL.
type boundBody struct {
	*catalog.Function
	statements []sql.Statement
	calls      []*sql.FuncCall
	meanings   *plan.Meanings
}

// save stores the statements as they are now.
func (b boundBody) save(edit *catalog.Edit) {
	now, _ := edit.Catalog().FunctionByOID(b.OID)
	next := *now
	next.Source = printStatements(b.statements)
	if analysis, err := plpgsql.Analyze(&next); err == nil {
		next.Calls = analysis.Calls
	}
	edit.PutFunction(&next)
}

// bodiesCalling binds the standard bodies that call a name.
func (p pinner) bodiesCalling(name sql.Name) (out []boundBody) {
	for _, f := range p.cat().FunctionsMentioning(catalog.Mention{Name: name[1]}) {
		if f.Standard == "" || !strings.Contains(f.Source, name.String()) {
			continue
		}
		analysis, _ := plpgsql.Analyze(f) // it was printed from trees
		env := p.bindMeant()
		body := boundBody{Function: f, statements: analysis.Statements, meanings: env.Meanings}
		for _, stmt := range body.statements {
			env.Variables, env.Fires = plpgsql.Arguments(p.meant, f), true
			_, _ = plan.Bind(stmt, env) // as in holdAll
			body.calls = append(body.calls, callsOf(stmt, name)...)
		}
		out = append(out, body)
	}
	return out
}

// callersOf returns the functions whose standard bodies call f, with these calls. Older releases
// do not track them.
func (p pinner) callersOf(f *catalog.Function) (out []boundBody) {
	if !p.env.keepsIdentity() {
		return nil
	}
	p.meant = p.cat()
	for _, body := range p.bodiesCalling(sql.Name{f.Schema, f.Name}) {
		body.calls = slices.DeleteFunc(body.calls, func(call *sql.FuncCall) bool {
			fn := body.meanings.Calls[call]
			return fn != nil && fn.OID != f.OID // one that has not been resolved counts by its name
		})
		if len(body.calls) > 0 {
			out = append(out, body)
		}
	}
	return out
}

func (p pinner) bindMeant() plan.Env {
	env := p.bindKept()
	env.Catalog, env.Role, env.Meanings = p.meant, 0, &plan.Meanings{}
	return env
}

// hold pins those of some bound calls that would resolve differently. Older releases do not, so a
// router refuses the statement until they are gone, and a shard leaves the text as they do.
func (p pinner) hold(m *plan.Meanings, calls []*sql.FuncCall, user string) (changed bool, err error) {
	for _, call := range calls {
		was := *call
		was.Args = slices.Clone(call.Args)
		pinned, err := m.Hold(call, p.next)
		if !pinned {
			continue
		}
		if p.needs(protocol.Identity); !p.env.keepsIdentity() {
			*call = was
			continue
		}
		if changed = true; err != nil {
			return false, types.AsError(err).WithDetail("%s depends on it.", user).WithHint("Choose another name or other parameter types.")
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
	p.meant = p.cat()
	for _, r := range p.edit.Relations() {
		if !r.Temp || len(p.cat().Functions()) == 0 {
			continue
		}
		for _, t := range p.textsOf(r) {
			if *t.text == "" {
				continue
			}
			env := p.bindMeant()
			tree, _ := t.bind(*t.text, env) // as in holdAll
			for _, call := range callsOf(tree, nil) {
				env.Meanings.Pin(call, p.meant)
			}
			if text := sql.Print(tree); text != *t.text {
				*t.text = text
				if err := t.save(); err != nil {
					return err
				}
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
func callsWith(rel *catalog.Relation, col *catalog.Column) (found bool) {
	followRules(rel, func(e sql.Expr, _ *string) {
		for _, call := range callsOf(e, nil) {
			found = found || len(call.Name) == 2 && call.Name[0] != "pg_catalog" && slices.Contains(columnsOf(call), col.Name)
		}
	})
	return found
}
