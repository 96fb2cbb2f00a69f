package router_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/types"
)

func transfer(first, second string) string {
	return "BEGIN; UPDATE t SET n = n - 1 WHERE id = " + first + "; UPDATE t SET n = n + 1 WHERE id = " + second
}

// TestCommitRounds counts the round trips of COMMIT: one where the commit is staged, and otherwise two.
func TestCommitRounds(t *testing.T) {
	_, c, _, first, second := apart(t)
	c.must("CREATE TABLE wide (id int PRIMARY KEY, body text)")
	small := transfer(first, second)
	for _, x := range []struct {
		name, work string
		want       int64
	}{
		{"small", small, 1},
		{"many keys", small + "; INSERT INTO wide SELECT g, '' FROM generate_series(1, 3000) g", 2},
		{"many bytes", small + "; UPDATE wide SET body = repeat('x', 200000) WHERE id = 1", 2},
		{"small again", small, 1},
		{"turned off", small + "; SET LOCAL helios.staged_commit = off", 2},
		{"serializable", strings.Replace(small, "BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE", 1), 2},
	} {
		c.must(x.work)
		before := c.r.Stats().RoundTrips
		c.must("COMMIT")
		if got := c.r.Stats().RoundTrips - before; got != x.want {
			t.Errorf("%s: COMMIT takes %d round trips, want %d", x.name, got, x.want)
		}
	}
	before := c.r.Stats().RoundTrips
	c.must("INSERT INTO t VALUES (31, 0), (32, 0), (33, 0), (34, 0), (35, 0), (36, 0)")
	if got := c.r.Stats().RoundTrips - before; got != 1 {
		t.Errorf("an autocommit INSERT takes %d round trips", got)
	}
	if got := c.must("SELECT count(*), sum(n), max(n) FROM t"); got != "36 | 0 | 6\n" {
		t.Errorf("the table has %s", got)
	}
}

// TestCommitRecords counts the log records of a commit over two shards: 2n if it is staged, and otherwise
// 2n − 1. The least of several tries counts, because heartbeats are records too.
func TestCommitRecords(t *testing.T) {
	w, c, _, first, second := apart(t)
	members := []*client{w.connectShard(1), w.connectShard(2)}
	resolved := func() (records int64) {
		for i, member := range members {
			for member.must("SELECT count(*) FROM pg_prepared_xacts") != "0\n" {
				time.Sleep(time.Millisecond)
			}
			records += w.node(cluster.ShardID(i + 1)).now().shard.Stats().LogWrites
		}
		return records
	}
	for staged, want := range map[string]int64{"on": 4, "off": 3} {
		c.must("SET helios.staged_commit = " + staged)
		least := 2 * want
		for range 10 {
			before := resolved()
			c.must(transfer(first, second) + "; COMMIT")
			least = min(least, resolved()-before)
		}
		if least != want {
			t.Errorf("staged commit %s: %d records, want %d", staged, least, want)
		}
	}
}

// TestStagedLostPrepare breaks a connection under a PREPARE. The member that got it has committed the
// transaction, and the client must hear so; an INSERT that is aborted instead runs again.
func TestStagedLostPrepare(t *testing.T) {
	for _, delivered := range []bool{true, false} {
		w, c, other, first, second := apart(t)
		lose := func() {
			w.fault.mu.Lock()
			defer w.fault.mu.Unlock()
			w.fault.text, w.fault.to, w.fault.deliver = "PREPARE TRANSACTION 'hs:", 2, delivered
		}
		c.must(transfer(first, second))
		lose()
		want, moved := "ERROR 40001", "0\n"
		if delivered {
			want, moved = "COMMIT", "2\n"
		}
		if out := c.run("COMMIT"); !strings.HasPrefix(out, want) {
			t.Errorf("delivered %t: %s", delivered, out)
		}
		if got := other.must("SELECT count(*) FROM t WHERE n <> 0"); got != moved {
			t.Errorf("delivered %t: changed rows: %s", delivered, got)
		}
		c.must("CREATE TABLE log (n int)")
		lose()
		if out := c.run("INSERT INTO log SELECT generate_series(1, 20)"); out != "INSERT 0 20\n" {
			t.Errorf("delivered %t: %s", delivered, out)
		}
		if got := other.must("SELECT count(*) FROM log"); got != "20\n" || w.fault.text != "" {
			t.Errorf("delivered %t: inserted rows: %s; fault left: %q", delivered, got, w.fault.text)
		}
	}
}

