//go:build e2e

package e2e

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/postgres"
)

// pgbenchLoad runs pgbench's own transactions and writes of documents, until stop is called.
func pgbenchLoad(t *testing.T, url string) (stop func()) {
	cmd := exec.CommandContext(t.Context(), postgres.Bin+"/pgbench", "-n", "-c2", "-R60", "-T600", "-b", "tpcb-like@4", "-f", "-@1", url)
	cmd.Stdin = strings.NewReader(`\set id random(1, 20)
		UPDATE docs SET reads = reads + 1 WHERE id = :id; INSERT INTO docs (e) SELECT e FROM docs WHERE id = :id;`)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return func() {
		_ = cmd.Process.Kill() // Wait shows if it had ended by itself
		if err := cmd.Wait(); cmd.ProcessState.Exited() {
			t.Errorf("pgbench ended early: %v", err)
		}
	}
}

// loadSource fills PostgreSQL with a small pgbench schema and embeddings that are stored out of
// line. They are vectors if the server has pgvector, and else arrays.
func loadSource(t *testing.T, url string) *pgx.Conn {
	if out, err := exec.CommandContext(t.Context(), postgres.Bin+"/pgbench", "-i", "-Itpf", url).CombinedOutput(); err != nil {
		t.Fatalf("pgbench: %v\n%s", err, out)
	}
	pg := connect(t, url)
	mustExec(t, pg, `INSERT INTO pgbench_branches VALUES (1, 0); INSERT INTO pgbench_tellers SELECT g, 1, 0 FROM generate_series(1, 10) g;
		INSERT INTO pgbench_accounts SELECT g, 1, 0, '' FROM generate_series(1, 100000, 20) g;
		ALTER TABLE pgbench_history DROP CONSTRAINT pgbench_history_aid_fkey;
		CREATE TABLE docs (id bigserial PRIMARY KEY, reads int DEFAULT 0, edits int DEFAULT 0, e real[]);
		INSERT INTO docs (e) SELECT array_agg(sin(i * d)) FROM generate_series(1, 20) i, generate_series(1, 768) d GROUP BY i;
		CREATE FUNCTION count_edit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.edits := NEW.edits + 1; RETURN NEW; END';
		CREATE TRIGGER edits BEFORE UPDATE ON docs FOR EACH ROW EXECUTE FUNCTION count_edit();
		CREATE MATERIALIZED VIEW tellers AS SELECT count(*) FROM pgbench_tellers;
		CREATE ROLE app LOGIN PASSWORD 'of the app'; ALTER TABLE docs OWNER TO app; GRANT SELECT ON tellers TO app`)
	if value[bool](t, pg, "SELECT count(*) > 0 FROM pg_available_extensions WHERE name = 'vector'") {
		t.Log("with pgvector")
		mustExec(t, pg, "CREATE EXTENSION vector; ALTER TABLE docs ALTER e TYPE vector(768); CREATE INDEX ON docs USING hnsw (e vector_cosine_ops)")
	}
	return pg
}

func sameTables(t *testing.T, a, b string, tables ...string) {
	t.Helper()
	var script string
	for _, table := range tables {
		script += "COPY (SELECT * FROM " + table + " r ORDER BY r::text) TO STDOUT;\n"
	}
	if got, want := psql(t, b, script), psql(t, a, script); got != want || strings.Contains(got, "ERROR") {
		t.Errorf("the rows differ: %.300s", firstDifference(got, want))
	}
}

// migrateSteps returns a function that runs a step of helios migrate, and checks and returns its output.
func migrateSteps(t *testing.T, from, to string) func(line string, wantCode int, want ...string) string {
	return func(line string, wantCode int, want ...string) string {
		t.Helper()
		out, errs, code := command(t, append(strings.Fields("migrate "+line), "--from", from, "--url", to)...)
		for _, text := range want {
			if code != wantCode || !strings.Contains(out+errs, text) {
				t.Fatalf("migrate %s: exit code %d, want %d and %q:\n%s%s", line, code, wantCode, text, out, errs)
			}
		}
		return out + errs
	}
}

