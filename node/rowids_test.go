package node

import (
	"context"
	"testing"
	"time"

	"github.com/heliosdb/helios/backup"
)

// TestRowIDsOfSeveralWriters writes through a router and at both primaries, whose clocks stand still.
func TestRowIDsOfSeveralWriters(t *testing.T) {
	t.Parallel()
	p, now := newPair(t), time.Now().UnixMilli()
	p.options.world.Wall = func() int64 { return now }
	conn := p.sharded(2)
	mustExec(t, conn, `CREATE TABLE staged (tenant int, n int, PRIMARY KEY (tenant, n)) WITH (shard_key = 'tenant');
		CREATE TABLE events (tenant int, n int, tx bigint) WITH (shard_key = 'tenant')`)
	mustExec(t, conn, "INSERT INTO staged SELECT i % 100, i FROM generate_series(1, 12000) i")
	for _, addr := range []string{p.front.addr, p.nodes["s1a"].sqlAddr, p.nodes["s2a"].sqlAddr} {
		mustExec(t, p.connect(addr), "INSERT INTO events SELECT *, txid_current() FROM staged")
	}
	wantText(t, conn, "SELECT count(DISTINCT e.helios_rowid) || ' ' || count(DISTINCT tx) FROM events e", "24000 3")
}

// TestRepeatedHiddenKeys has pairs of rows with the same whole key in different slots, as release 0.5.0 could leave
// them after a placement change. It follows the changelog's check and remedy.
func TestRepeatedHiddenKeys(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(2)
	mustExec(t, conn, "CREATE TABLE t (n int); ALTER TABLE t SET (strategy = 'range', shard_key = 'n', split_at = '10')")
	mustExec(t, conn, "SELECT helios.create_pin('audit')")
	mustExec(t, conn, "INSERT INTO t (n, helios_rowid) SELECT i, i % 10 FROM generate_series(0, 19) i")
	wantText(t, conn, "SELECT count(*) FROM helios.changes('audit') WHERE op = 'insert'", "20")
	const repeated = "SELECT count(*) FROM (SELECT ctid FROM t GROUP BY ctid HAVING count(*) > 1) x"
	wantText(t, conn, repeated, "10")
	mustExec(t, conn, "CREATE TABLE kept AS TABLE t; TRUNCATE t; INSERT INTO t TABLE kept; DROP TABLE kept")
	wantText(t, conn, repeated, "0")
	wantText(t, conn, "SELECT count(DISTINCT n) FROM t", "20")
}

// TestRepeatedRowIDs has a table as release 0.5.0 could leave it: each row ID occurs under ten shard keys.
func TestRepeatedRowIDs(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	const insert = "INSERT INTO events (tenant, n, helios_rowid) SELECT i % 10, i, i / 10 FROM generate_series"
	const summary = "SELECT count(*) || ' ' || sum(n) FROM events"
	mustExec(t, conn, "CREATE TABLE events (tenant int, n int) WITH (shard_key = 'tenant')")
	mustExec(t, conn, insert+"(0, 99) i")
	wantText(t, conn, "SELECT count(DISTINCT e.helios_rowid) FROM events e", "10")
	repository := newRepository(t)
	archive := func() {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		if err := repository.Follow(ctx, conninfo(p.front.addr), backup.FollowOptions{OnArchived: func(backup.Point) { cancel() }}); err != nil {
			t.Fatal(err)
		}
	}
	archive()
	mustExec(t, conn, insert+"(100, 199) i")
	mustExec(t, conn, "DELETE FROM events WHERE tenant = 1")
	mustExec(t, conn, "CALL helios.create_branch('side')")
	mustExec(t, inDatabase(t, conn, "side"), "UPDATE events SET n = n + 1000 WHERE tenant = 2; DELETE FROM events WHERE tenant = 3")
	mustExec(t, conn, "CALL helios.merge_branch('side')")
	mustExec(t, conn, "DROP DATABASE side WITH (FORCE)")
	mustExec(t, conn, "CALL helios.alter_placement('events', $$strategy = 'hash', shard_key = 'n'$$)")
	mustExec(t, conn, "UPDATE events SET n = n + 1 WHERE tenant = 4")
	mustExec(t, conn, "ALTER TABLE events SET (strategy = 'reference')")
	wantText(t, conn, summary, "160 36040")
	archive()
	if _, err := repository.Restore(t.Context(), conninfo(p.front.addr), backup.RestoreOptions{Database: "heliosdb", As: "copy"}); err != nil {
		t.Fatal(err)
	}
	wantText(t, inDatabase(t, conn, "copy"), summary, "160 36040")
}