// TestStagedRefusal has one member refuse an INSERT that the other has prepared.
func TestStagedRefusal(t *testing.T) {
	_, c, other, _, _ := apart(t)
	const rows = "INSERT INTO t VALUES (31, 0), (32, 0), (33, 0), (34, 0), (35, 0), (36, 0)"
	if out := c.run(rows + ", (1, 0)"); !strings.Contains(out, "ERROR 23505") {
		t.Error(out)
	}
	if got := other.must("SELECT count(*) FROM t"); got != "30\n" {
		t.Errorf("rows: %s", got)
	}
	other.must(rows)
}

// TestStagedWithoutRouter acknowledges a commit whose outcome reaches no member. Readers derive it from
// the votes, also after both members have restarted, and recovery frees the rows.
func TestStagedWithoutRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, c, other, first, second := apart(t)
		w.fault.mu.Lock()
		w.fault.text, w.fault.every = "COMMIT PREPARED 'hs:", true
		w.fault.mu.Unlock()
		c.must(transfer(first, second) + "; COMMIT")
		for _, id := range []cluster.ShardID{1, 2} {
			w.node(id).stop()
			w.node(id).start()
			for _, query := range []string{
				"SELECT -n FROM t WHERE id = " + first, "SELECT n FROM t WHERE id = " + second, "SELECT count(*) / 2 FROM t WHERE n <> 0",
			} {
				if got := other.must(query); got != "1\n" {
					t.Errorf("%s: %s", query, got)
				}
			}
		}
		other.must("SET lock_timeout = '1min'; UPDATE t SET n = 2 * n")
		if got := other.must("SELECT min(n), max(n) FROM t"); got != "-2 | 2\n" {
			t.Errorf("after recovery: %s", got)
		}
	})
}

// stagedRestart: a member that chooses a snapshot has prepared below it, and the acknowledged commit is
// above it, at the other member's timestamp.
func stagedRestart(t *testing.T) {
	for range 5 { // on a busy machine, one try in ten finds the row even without the rule
		w, c, other, first, second := apart(t)
		c.must(transfer(first, second))
		w.node(2).now().shard.Clock().Observe(hlc.At(time.Now().Add(time.Minute).UnixMilli(), 0))
		w.fault.mu.Lock()
		w.fault.text, w.fault.every = "COMMIT PREPARED 'hs:", true
		w.fault.mu.Unlock()
		c.must("COMMIT")
		if got := other.must("SELECT n FROM t WHERE id = " + first); got != "-1\n" {
			t.Fatalf("the commit was acknowledged, and the row has %s", got)
		}
	}
}

// TestCancelAfterCommit cancels an autocommit INSERT when its shards have committed it. The client must
// get its result or 40003, since any other error says that nothing took effect.
func TestCancelAfterCommit(t *testing.T) {
	for _, shards := range []int{1, 2} {
		w := newWorld(t, shards)
		c := w.connect(w.newRouter(1))
		c.must("CREATE TABLE t (n int)")
		c.copy = lines(1, 8)
		extended := func(text string) string {
			if err := c.group(text); err != nil {
				return "ERROR " + types.CodeOf(err)
			}
			return ""
		}
		const values = "INSERT INTO t VALUES (1), (2), (3), (4), (5), (6), (7), (8)"
		for _, text := range []string{values, values + " RETURNING n", "INSERT INTO t SELECT generate_series(1, 8)", "COPY t FROM STDIN"} {
			for _, run := range slices.Repeat([]func(string) string{c.run, extended}, 10) { // the cancel races with the answer
				c.must("DELETE FROM t")
				w.fault.mu.Lock()
				w.fault.text, w.fault.passes, w.fault.then = "helios.ctx", true, c.s.Cancel
				if shards > 1 {
					w.fault.text = "PREPARE TRANSACTION"
				}
				w.fault.mu.Unlock()
				out := run(text)
				w.fault.mu.Lock()
				w.fault.text = ""
				w.fault.mu.Unlock()
				want := "8\n"
				if strings.Contains(out, "ERROR") {
					want = "0\n"
				}
				if got := c.must("SELECT count(*) FROM t"); got != want && !strings.Contains(out, "ERROR 40003") {
					t.Errorf("%d shards: %s: %sand the table has %s", shards, text, out, got)
				}
			}
		}
	}
}
