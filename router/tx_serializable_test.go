package router_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
)

const serialSchema = `
CREATE TABLE mark (id int PRIMARY KEY, n int);
INSERT INTO mark VALUES (1, 0);
CREATE TABLE item (id int PRIMARY KEY, code int UNIQUE, kind int, n int, tags int[], doc tsvector);
CREATE INDEX ON item (kind);
CREATE INDEX ON item USING gin (tags);
CREATE INDEX ON item USING gin (doc);
INSERT INTO item SELECT i, i, i / 10, 0, ARRAY[i], to_tsvector('simple', 'w' || i) FROM generate_series(10, 2000, 2) i;
CREATE TABLE child (id int PRIMARY KEY, item int REFERENCES item);
CREATE TABLE ref (id int PRIMARY KEY, n int) WITH (strategy = 'reference');
CREATE TABLE keyless (n int);
CREATE TABLE part (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
CREATE TABLE part1 PARTITION OF part FOR VALUES FROM (0) TO (100);
CREATE TABLE part2 PARTITION OF part FOR VALUES FROM (100) TO (200);
CREATE TABLE near (id int PRIMARY KEY, v vector(2));
INSERT INTO near SELECT i, ARRAY[i, i]::vector FROM generate_series(1, 600) i;
CREATE INDEX ON near USING hnsw (v vector_l2_ops);
CREATE FUNCTION n_of(k int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT n FROM item WHERE id = k); END';
ANALYZE`

