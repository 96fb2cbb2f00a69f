package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/branchpush"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/internal/test/postgres"
	"github.com/heliosdb/helios/internal/test/sample"
)

// inDatabase opens a session like conn in another database.
func inDatabase(t *testing.T, conn *pgx.Conn, name string) *pgx.Conn {
	t.Helper()
	config := conn.Config()
	config.Database, config.DefaultQueryExecMode = name, pgx.QueryExecModeExec
	other, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { other.Close(context.Background()) }) //nolint:errcheck // its node may be gone
	return other
}

func createBranch(t *testing.T, conn *pgx.Conn, name string) *pgx.Conn {
	t.Helper()
	mustExec(t, conn, "CALL helios.create_branch('"+name+"')")
	return inDatabase(t, conn, name)
}

const failedChecks = "SELECT string_agg(c::text, ' ') FROM helios.check() c WHERE result <> 'equal'"

// TestBranchAgainstPostgres runs random SQL in a parent and its branch, and in two databases of
// PostgreSQL, across reshards and a failover. A long run also waits for garbage collection.
func TestBranchAgainstPostgres(t *testing.T) {
	t.Parallel()
	oracle, p := startPostgres(t), newPair(t)
	var ahead atomic.Int64
	p.options.world.Wall = func() int64 { return time.Now().UnixMilli() + ahead.Load() }
	parent := p.sharded(2)
	placements := []string{"strategy = 'hash'", "split_at = '10, 20, 30, 40, 50'", "strategy = 'reference'", "strategy = 'single'", "shard_key = 'n'"}
	for i, options := range placements {
		const schema = `CREATE TABLE t%[1]d (id int PRIMARY KEY, u int UNIQUE, n int NOT NULL, tags int[]) %[2]s; CREATE INDEX ON t%[1]d (n); CREATE INDEX ON t%[1]d USING gin (tags);
			INSERT INTO t%[1]d SELECT g, g, g %% 9, ARRAY[g %% 5] FROM generate_series(1, 50) g`
		mustExec(t, parent, fmt.Sprintf(schema, i, "WITH ("+options+")"))
		mustExec(t, oracle, fmt.Sprintf(schema, i, ""))
	}
	mustExec(t, oracle, "CREATE DATABASE dev TEMPLATE postgres")
	sides := [][2]*pgx.Conn{{parent, oracle}, {createBranch(t, parent, "dev"), inDatabase(t, oracle, "dev")}}
	random := rand.New(rand.NewPCG(sample.Number(t), 1))
	for i, event := range []func(){
		func() {},
		func() { p.startShard(3); runJob(t, parent, "reshard(3)") },
		func() {
			runJob(t, parent, "move_cell('t1', 0, "+textOf(t, parent, "SELECT min(shard) % 3 + 1 FROM helios.ranges WHERE cell = 0")+")")
		},
		func() {
			p.start("s1b")
			p.published("s1a", "s1b")
			mustExec(t, parent, "CALL helios.switchover('s1b')")
		},
		func() { runJob(t, parent, "reshard(2)"); p.awaitRemoved("s3a") },
	} {
		if event(); sample.Long() && i%2 == 1 {
			ahead.Add(time.Hour.Milliseconds())
			time.Sleep(31 * time.Second) // a new primary collects nothing before
			for _, m := range p.nodes {
				m.shard.Collect()
			}
		}
		for range 120 {
			compareRandomSQL(t, random, sides[random.IntN(2)], fmt.Sprint("t", random.IntN(len(placements))))
		}
		wantText(t, parent, failedChecks, "")
	}
}

func compareRandomSQL(t *testing.T, random *rand.Rand, conns [2]*pgx.Conn, table string) {
	t.Helper()
	pick := func(texts ...string) string {
		return strings.NewReplacer("$T", table, "$A", fmt.Sprint(random.IntN(60)), "$B", fmt.Sprint(random.IntN(70))).Replace(texts[random.IntN(len(texts))])
	}
	write := pick("INSERT INTO $T VALUES ($A, $B, $B % 9, ARRAY[$B % 5])", "DELETE FROM $T WHERE id = $A", "UPDATE $T SET u = $B WHERE id = $A",
		"UPDATE $T SET n = $B % 9, tags = ARRAY[$B % 5] WHERE u = $A", "UPDATE $T SET id = $B WHERE id = $A", "INSERT INTO $T VALUES ($A, NULL, 0) ON CONFLICT (id) DO UPDATE SET tags = '{1}'")
	query := allRows("(SELECT * FROM " + table + pick("", " WHERE n = $A % 9", " WHERE tags @> ARRAY[$A % 5]", " WHERE u < $A ORDER BY u DESC LIMIT 5", " WHERE id IN ($A, $B)") + ")")
	var results [2]string
	for i, conn := range conns {
		tag, err := conn.Exec(t.Context(), write)
		results[i] = fmt.Sprint(tag, codeOf(err), textOf(t, conn, query))
	}
	if results[0] != results[1] {
		t.Fatalf("%s: %s; %s\n got %s\nwant %s", conns[0].Config().Database, write, query, results[0], results[1])
	}
}

