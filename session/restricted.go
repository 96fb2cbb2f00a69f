package session

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// RunAsOwnerSetting makes a superuser's session write each table as the table's owner, in a
// restricted operation. Replication sets it, because it writes rows without choosing the checks,
// defaults and triggers that they meet.
const RunAsOwnerSetting = "helios.run_as_owner"

// restrictFunctionsSetting marks a session whose statements no person has chosen, such as that of a
// restore or of replication. It implies RunAsOwnerSetting, and user code never runs with the
// session's own privileges: see restrictor.authorize.
const restrictFunctionsSetting = "helios.restrict_functions"

// restrictor runs the work that a session does on another role's behalf, like PostgreSQL's
// SECURITY_RESTRICTED_OPERATION. The work has that role's privileges, cannot change roles, and
// leaves nothing behind that the session would later run with its own privileges: no setting,
// cursor, prepared statement, temporary object or deferred trigger.
type restrictor struct {
	session *Session
	current *restriction // the innermost operation, or nil
	author  types.OID    // the owner of the object whose code the statement evaluates; 0 if unknown
}

// restriction is one restricted operation.
type restriction struct {
	role    types.OID
	portals map[string]*portal // the caller's, which the work cannot use
	// writesForOwner waives the privileges on the role's own tables and on their schemas for
	// statements outside routines. An owner who revoked them must not stop replication.
	writesForOwner bool
	// defers allows deferred triggers, which RunAsOwnerSetting restricts again when they fire.
	defers bool
}

func (r *restrictor) active() bool { return r.current != nil }

// run calls work as a restricted operation of a role.
func (r *restrictor) run(role types.OID, work func() error) error {
	return r.within(restriction{role: role}, work)
}

// authorize calls run, the body of a routine. A client's statement names the role that it runs as,
// which is the client's. Under restrictFunctionsSetting only a restricted operation or name does, and
// the routine is refused without one, so a feature that forgets the role fails closed.
func (r *restrictor) authorize(f *catalog.Function, run func() error) error {
	s := r.session
	builtIn := f.OID == 0 || f.Schema == "pg_catalog" && builtin.FuncByOID(f.OID) != nil // a DO block has no OID
	switch {
	case !s.values.often().restrictFunctions, r.active(), builtIn:
		return run()
	case r.author == 0:
		return types.Errorf("42501", "function %s cannot run with the privileges of this session", f.Name).
			WithDetail("%s is on, and the statement does not say on whose behalf the function runs.", restrictFunctionsSetting)
	case !s.catalog().Acts(s.roleOID(s.catalog()), r.author): // the session must never gain privileges
		return r.run(s.roleOID(s.catalog()), run)
	}
	return r.run(r.author, run)
}

// authorizeStored is authorize for a built-in function with side effects, which a view, default, check
// or other stored expression of the statement calls. It cannot change roles for one call, so it refuses
// the statement unless that already runs as the expression's owner. function is "" if there is none.
func (r *restrictor) authorizeStored(function string) error {
	s := r.session
	if function == "" || !s.values.often().restrictFunctions || r.active() || r.author == s.roleOID(s.catalog()) {
		return nil
	}
	return types.Errorf("42501", "function %s cannot run with the privileges of this session", function).
		WithDetail("%s is on, and a stored expression calls the function.", restrictFunctionsSetting)
}

// name makes a role the one that authorize runs routines as, until undo is called.
func (r *restrictor) name(role types.OID) (undo func()) {
	outer := r.author
	r.author = role
	return func() { r.author = outer }
}

// authorOf returns the role whose code a definition or a check evaluates on existing rows, or 0.
func (r *restrictor) authorOf(stmt sql.Statement) types.OID {
	s := r.session
	var table sql.Name
	switch x := stmt.(type) {
	case *sql.AlterTable:
		table = x.Name
	case *sql.CreateIndex:
		table = x.Table
	case *sql.CreateTable:
		if x.Query != nil { // it may read anybody's views
			return 0
		}
		return s.roleOID(s.catalog())
	case *sql.Select: // an owner's query of one table, as to evaluate its constraints
		if table = onlyTable(x); table == nil {
			return 0
		}
		if rel, err := s.relation(s.catalog(), table); err != nil || rel.Kind != catalog.KindTable || rel.Owner != s.roleOID(s.catalog()) {
			return 0
		}
	default:
		return 0
	}
	if rel, err := s.relation(s.catalog(), table); err == nil { // else the statement reports it
		return rel.Owner
	}
	return 0
}

// onlyTable returns the single item of a query's FROM, looking through subqueries, if it is a name.
func onlyTable(q *sql.Select) sql.Name {
	if q.With != nil || len(q.From) != 1 {
		return nil
	}
	switch from := q.From[0].(type) {
	case *sql.Table:
		return from.Name
	case *sql.Derived:
		return onlyTable(from.Query)
	}
	return nil
}

// runForOwner is run for work that reads or writes the rows of a table.
func (r *restrictor) runForOwner(rel *catalog.Relation, work func() error) error {
	s := r.session
	cat := s.catalog()
	if !cat.Acts(s.roleOID(cat), rel.Owner) || rel.Temp { // the session must never gain privileges
		return work()
	}
	return r.within(restriction{role: rel.Owner, writesForOwner: true}, work)
}