// serialPaths are reads, each with a write that changes its result and, if its span is narrow, one that does not.
var serialPaths = []struct{ name, read, inside, outside string }{
	{"point", "SELECT n FROM item WHERE id = 10", "UPDATE item SET n = n + 1 WHERE id = 10", "UPDATE item SET n = n + 1 WHERE id = 12"},
	{"absent key", "SELECT n FROM item WHERE id = 11 + #", "INSERT INTO item (id) VALUES (11 + #)", "INSERT INTO item (id) VALUES (21 + #)"},
	{"key range", "SELECT count(*) FROM item WHERE id BETWEEN 30 AND 39", "INSERT INTO item (id) VALUES (31 + #)", "INSERT INTO item (id) VALUES (41 + #)"},
	{"last key", "SELECT max(id) FROM item", "INSERT INTO item (id) VALUES (3000 + #)", ""},
	{"unique index", "SELECT id FROM item WHERE code = 5000 + #", "INSERT INTO item VALUES (51 + #, 5000 + #)", "INSERT INTO item VALUES (61 + #, 6000 + #)"},
	{"B-tree phantom", "SELECT count(*) FROM item WHERE kind = 7", "INSERT INTO item (id, kind) VALUES (71 + #, 7)", "INSERT INTO item (id, kind) VALUES (81 + #, 8)"},
	{"B-tree row", "SELECT sum(n) FROM item WHERE kind = 9", "UPDATE item SET n = n + 1 WHERE id = 92", "UPDATE item SET n = n + 1 WHERE id = 102"},
	{"B-tree limit", "SELECT id FROM item WHERE kind > 10 ORDER BY kind LIMIT 1", "DELETE FROM item WHERE kind = 11 + # / 2", "DELETE FROM item WHERE id = 1900 + #"},
	{"scan", "SELECT * FROM item WHERE n = 99", "UPDATE item SET n = 99 WHERE id = 320 + #", ""},
	{"column scan", "SELECT sum(n) FROM item", "UPDATE item SET n = n + 1 WHERE id = 130", ""},
	{"GIN", "SELECT id FROM item WHERE tags @> '{140}'", "INSERT INTO item (id, tags) VALUES (141 + #, '{140}')", "INSERT INTO item (id, tags) VALUES (151 + #, '{150}')"},
	{"text search", "SELECT id FROM item WHERE doc @@ 'w160'", "INSERT INTO item (id, doc) VALUES (161 + #, 'w160')", "INSERT INTO item (id, doc) VALUES (171 + #, 'w170')"},
	{"bm25", "SELECT id, bm25(doc, 'w180') FROM item WHERE doc @@ 'w180' ORDER BY 2 DESC LIMIT 3", "INSERT INTO item (id, doc) VALUES (181 + #, 'other')", ""},
	{"vector search", "SELECT id FROM near ORDER BY v <-> '[0,0]' LIMIT 3", "INSERT INTO near VALUES (1000 + #, '[0,0]')", ""},
	{"join", "SELECT * FROM mark JOIN item ON item.id = mark.id + 189", "UPDATE item SET n = n + 1 WHERE id = 190", ""},
	{"pushed-down write", "UPDATE item SET n = 0 WHERE kind = 1000 + #", "INSERT INTO item (id, kind) VALUES (201 + #, 1000 + #)", "INSERT INTO item (id, kind) VALUES (211 + #, 2000)"},
	{"function", "SELECT n_of(220)", "UPDATE item SET n = n + 1 WHERE id = 220", "UPDATE item SET n = n + 1 WHERE id = 222"},
	{"cursor", "DECLARE c CURSOR FOR SELECT n FROM item WHERE kind = 23; FETCH 9 FROM c", "UPDATE item SET n = n + 1 WHERE id = 230", ""},
	{"COPY TO", "COPY keyless TO STDOUT", "INSERT INTO keyless VALUES (1)", ""},
	{"rolled back", "SAVEPOINT s; SELECT n FROM item WHERE id = 240; ROLLBACK TO s", "UPDATE item SET n = n + 1 WHERE id = 240", ""},
	{"ON CONFLICT", "INSERT INTO item (id) VALUES (250 + #) ON CONFLICT DO NOTHING", "DELETE FROM item WHERE id = 250 + #", ""},
	{"caught duplicate", "DO 'BEGIN INSERT INTO item (id) VALUES (260 + #); EXCEPTION WHEN unique_violation THEN NULL; END'", "DELETE FROM item WHERE id = 260 + #", ""},
	{
		"caught foreign key", "DO 'BEGIN INSERT INTO child VALUES (1, 271 + #); EXCEPTION WHEN foreign_key_violation THEN NULL; END'",
		"INSERT INTO item (id) VALUES (271 + #)", "",
	},
	{"passed foreign key", "SAVEPOINT s; INSERT INTO child VALUES (10 + #, 280)", "", "UPDATE item SET n = n + 1 WHERE id = 280"},
	{"reference table", "SELECT * FROM ref WHERE id = #", "INSERT INTO ref VALUES (#, 0)", "INSERT INTO ref VALUES (10 + #, 0)"},
	{"partition", "SELECT count(*) FROM part WHERE id < 100", "INSERT INTO part VALUES (#, 0)", "INSERT INTO part VALUES (100 + #, 0)"},
	{"new partition", "SELECT count(*) FROM part WHERE id >= 1000 + #", "CREATE TABLE part3# PARTITION OF part FOR VALUES FROM (1000 + #) TO (1001 + #)", ""},
	{"TRUNCATE", "SELECT count(*) FROM keyless", "TRUNCATE keyless", ""},
}

// connectAlone returns a session on the only shard, as on a standalone server.
func (w *world) connectAlone() func() *client {
	engine := shard.NewEngine(w.node(1).now().shard, shard.EngineOptions{Alone: true})
	host := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return engine, nil }})
	return func() *client {
		c := &client{t: w.t, pid: w.pids.Add(1)}
		s, err := host.Open(context.Background(), &pgwire.ConnInfo{PID: c.pid, User: "helios", Database: "heliosdb"}, c)
		if err != nil {
			w.t.Fatal(err)
		}
		c.s = s
		w.t.Cleanup(s.Close)
		return c
	}
}

// onEachEngine runs a test through two routers of three shards, and on a standalone server.
func onEachEngine(t *testing.T, test func(t *testing.T, connect func() *client)) {
	t.Parallel()
	t.Run("routers", func(t *testing.T) { test(t, newWorld(t, 3).routerPair()) })
	t.Run("standalone", func(t *testing.T) { test(t, newWorld(t, 1).connectAlone()) })
}

func (w *world) connector(incarnation uint32) func() *client {
	r := w.newRouter(incarnation)
	return func() *client { return w.connect(r) }
}

