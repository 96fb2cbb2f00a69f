package node

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/postgres"
)

const subscriptionState = "SELECT state FROM helios.subscriptions"

// TestSubscriptionSurvivesFaults follows PostgreSQL's transfers through a failover, a restart of the
// router and a reshard. The table without a key would show a lost or repeated transaction.
func TestSubscriptionSurvivesFaults(t *testing.T) {
	t.Parallel()
	pg, p := startPostgres(t), newPair(t)
	p.start("s1a", first)
	p.start("s1b")
	p.startShard(2)
	conn := p.route()
	p.published("s1a", "s1b")
	const tables = "CREATE TABLE bank (id int PRIMARY KEY, n int); CREATE TABLE log (n int)"
	mustExec(t, conn, tables)
	mustExec(t, pg, tables+`; INSERT INTO bank SELECT g, 0 FROM generate_series(1, 8) g; CREATE PUBLICATION pub FOR ALL TABLES`)
	writer := exec.CommandContext(t.Context(), postgres.Bin+"/pgbench", "-n", "-R50", "-T600", "-f-", pg.Config().ConnString())
	writer.Stdin = strings.NewReader("WITH u AS (UPDATE bank SET n = n + CASE id WHEN 1 THEN -7 ELSE 1 END) INSERT INTO log VALUES (1)")
	if err := writer.Start(); err != nil {
		t.Fatal(err)
	}
	mustExec(t, conn, "CREATE SUBSCRIPTION sub CONNECTION '"+pg.Config().ConnString()+"' PUBLICATION pub")
	awaitText(t, conn, "SELECT count(*) FROM pg_subscription_rel WHERE srsubstate = 'r'", "2")
	catchUp := func() {
		t.Helper()
		want := textOf(t, pg, "SELECT count(*) FROM log")
		eventually(t, "the subscription", func() error {
			wantText(t, conn, "SELECT sum(n) = 0 AND max(n) = (SELECT count(*) FROM log) FROM bank", "true")
			if textOf(t, conn, "SELECT count(*) >= "+want+" FROM log") != "true" {
				return fmt.Errorf("it is behind: %s", textOf(t, conn, "SELECT s FROM helios.subscriptions s"))
			}
			return nil
		})
	}
	p.kill("s1a")
	p.expireLease("s1b")
	awaitText(t, conn, "SELECT primary_node FROM helios.shards WHERE shard = 1", "s1b")
	catchUp()
	p.front.stop()
	conn = p.route()
	p.startShard(3)
	mustExec(t, conn, "CALL helios.reshard(3)")
	catchUp()
	awaitText(t, conn, "SELECT state FROM helios.reshard_jobs", "done")
	_, _ = writer.Process.Kill(), writer.Wait() // which reports the kill
	awaitText(t, pg, "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pgbench'", "0")
	catchUp()
	wantText(t, conn, "SELECT count(*) FROM log", textOf(t, pg, "SELECT count(*) FROM log"))
	mustExec(t, conn, "DROP SUBSCRIPTION sub")
	wantText(t, pg, "SELECT count(*) FROM pg_replication_slots", "0")
}

