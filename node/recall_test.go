package node

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
)

// searchOften creates the indexed table seen, and runs enough filtered searches for some to be sampled.
func searchOften(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	mustExec(t, conn, `CREATE TABLE seen (id int PRIMARY KEY, e vector(2));
		INSERT INTO seen SELECT g, ARRAY[g % 17, g % 19]::vector FROM generate_series(1, 200) g;
		CREATE INDEX ON seen USING hnsw (e vector_l2_ops)`)
	for i := range 24 {
		if _, err := conn.Exec(t.Context(), "SELECT id FROM seen WHERE id % 2 = $1 ORDER BY e <-> '[3,4]' LIMIT 5", i%2); err != nil {
			t.Fatal(err)
		}
	}
	awaitSelected(t, conn, "SELECT table_name, recall_target, effective_target, samples, observed_recall FROM helios.vector_recall", "seen|0.95|0.95|4|1")
}

func TestObservedRecall(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t)
	conn := c.connect(c.a.addr)
	searchOften(t, conn)
	const measure = `SELECT samples, observed_recall, recall_low < 1 FROM helios.measure_recall('seen', '{"[1,1]","[9,9]",NULL}', 3)`
	expectSelected(t, conn, measure, "2|1|t")
	expectSelected(t, conn, "SELECT * FROM helios.measure_recall('t', '{}', 3)", "42809")
	expectSelected(t, conn, "SELECT * FROM helios.measure_recall('seen', '{}', 0)", "22023")
	expectSelected(t, conn, "SELECT sum(calls) FROM pg_stat_statements WHERE query LIKE '%<' || '->%'", "24")

	app := c.connectApp(c.a)
	expectSelected(t, app, "SELECT count(*) FROM helios.vector_recall", "0")
	expectSelected(t, app, measure, "42501")
	mustExec(t, conn, "GRANT SELECT ON seen TO app")
	expectSelected(t, app, "SELECT count(*) FROM helios.vector_recall", "1")
	expectSelected(t, app, measure, "2|1|t")
	mustExec(t, conn, "ALTER TABLE seen ENABLE ROW LEVEL SECURITY; CREATE POLICY even ON seen USING (id % 2 = 0)")
	expectSelected(t, app, measure, "2|1|t")
	mustExec(t, conn, "ALTER POLICY even ON seen USING (false)")
	expectSelected(t, app, measure, "0||")
}

func TestObservedRecallOfPartitions(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(2)
	mustExec(t, conn, `CREATE TABLE seen (id int PRIMARY KEY, e vector(2)) PARTITION BY RANGE (id);
		CREATE TABLE low PARTITION OF seen FOR VALUES FROM (0) TO (100); CREATE TABLE high PARTITION OF seen DEFAULT;
		INSERT INTO seen SELECT g, ARRAY[g % 17, g % 19]::vector FROM generate_series(1, 200) g;
		CREATE INDEX ON seen USING hnsw (e vector_l2_ops)`)
	for range 24 {
		mustExec(t, conn, "SELECT id FROM seen ORDER BY e <-> '[3,4]' LIMIT 5")
	}
	awaitSelected(t, conn, "SELECT count(*) FROM helios.vector_recall WHERE samples > 0 AND table_name IN ('low', 'high')", "2")
}

// TestObservedRecallOfRelayedSearches holds that the shard checks the searches that a router does not see.
func TestObservedRecallOfRelayedSearches(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	mustExec(t, conn, "SET helios.default_strategy = 'auto'")
	mustExec(t, conn, `CREATE TABLE seen (id int PRIMARY KEY, e vector(2));
		INSERT INTO seen SELECT g, ARRAY[g % 17, g % 19]::vector FROM generate_series(1, 200) g;
		CREATE INDEX ON seen USING hnsw (e vector_l2_ops);
		CREATE FUNCTION nearest(v vector) RETURNS SETOF int LANGUAGE plpgsql STABLE AS
			$$ BEGIN RETURN QUERY SELECT id FROM seen ORDER BY e <-> v LIMIT 5; END $$`)
	for range 24 {
		mustExec(t, conn, "SELECT * FROM nearest('[3,4]')")
	}
	home := p.nodes[nodeID(cluster.ShardID(count(t, conn, "SELECT shard FROM helios.groups")), "a")]
	awaitSelected(t, p.connect(home.sqlAddr), "SELECT table_name, observed_recall FROM helios.vector_recall", "seen|1")
}

// TestTextSearchInBranch: a branch has its parent's configurations, and merges its own.
func TestTextSearchInBranch(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(2)
	mustExec(t, conn, `CREATE TEXT SEARCH DICTIONARY stems (TEMPLATE = snowball, LANGUAGE = english);
		CREATE TEXT SEARCH CONFIGURATION own (COPY = english);
		ALTER TEXT SEARCH CONFIGURATION own ALTER MAPPING FOR asciiword WITH stems;
		CREATE TABLE doc (body text PRIMARY KEY, words tsvector GENERATED ALWAYS AS (to_tsvector('own', body)) STORED)`)
	branch := createBranch(t, conn, "b")
	mustExec(t, branch, "INSERT INTO doc VALUES ('the dogs 7')")
	mustExec(t, branch, "CREATE TEXT SEARCH CONFIGURATION second (COPY = own)")
	expectSelected(t, conn, "SELECT 'second'::regconfig", "42704")
	mustExec(t, conn, "CALL helios.merge_branch('b')")
	expectSelected(t, conn, "SELECT words, words = to_tsvector('second', body) FROM doc", "'7':3 'dog':2 'the':1|t")
}