// expectCode runs a query string that must fail with a SQLSTATE, or succeed if that is empty.
func (c *client) expectCode(text, code string) {
	c.t.Helper()
	out := c.run(text)
	if failed := strings.Contains(out, "ERROR"); failed != (code != "") || failed && !strings.Contains(out, "ERROR "+code) {
		c.t.Errorf("%s: want SQLSTATE %q, got\n%s", text, code, out)
	}
}

// TestSerializablePaths runs write skew through each access path. REPEATABLE READ admits it.
func TestSerializablePaths(t *testing.T) {
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		a, b := connect(), connect()
		a.must(serialSchema)
		for _, p := range serialPaths {
			for i, run := range []struct{ level, write, code string }{
				{"REPEATABLE READ", p.inside, ""}, {"SERIALIZABLE", p.inside, "40001"}, {"SERIALIZABLE", p.outside, ""},
			} {
				if run.write == "" {
					continue
				}
				own := strings.NewReplacer("#", fmt.Sprint(2*i), "LEVEL", "LEVEL "+run.level).Replace
				for range 3 { // fills the caches
					a.must(own("BEGIN;" + p.read + "; ROLLBACK"))
				}
				a.must(own("BEGIN ISOLATION LEVEL;" + p.read))
				b.must(own("BEGIN ISOLATION LEVEL; SELECT n FROM mark WHERE id = 1;" + run.write + "; COMMIT"))
				a.must("UPDATE mark SET n = n + 1 WHERE id = 1")
				a.expectCode(fmt.Sprintf("COMMIT -- %s, %s, %s", p.name, run.level, run.write), run.code)
			}
		}
	})
}

const serialPair = "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, 0 FROM generate_series(1, 400) i"

// TestSerializablePrepared checks that a prepared transaction guards its reads and writes, also on a
// primary that has restarted.
func TestSerializablePrepared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		connect := w.connector(1)
		a, b := connect(), connect()
		a.must(serialPair + "; CREATE TABLE u (LIKE t INCLUDING ALL); CREATE TABLE other (LIKE t INCLUDING ALL)")
		a.must("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT sum(n) FROM t; INSERT INTO u VALUES (1, 1); PREPARE TRANSACTION 'p'")
		b.must("SET default_transaction_isolation = serializable")
		for range 2 {
			b.expectCode("BEGIN; UPDATE t SET n = 1 WHERE id < 20; COMMIT", "40001")
			b.expectCode("BEGIN; SELECT count(*) FROM u; INSERT INTO other VALUES (0); COMMIT", "40001")
			b.expectCode("BEGIN; SELECT count(*) FROM t; DELETE FROM other; COMMIT", "")
			b.expectCode("BEGIN; SELECT count(*) FROM u; COMMIT", "")
			for _, n := range w.nodes {
				n.stop()
				n.start()
			}
			b.must("SELECT count(*) FROM t")
		}
		a.must("COMMIT PREPARED 'p'")
		b.must("BEGIN; SELECT count(*) FROM u; UPDATE t SET n = 1 WHERE id < 20; COMMIT")

		a.must("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT sum(n) FROM t")
		w.node(2).stop()
		w.node(2).start()
		a.expectCode("INSERT INTO u VALUES (2, 2); COMMIT", "40001")
	})
}

// TestSerializableReaders checks that readers never fail, and when the modes take effect.
func TestSerializableReaders(t *testing.T) {
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		a, b := connect(), connect()
		a.must(serialPair)
		const read, write = "; SELECT sum(n) FROM t", "; UPDATE t SET n = 1 WHERE id = 2"
		for _, c := range []struct{ begin, end, code string }{
			{"BEGIN ISOLATION LEVEL SERIALIZABLE", "; COMMIT", ""},
			{"BEGIN ISOLATION LEVEL SERIALIZABLE", "; PREPARE TRANSACTION 'reader'", ""},
			{"BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY DEFERRABLE", "; COMMIT", ""},
			{"BEGIN ISOLATION LEVEL SERIALIZABLE", write + "; PREPARE TRANSACTION 'writer'", "40001"},
			{"BEGIN ISOLATION LEVEL SERIALIZABLE", "; INSERT INTO t VALUES (1000 + #)", "40001"},
			{"BEGIN; LOCK t IN ROW SHARE MODE; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", write + "; COMMIT", "40001"},
			{"BEGIN ISOLATION LEVEL SERIALIZABLE; COMMIT AND CHAIN", write + "; COMMIT", "40001"},
		} {
			key := strings.TrimSpace(b.must("SELECT count(*) FROM t"))
			before := a.must(c.begin + read)
			b.must("INSERT INTO t VALUES (1000 + " + key + ", 1)")
			if now := a.must(read); !strings.HasSuffix(before, now) {
				t.Errorf("%s: the sum was %q and is %q", c.begin, before, now)
			}
			a.expectCode(strings.ReplaceAll(c.end, "#", key), c.code)
			a.run("ROLLBACK")
		}
		a.must("COMMIT PREPARED 'reader'")
	})
}