// TestBranchMigration tries a migration and a new embedding model in a branch, and merges them.
func TestBranchMigration(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE TYPE mood AS ENUM ('ok', 'sad'); CREATE TYPE felt AS (m mood, n int);
			CREATE TABLE moods (m mood PRIMARY KEY, f felt[]); INSERT INTO moods VALUES ('sad', ARRAY[('ok', 1)::felt]);
			CREATE TABLE keyless (m mood[]); INSERT INTO keyless VALUES ('{ok}'), ('{ok}'), ('{sad}');
			CREATE TABLE docs (id serial PRIMARY KEY, title text UNIQUE, e vector(2)) WITH (shard_key = 'e'); CREATE INDEX ON docs USING hnsw (e vector_l2_ops);
			INSERT INTO docs (title, e) SELECT g, ARRAY[g, g % 7] FROM generate_series(1, 300) g;
			CREATE TABLE models (id int PRIMARY KEY, e vector(2), n int); CREATE INDEX ON models (n); INSERT INTO models SELECT g, '[0, 0]', g FROM generate_series(1, 30) g`)
		if p.front != nil {
			mustExec(t, conn, "CALL helios.train('docs', 6)")
		}
		dev := createBranch(t, conn, "dev")
		wantText(t, conn, "SELECT count(*) FROM helios.diff('dev')", "0")
		wantCode(t, dev, "INSERT INTO moods VALUES ('sad')", "23505")
		mustExec(t, conn, "DELETE FROM docs WHERE id = 50; INSERT INTO docs (title, e) VALUES ('parent', '[0, 0]')")
		mustExec(t, dev, `UPDATE docs SET e = '[299.1, 5]' WHERE id = 1; INSERT INTO docs (title, e) VALUES ('branch', '[0, 1]'); DELETE FROM keyless WHERE m = '{sad}'`)
		wantText(t, conn, "SELECT string_agg(concat_ws(' ', table_name, operation, old ->> 'e', new ->> 'e'), '; ') FROM helios.diff('dev')",
			"keyless delete; docs update [1,1] [299.1,5]; docs insert [0,1]")
		mustExec(t, dev, `ALTER TABLE models ALTER e TYPE vector(3) USING NULL, ALTER n TYPE text, ADD name text; UPDATE models SET e = ARRAY[id, 0, 0], name = id;
			ALTER TABLE models ALTER name SET NOT NULL; CREATE TABLE notes (id serial PRIMARY KEY, doc int REFERENCES docs); INSERT INTO notes (doc) VALUES (1);
			UPDATE moods SET f = f || ('sad', 2)::felt WHERE f[1] = ('ok', 1)::felt; CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM notes`)
		for _, step := range []string{"SELECT", "REINDEX TABLE docs", "reshard"} {
			if step != "reshard" {
				mustExec(t, dev, step)
			} else if p.front != nil {
				mustExec(t, conn, "CALL helios.train('docs', 9)")
				runJob(t, conn, "reshard(2)")
			}
			wantText(t, dev, "SELECT id FROM docs ORDER BY e <-> '[50, 1]' LIMIT 1", "50")
			wantText(t, dev, "SELECT id FROM docs ORDER BY e <-> '[299.2, 5]' LIMIT 1", "1")
			wantText(t, dev, "SELECT count(*) FROM docs", "301")
			wantText(t, dev, "SELECT id FROM models WHERE n = '7'", "7")
			awaitText(t, conn, failedChecks, "")
		}
		for statement, code := range map[string]string{
			"CALL helios.create_branch('deeper')": "0A000", "SELECT setval('docs_id_seq', 1)": "0A000", "ALTER TABLE models SET (strategy = 'reference')": "0A000",
			"CALL helios.merge_branch('heliosdb')": "42809", "CALL helios.merge_branch('dev', 'newest')": "22023", "SELECT helios.diff('nothing')": "3D000",
		} {
			wantCode(t, dev, statement, code)
		}
		wantCode(t, conn, "CALL helios.create_branch('dev')", "42P04")
		mustExec(t, conn, "CALL helios.merge_branch('dev')")
		mustExec(t, conn, "INSERT INTO notes (doc) VALUES (2)")
		wantCode(t, conn, "INSERT INTO models VALUES (99)", "23502")
		for _, c := range []*pgx.Conn{conn, dev} {
			wantText(t, c, "SELECT (count(*), count(*) FILTER (WHERE id = 50 OR e = '[1, 1]')) FROM docs", "(301,0)")
			wantText(t, c, "SELECT x FROM models x WHERE id = 2", `(2,"[2,0,0]",2,2)`)
			wantText(t, c, allRows("keyless"), "({ok}) ({ok})")
			wantText(t, c, "SELECT f FROM moods", `{"(ok,1)","(sad,2)"}`)
			wantText(t, c, allRows("counted"), "(1)")
		}
		mustExec(t, conn, "DROP TABLE docs CASCADE")
		mustExec(t, dev, "INSERT INTO docs (title, e) SELECT -g, '[0, 0]' FROM generate_series(1, 100) g")
		wantText(t, dev, "SELECT count(*) FROM docs", "401")
		mustExec(t, conn, "DROP DATABASE dev WITH (FORCE)")
		wantText(t, conn, "SELECT count(*) FROM helios.branches", "0")
	})
}

func TestBranchConflicts(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := inDatabase(t, p.connect(addr), "heliosdb")
		const setA, setB = "UPDATE t SET a = 7 WHERE id = 1", "UPDATE t SET b = 2 WHERE id = 1"
		for _, c := range []struct{ branch, parent, strategy, code, want string }{
			{setA, setB, "fail", "23000", "(1,1,2) (2,2,)"},
			{setA, setA, "fail", "", "(1,7,) (2,2,)"},
			{setA, setB, "branch_wins", "", "(1,7,) (2,2,)"},
			{setA, setB, "parent_wins", "", "(1,1,2) (2,2,)"},
			{setA, "DELETE FROM t WHERE id = 1", "last_write_wins", "", "(2,2,)"},
			{setA, setB, "merge", "", "(1,7,2) (2,2,)"},
			{setA, setB, "custom", "", "(1,8,2) (2,2,)"},
			{"UPDATE t SET a = -a; UPDATE t SET a = 3 + a", "SELECT", "fail", "", "(1,2,) (2,1,)"},
			{setA, "INSERT INTO t VALUES (3, 7)", "branch_wins", "23505", "(1,1,) (2,2,) (3,7,)"},
			{setB, "DELETE FROM t WHERE id = 2", "branch_wins", "23503", "(1,1,)"},
			{"DELETE FROM t WHERE id = 2", setB, "branch_wins", "23503", "(1,1,2) (2,2,)"},
			{"TRUNCATE t; INSERT INTO t VALUES (5)", "ALTER TABLE t DROP b, ADD c int DEFAULT 4", "fail", "", "(5,,4)"},
			{"ALTER TABLE t ADD c int", "ALTER TABLE t DROP b", "fail", "55000", "(1,1) (2,2)"},
			{"ALTER TABLE t ADD c int; UPDATE t SET c = b + 1, a = -a; ALTER TABLE t DROP b", setB, "fail", "23000", "(1,1,2) (2,2,)"},
			{"ALTER TABLE t ADD c int; UPDATE t SET c = a; ALTER TABLE t ALTER c SET NOT NULL; ALTER TABLE t RENAME c TO d", "SELECT", "fail", "", "(1,1,,1) (2,2,,2)"},
			{"INSERT INTO t VALUES (3, 3)", "ALTER TABLE t ALTER a TYPE bigint USING a * 100", "fail", "55000", "(1,100,) (2,200,)"},
			{"DROP TABLE t", setA, "fail", "23000", "(1,7,) (2,2,)"},
		} {
			mustExec(t, conn, `DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, a int UNIQUE, b int REFERENCES t) WITH (helios.resolve = 'a = earlier.a + later.a');
				INSERT INTO t VALUES (1, 1), (2, 2)`)
			mustExec(t, createBranch(t, conn, "dev"), c.branch)
			mustExec(t, conn, c.parent)
			diff := textOf(t, conn, allRows("helios.diff('dev')"))
			_, err := conn.Exec(t.Context(), "CALL helios.merge_branch('dev', on_conflict => '"+c.strategy+"')")
			if got := textOf(t, conn, allRows("t")); codeOf(err) != c.code || got != c.want {
				t.Errorf("%+v: %v, %s", c, err, got)
			}
			if err == nil {
				diff = ""
			}
			wantText(t, conn, allRows("helios.diff('dev')"), diff)
			mustExec(t, conn, "DROP DATABASE dev WITH (FORCE)")
		}
		mustExec(t, createBranch(t, conn, "dev"), "ALTER TABLE t ADD s serial")
		mustExec(t, conn, "INSERT INTO t SELECT generate_series(-20, 0)")
		mustExec(t, conn, "CALL helios.merge_branch('dev')")
		wantText(t, conn, "SELECT count(DISTINCT s) FROM t", "23")
	})
}

// TestBranchInChangeStream: a consumer of all databases, such as a backup, gets the inherited rows.
func TestBranchInChangeStream(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT g, 0 FROM generate_series(1, 40) g")
		f := follow(t, p.connect(addr), "all")
		dev := createBranch(t, conn, "dev")
		mustExec(t, dev, "UPDATE t SET n = 1 WHERE id < 5; DELETE FROM t WHERE id > 30")
		f.read(nil)
		f.compare(dev, "t", "id, n")
	})
}

// TestS41BranchPush covers S41, and the flag of S9.
func TestS41BranchPush(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	addr, destination := p.alone(), postgres.Start(t)
	conn := p.connect(addr)
	target, err := pgx.Connect(t.Context(), destination)
	if err != nil {
		t.Fatal(err)
	}
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT g, 0 FROM generate_series(1, 100) g")
	dev := createBranch(t, conn, "dev")
	mustExec(t, conn, "INSERT INTO t VALUES (0, 0)")
	push := branchpush.Push{Branch: "dev", Source: conninfo(addr), Destination: destination, Notice: func(text string) { t.Log(text) }}
	wantPush := func(statement string, sent int64) {
		t.Helper()
		mustExec(t, dev, statement)
		if done, err := push.Run(t.Context()); err != nil || done.Sent != sent {
			t.Fatalf("after %s: %+v, %v; want %d rows sent", statement, done, err, sent)
		}
		wantText(t, target, allRows("t"), textOf(t, dev, allRows("t")))
	}
	wantPush("DELETE FROM t WHERE id = 1", 99)
	wantPush("ALTER TABLE t ADD m int; UPDATE t SET n = -1 WHERE id = 2", 1)
	wantPush("UPDATE t SET n = 1 WHERE id = 2; ALTER TABLE t ADD CHECK (n >= 0)", 1)
	wantCode(t, target, "UPDATE t SET n = -1", "23514")
	wantPush("ALTER TABLE t ADD fresh int; UPDATE t SET fresh = n; ALTER TABLE t ALTER fresh SET NOT NULL; ALTER TABLE t DROP n; ALTER TABLE t RENAME fresh TO n; CREATE SCHEMA s", 99)
	wantCode(t, target, "UPDATE t SET n = NULL", "23502")
	mustExec(t, target, "CREATE TABLE s.own ()")
	mustExec(t, dev, "DROP SCHEMA s CASCADE")
	if _, err := push.Run(t.Context()); !strings.Contains(fmt.Sprint(err), "also drop table s.own") {
		t.Errorf("a push that drops the destination's own table: %v", err)
	}
	mustExec(t, target, "DROP TABLE s.own")
	for _, write := range []string{"INSERT INTO t VALUES (500, 0, 0)", "UPDATE t SET n = 9 WHERE id = 3", "DELETE FROM t WHERE id = 4"} {
		mustExec(t, target, write)
		written := textOf(t, target, allRows("t"))
		if _, err := push.Run(t.Context()); !errors.Is(err, branchpush.ErrChanged) {
			t.Errorf("a push after %s: %v", write, err)
		}
		wantText(t, target, allRows("t"), written)
		forced := push
		forced.Overwrite = true
		_, err := forced.Run(t.Context())
		check(t, err)
	}
	wantPush("CREATE TYPE mood AS ENUM ('a'); CREATE TABLE moods (m mood)", 0)
	mustExec(t, dev, "ALTER TYPE mood ADD VALUE 'b'")
	wantPush("INSERT INTO moods VALUES ('b')", 1)
	wantPush("ALTER TABLE t ALTER id TYPE bigint USING id + 1000; UPDATE t SET n = 5 WHERE id = 1003", 1) // which helios.diff refuses

	following, ended := push, make(chan struct{})
	following.Follow = true
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		defer close(ended)
		if _, err := following.Run(ctx); err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	}()
	for n := range 3 {
		mustExec(t, dev, fmt.Sprint("UPDATE t SET m = ", n))
		awaitText(t, target, "SELECT min(m) FROM t", fmt.Sprint(n))
	}
	stop()
	<-ended
	mustExec(t, target, "INSERT INTO t VALUES (1, 0, 0)")
	if _, err := push.Run(t.Context()); !errors.Is(err, branchpush.ErrChanged) {
		t.Errorf("a push after a write beside the stream: %v", err)
	}
	mustExec(t, target, "DELETE FROM t WHERE id = 1")
	wantPush("ALTER TABLE t DROP m", 0)
	wantText(t, conn, "SELECT count(*) FROM pg_replication_slots", "0")

	p.options.world.features, _ = feature.Parse("none")
	push.Source = conninfo(p.alone())
	if _, err := push.Run(t.Context()); !strings.Contains(fmt.Sprint(err), "ha-branch-replication") {
		t.Errorf("without the feature: %v", err)
	}
}