// TestSubscriptionStatements has a primary without a router follow a standalone server.
func TestSubscriptionStatements(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	from := p.alone()
	to := p.start("s1a", first, func(o *memberOptions) { o.alone = true }).sqlAddr
	source, conn := p.connect(from), p.connect(to)
	mustExec(t, source, `CREATE TABLE t (id int PRIMARY KEY, x text, hidden text); CREATE TABLE u (id int PRIMARY KEY);
		INSERT INTO t VALUES (1, 'a', 'h'), (-1, 'b', 'h'); INSERT INTO u VALUES (1);
		CREATE PUBLICATION "p'1" FOR TABLE t (id, x) WHERE (id > 0); CREATE PUBLICATION p2 FOR TABLE u`)
	create := "CREATE SUBSCRIPTION sub CONNECTION $$" + conninfo(from) + `$$ PUBLICATION "p'1"`
	mustExec(t, conn, "CREATE ROLE plain")
	wantCode(t, conn, create, "42P01")
	wantCode(t, conn, "SELECT 1; "+create, "25001")
	wantCode(t, conn, "SET LOCAL ROLE plain; "+create, "42501")
	wantCode(t, conn, strings.Replace(create, testPassword, "wrong", 1), "08006")
	wantCode(t, conn, create+" WITH (two_phase)", "0A000")
	mustExec(t, conn, "CREATE TABLE t (own int DEFAULT 7, x text, id bigint PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)")
	mustExec(t, conn, create+" WITH (disable_on_error)")

	other := p.connect(to)
	mustExec(t, other, "SELECT helios.create_pin('backup')")
	for _, view := range []string{"pg_subscription", "pg_stat_activity", "(SELECT encode(value, 'escape') FROM helios.pin_catalog('backup'))"} {
		if text := textOf(t, other, "SELECT string_agg(v::text, '') FROM "+view+" v"); text == "" || strings.Contains(text, testPassword) {
			t.Errorf("%s shows %s", view, text)
		}
	}
	const rows = "SELECT string_agg(t::text, ' ' ORDER BY id) FROM t"
	awaitText(t, conn, subscriptionState, "streaming")
	wantText(t, conn, rows, "(7,a,1)")

	mustExec(t, conn, "INSERT INTO t VALUES (0, 'own', 2)")
	mustExec(t, source, "INSERT INTO t VALUES (2, 'clash')")
	mustExec(t, source, "UPDATE t SET x = 'c' WHERE id < 2")
	awaitText(t, conn, subscriptionState, "disabled")
	wantText(t, conn, "SELECT apply_error_count > 0 AND pid IS NULL FROM pg_stat_subscription_stats NATURAL JOIN pg_stat_subscription", "true")
	lsn := regexp.MustCompile(`\w+/\w+`).FindString(textOf(t, conn, "SELECT last_error FROM helios.subscriptions"))
	mustExec(t, conn, "ALTER SUBSCRIPTION sub SKIP (lsn = '"+lsn+"'); ALTER SUBSCRIPTION sub ENABLE; ALTER SUBSCRIPTION sub RENAME TO s")
	awaitText(t, conn, rows, "(7,c,1) (0,own,2)")

	mustExec(t, conn, "ALTER SUBSCRIPTION s SET PUBLICATION p2")
	mustExec(t, source, "DELETE FROM t; INSERT INTO u VALUES (2)")
	awaitText(t, conn, "SELECT count(*) FROM u", "2")
	wantText(t, conn, rows, "(7,c,1) (0,own,2)")
	wantText(t, conn, "SELECT string_agg(srrelid::regclass::text, '') FROM pg_subscription_rel", "u")
	mustExec(t, conn, "DROP SUBSCRIPTION s")
	wantText(t, source, "SELECT count(*) FROM pg_replication_slots", "0")
	wantText(t, conn, "SELECT count(*) FROM pg_namespace WHERE nspname = 'helios_replication'", "0")
}

