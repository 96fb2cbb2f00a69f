package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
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
	case n == 8 && len(s.groups) == 3 && !s.shape.spare && !s.draining(): // a spare's join would recall the removed shard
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

// steers reports whether the run has a client that calls steerOnce.
func (s *sim) steers() bool { return s.shape.sharded() && s.seed%8 == 2 }

// steerOnce does what an operator does about reshard jobs: it reads plans and measurements, starts a job
// and interferes with it, or leaves that to the balancer.
func (w *workload) steerOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	s, measure := w.sim, pick(rng, []string{"bytes", "bytes", "load"})
	g := pick(rng, s.groups)
	job := pick(rng, []string{
		fmt.Sprintf("rebalance%%s('%s')", measure), fmt.Sprintf("set_weight%%s(%d, %d)", g.id, 50<<rng.IntN(3)),
		fmt.Sprintf("move_slot%%s(%d, %d)", rng.IntN(slots), g.id), fmt.Sprintf("reshard%%s(%d)", len(s.groups)),
	})
	switch n := rng.IntN(12); {
	case n == 0:
		_ = w.call(ctx, conn, fmt.Sprintf("set_balancer('%s', interval_seconds => %d)", measure, 1<<rng.IntN(4)))
	case n < 3:
		_, err := run(ctx, conn, "SELECT * FROM helios."+pick(rng, []string{"shard_usage()", "hot_keys()", "heavy_keys('keyed')"}))
		s.trace("a measurement: %v", err)
	case n < 6:
		_ = w.call(ctx, conn, "reshard_resume()")
	default:
		if n == 6 && !s.shape.spare && s.shape.shards == 2 { // the lowest shard has duties to hand over
			s.groups[0].drained.Store(true)
			job = "drain_shard%s(1)"
		} else if s.draining() && strings.HasPrefix(job, "reshard") { // the removed nodes would be asked to join
			return
		}
		moves, err := query(ctx, conn, "SELECT * FROM helios."+fmt.Sprintf(job, "_plan"))
		s.trace("a plan of %d moves: %v", len(moves), err)
		_ = w.call(ctx, conn, fmt.Sprintf(job, ""))
		for range rng.IntN(4) {
			time.Sleep(between(rng, time.Millisecond, 300*time.Millisecond))
			_ = w.call(ctx, conn, pick(rng, []string{"reshard_pause()", "reshard_pause()", "reshard_resume()", "reshard_limit(1)", "reshard_abort()"}))
		}
	}
}

// strikeMove starts a move, and lets a fault strike just when its driver sends one of the steps of the cutover.
// These take milliseconds, so that a fault at a random time would seldom meet them.
func (s *sim) strikeMove(rng *rand.Rand) {
	step := pick(rng, []string{"helios.seal(", "helios.seal(", "helios.reads_off(", "helios.copy_stop("})
	call := fmt.Sprintf("CALL helios.set_weight(1, %d)", 130+rng.IntN(40))
	if s.shape.spare {
		call = fmt.Sprintf("CALL helios.reshard(%d)", len(s.groups))
	}
	var operator sync.WaitGroup
	defer operator.Wait()
	operator.Go(func() { s.operate(s.routers[0].addr, call) })
	if s.activity.stir(); !s.net.Await(step, 10*time.Second) {
		return
	}
	f := pick(rng, faults)
	if rng.IntN(3) > 0 { // no other router takes the job over, so the shards must end the step themselves
		f = crashRouters
	}
	s.trace("the driver sends %s", step)
	s.suffer(f, pick(rng, s.groups), between(rng, 300*time.Millisecond, 5*time.Second), rng)
}

var crashRouters = fault{"crash all routers", func(s *sim, _ *group, _ *rand.Rand) func() {
	for _, r := range s.routers {
		r.kill()
	}
	return func() {
		for _, r := range s.routers {
			r.start()
		}
	}
}}

// awaitMoves returns an error while a reshard job runs. It first undoes what keeps jobs from ending.
func (w *workload) awaitMoves(ctx context.Context, conn *pgconn.PgConn) error {
	if w.sim.steers() {
		if err := w.call(ctx, conn, "set_balancer('off')"); err != nil {
			return err
		}
		_ = w.call(ctx, conn, "reshard_resume()") // there may be no job
	}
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
