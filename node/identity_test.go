package node

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
)

// placementChanges returns each way to give the table t another placement, as statements in an
// order in which each one moves the rows.
func placementChanges(online bool) []string {
	changes := []string{
		"ALTER TABLE t SET (shard_key = 'n')", "SELECT create_reference_table('t')",
		"ALTER TABLE t SET (strategy = 'range', shard_key = 'id', split_at = '10, 20')", "ALTER TABLE t SET (strategy = 'single')",
	}
	if online {
		changes = append(changes, "CALL helios.alter_placement('t', $$strategy = 'hash', shard_key = 'u'$$)",
			"CALL helios.alter_placement('t', $$strategy = 'vector', shard_key = 'e', num_centroids = 4$$)", "CALL helios.train('t')",
			"CALL helios.alter_placement('t', $$strategy = 'single'$$)", "ALTER TABLE t SET (strategy = 'hash', shard_key = 'n')")
	}
	return changes
}

const placedRows = "INSERT INTO t SELECT g, g, g % 7, ARRAY[g % 13, g % 17] FROM generate_series(1, 200) g"

// TestPlacementKeepsIdentity requires that no OID, row type or stream shows a placement change.
func TestPlacementKeepsIdentity(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		f := follow(t, p.connect(addr), "all")
		for _, key := range []string{"PRIMARY KEY", ""} {
			mustExec(t, conn, "CREATE TABLE t (id int "+key+", u int UNIQUE, n int, e vector(2)); CREATE INDEX ON t (n); "+placedRows)
			mustExec(t, conn, "CREATE FUNCTION some_rows() RETURNS SETOF t LANGUAGE sql AS 'SELECT * FROM t WHERE n = 3'")
			f.read(nil)
			const oids = "SELECT string_agg(oid::text, ' ' ORDER BY oid) FROM pg_class WHERE relnamespace = 'public'::regnamespace"
			before, rows := textOf(t, conn, oids), textOf(t, conn, allRows("some_rows()"))
			for _, change := range placementChanges(p.front != nil) {
				mustExec(t, conn, change)
				wantText(t, conn, oids, before)
				wantText(t, conn, allRows("some_rows()"), rows)
				wantCode(t, conn, "INSERT INTO t VALUES (1000, 5, 0, '[1, 1]')", "23505")
				if got := f.read(nil); got != "" && got[:4] != "ddl " || len(got) > 120 {
					t.Errorf("%s: the stream has %.300s", change, got)
				}
			}
			mustExec(t, conn, "BEGIN; DELETE FROM t WHERE id = 1; UPDATE t SET n = 6 WHERE id = 2; ALTER TABLE t SET (strategy = 'hash', shard_key = 'u'); DELETE FROM t WHERE id = 3; COMMIT")
			f.read(nil)
			f.compare(conn, "t", "id, u, n, e")
			wantText(t, conn, "SELECT pg_relation_filenode('t') <> 't'::regclass::oid", "true")
			wantText(t, conn, failedChecks, "")
			mustExec(t, conn, "DROP TABLE t CASCADE")
			delete(f.tables, "t")
		}
	})
}

// TestDropFormerShardKey drops a column with which the hidden key of a table begins.
func TestDropFormerShardKey(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int, u int UNIQUE, n int, e vector(2)) WITH (shard_key = 'n'); "+placedRows)
		mustExec(t, conn, "ALTER TABLE t SET (shard_key = 'id')")
		mustExec(t, conn, "ALTER TABLE t DROP n")
		mustExec(t, conn, "UPDATE t SET id = -id WHERE u <= 100")
		wantText(t, conn, "SELECT (count(*), sum(id))::text FROM t", "(200,10000)")
		wantCode(t, conn, "INSERT INTO t VALUES (0, 5)", "23505")
		wantText(t, conn, failedChecks, "")
	})
}

// TestFormerStorageMoves reads a table's former storage after its units have moved, by an older
// snapshot and by a stream that is behind.
func TestFormerStorageMoves(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(3)
	late := follow(t, p.connect(p.front.addr), "late")
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, u int, n int, e vector(2)); CREATE INDEX ON t (n); "+placedRows)
	old := p.connect(p.front.addr)
	mustExec(t, old, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t")
	mustExec(t, conn, "UPDATE t SET n = 0 WHERE id > 100")
	for _, change := range placementChanges(false)[1:3] {
		mustExec(t, conn, change)
		mustExec(t, conn, "DELETE FROM t WHERE id = (SELECT min(id) FROM t)")
	}
	runJob(t, conn, "drain_shard(2)")
	wantText(t, old, "SELECT (count(*), (SELECT count(*) FROM t WHERE n = 3))::text FROM t", "(200,29)")
	mustExec(t, old, "COMMIT")
	runJob(t, conn, "drain_shard(1)")
	late.read(nil)
	late.compare(conn, "t", "id, u, n, e")
}

