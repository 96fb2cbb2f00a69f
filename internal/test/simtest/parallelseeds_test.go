package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// firstParallel is the first seed whose cluster keeps running jobs between three or four shards. Most lower seeds
// have one route between shards, and so one move at a time.
const firstParallel = 500_000

const (
	sawParallel  = "moves run side by side"
	runningMoves = "SELECT count(*) FROM helios.reshard_moves WHERE state NOT IN ('planned', 'done', 'aborted')"
)

// reweighOnce starts a job in which one shard gives to all others or takes from them, and watches it begin.
func (w *workload) reweighOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	if w.call(ctx, conn, fmt.Sprintf("set_weight(%d, %d)", pick(rng, w.sim.groups).id, pick(rng, []int{30, 300}))) != nil {
		return
	}
	for range 20 {
		time.Sleep(30 * time.Millisecond)
		several, err := query(ctx, conn, runningMoves+" HAVING count(*) > 1")
		if len(several) > 0 {
			w.sim.trace("%s %s", several[0][0], sawParallel)
		}
		if len(several) > 0 || err != nil {
			return
		}
	}
}