func (r *restrictor) within(op restriction, work func() error) error {
	s := r.session
	role, ok := s.catalog().RoleByOID(op.role)
	if !ok {
		return types.Errorf("42704", "role with OID %d does not exist", op.role)
	}
	if s.temp.store != nil && role.Name != s.info.User() {
		hidden := s.temp.swap(nil)
		defer s.temp.swap(hidden)
	}
	outer, settings, triggers, modes := r.current, s.values, s.deferred.triggers, s.deferred.modes
	op.portals, op.defers = maps.Clone(s.portals.byName), settings.often().runAsOwner
	r.current, s.deferred.triggers = &op, nil // SET CONSTRAINTS must not fire the caller's
	s.setValues(settings.with("role", role.Name, false).with("is_superuser", onOff(role.Superuser), false))
	if path, _ := settings.get("search_path"); s.info.own && path == localSearchPath { // users' functions expect the usual one
		s.setValues(s.values.with("search_path", settingByName["search_path"].boot, false))
	}
	defer func() {
		for name, po := range s.portals.byName {
			if op.portals[name] != po {
				s.portals.close(name)
			}
		}
		r.current, s.deferred.triggers, s.deferred.modes = outer, slices.Concat(triggers, s.deferred.triggers), modes
		s.setValues(settings)
	}()
	return work()
}

// followsOwners reports whether RunAsOwnerSetting applies to the next statement or trigger.
func (r *restrictor) followsOwners() bool {
	return r.session.values.often().runAsOwner && !r.active() && !r.session.routines.running()
}

// runStatement runs a client's statement, as the owner of the table that it writes if
// RunAsOwnerSetting says so.
func (r *restrictor) runStatement(ctx context.Context, po *portal, limit int, w pgwire.ResultWriter) (tag string, err error) {
	s := r.session
	if s.values.often().restrictFunctions {
		defer r.name(r.authorOf(po.statement.parsed.Statement))()
	}
	var name sql.Name
	if r.followsOwners() {
		name = writtenTable(po.statement.parsed.Statement)
	}
	if name == nil {
		return s.run(ctx, po, limit, w)
	}
	version := s.catalog().Version()
	rel, err := s.relation(s.catalog(), name)
	if err != nil {
		var again bool
		if again, err = s.renewed(err, version); again {
			rel, err = s.relation(s.catalog(), name)
		}
	}
	if err != nil {
		return "", err
	}
	err = r.runForOwner(rel, func() (err error) {
		tag, err = s.run(ctx, po, limit, w)
		return err
	})
	return tag, err
}

// writtenTable returns the target of a statement that writes rows, or nil.
func writtenTable(stmt sql.Statement) sql.Name {
	switch x := stmt.(type) {
	case *sql.Insert:
		return x.Table.Name
	case *sql.Update:
		return x.Table.Name
	case *sql.Delete:
		return x.Table.Name
	case *sql.Merge:
		return x.Table.Name
	case *sql.Copy:
		if x.From {
			return x.Table
		}
	}
	return nil
}

// waives reports whether restriction.writesForOwner applies to the statement being planned.
func (r *restrictor) waives() bool {
	return r.active() && r.current.writesForOwner && !r.session.routines.running()
}

// waivesFor reports whether the statement needs no privileges on a relation.
func (r *restrictor) waivesFor(rel *catalog.Relation) bool {
	return r.waives() && rel.Owner == r.current.role
}

// appliesPolicies reports whether row-level security filters the statement being planned. Helios'
// own statements copy and compare whole tables, so they are refused rather than given a part.
func (r *restrictor) appliesPolicies() bool {
	s := r.session
	return s.values.often().rowSecurity && !s.inner() && !r.waives() && (!s.info.own || s.info.client || s.routines.running())
}

// required returns the permissions that are not waived.
func (r *restrictor) required(all []*binder.Permission) []*binder.Permission {
	if !r.waives() {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(p *binder.Permission) bool { return p.As == 0 && r.waivesFor(p.Rel) })
}

// refuse returns 42501 inside a restricted operation.
func (r *restrictor) refuse(action string) error {
	if !r.active() {
		return nil
	}
	return types.Errorf("42501", "cannot %s within security-restricted operation", action)
}

// mayRun refuses the statements that change the session beyond the operation.
func (r *restrictor) mayRun(stmt sql.Statement) error {
	if !r.active() {
		return nil
	}
	switch x := stmt.(type) {
	case *sql.Prepare:
		return r.refuse("execute PREPARE")
	case *sql.Deallocate:
		return r.refuse("execute DEALLOCATE")
	case *sql.Listen:
		return r.refuse("execute LISTEN")
	case *sql.Unlisten:
		return r.refuse("execute UNLISTEN")
	case *sql.Discard:
		return r.refuse("execute DISCARD")
	case *sql.DeclareCursor:
		if x.Hold {
			return r.refuse("create a cursor WITH HOLD")
		}
	case *sql.Fetch:
		if r.current.portals[x.Cursor] != nil {
			return r.refuse("use the caller's cursor")
		}
	case *sql.CloseCursor:
		if x.Name == "" || r.current.portals[x.Name] != nil {
			return r.refuse("execute CLOSE")
		}
	}
	return nil
}

// mayDefer refuses a trigger that would fire after the operation with the caller's privileges.
func (r *restrictor) mayDefer() error {
	if r.active() && r.current.defers {
		return nil
	}
	return r.refuse("fire deferred trigger")
}

// AsOwner calls work, which evaluates expressions that owner has defined, as a restricted operation
// of that role. b is the context of the running statement, and work gets the one to evaluate in. If
// the session lacks the owner's privileges, work keeps the session's role.
func AsOwner(b *builtin.Context, owner types.OID, work func(*builtin.Context) error) error {
	if b == nil {
		return work(b)
	}
	f, ok := b.Catalog.(*functions)
	if !ok {
		return work(b)
	}
	s := f.session
	cat := s.catalog()
	self := s.roleOID(cat)
	if !cat.Acts(self, owner) {
		owner = 0
	}
	return s.restrictor.run(cmp.Or(owner, self), func() error {
		restricted := *b
		restricted.User, restricted.Catalog = s.info.User(), s.functions(cat)
		return work(&restricted)
	})
}
