package node

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
)

// spread runs a query so many times, and returns how often each node has scanned a table or index for it.
func (p *pair) spread(conn *pgx.Conn, times int, query, want string) map[string]int {
	p.t.Helper()
	return p.scansDuring(func() {
		for range times {
			expectSelected(p.t, conn, query, want)
		}
	})
}

// scansDuring returns how often each node has scanned a table or index during some work.
func (p *pair) scansDuring(work func()) map[string]int {
	p.t.Helper()
	const scans = "SELECT sum(seq_scan + coalesce(idx_scan, 0))::int FROM pg_stat_user_tables"
	counts, direct := map[string]int{}, map[string]*pgx.Conn{}
	for id, m := range p.nodes {
		direct[id] = p.connect(m.sqlAddr)
		defer direct[id].Close(p.t.Context())
		counts[id] = -count(p.t, direct[id], scans)
	}
	work()
	for id := range counts {
		if counts[id] += count(p.t, direct[id], scans); counts[id] == 0 {
			delete(counts, id)
		}
	}
	return counts
}

func (p *pair) awaitSpread(conn *pgx.Conn, times int, query, want, nodes string) {
	p.t.Helper()
	eventually(p.t, query+" on "+nodes, func() error {
		if got := fmt.Sprint(p.spread(conn, times, query, want)); got != "map["+nodes+"]" {
			return fmt.Errorf("it ran on %s", got)
		}
		return nil
	})
}

// TestBalancedReads runs two shards, of which one has two standbys. Each node answers an equal share of its
// shard's reads, and a node that fails or hangs costs no error.
func TestBalancedReads(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.auto = false
		second := func(o *memberOptions) { o.shard = 2 }
		var hangs atomic.Bool
		p.start("s1a", first)
		p.start("s1b")
		hanging := p.start("s1c").sqlAddr
		p.start("s2a", first, second)
		p.start("s2b", second)
		p.dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			if err == nil && addr == hanging {
				conn = &mutedConn{conn, &hangs}
			}
			return conn, err
		}
		conn := p.route()
		mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, e vector(2)); CREATE INDEX ON t USING hnsw (e vector_l2_ops);
		INSERT INTO t SELECT i, ARRAY[i, 0] FROM generate_series(1, 40) i;
		CREATE FUNCTION total() RETURNS bigint LANGUAGE plpgsql STABLE AS 'BEGIN RETURN (SELECT sum(id) FROM t); END'`)
		const sum, all, primaries = "SELECT sum(id) FROM t", "s1a:2 s1b:2 s1c:2 s2a:3 s2b:3", "s1a:6 s2a:6"
		p.awaitSpread(conn, 6, sum, "820", primaries)
		mustExec(t, conn, "SET helios.read_from = balanced; SET helios.max_staleness = '5min'")
		p.awaitSpread(conn, 6, sum, "820", all)
		p.awaitSpread(conn, 6, "SELECT total()", "820", all)
		p.awaitSpread(conn, 6, "SELECT id FROM t ORDER BY e <-> '[7.1,0]' LIMIT 2", "7;8", all)
		for begin, nodes := range map[string]string{
			"BEGIN READ ONLY": all, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY": all, "BEGIN": primaries,
			"BEGIN READ ONLY; SET LOCAL helios.max_staleness = 0": primaries,
		} {
			mustExec(t, conn, begin)
			p.awaitSpread(conn, 6, sum, "820", nodes)
			mustExec(t, conn, "COMMIT")
		}

		other := p.connect(p.front.addr)
		for i := range 10 {
			mustExec(t, conn, fmt.Sprintf("INSERT INTO t VALUES (%d)", -1-i))
			for range 3 {
				expectSelected(t, conn, "SELECT count(*) FROM t WHERE id < 0", fmt.Sprint(2*i+1))
			}
			mustExec(t, other, fmt.Sprintf("INSERT INTO t VALUES (%d)", -100-i))
			mustExec(t, conn, fmt.Sprintf("DO $$BEGIN IF (SELECT count(*) FROM t WHERE id < 0) <> %d THEN RAISE 'a procedure reads stale rows'; END IF; END$$", 2*i+2))
			expectSelected(t, conn, "SELECT count(*) FROM t WHERE id < 0", fmt.Sprint(2*i+2))
		}
		mustExec(t, conn, "DELETE FROM t WHERE id < 0")

		p.awaitSpread(conn, 6, sum, "820", all)
		hangs.Store(true)
		p.awaitSpread(conn, 6, sum, "820", "s1a:3 s1b:3 s2a:3 s2b:3")
		p.kill("s1b")
		p.awaitSpread(conn, 6, sum, "820", "s1a:6 s2a:3 s2b:3")
		p.kill("s2a") // nothing takes its place
		p.awaitSpread(conn, 6, sum, "820", "s1a:6 s2b:6")
		mustExec(t, conn, "SET helios.max_staleness = '20ms'; SET statement_timeout = '300ms'")
		awaitSelected(t, conn, sum, "57014")
	})
}

// mutedConn drops what is written to it while its flag is set.
type mutedConn struct {
	net.Conn
	muted *atomic.Bool
}

func (c *mutedConn) Write(b []byte) (int, error) {
	if c.muted.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}
