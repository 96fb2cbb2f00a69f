package session

import (
	"cmp"
	"context"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// Trunk runs definitions in the region that owns the schema.
type Trunk interface {
	// AwaitJoin waits while the first database is about to be replaced by a copy of the trunk's.
	AwaitJoin(ctx context.Context) error
	// Define returns once the trunk has committed a statement and this region has applied it.
	Define(ctx context.Context, statement, role string, searchPath []string, settings map[string]string) error
	// Repeat runs a statement that Define has run also in this region, for the access rules that only it has.
	Repeat(ctx context.Context, statement, role string, searchPath []string, settings map[string]string) error
}

// forwardToTrunk runs a definition in the trunk, if the session's database is another region. forwarded says that
// nothing is left to do here.
func forwardToTrunk(ctx context.Context, s *Session, stmt sql.Statement) (forwarded bool, err error) {
	here := func() bool {
		region := s.catalog().Database().Region
		return region == nil || region.Trunk
	}
	if s.inner() || s.info.appliesRegion() || s.info.DatabaseOID != catalog.DatabaseOID {
		return false, nil
	}
	if !ddl.SharedByRegions(stmt, s.catalog().Database().Name) {
		return false, nil
	}
	if alter, ok := stmt.(*sql.AlterRole); ok && namesFirstSuperuser(s, alter.Name) {
		return false, nil // each region has its own
	}
	temporary, onlyTemporary := usesTemporary(s, stmt)
	if onlyTemporary {
		return false, nil
	}
	if trunk := s.host.options.Trunk; trunk != nil && s.catalog().Database().Region == nil {
		if err := trunk.AwaitJoin(ctx); err != nil {
			return false, err
		}
	}
	if here() {
		return false, nil
	}
	if r, lags := s.engine.(Renewer); lags { // another router may have promoted the region
		if _, err := r.Renew(ctx, s.info); err != nil || here() {
			return false, err
		}
	}
	const hint = "Connect to the trunk, which helios.regions names."
	switch {
	case s.host.options.Trunk == nil || s.info.own:
		return true, types.Errorf("55000", "only the trunk region can change the schema").WithHint(hint)
	case temporary:
		return true, types.Errorf("0A000", "%s can use a temporary table only in the trunk region", commandOf(stmt)).WithHint(hint)
	case s.outsideBlock("") != nil || s.routines.running():
		return true, types.Errorf("0A000", "%s inside a transaction block, or together with temporary objects, is supported only in the trunk region", commandOf(stmt)).WithHint(hint)
	}
	if err := s.mayWrite(commandOf(stmt)); err != nil {
		return true, err
	}
	if alter, ok := stmt.(*sql.AlterSettings); ok {
		stmt = withSplitPath(alter)
	}
	settings := ReplaySettings(s.info, s.inputContext())
	for _, name := range []string{"check_function_bodies", "lock_timeout"} {
		settings[name], _ = s.info.Setting(name)
	}
	trunk, before, text := s.host.options.Trunk, s.catalog().Version(), sql.Print(ddl.Effective(stmt))
	err = trunk.Define(ctx, text, s.info.User(), s.info.SearchPath(), settings)
	if err == nil && alsoRunsHere(stmt, s.catalog().Version() != before) {
		err = trunk.Repeat(ctx, text, s.info.User(), s.info.SearchPath(), settings)
	}
	return true, err
}

// alsoRunsHere reports whether a region must repeat a statement that the trunk has run. The trunk's log has only what
// changes the trunk's database privileges and settings, and a region may have others from release 0.6.0. changed says
// that the log has changed the region's catalog meanwhile.
func alsoRunsHere(stmt sql.Statement, changed bool) bool {
	switch x := stmt.(type) {
	case *sql.AlterSettings:
		return !changed || x.Set.Reset || len(x.Set.Values) == 0
	case *sql.Grant:
		return x.Kind == "database" && (!changed || x.Revoke)
	}
	return !changed && sql.DatabaseOf(stmt) != nil
}

// withSplitPath undoes the joining of a search path by Session.checkedSettings, which the trunk repeats.
func withSplitPath(alter *sql.AlterSettings) *sql.AlterSettings {
	if alter.Set.Name != "search_path" || len(alter.Set.Values) != 1 {
		return alter
	}
	names := catalog.Setting{Value: alter.Set.Values[0].(*sql.Literal).Text}.Names()
	if names == nil {
		names = []string{""}
	}
	split := &sql.AlterSettings{Role: alter.Role, Database: alter.Database, Set: &sql.Set{Name: alter.Set.Name}}
	for _, name := range names {
		split.Set.Values = append(split.Set.Values, &sql.Literal{Kind: 's', Text: name, At: -1})
	}
	return split
}

// appliesRegion reports whether the session is the one that applies the changes of other regions.
func (i *Info) appliesRegion() bool {
	if !i.own {
		return false
	}
	name, _ := i.Setting("application_name")
	return name == RegionApplierName
}

// usesTemporary reports whether a statement names temporary tables, and whether it names no others. The
// trunk would take such a name for a permanent table. Session.tempDDL handles the statements not listed.
func usesTemporary(s *Session, stmt sql.Statement) (some, only bool) {
	switch x := stmt.(type) {
	case *sql.Truncate:
		own, rest := s.temp.splitNames(x)
		return own != nil, rest == nil
	case *sql.CreateTable:
		return x.Query != nil && s.temp.isReadBy(x.Query), false
	case *sql.Refresh:
		return s.temp.has(x.Name), false
	}
	return false, false
}

func namesFirstSuperuser(s *Session, role string) bool {
	special := map[string]string{"current_user": s.info.User(), "current_role": s.info.User(), "session_user": s.info.SessionUser()}
	return s.catalog().RoleOID(cmp.Or(special[role], role)) == catalog.SuperuserOID
}

// ConstantSettings returns the settings on which the meaning of a definition's constants depends.
func ConstantSettings(info *Info) map[string]string {
	settings := map[string]string{}
	for _, name := range []string{"TimeZone", "DateStyle", "IntervalStyle"} {
		settings[name], _ = info.Setting(name)
	}
	return settings
}
