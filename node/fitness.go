package node

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/wallclock"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// What keeps a node from being a good primary. The first three are states in helios.cluster_nodes.
const (
	damaged    = "damaged"     // one of its files is
	diskFull   = "disk_full"   // it refuses writes
	clockAhead = "clock_ahead" // its time of day is not used
	diskLow    = "disk_low"    // it may soon refuse writes, so no primary hands over to it by itself
)

// fitness decides whether a node should be the primary, and hands the role over when it should not:
// because of its files, disk or clock, or because it is told to stop. A failover does not ask. Any primary is
// better than none, and the guard keeps a wrong clock out of the timestamps.
type fitness struct {
	m     *member
	clock *wallclock.Guard
}

// wall returns the machine's time of day in milliseconds.
func (w World) wall() int64 {
	if w.Wall != nil {
		return w.Wall()
	}
	return time.Now().UnixMilli()
}

// wallClockFunction is helios.wall_clock(), which nodes and routers answer.
func wallClockFunction(w World) *builtin.Func {
	return &builtin.Func{Name: "helios.wall_clock", Ret: types.Int8OID, Volatility: 'v', Kind: 'f', Eval: func(*builtin.Context, []types.Value) (types.Value, error) {
		return types.Int(w.wall()), nil
	}}
}

const (
	clockVoters  = 8 // processes that are asked for the time
	clockWait    = time.Second
	fitnessEvery = 2 * time.Second
)

// peerClocks asks a few routers, the shard's other nodes and those of other shards for their time.
func (f *fitness) peerClocks(ctx context.Context) (times []int64) {
	addrs := f.voters(ctx)
	ctx, cancel := context.WithTimeout(ctx, clockWait)
	defer cancel()
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, addr := range addrs[:min(len(addrs), clockVoters)] {
		calls.Go(func() {
			if rows, err := f.m.forward.ask(ctx, addr, firstDatabase, wallclock.Query); err == nil && len(rows) == 1 {
				mu.Lock()
				defer mu.Unlock()
				times = append(times, rows[0][0].AsInt())
			}
		})
	}
	calls.Wait()
	return times
}

func (f *fitness) voters(ctx context.Context) (addrs []string) {
	ctx, cancel := context.WithTimeout(ctx, clockWait)
	defer cancel()
	o := f.m.o
	announced, _, _ := consensus.At[protocol.Cluster](o.store, protocol.Key).Load(ctx) // without the store, nodes alone vote
	for _, name := range slices.Sorted(maps.Keys(announced.Processes)) {
		if announced.Processes[name].Kind == protocol.Router && len(addrs) < clockVoters/4 {
			addrs = append(addrs, name)
		}
	}
	current := f.m.current.Load()
	if current == nil {
		if current, _, _ = consensus.ClusterMap(o.store).Load(ctx); current == nil {
			return addrs
		}
	}
	own, _ := current.Shard(o.shard)
	for _, s := range append([]cluster.Shard{own}, current.Shards...) {
		for _, n := range s.Nodes {
			if n.ID != o.id && n.SQL != "" && !slices.Contains(addrs, n.SQL) {
				addrs = append(addrs, n.SQL)
			}
		}
	}
	return addrs
}

// problem returns damaged, diskFull, clockAhead or "".
func (f *fitness) problem() string {
	switch {
	case f.m.files.Damaged():
		return damaged
	case types.CodeOf(f.m.shard.Room(0)) == "53100":
		return diskFull
	case f.clock.Ahead() > 0:
		return clockAhead
	}
	return ""
}

// function is helios.fitness(): the node's problem, diskLow, or "".
func (f *fitness) function() *builtin.Func {
	return shard.RouterFunction("fitness", types.TextOID, nil, func(context.Context, []types.Value) (types.Value, error) {
		problem := f.problem()
		if problem == "" && f.m.shard.Cramped() {
			problem = diskLow
		}
		return types.Text(problem), nil
	})
}

// problemOf asks another node. One that does not answer has none.
func (f *fitness) problemOf(ctx context.Context, id string) string {
	ctx, cancel := context.WithTimeout(ctx, answerLimit)
	defer cancel()
	n, _ := nodeOf(f.m.current.Load(), id)
	if rows, err := f.m.forward.ask(ctx, n.SQL, firstDatabase, "SELECT helios.fitness()"); err == nil && len(rows) == 1 {
		return rows[0][0].AsText()
	}
	return ""
}

