//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/heliosdb/helios/backup"
)

// forgetDroppedTypes restarts the cluster, because a process knows every type that it has ever read in a catalog. More DDL
// first moves the dropped ones out of the catalogs that a start reads.
func (c *cluster) forgetDroppedTypes() {
	var later strings.Builder
	for i := range 50 {
		fmt.Fprintf(&later, "CREATE TABLE later%d ();\n", i)
	}
	psql(c.t, c.url, later.String()+"CHECKPOINT", "-v", "ON_ERROR_STOP=1")
	c.script("down", c.dir)
	c.script("up", c.dir)
	c.awaitStandbys()
}

// TestValuesOfDroppedTypes works on rows whose dropped columns still have values of dropped types.
func TestValuesOfDroppedTypes(t *testing.T) {
	t.Parallel()
	c := start(t, "HELIOS_SHARDS=2")
	run := func(text string) string { return psql(t, c.url, text, "-qAt", "-v", "ON_ERROR_STOP=1") }
	a := startArchiver(t, c.url, c.repository())
	run(`CREATE TYPE mood AS ENUM ('low'); CREATE TYPE pair AS (m mood, n int); CREATE TYPE span AS RANGE (subtype = float8);
		CREATE TABLE kept (id int PRIMARY KEY, m mood, ms mood[], p pair, ps pair[], s span, n int, v vector(300));
		INSERT INTO kept SELECT i, 'low', '{low}', '(low,1)', '{"(low,1)"}', '[1,2]', i, array_fill(i, '{300}')::vector FROM generate_series(1, 200) i;
		CREATE TABLE restored (LIKE kept INCLUDING ALL); INSERT INTO restored TABLE kept; ANALYZE;
		CREATE TABLE early (LIKE kept INCLUDING ALL); INSERT INTO early TABLE kept; ALTER TABLE early DROP m, DROP p`)
	a.await(backup.PointAt(time.Now()))
	a.end(syscall.SIGTERM)
	run("ALTER TABLE restored ALTER m TYPE text, ALTER p TYPE text")
	run("CALL helios.create_branch('later')")
	psql(t, inDatabase(c.url, "later"), "DROP TYPE pair, mood CASCADE", "-v", "ON_ERROR_STOP=1")
	run("DROP TYPE pair, span CASCADE; DROP TYPE mood CASCADE")
	c.forgetDroppedTypes()

	c.follow(restoreShard, 1, 0)
	c.follow(restoreShard, 2, 0)
	mustRun(t, "check", "--url", c.url)
	got := run(`SET client_min_messages = warning;
		UPDATE kept SET n = n + 1 WHERE id = 1; UPDATE kept SET n = n + 1 WHERE id <= 10; UPDATE kept SET id = -id WHERE id BETWEEN 11 AND 20;
		DELETE FROM kept WHERE id = 21; DELETE FROM kept WHERE id BETWEEN 22 AND 30;
		INSERT INTO kept (id) VALUES (31) ON CONFLICT (id) DO UPDATE SET n = kept.n + 100;
		CREATE INDEX ON kept (n); CREATE INDEX ON kept ((n + 1)); CREATE INDEX ON kept USING hnsw (v vector_l2_ops); ANALYZE;
		SELECT id FROM kept ORDER BY v <-> array_fill(50, '{300}')::vector LIMIT 1;
		ALTER TABLE kept SET (helios.shard_key = 'n'); ALTER TABLE restored ALTER n TYPE bigint;
		SELECT count(*), sum(n) FROM kept; SELECT count(*), sum(n), m, p FROM restored GROUP BY m, p`)
	got += psql(t, inDatabase(c.url, "later"), "UPDATE kept SET n = 1; SELECT sum(n) FROM kept", "-qAt")
	if want := "50\n190|19956\n200|20100|low|(low,1)\n200\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	mustRun(t, "check", "--url", c.url)
}

// TestBranchThatDroppedTypes compares and merges a branch that has dropped the types of its inherited rows.
func TestBranchThatDroppedTypes(t *testing.T) {
	t.Parallel()
	c := start(t, "HELIOS_SHARDS=1")
	run := func(database, text string) string {
		return psql(t, inDatabase(c.url, database), text, "-qAt", "-v", "ON_ERROR_STOP=1")
	}
	run("heliosdb", `CREATE TYPE mood AS ENUM ('low'); CREATE TYPE pair AS (m mood, n int);
		CREATE TABLE t (id int PRIMARY KEY, m mood, p pair, n int); INSERT INTO t VALUES (1, 'low', '(low,1)', 1), (2, 'low', '(low,1)', 2);
		ALTER TABLE t ADD added mood DEFAULT 'low'`)
	for _, branch := range []string{"merged", "late"} {
		run("heliosdb", "CALL helios.create_branch('"+branch+"')")
		run(branch, "ALTER TABLE t ALTER m TYPE text; DROP TYPE pair, mood CASCADE; UPDATE t SET n = 7 WHERE id = 1")
	}
	run("heliosdb", "CREATE DATABASE altered")
	run("altered", `CREATE TYPE kind AS ENUM ('old'); CREATE TABLE t (id int PRIMARY KEY, m kind, n int); INSERT INTO t VALUES (1, 'old', 1);
		CALL helios.create_branch('beside'); ALTER TABLE t ADD own int`)
	run("beside", "DROP TYPE kind CASCADE; UPDATE t SET n = 2")
	c.forgetDroppedTypes()
	if got := run("altered", "SELECT old ->> 'm' FROM helios.diff('beside') WHERE operation = 'update'"); got != "old\n" {
		t.Errorf("the diff beside a parent that has added a column: %s", got)
	}
	const diff = "SELECT old ->> 'm', old ->> 'added', old ->> 'n', new ->> 'n' FROM helios.diff('%s') WHERE operation = 'update' AND key ->> 'id' = '1';"
	got := run("heliosdb", fmt.Sprintf("SET client_min_messages = warning;"+diff+"CALL helios.merge_branch('merged'); SELECT * FROM t ORDER BY id", "merged"))
	if want := "low|low|1|7\n1|low|7\n2|low|2\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	// The merge has dropped the parent's types too, so no definition is left by which to read the other branch's old rows.
	if got := psql(t, c.url, fmt.Sprintf(diff, "late"), "-qAt", "-v", "VERBOSITY=sqlstate"); !strings.Contains(got, "0A000") {
		t.Errorf("the diff without any type: %s", got)
	}
}