// TestMigrationWithSchemaChanges follows the hints of each refusal, on the way in and on the way back.
func TestMigrationWithSchemaChanges(t *testing.T) {
	t.Parallel()
	from, c := postgres.Start(t, "log_statement=all", "log_min_duration_statement=0", "log_transaction_sample_rate=1"), start(t, "HELIOS_SHARDS=1")
	pg, conn, step := connect(t, from), connect(t, c.url), migrateSteps(t, from, c.url)
	follow := func(line, want string, side *pgx.Conn) {
		t.Helper()
		_, hint, _ := strings.Cut(step(line, 1, want), "run there: ")
		mustExec(t, side, hint)
	}
	awaitStatus := func(want string) {
		t.Helper()
		eventually(t, time.Minute, want, func() (bool, string) { out := step("status", 0); return strings.Contains(out, want), out })
	}
	mustExec(t, pg, `CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1);
		CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN code AS varchar(3) NOT NULL;
		CREATE TABLE kinds (id serial PRIMARY KEY, a citext, b mood[], c code, d numeric(5), e timestamptz(3), f char(2)[][], g interval day to second(1), h bit(3))`)
	step("start", 0, "streaming")
	mustExec(t, pg, "ALTER TABLE t ADD z int NOT NULL DEFAULT 7; INSERT INTO t VALUES (2, 2)")
	const hint = "ALTER TABLE public.t ADD COLUMN z integer DEFAULT 7 NOT NULL"
	awaitStatus(hint)
	step("verify", 1, hint)
	step("cutover", 1, hint)
	mustExec(t, conn, "ALTER TABLE t ADD z bigint DEFAULT 8")
	follow("cutover", "has type bigint", conn)
	follow("cutover", "allows NULL", conn)
	step("cutover", 1, "row (1) of public.t is changed in Helios")
	mustExec(t, pg, `UPDATE t SET z = z; ALTER TABLE t ADD seen timestamptz DEFAULT now(), ADD tags text[] NOT NULL DEFAULT '{it''s,b}';
		ALTER TABLE t ALTER tags DROP DEFAULT`)
	follow("cutover", "SET DEFAULT now()", conn)
	follow("cutover", "DROP DEFAULT", conn)
	mustExec(t, pg, "ALTER TABLE t ADD twice int GENERATED ALWAYS AS (2 * v) STORED")
	follow("cutover", "STORED", conn)
	step("cutover --reverse-url "+inDatabase(c.url, "absent"), 1, "PostgreSQL cannot subscribe")
	if out := step("cutover --reverse", 0, "Helios has every commit"); strings.Contains(out, "kinds") {
		t.Errorf("cutover compared an unaltered table:\n%s", out)
	}
	if log := value[string](t, pg, "SELECT pg_read_file('../log')"); strings.Contains(log, "CREATE SUBSCRIPTION") {
		t.Error("PostgreSQL has logged the statement with the password")
	}
	step("verify", 1, "reversed")

	mustExec(t, pg, "ALTER TABLE t ADD CONSTRAINT small CHECK (v < 9)")
	mustExec(t, conn, "UPDATE t SET v = 9")
	awaitStatus("see PostgreSQL's log")
	step("rollback", 1, "no rollback, because PostgreSQL's apply worker", "pg_stat_subscription_stats")
	mustExec(t, pg, "ALTER TABLE t DROP CONSTRAINT small")
	eventually(t, time.Minute, "the update", func() (bool, string) { return value[int](t, pg, "SELECT min(v) FROM t") == 9, "" })
	mustExec(t, conn, "ALTER TABLE t ADD y int NOT NULL DEFAULT 3; CREATE TABLE late (id int)")
	follow("rollback", "ADD COLUMN y integer DEFAULT 3 NOT NULL", pg)
	step("rollback", 0, "table public.late of Helios", "comparing the rows of public.t", "PostgreSQL has every commit")
}

