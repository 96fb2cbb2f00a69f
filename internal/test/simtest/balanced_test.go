package simtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// balancedReader checks the guarantees of helios.read_from = 'balanced' for one client: a read is one
// snapshot of all shards, has every write that was acknowledged before its staleness bound, has its
// session's writes, and lacks nothing that the session has read before, also from the primaries.
// A proxy gives the same guarantees without a bound.
type balancedReader struct {
	w       *workload
	proxied bool
	conn    *pgconn.PgConn // of the present session
	bound   time.Duration
	known   map[int64]string // rows of keyed that the session has read or written, and how
}

func (b *balancedReader) readOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	if conn != b.conn && b.proxied {
		b.conn, b.known, b.bound = conn, map[int64]string{}, 365*24*time.Hour
	} else if conn != b.conn {
		b.bound = pick(rng, []time.Duration{100 * time.Millisecond, time.Second, time.Second, 10 * time.Second, 5 * time.Minute})
		if _, err := run(ctx, conn, fmt.Sprintf("SET helios.read_from = balanced; SET helios.max_staleness = %d", b.bound.Milliseconds())); err != nil {
			return
		}
		b.conn, b.known = conn, map[int64]string{}
	}
	switch n := rng.IntN(24); {
	case n == 0:
		x := b.w.begin("insert", "keyed")
		if b.w.insert(ctx, conn, x); x.outcome == acked {
			b.known[x.rows[0].id] = "written"
		}
	case n < 5: // a block that may write reads from the primaries
		begin := pick(rng, []string{"BEGIN", "BEGIN READ ONLY", "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"})
		want := b.w.confirmedBefore(time.Now().Add(-b.bound))
		if _, err := run(ctx, conn, begin); err == nil && b.read(ctx, want) {
			b.read(ctx, want)
		}
		rollBack(ctx, conn)
	case n < 10:
		b.lookUp(ctx, rng)
	case n < 14 && b.w.sim.shape.sharded():
		_ = b.w.audit(ctx, conn)
	default:
		b.read(ctx, b.w.confirmedBefore(time.Now().Add(-b.bound)))
	}
}

// read reads the table keyed, and reports whether that has succeeded.
func (b *balancedReader) read(ctx context.Context, want []row) bool {
	got, err := b.w.read(ctx, b.conn, "a balanced read", "keyed")
	if err != nil {
		return false
	}
	for _, r := range want {
		if r.table == "keyed" && got[r.id] == 0 {
			b.w.miss(r, fmt.Sprintf("a balanced read with a bound of %v", b.bound))
		}
	}
	for id, how := range b.known {
		if got[id] == 0 {
			b.w.miss(row{"keyed", id}, "a balanced session that has "+how+" it")
		}
	}
	for id, n := range got {
		if b.known[id] = "read"; n > 1 {
			b.w.sim.fail("a balanced read has row %d of keyed %d times", id, n)
		}
	}
	return true
}

// lookUp reads one row by its key: the session's newest, or any old enough.
func (b *balancedReader) lookUp(ctx context.Context, rng *rand.Rand) {
	r := row{table: "keyed"}
	for id := range b.known {
		r.id = max(r.id, id)
	}
	if old := b.w.confirmedBefore(time.Now().Add(-b.bound)); len(old) > 0 && rng.IntN(2) == 0 {
		r = pick(rng, old)
	}
	if rows, err := query(ctx, b.conn, fmt.Sprintf("SELECT id FROM %s WHERE id = %d", r.table, r.id)); err == nil && r.id != 0 && len(rows) == 0 {
		b.w.miss(r, "a balanced lookup")
	}
}

// confirmedBefore returns the rows of the writes that were acknowledged before a time.
func (w *workload) confirmedBefore(limit time.Time) (rows []row) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, x := range w.mu.writes {
		if x.outcome == acked && x.answered.Before(limit) {
			rows = append(rows, x.rows...)
		}
	}
	return rows
}

// checkBalance holds that balanced reads reach a standby once the cluster has recovered. Without that the
// checks above would pass on the primaries alone.
func (w *workload) checkBalance(ctx context.Context, conn *pgconn.PgConn) error {
	scans := func() (all int) {
		for _, g := range w.sim.groups {
			for _, m := range g.nodes {
				_ = w.do(ctx, m.sql, func(conn *pgconn.PgConn) error {
					rows, err := query(ctx, conn, "SELECT seq_scan FROM pg_stat_user_tables WHERE relname = 'counter' AND pg_is_in_recovery()")
					for _, r := range rows {
						n, _ := strconv.Atoi(r[0])
						all += n
					}
					return err
				})
			}
		}
		return all
	}
	before := scans()
	for range 8 {
		if _, err := run(ctx, conn, "SET helios.read_from = balanced; SELECT count(*) FROM counter"); err != nil {
			return err
		}
	}
	if scans() <= before {
		return errors.New("no standby has answered")
	}
	return nil
}
