package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/cluster"
)

// codeOf is the SQLSTATE of what a statement ends with, "" for none.
func codeOf(err error) string {
	var e *pgconn.PgError
	if errors.As(err, &e) {
		return e.Code
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// TestKeysAtBothAddresses writes a table with unique keys through a router and at the primary in
// turns: each side knows what the other one has done.
func TestKeysAtBothAddresses(t *testing.T) {
	p := newPair(t)
	a := p.start("s1a", first)
	routed, direct := p.route(), p.connect(a.sqlAddr)
	mustExec(t, routed, "CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE)")
	mustExec(t, direct, "CREATE UNIQUE INDEX ON t (abs(id - 100))")
	mustExec(t, routed, "CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key = 'e')")
	for _, step := range []struct {
		conn       *pgx.Conn
		text, want string
	}{
		{routed, "INSERT INTO t VALUES (1, 1)", ""},
		{direct, "DELETE FROM t", ""},
		{routed, "INSERT INTO t VALUES (2, 1)", ""},
		{direct, "INSERT INTO t VALUES (3, 3)", ""},
		{routed, "INSERT INTO t VALUES (4, 3)", "23505"},
		{routed, "INSERT INTO t VALUES (5, 3) ON CONFLICT (u) DO UPDATE SET u = 5", ""},
		{direct, "INSERT INTO t VALUES (6, 3)", ""},
		{direct, "INSERT INTO t VALUES (197, 7)", "23505"}, // |197 - 100| = |3 - 100|
		{direct, "INSERT INTO v VALUES (1, '[1,0]')", ""},
		{routed, "INSERT INTO v VALUES (1, '[0,1]')", "23505"},
		{direct, "UPDATE v SET id = 2", ""},
		{routed, "INSERT INTO v VALUES (1, '[0,1]')", ""},
	} {
		if _, err := step.conn.Exec(t.Context(), step.text); codeOf(err) != step.want {
			t.Errorf("%s: %v, want %q", step.text, err, step.want)
		}
	}
	if n := count(t, routed, "SELECT count(*) FROM t WHERE (id, u) IN ((2, 1), (3, 5), (6, 3))"); n != 3 {
		t.Errorf("%d of 3 rows are there", n)
	}
}

// TestKeysOverGrowth lets a cluster grow from one shard to two while clients insert and delete
// rows with unique keys, at the primary as long as that takes them. Afterwards every key of a row
// is refused, and every one that was freed is taken.
func TestKeysOverGrowth(t *testing.T) {
	const clients, rows = 8, 1000
	p := newPair(t)
	a := p.start("s1a", first)
	conn := p.route()
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, u text UNIQUE, d int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
	mustExec(t, conn, "CREATE UNIQUE INDEX ON t (upper(u)) WHERE id % 2 = 0")
	mustExec(t, conn, "CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key = 'e')")
	mustExec(t, conn, fmt.Sprintf("INSERT INTO t SELECT -g, 'old' || g, -g FROM generate_series(1, %d) g", rows))
	mustExec(t, conn, fmt.Sprintf("INSERT INTO v SELECT g, ARRAY[g, 1]::vector FROM generate_series(1, %d) g", rows))
	p.start("s2a", first, func(o *memberOptions) { o.shard = 2 })

	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	var done, refused atomic.Int64
	for i := range clients {
		addr := []string{p.front.addr, a.sqlAddr}[i%2]
		c, other := p.connect(addr), p.connect(p.front.addr)
		writers.Go(func() {
			for n := i; ctx.Err() == nil; n += clients {
				err := churn(t.Context(), c, n)
				switch code := codeOf(err); code {
				case "":
					done.Add(1)
				case "0A000": // the primary itself looks after these keys no more
					refused.Add(1)
					c = other
				case "40001", "40P01":
				default:
					t.Errorf("%s: %v", addr, err)
					return
				}
			}
		})
	}
	eventually(t, "writes", func() error { return atLeast(&done, 40) })
	mustExec(t, conn, "CALL helios.reshard(2)")
	eventually(t, "a second shard", func() error {
		if m := p.front.current.Load(); len(m.Shards) != 2 || m.Shards[1].State != cluster.Active {
			return fmt.Errorf("the shards are %v", m.Shards)
		}
		return nil
	})
	eventually(t, "growth", func() error {
		var state, fault string
		err := conn.QueryRow(t.Context(), "SELECT state, coalesce(error, '') FROM helios.reshard_jobs").Scan(&state, &fault)
		if err == nil && state != "done" {
			err = errors.New(state + ": " + fault)
		}
		return err
	})
	done.Store(0)
	eventually(t, "writes afterwards", func() error { return atLeast(&done, 40) })
	stop()
	writers.Wait()
	if refused.Load() != clients/2 {
		t.Errorf("%d clients had to leave the primary, want %d", refused.Load(), clients/2)
	}
	checkKeys(t, conn)
}

func atLeast(n *atomic.Int64, want int64) error {
	if n.Load() < want {
		return fmt.Errorf("%d of %d", n.Load(), want)
	}
	return nil
}

// churn inserts two rows, changes the key of one and deletes the other.
func churn(ctx context.Context, c *pgx.Conn, n int) error {
	for _, text := range []string{
		"INSERT INTO t VALUES (%[1]d, 'a%[1]d', %[1]d), (%[1]d + 1000000, 'b%[1]d', %[1]d + 1000000)",
		"UPDATE t SET u = 'c%[1]d', d = d + 2000000 WHERE id = %[1]d",
		"DELETE FROM t WHERE id = %[1]d + 1000000",
	} {
		if _, err := c.Exec(ctx, fmt.Sprintf(text, n)); err != nil {
			return err
		}
	}
	return nil
}

// checkKeys holds that no key of a row can be given to another one, and that keys without a row
// can.
func checkKeys(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	all := count(t, conn, "SELECT count(*) FROM t")
	if n := count(t, conn, "SELECT count(*) FROM (SELECT DISTINCT u, d FROM t) AS k"); n != all {
		t.Errorf("%d rows have %d different keys", all, n)
	}
	for _, insert := range []string{
		"INSERT INTO t SELECT id + 50000000, u, NULL FROM t WHERE id = $1",
		"INSERT INTO t SELECT id + 50000000, NULL, d FROM t WHERE id = $1",
		"INSERT INTO t SELECT id + 50000000, lower(u), NULL FROM t WHERE id = $1",
	} {
		rows, err := conn.Query(t.Context(), "SELECT id FROM t ORDER BY id % 97, id LIMIT 100")
		if err != nil {
			t.Fatal(err)
		}
		ids, err := pgx.CollectRows(rows, pgx.RowTo[int])
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range ids {
			if _, err := conn.Exec(t.Context(), insert, id); codeOf(err) != "23505" {
				t.Errorf("%s of %d: %v, want 23505", insert, id, err)
			}
		}
	}
	mustExec(t, conn, "CREATE TABLE later (id int PRIMARY KEY, u int UNIQUE)")
	mustExec(t, conn, "INSERT INTO later SELECT g, g FROM generate_series(1, 100) g")
	if _, err := conn.Exec(t.Context(), "INSERT INTO later VALUES (101, 1)"); codeOf(err) != "23505" {
		t.Errorf("a key of a later table twice: %v, want 23505", err)
	}
	mustExec(t, conn, "CREATE TABLE freed AS SELECT * FROM t WHERE id % 3 = 0")
	mustExec(t, conn, "DELETE FROM t WHERE id % 3 = 0")
	mustExec(t, conn, "INSERT INTO t SELECT id + 60000000, u, d FROM freed")
	mustExec(t, conn, "INSERT INTO t SELECT id, u, d FROM t WHERE id > 60000000 ON CONFLICT (u) DO UPDATE SET id = t.id - 60000000")
	if n := count(t, conn, "SELECT count(*) FROM t"); n != all {
		t.Errorf("%d rows, want %d", n, all)
	}
	if _, err := conn.Exec(t.Context(), "INSERT INTO v SELECT id, '[0,0]' FROM v WHERE id % 100 = 0"); codeOf(err) != "23505" {
		t.Errorf("rows of a vector-placed table twice: %v, want 23505", err)
	}
	if n := count(t, conn, "SELECT count(*) FROM v WHERE id = 77"); n != 1 {
		t.Errorf("%d rows by primary key", n)
	}
}

// TestKeysWithoutThePlace holds a primary key on one shard that does not say in which unit its row lies.
func TestKeysWithoutThePlace(t *testing.T) {
	p := newPair(t)
	a := p.start("s1a", first)
	routed, direct := p.route(), p.connect(a.sqlAddr)
	for _, placed := range []string{
		"shard_key = 'x'", "strategy = 'range', shard_key = 'x', split_at = '100'", "strategy = 'geo', zone_column = 'x', zones = 'a = 1; b = 150'",
	} {
		mustExec(t, routed, "CREATE TABLE t (id int PRIMARY KEY, x int) WITH ("+placed+")")
		for _, c := range []*pgx.Conn{routed, direct} {
			for _, step := range [][2]string{
				{"INSERT INTO t VALUES (1, 1)", ""},
				{"INSERT INTO t VALUES (1, 150)", "23505"},
				{"INSERT INTO t VALUES (2, 1), (2, 150)", "23505"},
				{"INSERT INTO t SELECT i, 150 FROM generate_series(-70, 1) i", "23505"},
				{"INSERT INTO t VALUES (1, 150) ON CONFLICT DO NOTHING", ""},
				{"INSERT INTO t VALUES (1, 150) ON CONFLICT (id) DO UPDATE SET x = excluded.x", ""},
				{"INSERT INTO t VALUES (2, 1)", ""},
				{"UPDATE t SET id = 1 WHERE id = 2", "23505"},
				{"UPDATE t SET x = 150 WHERE id = 2", ""},
			} {
				if _, err := c.Exec(t.Context(), step[0]); codeOf(err) != step[1] {
					t.Errorf("%s: %s: %v, want %q", placed, step[0], err, step[1])
				}
			}
			if all, moved := count(t, c, "SELECT count(*) FROM t"), count(t, c, "SELECT count(*) FROM t WHERE x = 150"); all != 2 || moved != 2 {
				t.Errorf("%s: %d rows, %d of them moved", placed, all, moved)
			}
			mustExec(t, c, "DELETE FROM t")
		}
		for _, open := range []string{"INSERT INTO t VALUES (1, 1)", "DELETE FROM t"} { // who comes second waits
			mustExec(t, direct, "BEGIN; "+open)
			if _, err := routed.Exec(t.Context(), "SET LOCAL lock_timeout = 50; INSERT INTO t VALUES (1, 150)"); codeOf(err) != "55P03" {
				t.Errorf("%s: beside an open %s: %v", placed, open, err)
			}
			mustExec(t, direct, "COMMIT")
		}
		mustExec(t, routed, "DROP TABLE t")
	}
}

// Only a router can give a table units of its own.
func TestPlacingAtThePrimary(t *testing.T) {
	p := newPair(t)
	a := p.start("s1a", first)
	p.route()
	direct := p.connect(a.sqlAddr)
	mustExec(t, direct, "CREATE TABLE plain (id int PRIMARY KEY)")
	for _, text := range []string{
		"CREATE TABLE t (id int PRIMARY KEY) WITH (strategy = 'range', split_at = '100')",
		"CREATE TABLE t (id int PRIMARY KEY, e vector(2)) WITH (shard_key = 'e')",
	} {
		if _, err := direct.Exec(t.Context(), text); codeOf(err) != "0A000" {
			t.Errorf("%s: %v", text, err)
		}
	}
}