// TestSubscriptionDefinitions compares SQLSTATEs and pg_subscription with PostgreSQL's.
func TestSubscriptionDefinitions(t *testing.T) {
	t.Parallel()
	postgres.Need15(t, postgres.Bin+"/postgres")
	pg, p := startPostgres(t), newPair(t)
	p.sharded(2)
	conn := p.connect(p.front.addr)
	const shown = `SELECT string_agg((subname, subenabled, subbinary, substream, subtwophasestate, subdisableonerr, subconninfo, subslotname,
		subsynccommit, subpublications, subskiplsn, obj_description(oid, 'pg_subscription'))::text, ' ') FROM pg_subscription`
	expand := strings.NewReplacer("create", fmt.Sprintf("CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port=%d' PUBLICATION", pg.Config().Port), "alter", "ALTER SUBSCRIPTION s")
	for _, text := range []string{
		"alter DISABLE", "DROP SUBSCRIPTION s", "DROP SUBSCRIPTION IF EXISTS s", "CREATE SUBSCRIPTION s CONNECTION 'nonsense' PUBLICATION p",
		"create p, p WITH (connect = false)", "create p WITH (connect = false, enabled)", "create p WITH (slot_name = NONE)", "create p WITH (nope)",
		"create p WITH (connect = false, binary, binary)", "create p WITH (connect = 7)", `create p, "Q" WITH (connect = false, binary)`,
		"create p WITH (connect = false)", "alter SET (streaming, disable_on_error, synchronous_commit = local)", "alter SET (synchronous_commit = x)",
		"alter SET (slot_name = 'A')", "alter SET (enabled)", "alter REFRESH PUBLICATION", "alter ADD PUBLICATION p WITH (refresh = false)",
		"alter ADD PUBLICATION r WITH (refresh = false)", "alter DROP PUBLICATION x WITH (refresh = false)", "alter SET PUBLICATION a WITH (refresh = false)",
		"alter DROP PUBLICATION a WITH (refresh = false)", "alter SKIP (lsn = '1/2')", "alter SKIP (lsn = 'x')", "alter SKIP (lsn = NONE)",
		"alter SET (slot_name = NONE)", "alter ENABLE", "alter CONNECTION 'dbname=d'", "COMMENT ON SUBSCRIPTION s IS 'c'",
		"CREATE ROLE r", "alter OWNER TO r", "ALTER ROLE r SUPERUSER", "alter OWNER TO r", "DROP ROLE r", "REASSIGN OWNED BY r TO CURRENT_USER",
		"DROP ROLE r", "alter RENAME TO t", "DROP SUBSCRIPTION t",
	} {
		text = expand.Replace(text)
		_, err := pg.Exec(t.Context(), text)
		wantCode(t, conn, text, codeOf(err))
		wantText(t, conn, shown, textOf(t, pg, shown))
	}
}

// TestSubscriptionBinaryAndStreaming interleaves transactions that PostgreSQL sends before they
// end. One rolls back, and another undoes savepoints and outlasts a lost connection.
func TestSubscriptionBinaryAndStreaming(t *testing.T) {
	t.Parallel()
	pg, p := startPostgres(t, "logical_decoding_work_mem=64kB", "log_replication_commands=on"), newPair(t)
	conn := p.connect(p.alone())
	long, err := pgx.ConnectConfig(t.Context(), pg.Config())
	if err != nil {
		t.Fatal(err)
	}
	const tables = kindsTable + "; CREATE TABLE log (step int, filler text)"
	mustExec(t, conn, tables)
	mustExec(t, pg, tables+"; CREATE PUBLICATION pub FOR ALL TABLES")
	mustExec(t, conn, "CREATE SUBSCRIPTION sub CONNECTION '"+pg.Config().ConnString()+"' PUBLICATION pub WITH (binary, streaming, copy_data = false)")
	write := func(step int) string {
		return fmt.Sprintf("; INSERT INTO log SELECT %d, repeat('x', 999) FROM generate_series(1, 400); ", step)
	}
	catchUp := func() { // with a commit, after which PostgreSQL has sent all that came before
		t.Helper()
		mustExec(t, pg, "INSERT INTO log VALUES (0)")
		const steps = "SELECT string_agg(s::text, ' ' ORDER BY step) FROM (SELECT step, count(*) FROM log GROUP BY 1) s"
		awaitText(t, conn, steps, textOf(t, pg, steps))
		wantText(t, conn, kindsShown, textOf(t, pg, kindsShown))
	}
	mustExec(t, pg, kindsRows)
	mustExec(t, long, "BEGIN"+write(1))
	catchUp()
	mustExec(t, pg, "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots")
	mustExec(t, long, "SAVEPOINT a; SAVEPOINT b"+write(2)+"RELEASE b; DELETE FROM kinds"+write(3))
	mustExec(t, pg, "BEGIN"+write(4)+"COMMIT")
	catchUp()
	mustExec(t, long, "ROLLBACK TO a; "+kindsChanges+write(5)+"COMMIT; BEGIN"+write(6))
	catchUp()
	mustExec(t, long, "ROLLBACK")
	catchUp()
	awaitText(t, pg, "SELECT stream_txns > 0 AND pg_read_file('../log') LIKE '%binary ''true''%' FROM pg_stat_replication_slots", "true")
}
