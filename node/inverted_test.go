package node

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/admin"
)

// invertedQueries read the table doc through each kind of inverted index.
var invertedQueries = []string{
	`SELECT id FROM %s WHERE j @> '{"a": 3}' ORDER BY id`,
	`SELECT id FROM %s WHERE a && '{1, 12}' ORDER BY id`,
	`SELECT id FROM %s WHERE w @@ 'cat1 & !dog3' ORDER BY id`,
	`SELECT id FROM %s WHERE b LIKE '%%dog12%%' ORDER BY id`,
	`SELECT id, round(bm25(w, 'cat1 | dog3')::numeric, 6) AS r FROM %s WHERE w @@ 'cat1 | dog3' ORDER BY bm25(w, 'cat1 | dog3') DESC, id LIMIT 8`,
	`SELECT s <#> '{2:3, 5:1}/9' FROM %s ORDER BY s <#> '{2:3, 5:1}/9' LIMIT 8`,
	`SELECT e <-> '[9, 9]' FROM %s WHERE a @> '{3}' ORDER BY e <-> '[9, 9]' LIMIT 5`,
}

// wantInverted compares the indexed table doc with plain, which has the same rows and no such index.
func (p *pair) wantInverted(conn *pgx.Conn) {
	t := p.t
	t.Helper()
	for _, query := range invertedQueries {
		query = "SELECT json_agg(q) FROM (" + query + ") q"
		want := textOf(t, conn, fmt.Sprintf(query, "plain"))
		if want == "" {
			t.Errorf("no row matches %s", query)
		}
		wantText(t, conn, fmt.Sprintf(query, "doc"), want)
	}
	found, err := p.front.check(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range found {
		if c.Result != admin.Equal {
			t.Errorf("%s of %s: %s: %s", c.Index, c.Table, c.Result, c.Detail)
		}
	}
}

// TestInvertedIndexesFollowRows changes rows, and moves them between shards in each way.
func TestInvertedIndexesFollowRows(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	const values = `jsonb_build_object('a', n % 7), ARRAY[n % 11, n % 13], repeat('cat' || n % 6 || ' ', 1 + n % 3) || 'dog' || n % 17,
		('{' || 1 + n % 9 || ':' || 1 + n % 23 || '}/9')::sparsevec, ARRAY[n % 37, n % 41]::vector`
	mustExec(t, conn, "CREATE EXTENSION pg_trgm")
	for _, table := range []string{"doc", "plain"} {
		mustExec(t, conn, "CREATE TABLE "+table+` (id int PRIMARY KEY, j jsonb, a int[], b text, s sparsevec(9), e vector(2),
			w tsvector GENERATED ALWAYS AS (to_tsvector('simple', b)) STORED)`)
		mustExec(t, conn, "INSERT INTO "+table+" SELECT n, "+values+" FROM generate_series(1, 120) n")
	}
	mustExec(t, conn, `CREATE INDEX ON doc USING gin (j); CREATE INDEX ON doc USING gin (a); CREATE INDEX ON doc USING gin (w);
		CREATE INDEX ON doc USING gin (b gin_trgm_ops); CREATE INDEX ON doc USING hnsw (s sparsevec_ip_ops); SET enable_seqscan = off`)
	for i, call := range []string{
		"set_weight(2, 300)", "set_weight(2, 50)", "alter_placement('doc', $$shard_key = 'e'$$)", "train('doc', 4)",
	} {
		for _, table := range []string{"doc", "plain"} {
			mustExec(t, conn, fmt.Sprintf("UPDATE %s SET (j, a, b, s, e) = (SELECT %s FROM (SELECT id + %d) v (n)) WHERE id %% 3 = %d", table, values, i+1, i%3))
			mustExec(t, conn, fmt.Sprintf("DELETE FROM %s WHERE id %% 19 = %d", table, i))
		}
		runJob(t, conn, call)
		p.wantInverted(conn)
	}
}

// TestRankingsFollowWrites compares rankings over posting lists that are long enough to be kept in
// memory with those of a scan, between writes and moves. The moves must fire no trigger.
func TestRankingsFollowWrites(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	mustExec(t, conn, `CREATE TYPE origin AS (file text, page int);
		CREATE TABLE doc (id int PRIMARY KEY, at origin UNIQUE, w tsvector); CREATE INDEX ON doc USING gin (w);
		CREATE TABLE plain (id int PRIMARY KEY, at origin, w tsvector);
		CREATE FUNCTION words(n int) RETURNS tsvector IMMUTABLE RETURN setweight(to_tsvector('simple', 'c' || n % 5), 'A') ||
			to_tsvector('simple', repeat('a' || n % 2 || ' ', 1 + n % 7 / 5) || repeat('x ', n % 11) || 'b' || n % 3);
		CREATE FUNCTION mirror() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO plain TABLE added; RETURN NULL; END';
		CREATE TRIGGER mirror AFTER INSERT ON doc REFERENCING NEW TABLE added EXECUTE FUNCTION mirror();
		SET enable_seqscan = off`)
	mustExec(t, conn, "INSERT INTO doc SELECT n, ROW('f', n)::origin, words(n) FROM generate_series(1, 1200) n")
	compare := func() {
		t.Helper()
		for rank, queries := range map[string][]string{
			"bm25": {"a0 & b1", "b0 | c1 | a1"}, "ts_rank": {"a1 & b2 & c3", "a1 & !b1"}, "ts_rank_cd": {"a0 <-> b2", "b0 | c1"},
		} {
			for _, words := range queries {
				for _, form := range [][3]string{{"at,", "true", ", id"}, {"", "true", ""}, {"", "(at).page % 13 = 0", ""}} {
					query := func(table string) string {
						return fmt.Sprintf("SELECT json_agg(q) FROM (SELECT %s %s(w, '%s') r FROM %s WHERE w @@ '%[3]s' AND %[5]s ORDER BY r DESC%s LIMIT 7) q",
							form[0], rank, words, table, form[1], form[2])
					}
					wantText(t, conn, query("doc"), textOf(t, conn, query("plain")))
				}
			}
		}
	}
	compare()
	for i, call := range []string{"set_weight(2, 130)", "set_weight(2, 100)"} {
		for _, table := range []string{"doc", "plain"} {
			mustExec(t, conn, fmt.Sprintf("UPDATE %s SET w = words(id + 1) || w WHERE id %% 17 = %d; DELETE FROM %[1]s WHERE id %% 10 = %[2]d", table, i))
		}
		compare()
		runJob(t, conn, call)
		compare()
	}
}

// TestFusionSearchesRunTogether holds both halves of a rank fusion on the shards at once.
func TestFusionSearchesRunTogether(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	shard := p.startShard(1)
	p.startShard(2)
	conn := p.route()
	mustExec(t, conn, `CREATE TABLE doc (id int PRIMARY KEY, w tsvector, e vector(1));
		CREATE FUNCTION endless(int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN LOOP END LOOP; END'`)
	mustExec(t, conn, "INSERT INTO doc SELECT n, 'a:1', ARRAY[n] FROM generate_series(1, 20) n")
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		_, err := conn.Exec(ctx, `WITH near AS (
				SELECT id, rank() OVER (ORDER BY e <-> '[1]') FROM doc WHERE endless(id) ORDER BY e <-> '[1]' LIMIT 3
			), worded AS (
				SELECT id, rank() OVER (ORDER BY ts_rank(w, 'a') DESC) FROM doc WHERE w @@ 'a' AND endless(id) ORDER BY ts_rank(w, 'a') DESC LIMIT 3
			) SELECT * FROM near FULL JOIN worded USING (id)`)
		if ctx.Err() == nil {
			t.Errorf("the search ended with %v", err)
		}
	})
	awaitSelected(t, p.connect(shard.sqlAddr), "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE '%end' || 'less%'", "2")
}

