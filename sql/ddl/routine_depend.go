package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// storedText is a SQL text of the catalog that may call a user's function or name an enum label.
type storedText struct {
	dependent
	of   types.OID    // its relation, domain or function
	text *string      // in a copy of its object
	save func() error // stores that copy
	// bind parses the text, binds it and returns its tree.
	bind func(text string, env plan.Env) (sql.Tree, error)
}

func exprOver(rel *catalog.Relation) func(string, plan.Env) (sql.Tree, error) {
	return valueOver(rel, types.Type{})
}

// valueOver is exprOver for an expression that is assigned to a type.
func valueOver(rel *catalog.Relation, want types.Type) func(string, plan.Env) (sql.Tree, error) {
	if builtin.IsPolymorphic(want.OID) {
		want = types.Type{}
	}
	return func(text string, env plan.Env) (sql.Tree, error) {
		e, err := sql.ParseExpr(text)
		if err == nil {
			_, err = plan.BindExpr(e, rel, want, env)
		}
		return e, err
	}
}

// textsOf lists the texts of a relation.
func (a *applier) textsOf(r *catalog.Relation) (out []storedText) {
	next, of := r.Clone(), a.described(r)
	add := func(text *string, what string, bind func(string, plan.Env) (sql.Tree, error), drop func() error) {
		save := func() error { return a.edit.ReplaceRelation(next.Clone()) }
		out = append(out, storedText{dependent{what: what, oid: r.OID, drop: drop}, r.OID, text, save, bind})
	}
	for i, c := range next.Columns {
		what, drop := "column "+c.Name+" of "+of, func() error { return a.dropColumnOf(r.OID, c.Name) }
		if c.Generated == 0 {
			what, drop = "default value for "+what, func() error { return a.clearDefault(r.OID, c.Num) }
		}
		add(&next.Columns[i].Default, what, valueOver(r, c.Type), drop)
		add(&next.Columns[i].Missing, what, valueOver(nil, c.Type), nil) // a constant calls nothing
	}
	for i := range next.Published {
		add(&next.Published[i].Where, "publication of "+of, exprOver(r), nil) // it may call only built-in functions
	}
	for i, c := range next.Constraints {
		add(&next.Constraints[i].Expr, "constraint "+c.Name+" on "+of, exprOver(r), func() error {
			now := a.renewed(r)
			now.Constraints = slices.DeleteFunc(now.Constraints, func(k catalog.Constraint) bool { return k.OID == c.OID })
			return a.edit.ReplaceRelation(now)
		})
	}
	for _, x := range next.Indexes {
		drop := func() error {
			now := a.renewed(r)
			a.dropIndexOf(now, x.OID)
			return a.edit.ReplaceRelation(now)
		}
		add(&x.Where, "index "+x.Name, exprOver(r), drop)
		for i := range x.Keys {
			add(&x.Keys[i].Expr, "index "+x.Name, exprOver(r), drop)
		}
	}
	for i, t := range next.Triggers {
		d := a.triggerDependent(r, t)
		add(&next.Triggers[i].When, d.what, func(text string, env plan.Env) (sql.Tree, error) {
			e, err := sql.ParseExpr(text)
			if err == nil {
				_, err = plan.BindWhen(e, r, env)
			}
			return e, err
		}, d.drop)
	}
	if next.Partitioned() {
		for i := range next.Partitioning.Keys {
			add(&next.Partitioning.Keys[i].Expr, of, exprOver(r), func() error { return a.dropWith(r, true) })
		}
	}
	for i := range next.Policies {
		p := &next.Policies[i]
		d := policies{a}.dependents([]storedPolicy{{r, p}})[0]
		for _, text := range []*string{&p.Using, &p.Check} {
			add(text, d.what, func(text string, env plan.Env) (sql.Tree, error) {
				e, err := sql.ParseExpr(text)
				if err == nil {
					_, err = plan.BindPolicy(e, r, catalog.PolicyRow, env)
				}
				return e, err
			}, d.drop)
		}
	}
	add(&next.View, of, func(_ string, env plan.Env) (sql.Tree, error) {
		q := sql.Clone(r.ViewQuery())
		_, err := plan.Bind(q, env)
		return q, err
	}, func() error { return a.dropWith(r, true) })
	return out
}

