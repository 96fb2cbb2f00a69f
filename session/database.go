package session

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// RouterRole is the role that routers and nodes connect with; what they say is part of larger
// transactions and statements.
const RouterRole = "helios_router"

// inner tells whether the client is a router or a node that speaks for itself, and has checked what it sends.
func (s *Session) inner() bool { return s.info.Login == RouterRole && !s.standIn.active }

// findDatabase finds the database that a client names, also one that was just made elsewhere.
func findDatabase(ctx context.Context, e Engine, name string) (*catalog.Database, error) {
	d, ok := e.Catalog().FindDatabase(name)
	absent := func() error { return types.Errorf("3D000", "database \"%s\" does not exist", name) }
	if r, lags := e.(Renewer); !ok && lags {
		if _, err := r.Renew(ctx, nil); err != nil {
			return nil, unconfirmed(absent(), err)
		}
		d, ok = e.Catalog().FindDatabase(name)
	}
	if !ok {
		return nil, absent()
	}
	return d, nil
}

// admit holds that a role may connect to a database now. The node's own sessions, which need no
// login, always may.
func (h *Host) admit(cat *catalog.Catalog, conn *pgwire.ConnInfo, db *catalog.Database, own bool) error {
	role, ok := cat.Role(conn.User)
	switch {
	case !ok:
		return types.Errorf("28000", "role \"%s\" does not exist", conn.User)
	case own:
		return nil
	case !role.Login:
		return types.Errorf("28000", "role \"%s\" is not permitted to log in", conn.User)
	case conn.User == RouterRole, isCopier(conn) && role.Superuser:
		return nil
	case db.Importing != "":
		if role.Superuser && slices.Contains(conn.Settings, pgwire.Parameter{Name: "application_name", Value: catalogcopy.LoaderName}) {
			return nil
		}
		return types.Errorf("55000", "database \"%s\" is not completely restored", db.Name).
			WithHint("Wait for helios restore. If it has failed, run it again or drop the database.")
	case db.Closed:
		return types.Errorf("55000", "database \"%s\" is not currently accepting connections", db.Name)
	case !cat.May(role.OID, db.Access(), "c"):
		return types.Errorf("42501", "permission denied for database \"%s\"", db.Name).
			WithDetail("User does not have CONNECT privilege.")
	case role.ConnLimit >= 0 && !role.Superuser && h.loggedIn(role.Name) >= role.ConnLimit:
		return types.Errorf("53300", "too many connections for role \"%s\"", role.Name)
	case db.ConnLimit > 0 && !role.Superuser && len(h.usersOf(db.OID, nil)) >= db.ConnLimit-1:
		return types.Errorf("53300", "too many connections for database \"%s\"", db.Name)
	}
	return nil
}

// isCopier reports whether the process itself connects, through memory, to copy a template. Such a session enters
// closed databases, and does not count as their user.
func isCopier(conn *pgwire.ConnInfo) bool {
	loader := pgwire.Parameter{Name: "application_name", Value: catalogcopy.LoaderName}
	return conn.Remote != nil && conn.Remote.Network() == "bufconn" && slices.Contains(conn.Settings, loader)
}

// templateOf returns the name of the database that a statement copies.
func templateOf(create *sql.CreateDatabase) string {
	name := "template1"
	for _, o := range create.Options {
		if o.Name == "template" && o.Value != nil {
			name = *o.Value
		}
	}
	return name
}

// copiesObjects reports whether a statement creates a database for which it needs Options.CopyTemplate.
func copiesObjects(cat *catalog.Catalog, stmt sql.Statement) bool {
	create, ok := stmt.(*sql.CreateDatabase)
	if !ok {
		return false
	}
	template, ok := cat.FindDatabase(templateOf(create))
	return ok && catalogcopy.HasObjects(cat.In(template.OID))
}

// loggedIn counts the clients' sessions of a role.
func (h *Host) loggedIn(role string) (n int) {
	for _, i := range h.Sessions() {
		if i.Login == role && !i.own {
			n++
		}
	}
	return n
}

// usersOf gives the clients' sessions in a database but for one.
func (h *Host) usersOf(database types.OID, but *Info) []*Info {
	var out []*Info
	for _, i := range h.Sessions() {
		if i.DatabaseOID == database && i != but && i.Login != RouterRole && !i.own && !i.copier {
			out = append(out, i)
		}
	}
	return out
}

// startSettings gives a new session what ALTER DATABASE and ALTER ROLE … SET have said, the
// most particular last. What is not valid any more is left out. The privilege to change a setting
// was checked when it was stored, so a superuser's log_statement applies to every role.
func (s *Session) startSettings(db *catalog.Database, role *catalog.Role) {
	apply := func(list []catalog.Setting, of types.OID) {
		for _, each := range list {
			if each.Database == of {
				startWith(s, pgwire.Parameter{Name: each.Name, Value: each.Value}) //nolint:errcheck // left out
			}
		}
	}
	apply(db.Settings, db.OID)
	apply(role.Settings, 0)
	apply(role.Settings, db.OID)
}

