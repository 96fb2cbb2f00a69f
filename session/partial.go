package session

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// shardLocalSetting lets a client of one shard of several use that shard's rows.
const shardLocalSetting = "helios.shard_local"

// PartialEngine is an Engine that may hold only a part of each table's rows.
type PartialEngine interface {
	// Partial reports whether a session sees one shard of several.
	Partial(info *Info) bool
}

// partialView guards a client's session on one shard of several. It refuses distributed tables, unless the client has
// asked for this shard's rows. Even then, a policy, view or function that decides what a role may see or do would decide
// from those rows alone, and so fail open.
type partialView struct {
	engine   PartialEngine // nil unless a client is connected to a shard
	info     *Info
	routines *routineHost
}

func newPartialView(engine Engine, info *Info, routines *routineHost) partialView {
	v := partialView{info: info, routines: routines}
	if info.Login != RouterRole && !info.own {
		v.engine, _ = engine.(PartialEngine)
	}
	return v
}

func (v partialView) applies() bool { return v.engine != nil && v.engine.Partial(v.info) }

// warn tells a new client that it sees a part. A superuser's psql script is exempt: that is how
// operators inspect a node, and they parse its output.
func (v partialView) warn(conn *pgwire.ConnInfo, role *catalog.Role) {
	if v.applies() && !(role.Superuser && isScript(conn)) {
		notice := types.Errorf("01000", "this node holds one shard of several, and has only its rows").
			WithHint("Connect to a router to see whole tables.")
		notice.Severity = "WARNING"
		v.info.Notice(notice)
	}
}

// isScript recognizes psql without a terminal: with one, it asks for the terminal's encoding.
func isScript(conn *pgwire.ConnInfo) bool {
	return slices.Contains(conn.Settings, pgwire.Parameter{Name: "application_name", Value: "psql"}) &&
		!slices.ContainsFunc(conn.Settings, func(p pgwire.Parameter) bool { return p.Name == "client_encoding" })
}

// admit returns 0A000 if a statement uses a distributed table without shardLocalSetting, or for a policy, or for a view or
// function of a role whose privileges the client lacks.
func (v partialView) admit(cat *catalog.Catalog, permissions []*binder.Permission) error {
	client := cat.RoleOID(cmp.Or(v.routines.invoker, v.info.User()))
	foreign := func(owner types.OID) bool { return owner != 0 && !cat.Acts(client, owner) }
	inFunction := false
	if v.routines.running() {
		for f := range v.routines.interpreter.Functions {
			inFunction = inFunction || foreign(f.Owner)
		}
	}
	guarded := slices.ContainsFunc(permissions, func(p *binder.Permission) bool {
		return p.Secured() || p.Rel.Kind == catalog.KindView && !p.Rel.Virtual && foreign(p.Rel.Owner)
	})
	for _, p := range permissions {
		distributed := p.Rel.Kind == catalog.KindTable && !p.Rel.Local() && p.Rel.Placement.Strategy != catalog.Reference
		if local, _ := v.info.Setting(shardLocalSetting); distributed && local != "on" {
			return types.Errorf("0A000", "table %q is distributed, and this node holds one shard of several", p.Rel.Name).
				WithHint("Connect to a router. SET %s = on uses only the rows of this shard.", shardLocalSetting)
		}
		if distributed && (inFunction || guarded && p.Indirect) {
			return types.Errorf("0A000", "a policy, or another role's view or function, cannot use table %q on one shard of several", p.Rel.Name).
				WithHint("Connect to a router.")
		}
	}
	return nil
}