// textsOfTypes lists the texts of domains and the defaults of parameters. It leaves out the objects
// in whose texts an unqualified name cannot occur, unless that is empty.
func (a *applier) textsOfTypes(name string) (out []storedText) {
	for _, old := range a.cat().DomainsMentioning(catalog.Mention{Name: name}) {
		d := *old
		d.Checks = slices.Clone(d.Checks)
		save := func() error { saved := d; a.edit.PutDomain(&saved); return a.renewDomain(&saved, Fill{}) }
		whole := dependent{what: "type " + d.Name, of: d.OID, drop: func() error { return a.dropDomain(old, true) }}
		out = append(out, storedText{whole, d.OID, &d.Default, save, valueOver(nil, d.Type)})
		for i, c := range d.Checks {
			check := dependent{what: "constraint " + c.Name, of: d.OID, drop: func() error { return nameUsers{a}.dropCheck(d.OID, c.Name) }}
			out = append(out, storedText{check, d.OID, &d.Checks[i].Expr, save, exprOver(d.Row())})
		}
	}
	for _, old := range a.cat().FunctionsMentioning(catalog.Mention{Name: name}) {
		f := *old
		f.Params = slices.Clone(f.Params)
		save := func() error { saved := f; a.edit.PutFunction(&saved); return nil }
		for i := range f.Params {
			out = append(out, storedText{a.routineDependent(old), f.OID, &f.Params[i].Default, save, valueOver(nil, f.Params[i].Type)})
		}
	}
	return out
}

// callSite is a stored text with its tree and the calls of one function in it.
type callSite struct {
	storedText
	tree     sql.Tree
	calls    []*sql.FuncCall
	meanings *plan.Meanings
}

// callSites finds the stored texts that call a function, and not merely one of its overloads.
func (a *applier) callSites(f *catalog.Function) (out []callSite) {
	name := sql.Name{f.Schema, f.Name}
	texts := a.textsOfTypes(f.Name)
	for _, r := range a.cat().Calling(f) {
		texts = append(texts, a.textsOf(r)...)
	}
	for _, t := range texts {
		if !strings.Contains(*t.text, name.String()) {
			continue
		}
		env := a.bindKept()
		env.Role, env.Meanings = 0, &plan.Meanings{}
		site := callSite{storedText: t, meanings: env.Meanings}
		site.tree, _ = t.bind(*t.text, env) // a call that has not been resolved counts by its name
		sql.Inspect(site.tree, func(n any) bool {
			if call, ok := n.(*sql.FuncCall); ok && slices.Equal(call.Name, name) {
				if fn := env.Meanings.Calls[call]; fn == nil || fn.OID == f.OID {
					site.calls = append(site.calls, call)
				}
			}
			return true
		})
		if site.calls != nil {
			out = append(out, site)
		}
	}
	return out
}

// moveRoutine gives a routine another schema or name, which stored calls follow.
func (a *applier) moveRoutine(f *catalog.Function, schema, name string) error {
	next := *f
	next.Schema, next.Name = schema, name
	if err := a.mayCreateIn(schema, name); err != nil {
		return err
	}
	if other := a.sameSignature(&next); other != nil {
		return types.Errorf("42723", "function %s already exists in schema %q", a.cat().Signature(other, []string{schema}), schema)
	}
	p := pinner{applier: a}.admitting(&next)
	if err := p.admit(&next); err != nil {
		return err
	}
	for _, site := range a.callSites(f) {
		for _, call := range site.calls {
			call.Name = sql.Name{schema, name}
		}
		if _, err := p.hold(site.meanings, site.calls, site.what); err != nil {
			return err
		}
		*site.text = sql.Print(site.tree)
		if err := site.save(); err != nil {
			return err
		}
	}
	for _, body := range p.callersOf(f) {
		for _, call := range body.calls {
			call.Name = sql.Name{schema, name}
		}
		if _, err := p.hold(body.meanings, body.calls, a.routineDependent(body.Function).what); err != nil {
			return err
		}
		if body.save(a.edit); body.OID == f.OID { // it calls itself
			now, _ := a.cat().FunctionByOID(f.OID)
			next.Source, next.Calls = now.Source, now.Calls
		}
	}
	a.edit.PutFunction(&next)
	return nil
}