// checkedSettings checks the value of ALTER ROLE or DATABASE … SET, and writes it as one
// constant. A region stores the trunk's settings unchecked: a value may depend on its author's
// search path, or name what has been dropped since.
func (s *Session) checkedSettings(x *sql.AlterSettings) (*sql.AlterSettings, error) {
	checks := !s.info.appliesRegion()
	if checks && x.Set.Name != "all" {
		if err := s.mayChange(x.Set.Name); err != nil {
			return nil, err
		}
	}
	if x.Set.Reset || len(x.Set.Values) == 0 {
		return x, nil
	}
	value, err := settingText(x.Set)
	if checks && err == nil {
		_, err = s.checkSetting(x.Set.Name, value)
	}
	if err != nil {
		return nil, err
	}
	next := *x
	next.Set = &sql.Set{Name: s.settingName(x.Set.Name), Values: []sql.Expr{&sql.Literal{Kind: 's', Text: value, At: -1}}}
	return &next, nil
}

// permittedResets replaces ALTER ROLE or DATABASE … RESET ALL by a RESET of each setting that the user may change.
// It returns nil for other commands, and if the user may change all that are stored.
func permittedResets(x *sql.AlterSettings, stored []catalog.Setting, mayChange func(name string) error) (resets []sql.Statement) {
	if x.Set.Name != "all" {
		return nil
	}
	names, keeps := []string{"application_name"}, false // so that one statement checks the right to alter the object
	for _, setting := range stored {
		switch err := mayChange(setting.Name); {
		case types.CodeOf(err) == "42501":
			keeps = true
		case err == nil:
			names = append(names, setting.Name)
		}
	}
	if !keeps {
		return nil
	}
	for _, name := range names {
		resets = append(resets, &sql.AlterSettings{Role: x.Role, Database: x.Database, Set: &sql.Set{Name: name, Reset: true}})
	}
	return resets
}

// storedSettings returns the settings that ALTER ROLE or DATABASE … RESET ALL would remove.
func storedSettings(cat *catalog.Catalog, x *sql.AlterSettings, user string) []catalog.Setting {
	var list []catalog.Setting
	var scope types.OID
	if db, ok := cat.FindDatabase(x.Database); ok && x.Database != "" {
		list, scope = db.Settings, db.OID
	}
	name := x.Role
	if name == "current_user" || name == "current_role" || name == "session_user" {
		name = user
	}
	if role, ok := cat.Role(name); ok {
		list = role.Settings
	}
	return slices.DeleteFunc(slices.Clone(list), func(s catalog.Setting) bool { return s.Database != scope })
}

// leavingWait is how long a statement that needs a database for itself waits for sessions
// that are about to end.
const leavingWait = 500 * time.Millisecond

// needsDatabase refuses to drop, rename or copy a database that others use: 55006. WITH
// (FORCE) ends their sessions. A router knows those of all routers, and a node its own.
func (s *Session) needsDatabase(ctx context.Context, stmt sql.Statement) error {
	name, what, force := "", "database", false
	switch x := stmt.(type) {
	case *sql.Drop:
		if x.Kind == "database" {
			name, force = x.Names[0][0], len(x.Options) > 0
		}
	case *sql.Rename:
		if x.Kind == "database" {
			name = x.Name[0]
		}
	case *sql.CreateDatabase:
		name, what = templateOf(x), "source database"
	}
	cat := s.catalog()
	d, ok := cat.FindDatabase(name)
	if name == "" || !ok || d.OID == s.info.DatabaseOID || what == "database" && !cat.Acts(s.roleOID(cat), d.Owner) {
		return nil
	}
	users := databaseUsers{s.info, d.OID}
	_, drops := stmt.(*sql.Drop)
	for end := (time.Time{}); ; {
		count, silent := users.count(ctx, force)
		if end.IsZero() { // only now, since a silent router delays the first count
			end = time.Now().Add(leavingWait)
		}
		switch {
		case count > 0 && time.Now().After(end):
			return inUse(what, name, count)
		case count > 0:
		case len(silent) > 0 && drops && !force:
			return types.Errorf("55006", "database %q may be in use through router %s, which does not answer", name, silent[0]).
				WithHint("Try again, or use WITH (FORCE).")
		default:
			s.info.warnSilent(silent)
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// databaseUsers finds the sessions in a database, apart from the one that asks.
type databaseUsers struct {
	asks     *Info
	database types.OID
}

// count returns their number, and the routers that do not answer. With terminate it also asks the sessions to end.
func (u databaseUsers) count(ctx context.Context, terminate bool) (n int, silent []string) {
	host := u.asks.host
	for _, i := range host.usersOf(u.database, u.asks) {
		if n++; terminate {
			host.Terminate(i.PID)
		}
	}
	for _, i := range host.Sessions() {
		if terminate && i.copier && i.DatabaseOID == u.database && i != u.asks { // no user, but it can hold locks
			host.Terminate(i.PID)
		}
	}
	replies, silent := host.options.Routers.Ask(ctx, routers.Request{Op: routers.Sessions})
	for _, reply := range replies {
		for _, other := range reply.Sessions {
			if other.DatabaseOID != u.database || other.Internal {
				continue
			}
			if n++; terminate {
				host.options.Routers.AskOnly(ctx, routers.Request{Op: routers.Terminate, PID: other.PID}, reply.From)
			}
		}
	}
	return n, silent
}

func inUse(what, name string, n int) error {
	e := types.Errorf("55006", "%s \"%s\" is being accessed by other users", what, name)
	if n == 1 {
		return e.WithDetail("There is 1 other session using the database.")
	}
	return e.WithDetail("There are %d other sessions using the database.", n)
}
