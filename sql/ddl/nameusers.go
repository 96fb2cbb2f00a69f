package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// nameUsers finds the routines and domains whose stored texts name a relation or a type: standard bodies,
// defaults and checks.
type nameUsers struct{ *applier }

// tracksAll reports whether every shard also tracks the names of types and sequences in those texts.
func (u nameUsers) tracksAll() bool { return u.env.Protocol >= protocol.Repair }

// ofRelation lists those that name a relation, as dependents.
func (u nameUsers) ofRelation(r *catalog.Relation) []dependent {
	return u.changedBy(r.Name, relationRenamer(sql.Name{r.Schema, r.Name}, sql.Name{""}))
}

// ofType lists the users of a type, including the routines that take or return it.
func (u nameUsers) ofType(oid types.OID, name sql.Name) []dependent {
	deps := u.routinesUsing(oid)
	if u.tracksAll() {
		deps = withDependents(deps, u.changedBy(name[1], typeRenamer(name, sql.Name{""})))
	}
	return slices.DeleteFunc(deps, func(d dependent) bool { return d.of == oid }) // a domain may name itself
}

// dropCheck drops a check of any role's domain, unless the cascade has dropped either already.
func (u nameUsers) dropCheck(domain types.OID, name string) error {
	old, ok := u.cat().DomainByOID(domain)
	if !ok {
		return nil
	}
	d := *old
	d.Checks = slices.DeleteFunc(slices.Clone(d.Checks), func(c catalog.Constraint) bool { return c.Name == name })
	u.edit.PutDomain(&d)
	return u.renewDomain(&d, Fill{})
}

// withDependents appends those of more that deps does not have.
func withDependents(deps, more []dependent) []dependent {
	for _, d := range more {
		if !slices.ContainsFunc(deps, func(o dependent) bool { return o.what == d.what && o.of == d.of }) {
			deps = append(deps, d)
		}
	}
	return deps
}

// changedBy lists those that mention an unqualified name, and whose texts rename would change.
func (u nameUsers) changedBy(name string, rename func(any)) []dependent {
	deps := u.routinesWhere(catalog.Mention{Name: name}, func(f *catalog.Function) bool {
		_, changed := rewrittenBody(f, rename)
		return changed
	})
	if !u.tracksAll() {
		return deps
	}
	for _, t := range u.textsOfTypes(name) {
		if _, changed := rewrittenExpr(*t.text, rename); changed {
			deps = withDependents(deps, []dependent{t.dependent})
		}
	}
	return deps
}

// followRelation gives a relation its new name. In a body the old one stays as its alias.
func (u nameUsers) followRelation(from, to sql.Name) error {
	rename := relationRenamer(from, to)
	u.followInBodies(from[1], func(n any) {
		if t, ok := n.(*sql.Table); ok && t.Alias == nil && slices.Equal(t.Name, from) {
			t.Alias = &sql.Alias{Name: from[1]}
		}
		rename(n)
	})
	if !u.tracksAll() {
		return nil
	}
	return u.followInExprs(from[1], rename)
}

func (u nameUsers) followInBodies(name string, rename func(any)) {
	u.changeRoutines(catalog.Mention{Name: name}, func(f *catalog.Function) (changed bool) {
		f.Source, changed = rewrittenBody(f, rename)
		return changed
	})
}

func (u nameUsers) followInExprs(name string, rename func(any)) error {
	for _, t := range u.textsOfTypes(name) {
		if now, changed := rewrittenExpr(*t.text, rename); changed {
			*t.text = now
			if err := t.save(); err != nil {
				return err
			}
		}
	}
	return nil
}

// rewrittenExpr returns a stored expression, which may be empty, after a change of its nodes.
func rewrittenExpr(text string, change func(any)) (now string, changed bool) {
	e, err := sql.ParseExpr(text)
	if text == "" || err != nil {
		return text, false
	}
	now = sql.PrintExpr(applied(e, change))
	return now, now != sql.PrintExpr(e)
}

// qualifyConstants resolves the relations that a standard body names in strings, as PostgreSQL does when
// it creates the routine.
func (u nameUsers) qualifyConstants(stmt sql.Statement) (err error) {
	sql.Inspect(stmt, func(n any) bool {
		if u.tracksAll() && err == nil {
			qualifyRegclass(n, func(lit *sql.Literal) *sql.Literal { return u.qualifyText(lit, &err) })
		}
		if types.CodeOf(err) == "42602" { // a number stays as it is, and the binder reads it
			err = nil
		}
		return err == nil
	})
	return err
}