// TestConvertedFormerStorageMoves moves former storage that has rows of two types: one transaction
// has converted a column and then truncated the table.
func TestConvertedFormerStorageMoves(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(3)
	late := follow(t, p.connect(p.front.addr), "late")
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int, note text); CREATE INDEX ON t (id, n)")
	mustExec(t, conn, "INSERT INTO t SELECT g, g % 12, g FROM generate_series(1, 40) g")
	mustExec(t, conn, `ALTER TABLE t ALTER n TYPE text USING n::numeric + 1; INSERT INTO t VALUES (41, 'a', 'b');
		TRUNCATE t; INSERT INTO t SELECT g, g, g FROM generate_series(50, 70) g`)
	runJob(t, conn, "drain_shard(2)")
	late.read(nil)
	late.compare(conn, "t", "id, n, note")
}

// TestRewritesAreNotPublished counts the changes that a slot has for a rewrite, as PostgreSQL's has none.
func TestRewritesAreNotPublished(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int, u int UNIQUE, n int, e vector(2)); "+placedRows)
		mustExec(t, conn, "SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
		for _, step := range []struct {
			statement string
			changes   int
		}{
			{"ALTER TABLE t ALTER n TYPE numeric", 0},
			{"ALTER TABLE t ADD PRIMARY KEY (id)", 0},
			{"ALTER TABLE t ALTER id TYPE text", 0},
			{"SELECT create_reference_table('t')", 0},
			{"DELETE FROM t WHERE u = 1; ALTER TABLE t ALTER n TYPE text", 1},
			{"DELETE FROM t WHERE u = 2; ALTER TABLE t SET (strategy = 'hash')", 1},
		} {
			mustExec(t, conn, step.statement)
			if got := countChanges(t, conn); got != fmt.Sprint(step.changes) {
				t.Errorf("%s: %s changes, want %d", step.statement, got, step.changes)
			}
		}
		wantText(t, conn, failedChecks, "")
	})
}

func countChanges(t *testing.T, conn *pgx.Conn) string {
	return textOf(t, conn, "SELECT count(*) FROM pg_logical_slot_get_changes('s', NULL, NULL) WHERE data LIKE 'table %'")
}

// TestMergeIsRepeated aborts a merge's first attempt with 40001, as a move of its rows does.
func TestMergeIsRepeated(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(2)
	mustExec(t, conn, `CREATE SEQUENCE attempts; CREATE FUNCTION second() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
			IF current_database() <> 'dev' AND nextval('public.attempts') = 1 THEN RAISE serialization_failure; END IF;
			RETURN true;
		END $$;
		CREATE TABLE t (id int PRIMARY KEY CHECK (second()))`)
	mustExec(t, createBranch(t, conn, "dev"), "ALTER TABLE t ADD n int; INSERT INTO t VALUES (1, 7)")
	mustExec(t, conn, "CALL helios.merge_branch('dev')")
	wantText(t, conn, "SELECT (id, n, nextval('attempts') > 2)::text FROM t", "(1,7,t)")
}

// TestMovesKeepWriteTimes merges a branch whose writes are later than the parent's, though the
// parent's rows have moved since.
func TestMovesKeepWriteTimes(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, u int, n int, e vector(2), who text)")
		mustExec(t, conn, placedRows)
		dev := createBranch(t, conn, "dev")
		mustExec(t, conn, "UPDATE t SET who = 'parent' WHERE id <= 20")
		mustExec(t, dev, "UPDATE t SET who = 'branch' WHERE id <= 30")
		mustExec(t, conn, "UPDATE t SET who = 'parent' WHERE id <= 5")
		for _, change := range placementChanges(p.front != nil) {
			mustExec(t, conn, change)
		}
		wantText(t, dev, "SELECT count(*) FROM t WHERE n >= 0", "200")
		mustExec(t, conn, "CALL helios.merge_branch('dev', 'last_write_wins')")
		wantText(t, conn, allRows("(SELECT who, count(*) FROM t WHERE who <> '' GROUP BY who)"), "(branch,25) (parent,5)")
		wantText(t, inDatabase(t, conn, "dev"), "SELECT count(*) FROM t", "200")
	})
}
