package repair

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/types"
)

// Gate holds a router's statements back until a repair has passed the step that they rely on. It reads
// the control store once after each change of a primary; otherwise passing it costs one comparison.
// A nil Gate holds nothing back.
type Gate struct {
	store            consensus.Store
	catalog, nextval atomic.Uint64 // the terms under which each may pass

	mu struct {
		sync.Mutex
		leases map[cluster.ShardID]knownLease // as LostSince last read them
	}
}

// NewGate returns the Gate of the cluster in a control store.
func NewGate(store consensus.Store) *Gate {
	g := &Gate{store: store}
	g.mu.leases = map[cluster.ShardID]knownLease{}
	return g
}

const (
	gateWait  = 15 * time.Second
	gatePoll  = 50 * time.Millisecond
	storeWait = time.Second // a router goes on without the control store, as it does otherwise
)

// AwaitCatalog returns when all shards have one catalog, or 55000 if that takes too long.
// It does not hold back the repair's own definitions.
func (g *Gate) AwaitCatalog(ctx context.Context, m *cluster.Map) error {
	if g == nil || ctx.Value(ownWork{}) != nil {
		return nil
	}
	passed, err := g.await(ctx, m, Catalog, &g.catalog)
	if err == nil && !passed {
		return types.Errorf("55000", "the schema cannot change until the catalog of a shard that lost commits is repaired").
			WithHint("See helios.repairs.")
	}
	return err
}

// ownWork is the key that marks the context of a repair.
type ownWork struct{}

// CatalogsMayDiffer reports, without waiting for a repair, whether a shard may have an outdated catalog.
func (g *Gate) CatalogsMayDiffer(ctx context.Context, m *cluster.Map) bool {
	if g == nil || g.catalog.Load() == terms(m) {
		return false
	}
	if passed, err := g.read(ctx, m, Catalog); err != nil || !passed {
		return true
	}
	g.catalog.Store(terms(m))
	return false
}

// AwaitSequences returns when sequences are past the values that rows have. If that takes too long, as
// while another shard is down, it lets the caller go on: a duplicate key is better than no writes.
func (g *Gate) AwaitSequences(ctx context.Context, m *cluster.Map) error {
	if g == nil {
		return nil
	}
	passed, err := g.await(ctx, m, Sequences, &g.nextval)
	if err == nil && !passed {
		g.nextval.Store(terms(m))
	}
	return err
}

// knownLease is a shard's lease, as read under one version of the set of shards. A shard that is removed and added
// again keeps its ID but starts at term 1, so the term alone does not identify a lease.
type knownLease struct {
	ha.Lease
	shardSet uint64 // cluster.Map.Members
}

// LostSince reports whether a shard may have lost commits of a term or a later one. A loss always begins a new
// term, so LostSince reads the shard's lease only once for each later term in m. It assumes a loss if that read fails.
func (g *Gate) LostSince(ctx context.Context, m *cluster.Map, id cluster.ShardID, term uint32) bool {
	shard, ok := m.Shard(id)
	if g == nil || !ok || shard.Term == term {
		return false
	}
	g.mu.Lock()
	known, ok := g.mu.leases[id]
	g.mu.Unlock()
	if ok && known.shardSet == m.Members && known.Term >= shard.Term {
		return known.Lossy > term
	}
	ctx, cancel := context.WithTimeout(ctx, storeWait)
	defer cancel()
	lease, _, err := consensus.Lease[ha.Lease](g.store, id).Load(ctx)
	if err != nil {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.leases[id] = knownLease{lease, m.Members}
	return lease.Lossy > term
}

func (g *Gate) await(ctx context.Context, m *cluster.Map, step Step, open *atomic.Uint64) (passed bool, err error) {
	now := terms(m)
	if open.Load() == now {
		return true, nil
	}
	for limit := time.Now().Add(gateWait); open.Load() != now && !g.passed(ctx, m, step); {
		if time.Now().After(limit) {
			return false, nil
		}
		if retry.Sleep(ctx, gatePoll) != nil {
			break
		}
	}
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	open.Store(now)
	return true, nil
}

// passed is read, except that it lets the caller go on if the control store does not answer.
func (g *Gate) passed(ctx context.Context, m *cluster.Map, step Step) bool {
	passed, err := g.read(ctx, m, step)
	return passed || err != nil
}

// read reports whether a step is done, or no repair can be expected. A shard that is closed for its restore
// has not served since its loss, and opening it changes the terms.
func (g *Gate) read(ctx context.Context, m *cluster.Map, step Step) (passed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeWait)
	defer cancel()
	status, err := ReadStatus(ctx, g.store, m)
	if err != nil {
		return false, err
	}
	var serving []Loss
	for _, l := range status.Pending {
		if s, _ := m.Shard(l.Shard); !s.Closed() {
			serving = append(serving, l)
		}
	}
	return status.passed(step, serving), nil
}
