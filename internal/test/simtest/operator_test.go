package simtest

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// monitors reports whether the run has a client that calls monitorOnce.
func (s *sim) monitors() bool { return s.seed%4 >= 2 }

// anyProcess draws the SQL address of a node or a router.
func (s *sim) anyProcess(rng *rand.Rand) string {
	if rng.IntN(2) == 0 {
		return pick(rng, s.routers).addr
	}
	return pick(rng, s.machines()).sql
}

// monitorOnce reads some views of the schema helios, whatever state the process is in. A view may refuse,
// but an internal error or a panic fails the run.
func (w *workload) monitorOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	views, err := query(ctx, conn, "SELECT oid::regclass FROM pg_class WHERE relnamespace = 'helios'::regnamespace AND relkind = 'v'")
	if err != nil {
		return
	}
	if len(views) == 0 {
		w.sim.fail("the schema helios has no views")
		return
	}
	for range 4 {
		_, _ = run(ctx, conn, "TABLE "+pick(rng, views)[0])
	}
}

// operate runs one statement at a process, as the command-line tool does, and logs its answer.
func (s *sim) operate(addr, sql string, params ...[]byte) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	w := &workload{sim: s, host: s.net.Host("operator")}
	err := w.do(ctx, addr, func(conn *pgconn.PgConn) error { return conn.ExecParams(ctx, sql, params, nil, nil, nil).Read().Err })
	s.trace("%s with %q at %s: %v", sql, params, addr, err)
}