// TestBulkLoadedIndexOnStandby builds an index through a router, after a build under the same OID was
// rolled back. A standby then searches it from a function, and sees what a trigger has written.
func TestBulkLoadedIndexOnStandby(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.start("s1a", first)
	p.start("s1b")
	conn := p.route()
	mustExec(t, conn, `CREATE TABLE doc (id int PRIMARY KEY, body text, w tsvector); SET enable_seqscan = off;
		CREATE TRIGGER w BEFORE INSERT ON doc FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(w, 'pg_catalog.simple', body);
		CREATE FUNCTION matches(q tsquery) RETURNS bigint STABLE LANGUAGE plpgsql SET enable_seqscan = off
			AS 'BEGIN RETURN (SELECT count(*) FROM doc WHERE w @@ q); END'`)
	mustExec(t, conn, "INSERT INTO doc SELECT n, repeat('long', 450) || ' a' || n % 7 FROM generate_series(1, 700) n")
	log := p.nodes["s1a"].shard.Log()
	for level, bulk := range map[string]bool{"READ COMMITTED": true, "REPEATABLE READ": false} {
		mustExec(t, conn, "BEGIN ISOLATION LEVEL "+level+"; SELECT count(*) FROM doc")
		before := log.End()
		mustExec(t, conn, "CREATE INDEX ON doc USING gin ((w || 'orphan'))")
		if logged := log.End() - before; (logged > 1<<20) != bulk {
			t.Errorf("%s: %d bytes were logged before the commit", level, logged)
		}
		wantText(t, conn, "SELECT count(*) FROM doc WHERE (w || 'orphan') @@ 'orphan'", "700")
		mustExec(t, conn, "ROLLBACK")
	}
	mustExec(t, conn, "CREATE INDEX ON doc USING gin (w)")
	mustExec(t, conn, "INSERT INTO doc VALUES (0, 'a3')")
	standby := p.connect(p.nodes["s1b"].sqlAddr)
	awaitSelected(t, standby, "SELECT matches('a3')", "101")
	wantText(t, standby, "SELECT id FROM doc WHERE w @@ 'a3' ORDER BY bm25(w, 'a3') DESC LIMIT 1", "0")
	wantText(t, standby, "SELECT bm25_statistics(w, 'orphan')::text FROM doc", "{701,1401,0}")
}
