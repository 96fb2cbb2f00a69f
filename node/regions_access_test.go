package node

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
)

const storedSettingsQuery = "SELECT string_agg(item, ' ' ORDER BY item) FROM pg_db_role_setting, unnest(setconfig) item"

// TestRegionsStoreSettingsUnchecked: no stored setting blocks the log or a join.
func TestRegionsStoreSettingsUnchecked(t *testing.T) {
	t.Parallel()
	g := newRegions(t, false)
	a, b := g.start("a", 0, 0), g.start("b", 0, 0)
	g.settle()
	mustExec(t, a.conn, `CREATE ROLE me; CREATE ROLE gone; CREATE SCHEMA s; SET search_path = s;
		CREATE TEXT SEARCH CONFIGURATION mine (COPY = english)`)
	define(t, a.conn, "ALTER ROLE me SET default_text_search_config = 'mine'", "ALTER ROLE me SET role = gone", "DROP ROLE gone")
	mustExec(t, b.conn, `ALTER ROLE me SET "a..b" = 1`)
	g.start("c", 1, 0)
	g.settle()
	for _, r := range g.all {
		wantText(t, r.conn, storedSettingsQuery, "a..b=1 default_text_search_config=mine role=gone")
		for _, name := range []string{`"current_user"`, `"current_role"`, `"session_user"`} {
			wantCode(t, r.conn, "CREATE ROLE "+name, "42939")
			wantCode(t, r.conn, "ALTER ROLE me RENAME TO "+name, "42939")
		}
	}
}

// TestRegionChangesItsOwnRules: a statement has its effect on rules that only its region has.
func TestRegionChangesItsOwnRules(t *testing.T) {
	t.Parallel()
	g := newRegions(t, false)
	a, b := g.start("a", 0, 0), g.start("b", 0, 0)
	g.settle()
	mustExec(t, b.conn, "CREATE ROLE me")
	local, err := b.changes.branches.Host.OpenLocal(t.Context(), catalog.DatabaseOID, "", session.RegionApplierName)
	check(t, err)
	defer local.Close()
	check(t, local.Exec(t.Context(), "GRANT CREATE ON DATABASE heliosdb TO me; ALTER ROLE me SET app.own = 1"))
	const creates = "SELECT has_database_privilege('me', 'heliosdb', 'create')"
	wantText(t, b.conn, creates, "true")
	define(t, b.conn, "ALTER ROLE me SET app.shared = 1", "REVOKE CREATE ON DATABASE heliosdb FROM me", "ALTER ROLE me RESET app.own")
	for _, r := range []*testRegion{a, b} {
		wantText(t, r.conn, creates, "false")
		wantText(t, r.conn, storedSettingsQuery, "app.shared=1")
	}
}

// TestRegionsFollowRenamedRules: rules reach all regions although their role has got another name.
func TestRegionsFollowRenamedRules(t *testing.T) {
	t.Parallel()
	g := newRegions(t, false)
	a, b := g.start("a", 0, 0), g.start("b", 0, 0)
	g.settle()
	define(t, a.conn, "CREATE ROLE me", "GRANT CREATE ON DATABASE heliosdb TO me", "ALTER ROLE me SET app.old = 1")
	g.settle()
	mustExec(t, a.conn, "ALTER ROLE me RENAME TO you; REVOKE CREATE ON DATABASE heliosdb FROM you; ALTER ROLE you RESET app.old")
	mustExec(t, a.conn, "ALTER ROLE you SET app.kept = 1")
	g.settle()
	wantText(t, b.conn, "SELECT has_database_privilege('you', 'heliosdb', 'create')", "false")
	wantText(t, b.conn, storedSettingsQuery, "app.kept=1")
}

// TestRegionsAgreeOnRacingRules: a statement that a region repeats for its own rules hides no later change of another.
func TestRegionsAgreeOnRacingRules(t *testing.T) {
	t.Parallel()
	g := newRegions(t, false)
	a, b := g.start("a", 0, 0), g.start("b", 0, 0)
	g.settle()
	mustExec(t, a.conn, "CREATE ROLE me")
	blocker, err := b.changes.branches.Host.OpenLocal(t.Context(), catalog.DatabaseOID, "", session.RegionApplierName)
	check(t, err)
	defer blocker.Close()
	for _, c := range []struct{ give, take, query string }{
		{
			"GRANT CREATE ON DATABASE heliosdb TO me", "REVOKE CREATE ON DATABASE heliosdb FROM me",
			"SELECT has_database_privilege('me', 'heliosdb', 'create')",
		},
		{"ALTER ROLE me SET app.x = 1", "ALTER ROLE me RESET app.x", "SELECT count(*) > 0 FROM pg_db_role_setting"},
	} {
		mustExec(t, a.conn, c.give)
		g.settle()
		check(t, blocker.Exec(t.Context(), "BEGIN; CREATE ROLE blocks_definitions")) // so that b applies both changes at once
		taken := make(chan error, 1)
		go func() {
			_, err := b.conn.Exec(t.Context(), c.take)
			taken <- err
		}()
		awaitText(t, a.conn, c.query, "false")
		mustExec(t, a.conn, c.give)
		check(t, blocker.Exec(t.Context(), "ROLLBACK"), <-taken)
		g.settle()
		wantText(t, b.conn, c.query, textOf(t, a.conn, c.query))
	}
}