// TestSerializableDisjoint checks that clients which share no key never conflict, although each
// meets the guard of its own last transaction.
func TestSerializableDisjoint(t *testing.T) {
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		connect().must(serialPair)
		var clients sync.WaitGroup
		for i := range 4 {
			c, base := connect(), 100*i
			c.must("SET default_transaction_isolation = serializable")
			clients.Go(func() {
				for j := range 40 {
					c.expectCode(fmt.Sprintf(`BEGIN; SELECT sum(n) FROM t WHERE id BETWEEN %d AND %d;
						UPDATE t SET n = n + 1 WHERE id = %d; DELETE FROM t WHERE id = %[4]d; INSERT INTO t VALUES (%[4]d, 0); COMMIT`,
						base+1, base+99, base+1+j%7, base+10+j%5), "")
				}
			})
		}
		clients.Wait()
	})
}

// TestSerializableAutocommit checks that an autocommit write is validated on the shards that it only
// reads, and is repeated after a conflict.
func TestSerializableAutocommit(t *testing.T) {
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		a, b, c := connect(), connect(), connect()
		a.must(serialPair + "; SET default_transaction_isolation = serializable")
		b.must("BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE")
		var writer sync.WaitGroup
		writer.Go(func() { a.expectCode("UPDATE t SET n = (SELECT sum(n) FROM t WHERE id > 1) WHERE id = 1", "") })
		awaitWaiters(c, 1)
		b.must("UPDATE t SET n = 1 WHERE id > 1; COMMIT")
		writer.Wait()
		if got := a.must("SELECT n FROM t WHERE id = 1"); got != "399\n" {
			t.Errorf("the sum is %q", got)
		}
	})
}

// awaitWaiters returns when n transactions wait for locks.
func awaitWaiters(c *client, n int) {
	c.t.Helper()
	for deadline := time.Now().Add(30 * time.Second); c.must("SELECT count(*) FROM pg_locks WHERE NOT granted") != fmt.Sprintln(n); {
		if time.Sleep(time.Millisecond); time.Now().After(deadline) {
			c.t.Fatalf("%d transactions do not wait", n)
		}
	}
}

// TestOutdatedCatalog checks statements that ask no shard, through a router that has not heard of a definition.
func TestOutdatedCatalog(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	a, b := w.connector(1)(), w.connector(2)()
	a.must("CREATE TABLE p (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE t (id int PRIMARY KEY)")
	b.must("SELECT * FROM t")
	a.must("CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1); INSERT INTO p VALUES (1)")
	if got := b.must("SELECT count(*) FROM p WHERE id = 1"); got != "1\n" {
		t.Errorf("the new partition has %q rows", got)
	}
	a.must("CREATE TABLE u (id int)")
	b.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; INSERT INTO t VALUES (1); COMMIT")
}

// TestSerializableUnknownOutcome refuses a commit that has read a row whose acknowledged writer is not
// resolved yet, while the shard that could confirm that writer is down.
func TestSerializableUnknownOutcome(t *testing.T) {
	t.Parallel()
	w, writer, reader, first, second := apart(t)
	other := strings.TrimSpace(reader.must("SELECT max(id) FROM t WHERE helios_slot % 2 = 1"))
	reader.must("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT n FROM t WHERE id = " + second + "; UPDATE t SET n = 1 WHERE id = " + other)
	w.fault.mu.Lock()
	w.fault.text, w.fault.every = "COMMIT PREPARED 'hs:", true
	w.fault.mu.Unlock()
	writer.must(transfer(first, second) + "; COMMIT")
	w.node(1).stop()
	reader.expectCode("COMMIT", "40001")
}
