package router

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/balance"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// balancer keeps the state for helios.read_from = 'balanced' (T31). While sessions use that, it gathers a
// snapshot (a round) several times within their staleness bound, and has each standby confirm that it can
// serve it. Package balance chooses snapshots and nodes from that, so a statement costs no further round
// trip.
//
// Goroutines: run, from the first balanced read until none has come for balanceIdle; one probe for each
// standby.
type balancer struct {
	snapshot func(context.Context) (hlc.Timestamp, covered, error)
	hold     func(hlc.Timestamp) // keeps the versions of a snapshot; 0 releases it
	o        *Options

	ctx     context.Context
	cancel  context.CancelFunc
	threads sync.WaitGroup
	begun   atomic.Uint64 // the number of the latest round

	mu struct {
		syncutil.Mutex
		balance.Nodes
		running            bool
		used               time.Time     // by the last read
		strictest, loosest time.Duration // staleness bounds of the reads since run has started
	}
}

const (
	// roundsPerBound is how often a snapshot is gathered within the strictest staleness bound, so that a
	// standby may miss some rounds.
	roundsPerBound = 4
	// These limit the interval between two rounds. Reads with a stricter staleness bound are served by the
	// primaries.
	roundEveryMin, roundEveryMax = 5 * time.Millisecond, 250 * time.Millisecond
	balanceIdle                  = time.Minute
	// probeMax is the timeout of a probe of a standby. One that only lags replies sooner.
	probeMax = 3 * time.Second
)

func newBalancer(ctx context.Context, o *Options, snapshot func(context.Context) (hlc.Timestamp, covered, error), open *snapshots) *balancer {
	b, holder := &balancer{o: o, snapshot: snapshot}, new(Tx)
	b.ctx, b.cancel = context.WithCancel(ctx)
	b.hold = func(at hlc.Timestamp) {
		if at == 0 {
			open.remove(holder)
		} else {
			open.add(holder, at)
		}
	}
	return b
}

// close stops the balancer's goroutines and waits for them. Sessions must have ended.
func (b *balancer) close() {
	b.cancel()
	b.threads.Wait()
}

// choose returns the round whose snapshot a read uses, or nil if none is within the staleness bound. It
// starts the background rounds if they are not running.
func (b *balancer) choose(need balance.Need, bound time.Duration) *balance.Round {
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.mu.running {
		b.mu.running, b.mu.strictest, b.mu.loosest = true, bound, bound
		b.threads.Go(b.run)
	}
	b.mu.used, b.mu.strictest, b.mu.loosest = now, min(b.mu.strictest, bound), max(b.mu.loosest, bound)
	need.Since = now.Add(-bound)
	return b.mu.Choose(need)
}

func (b *balancer) run() {
	for {
		b.mu.Lock()
		every := min(b.mu.strictest/roundsPerBound, roundEveryMax)
		idle := time.Since(b.mu.used) > balanceIdle
		if b.hold(b.mu.Oldest(time.Now().Add(-b.mu.loosest))); idle {
			b.mu.running, b.mu.Nodes = false, balance.Nodes{}
			b.hold(0)
		}
		b.mu.Unlock()
		if idle || retry.Sleep(b.ctx, every) != nil {
			return
		}
		b.gather(b.ctx)
	}
}

// gather takes a snapshot from the primaries as a new round, and starts to probe the standbys for it. It
// returns nil if no primary has answered.
func (b *balancer) gather(ctx context.Context) *balance.Round {
	round := &balance.Round{Number: b.begun.Add(1), Began: time.Now()}
	at, covers, err := b.snapshot(ctx)
	if ctx.Err() != nil {
		return nil
	}
	if round.At, round.Covered = at, covers; err != nil {
		round = nil
	}
	m := b.o.Map()
	if m == nil {
		return round
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range b.mu.Gathered(m, round) {
		b.threads.Go(func() { b.probe(p, m.Ownership) })
	}
	return round
}

// probe asks a standby whether it can serve a round's snapshot, and records the result. If the probe times out,
// it closes the connections of reads that wait for that standby, so that they run again elsewhere.
func (b *balancer) probe(p balance.Probe, ownership uint64) {
	ctx, cancel := context.WithTimeout(b.ctx, probeMax)
	defer cancel()
	began := time.Now()
	var reply [][][]byte
	err := types.Guarded(func() error {
		conn, err := b.o.Shards.At(ctx, p.Node.Address)
		if err != nil {
			return err
		}
		defer conn.Release()
		reply, err = queryOn(ctx, conn, remote.Statement{SQL: shardproto.AwaitSnapshot, Params: []remote.Param{
			bigintParam(strconv.FormatUint(uint64(p.Round.At), 10)), bigintParam(strconv.FormatUint(ownership, 10)),
		}})
		return err
	})
	result := balance.Unfit
	if err == nil && len(reply) == 1 {
		if result = balance.Behind; string(reply[0][0]) == "t" {
			result = balance.Confirmed
		}
	}
	b.mu.Lock()
	p.Done(result)
	b.mu.Unlock()
	if err != nil && ctx.Err() != nil && b.ctx.Err() == nil && b.o.CutQuiet != nil {
		b.o.CutQuiet(p.Node.Address, began)
	}
}

// pick returns the node of a shard that answers a read, which the caller must end with Node.Leave. It is
// nil if the shard is not known yet. With at 0 only the primary may answer.
func (b *balancer) pick(id cluster.ShardID, at hlc.Timestamp) *balance.Node {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.Pick(id, at)
}

// passOver takes a standby out of rotation until it has confirmed a round again.
func (b *balancer) passOver(n *balance.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n.PassOver()
}