// TestMigration moves a database in under load and back, and then kills a pipeline from it (S36).
func TestMigration(t *testing.T) {
	t.Parallel()
	from, c := postgres.Start(t), start(t, "HELIOS_SHARDS=2")
	pg, conn := loadSource(t, from), connect(t, c.url)
	step := migrateSteps(t, from, c.url)
	mustExec(t, pg, "CREATE TABLE shapes (id int PRIMARY KEY, p money); CREATE RULE quiet AS ON DELETE TO docs DO ALSO NOTHING")
	step("check", 3, "money", "CREATE RULE", "ALTER TABLE public.pgbench_history REPLICA IDENTITY FULL")
	step("start --skip-unsupported", 3, "nothing was changed")
	step("status", 1, "no migration")
	if value[bool](t, conn, "SELECT to_regclass('docs') IS NOT NULL OR to_regrole('app') IS NOT NULL") || value[int](t, pg, "SELECT count(*) FROM pg_publication") > 0 {
		t.Error("a refused migration has changed something")
	}
	mustExec(t, pg, "DROP TABLE shapes; ALTER TABLE pgbench_history REPLICA IDENTITY FULL")

	stop := pgbenchLoad(t, from)
	step("start --skip-unsupported --no-wait", 0, "skipped: CREATE RULE")
	step("start", 0, "streaming: 5 of 5 tables")
	step("verify", 0, "all 5 tables are equal")
	mustExec(t, conn, "INSERT INTO pgbench_tellers VALUES (77, 1, 0)")
	step("verify", 3, "difference\npublic.pgbench_tellers  (77)  extra\nhelios:")
	mustExec(t, conn, "DELETE FROM pgbench_tellers WHERE tid = 77")
	mustExec(t, pg, "CREATE TABLE late (id int)")
	step("cutover", 1, "public.late is newer than the migration")
	mustExec(t, pg, "DROP TABLE late")
	stop()
	mustExec(t, pg, "BEGIN; INSERT INTO docs (reads) VALUES (-1)")
	step("cutover --timeout 2500ms", 1, "the writers have not stopped")
	mustExec(t, pg, "COMMIT")
	step("cutover --reverse-url "+inDatabase(c.url, "absent"), 1, "PostgreSQL cannot subscribe")
	step("cutover --reverse", 0, "Helios has every commit")
	tables := []string{"docs", "pgbench_accounts", "pgbench_branches", "pgbench_tellers", "pgbench_history", "tellers"}
	sameTables(t, from, c.url, tables...)

	const write = "INSERT INTO docs (reads) SELECT count FROM tellers; UPDATE docs SET reads = 0 WHERE id = 1"
	mustExec(t, connect(t, "postgres://app:of%20the%20app"+c.url[strings.LastIndex(c.url, "@"):]), write)
	step("status", 0, "reversed")
	step("rollback", 0, "PostgreSQL has every commit")
	sameTables(t, from, c.url, tables...)
	mustExec(t, pg, write)
	killPipeline(t, from, c.url)
	for _, side := range []*pgx.Conn{pg, conn} {
		if value[bool](t, side, "SELECT EXISTS (SELECT FROM pg_publication) OR EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical')") {
			t.Error("a slot or a publication remains")
		}
	}
}

// killPipeline kills helios pipeline run under load. pgbench_history has no key, so it would show
// a transaction that is applied twice.
func killPipeline(t *testing.T, from, to string) {
	pg, conn, stop := connect(t, from), connect(t, to), pgbenchLoad(t, from)
	const count = "SELECT count(*) FROM pgbench_history"
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGKILL, syscall.SIGINT} {
		cmd := exec.CommandContext(t.Context(), helios, "pipeline", "run", "--source", from, "--destination", to, "--overwrite", "--include", "docs,pgbench_history")
		if cmd.Stderr = t.Output(); cmd.Start() != nil {
			t.Fatal("the pipeline did not start")
		}
		if signal == syscall.SIGINT {
			stop()
			eventually(t, time.Minute, "the end of the load", func() (bool, string) {
				return value[int](t, pg, "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pgbench'") == 0, ""
			})
			mustExec(t, pg, "INSERT INTO pgbench_history (delta) SELECT generate_series(1, 20)")
		}
		want := value[int](t, pg, count)
		if signal == syscall.SIGKILL {
			want += 20
		}
		eventually(t, time.Minute, "the pipeline", func() (bool, string) { return value[int](t, conn, count) >= want, "" })
		_ = cmd.Process.Signal(signal) // Wait shows if it had ended by itself
		if err := cmd.Wait(); (err == nil) != (signal == syscall.SIGINT) {
			t.Errorf("after %v the pipeline ended with %v", signal, err)
		}
	}
	sameTables(t, from, to, "docs", "pgbench_history")
	mustRun(t, "pipeline", "drop", "--source", from, "--url", to)
}
