package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// moveOnce starts a reshard job, or aborts one. The cluster refuses what does not fit its state.
func (w *workload) moveOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	s := w.sim
	g := pick(rng, s.groups)
	var call string
	switch n := rng.IntN(12); {
	case s.shape.spare && n < 6:
		call = fmt.Sprintf("reshard(%d)", len(s.groups))
	case n == 6:
		call = fmt.Sprintf("set_weight(%d, %d)", g.id, 50<<rng.IntN(3))
	case n == 7:
		call = "reshard_abort()"
	case n == 8 && s.shape.shards == 3 && !s.draining():
		g.drained.Store(true)
		call = fmt.Sprintf("drain_shard(%d)", g.id)
	default:
		call = fmt.Sprintf("move_slot(%d, %d)", rng.IntN(slots), g.id)
	}
	_ = w.call(ctx, conn, call)
}

// call calls a procedure of the schema helios, and logs its answer.
func (w *workload) call(ctx context.Context, conn *pgconn.PgConn, call string) error {
	_, err := run(ctx, conn, "CALL helios."+call)
	w.sim.trace("%s: %v", call, err)
	return err
}

// awaitMoves returns an error while a reshard job runs.
func (w *workload) awaitMoves(ctx context.Context, conn *pgconn.PgConn) error {
	jobs, err := query(ctx, conn, "SELECT finished_at IS NOT NULL, id, operation, state, moves_done, error FROM helios.reshard_jobs")
	for _, job := range jobs {
		if job[0] != "t" {
			time.Sleep(time.Second)
			return fmt.Errorf("job %v has not ended", job[1:])
		}
	}
	w.sim.trace("reshard jobs: %v", jobs)
	return err
}
