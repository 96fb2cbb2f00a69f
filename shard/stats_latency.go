package shard

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// clientLatency totals the statements that routers have sent for clients, and the time of these and of their
// commits. The reshard driver paces moves by it.
type clientLatency struct {
	statements, nanoseconds atomic.Int64
}

// add accounts for a statement of t, or with statements 0 for its commit, that has run since began. What a router
// has labelled as background work is charged to the scheduler, and what a client waits for is reported to it.
// The cluster's internal calls are neither.
func (l *clientLatency) add(t *Tx, statements int64, began time.Time) {
	scheduler, now := t.e.opts.Scheduler, time.Now()
	switch info := t.o.Info; {
	case t.last.Background:
		routerRequests(scheduler).Charge(throttle.Cost{Time: now.Sub(began)})
		return
	case t.last.Ownership != 0:
		l.statements.Add(statements)
		l.nanoseconds.Add(int64(min(now.Sub(began), throttle.LatencyCap)))
	case info == nil, info.Background(), info.Login == RouterRole:
		return
	}
	if !isLarge(t) { // a large transaction must not yield to itself
		scheduler.Observe(statements, began, now)
	}
}

// chargeBackgroundWrites charges the scheduler with the bytes that t is about to log, if a router has labelled it as
// background work. Its time does not show them, because the store writes them later.
func chargeBackgroundWrites(t *Tx) {
	if t.last.Background {
		routerRequests(t.e.opts.Scheduler).Charge(throttle.Cost{Bytes: t.tx.Bytes()})
	}
}

// chargeSample charges the scheduler with the bytes that a sample has read, unless a client has asked for it.
func chargeSample(t *Tx, bytes int64) {
	switch scheduler, cost := t.e.opts.Scheduler, (throttle.Cost{Bytes: bytes}); {
	case t.last.Background:
		routerRequests(scheduler).Charge(cost)
	case t.o.Info != nil && isAutoAnalyze(t.o.Info):
		scheduler.Worker("automatic analyze", throttle.Maintenance).Charge(cost)
	}
}

func routerRequests(s *throttle.Scheduler) *throttle.Worker {
	return s.Worker("router requests", throttle.Job)
}

// awaitTurnFunction returns helios.await_turn(), which a router calls between two batches of background work,
// when it holds no locks. It returns once the scheduler has covered the labelled requests so far.
func awaitTurnFunction(s *throttle.Scheduler) *builtin.Func {
	return contextFunction("await_turn", types.BoolOID, nil, func(ctx context.Context, _ *lookup, _ []types.Value) (types.Value, error) {
		return types.Bool(true), routerRequests(s).Wait(ctx)
	})
}

// function returns the SQL function helios.client_latency(), which reports the two totals as text: statements, then
// nanoseconds.
func (l *clientLatency) function() *builtin.Func {
	return primaryQuery("client_latency", types.TextOID, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
		return types.Text(fmt.Sprint(l.statements.Load(), l.nanoseconds.Load())), nil
	})
}