// admit refuses a switchover to a node that has a problem.
func (f *fitness) admit(ctx context.Context, id string) error {
	switch f.problemOf(ctx, id) {
	case damaged:
		return errDamagedNode(id).WithHint("Wait until it has copied the shard again, or name another standby.")
	case diskFull:
		return types.Errorf("55000", "the disk of %s is too full to take writes", id).WithHint("Free some space there, or name another standby.")
	case clockAhead:
		return types.Errorf("55000", "the clock of %s is more than %v ahead of the cluster's", id, wallclock.Limit).WithHint("Correct it, or name another standby.")
	}
	return nil
}

func errDamagedNode(id string) *types.Error { return types.Errorf("55000", "%s has damaged files", id) }

// admitPromotion refuses an operator's failover to this node if it is damaged, and a healthy standby can take over.
func (f *fitness) admitPromotion(ctx context.Context) error {
	m := f.m
	if !m.files.Damaged() {
		return nil
	}
	own := m.ha.Status()
	for _, other := range m.ha.Lease().Members {
		n, _ := nodeOf(m.current.Load(), other.Node)
		limited, cancel := context.WithTimeout(ctx, checkLimit)
		rows, err := m.forward.ask(limited, n.SQL, firstDatabase, "SELECT helios.fitness(), flush_lsn FROM helios.wal_stats")
		cancel()
		if err == nil && len(rows) == 1 && rows[0][0].AsText() != damaged && rows[0][1].AsInt() >= int64(own.Flush) {
			return errDamagedNode(m.o.id).WithHint("Promote %s, which is healthy.", n.ID)
		}
	}
	return nil
}

// run hands the role over while this node is a primary with a problem, until ctx ends. It also frees the disk of
// what base backups no longer need.
func (f *fitness) run(ctx context.Context) {
	m, reported := f.m, ""
	for retry.Tick(ctx, fitnessEvery) == nil {
		if err := m.shard.Stores.Checkpoints.Expire(m.shard.Cramped()); err != nil {
			m.log.Warn("could not delete the checkpoint of a base backup", "err", err)
		}
		problem := f.problem()
		if problem == clockAhead && reported != problem {
			m.log.Warn("this machine's clock is far ahead of the cluster's, and is not used", "ahead", f.clock.Ahead())
		}
		reported = problem
		if _, leading := m.shard.Leading(); problem == "" || !leading || !m.o.auto {
			continue
		}
		fit := func(id string) bool {
			theirs := f.problemOf(ctx, id)
			return theirs == "" || theirs == diskLow && problem == damaged
		}
		if target := m.successor(ctx, fit); target != "" {
			m.log.Warn("handing the primary role over", "why", problem, "to", target, "err", m.switchover(ctx, target))
		}
	}
}

// retireLimit bounds each of the two steps of retire.
const retireLimit = 2 * time.Second

// retire prepares a clean stop that pauses nobody. A primary with automatic failover hands its role to a
// standby. A standby then leaves the sync set, so that commits do not wait for it. Whatever fails here is
// made up for by the usual timeouts.
func (f *fitness) retire() {
	m := f.m
	ctx, cancel := context.WithTimeout(m.ctx, retireLimit)
	defer cancel()
	if _, leading := m.shard.Leading(); leading && m.o.auto {
		if target := m.successor(ctx, func(id string) bool { return f.admit(ctx, id) == nil }); target != "" {
			_ = m.engine.Drain(ctx, stopDrain) // shorter than a switchover's own; what stays open fails either way
			if err := m.ha.Switchover(ctx, target); err != nil {
				m.log.Warn("could not hand the primary role over", "to", target, "err", err)
			}
		}
	}
	if m.ha.Status().Role != ha.Primary {
		ctx, cancel := context.WithTimeout(m.ctx, retireLimit)
		defer cancel()
		if err := m.ha.Leave(ctx); err != nil {
			m.log.Info("could not leave the sync set: commits may wait for this node until they time out", "err", err)
		}
	}
}