// moveRoutines moves all routines of a schema that is renamed.
func (a *applier) moveRoutines(from, to string) error {
	for _, f := range a.cat().Functions() {
		if now, _ := a.cat().FunctionByOID(f.OID); f.Schema == from { // an earlier move may have changed its defaults
			if err := a.moveRoutine(now, to, f.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *applier) dropRoutines(s *sql.DropRoutine) error {
	for _, signature := range s.Routines {
		if f, err := a.findRoutine(s.Kind, signature); err == nil {
			a.dropping[f.OID] = true
		}
	}
	for _, signature := range s.Routines {
		f, err := a.findRoutine(s.Kind, signature)
		if code := types.CodeOf(err); s.IfExists && (code == "42883" || code == "42704") {
			a.notice("00000", "%s %s() does not exist, skipping", s.Kind, strings.Join(signature.Name, "."))
			continue
		}
		if err != nil {
			return err
		}
		switch {
		case f.Aggregate != nil && s.Kind == "function":
			return types.Errorf("42809", "%q is an aggregate function", f.Name).WithHint("Use DROP AGGREGATE to drop aggregate functions.")
		case f.Constructs != 0:
			return types.Errorf("2BP01", "cannot drop %s because type %s requires it", a.routineDependent(f).what, f.Constructs.Name())
		}
		if schema, _ := a.cat().Schema(f.Schema); !a.cat().Acts(a.user.OID, schema.Owner) {
			err = a.owns(f.Owner, f.Kind(), f.Name)
		}
		if err == nil {
			err = a.dropRoutine(f, s.Cascade)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropRoutine drops a routine, and with cascade what depends on it: else 2BP01.
func (a *applier) dropRoutine(f *catalog.Function, cascade bool) error {
	if _, ok := a.cat().FunctionByOID(f.OID); !ok {
		return nil
	}
	a.dropping[f.OID] = true
	deps := aggregateDefiner{a}.supportedBy(f)
	add := func(d dependent) { deps = withDependents(deps, []dependent{d}) }
	for _, site := range a.callSites(f) {
		if r, ok := a.cat().ByOID(site.oid); ok && r.Hidden { // a shadow or retired copy of a table
			if err := site.drop(); err != nil {
				return err
			}
			continue
		}
		add(site.dependent)
	}
	for _, r := range a.cat().Calling(f) {
		for _, t := range r.Triggers {
			if t.Function == f.OID {
				add(a.triggerDependent(r, t))
			}
		}
	}
	for _, body := range (pinner{applier: a}).callersOf(f) {
		if !a.dropping[body.OID] {
			add(a.routineDependent(body.Function))
		}
	}
	if len(deps) > 0 && !cascade {
		return dependencyError(a.routineDependent(f).what, deps)
	}
	if err := a.dropAll(deps); err != nil {
		return err
	}
	a.edit.DropFunction(f.OID)
	return nil
}

func (a *applier) routineDependent(f *catalog.Function) dependent {
	return dependent{what: "function " + a.cat().Signature(f, a.env.SearchPath), of: f.OID, drop: func() error { return a.dropRoutine(f, true) }}
}

// routinesWhere lists the routines that have a mention and match, as dependents.
func (a *applier) routinesWhere(m catalog.Mention, matches func(*catalog.Function) bool) (out []dependent) {
	for _, f := range a.cat().FunctionsMentioning(m) {
		if matches(f) {
			out = append(out, a.routineDependent(f))
		}
	}
	return out
}

// routinesUsing lists the routines that take or return a type, or an array of it: an enumerated
// type, a domain, or the row type of the relation with that OID.
func (a *applier) routinesUsing(oid types.OID) []dependent {
	return a.routinesWhere(catalog.Mention{OID: oid}, func(f *catalog.Function) bool {
		return f.Uses(func(t catalog.TypeRef) bool {
			return t.Row == oid || t.Domain == oid || t.Type.OID == oid || types.ElemOf(t.Type.OID) == oid
		})
	})
}

// rewrittenBody returns a body in the standard's form after a change of its nodes. Other bodies are
// text, in which names are not tracked.
func rewrittenBody(f *catalog.Function, change func(any)) (source string, changed bool) {
	if f.Standard == "" {
		return f.Source, false
	}
	parsed, _ := sql.Parse(f.Source) // it was printed from trees
	var before, after []sql.Statement
	for _, p := range parsed {
		before, after = append(before, p.Statement), append(after, applied(p.Statement, change))
	}
	return printStatements(after), printStatements(after) != printStatements(before)
}
