package txntable

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/wal"
)

const (
	// AbandonedAfter is how long a router may be silent before the shards finish its transactions.
	AbandonedAfter = 5 * time.Second
	// AbortKept is the least time for which an abort refuses a request that is still on its way, although
	// its router knows of the abort.
	AbortKept = 10 * time.Minute

	callsLimit = 3 * time.Second // for all calls to one shard in a round of Recover
)

var (
	perLock         = threshold.Of("txntable.perLock", 1024, 2, 32) // decisions that are examined before commits get the mutex again
	forgetPerRecord = threshold.Of("txntable.forgetPerRecord", 10_000, 2, 64)
)

// StillRunning notes that a router is working on transactions, named as by GID.Transaction. None of
// them counts as abandoned for AbandonedAfter.
func (t *Table) StillRunning(transactions []string) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	now := time.Now()
	for name, at := range t.running {
		if now.Sub(at) > AbandonedAfter {
			delete(t.running, name)
		}
	}
	for _, name := range transactions {
		t.running[name] = now
	}
}

func (t *Table) runningLocked(g twophase.GID) bool {
	at, ok := t.running[g.Transaction()]
	return ok && time.Since(at) <= AbandonedAfter
}

// Delivered notes that the routers of these transactions know their outcomes, and have sent them to
// all participants.
func (t *Table) Delivered(gids []string) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	for _, gid := range gids {
		if d, ok := t.decided[gid]; ok {
			d.participants, d.confirmed = nil, true
			t.decided[gid] = d
		}
	}
}

// Recover runs one round of recovery on a primary. As a participant it asks the coordinators of
// abandoned transactions for their outcomes. As a coordinator it delivers the commits that a router
// has not, and forgets the decisions that nobody can ask for any more (T13).
func (t *Table) Recover(ctx context.Context) {
	todo := calls{}
	routers, clients := t.abandoned()
	for gid, coordinator := range routers {
		todo.add(coordinator, func(ctx context.Context) { t.ask(ctx, gid) })
	}
	undelivered, forget := t.review()
	for gid, d := range undelivered {
		for _, participant := range d.participants {
			todo.add(participant, func(ctx context.Context) { t.deliver(ctx, participant, gid, d.outcome) })
		}
	}
	for gid, coordinator := range clients { // last, since there may be more than one round can ask about
		todo.add(coordinator, func(ctx context.Context) { t.ask(ctx, gid) })
	}
	todo.run(ctx)
	ctx, cancel := context.WithTimeout(ctx, callsLimit)
	defer cancel()
	if err := t.Forget(ctx, forget); err != nil && !errors.Is(err, context.Canceled) {
		t.o.Logger.Debug("forget", "err", err)
	}
}

// abandoned returns the prepared transactions of routers and of clients to ask about, with their coordinators.
func (t *Table) abandoned() (routers, clients map[string]twophase.ShardID) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	routers, clients = map[string]twophase.ShardID{}, map[string]twophase.ShardID{}
	now := time.Now()
	for name, p := range t.prepared.all {
		whole := record.WholeGID(name)
		if _, working := t.inParts[whole]; working || p.resolving {
			continue
		}
		if len(p.deciders) == 0 || p.deciders[0] != t.o.ID && t.o.Peers == nil {
			continue // there is nobody to ask
		}
		// A local transaction that is not in inParts has lost its session with the last primary.
		switch _, over := t.decided[whole]; {
		case over || IsLocal(whole) || now.Sub(p.since) >= AbandonedAfter && !p.ofClient:
			routers[whole] = p.deciders[0]
		case now.Sub(p.since) >= AbandonedAfter && p.clientName == nil: // else only its client ends it
			clients[whole] = p.deciders[0]
		}
	}
	return routers, clients
}

// review returns the commits that some participants still lack, and the decisions to forget. The table
// holds at least a minute of commits, so review releases the mutex as it goes. Go permits changes to a
// map between the steps of a range, and an entry that is missed has its turn in the next round.
func (t *Table) review() (undelivered map[string]decision, forget []string) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	undelivered = map[string]decision{}
	now, forgettable := time.Now(), t.o.ForgettableLocked()
	examined := 0
	for name, d := range t.decided {
		switch age := now.Sub(d.since); {
		case age < AbandonedAfter || t.prepared.has(name):
		case d.outcome.State == twophase.Aborted:
			if len(d.participants) > 0 || age <= AbortKept { // see abortUndecided
				break
			}
			if gid, _ := twophase.ParseGID(name); !t.o.OpenLocked(gid.Transaction()) {
				forget = append(forget, name)
			}
		case len(d.participants) > 0:
			undelivered[name] = d
		case d.outcome.Time <= forgettable && (d.confirmed || age > shardproto.CommitKept || !hasRouter(name)):
			forget = append(forget, name)
		}
		if examined++; examined%perLock == 0 {
			t.o.Mu.Unlock()
			runtime.Gosched()
			t.o.Mu.Lock()
			forgettable = t.o.ForgettableLocked() // a router may have reported a snapshot meanwhile
		}
	}
	return undelivered, forget
}

// Forget drops decisions, except those of transactions that are still prepared here.
func (t *Table) Forget(ctx context.Context, gids []string) error {
	for some := range slices.Chunk(gids, forgetPerRecord) {
		if err := t.logForget(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

func (t *Table) logForget(ctx context.Context, gids []string) error {
	var b storage.Batch
	t.o.Mu.Lock()
	for _, gid := range gids {
		if _, ok := t.decided[gid]; ok && !t.prepared.has(gid) {
			b.DeleteMeta(decisionKey(gid))
		}
	}
	t.o.Mu.Unlock()
	if b.Count() == 0 {
		return nil
	}
	_, err := t.o.Pipeline.Log(ctx, wal.TypeDrop, func(hlc.Timestamp) ([]byte, error) { return b.Encode(), nil })
	return err
}

// ResolveByCoordinator has the coordinator shard, or the members, decide a prepared transaction, and
// resolves it here. It returns ErrUndecided if they may not abort it yet.
func (t *Table) ResolveByCoordinator(ctx context.Context, name string) error {
	gid, err := twophase.ParseGID(name)
	if err != nil {
		return ErrNotPrepared(name)
	}
	var o twophase.Outcome
	switch {
	case gid.Owner == t.o.ID && !gid.Staged():
		o, err = t.Decide(ctx, name)
	case t.o.Peers == nil:
		err = errNoPeers(gid, name)
	case gid.Staged():
		o, err = t.recoverStaged(ctx, gid)
	default:
		o, err = t.o.Peers.Decide(ctx, gid)
	}
	switch {
	case err != nil:
		return err
	case o.State == twophase.Undecided && seeded("T11 only the owner aborts"):
		o.State = twophase.Aborted
	case o.State == twophase.Undecided:
		return ErrUndecided
	}
	return t.Resolve(ctx, name, o)
}

// ask tries to resolve an abandoned transaction. An undecided one is left for another AbandonedAfter.
func (t *Table) ask(ctx context.Context, gid string) {
	t.o.Logger.Debug("asking for the outcome of a transaction that has been prepared for long", "gid", gid)
	err := t.ResolveByCoordinator(ctx, gid)
	if !errors.Is(err, ErrUndecided) {
		if err != nil {
			t.o.Logger.Warn("abandoned transaction", "gid", gid, "err", err)
		}
		return
	}
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	for _, name := range t.prepared.byWhole[gid] {
		t.prepared.all[name].since = time.Now()
	}
}

// deliver sends an outcome to a participant. A shard that has left the cluster needs none, because
// it left with nothing prepared.
func (t *Table) deliver(ctx context.Context, participant twophase.ShardID, name string, o twophase.Outcome) {
	t.o.Mu.Lock()
	removed := t.o.RemovedLocked(participant)
	t.o.Mu.Unlock()
	if !removed {
		gid, _ := twophase.ParseGID(name)
		if err := t.o.Peers.Resolve(ctx, participant, gid, o); err != nil {
			t.o.Logger.Debug("deliver", "gid", gid, "shard", participant, "err", err)
			return
		}
	}
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	if d, ok := t.decided[name]; ok {
		d.participants = slices.DeleteFunc(slices.Clone(d.participants), func(p twophase.ShardID) bool { return p == participant })
		t.decided[name] = d
	}
}

// calls holds the calls of one round, by shard.
type calls map[twophase.ShardID][]func(context.Context)

func (c calls) add(to twophase.ShardID, call func(context.Context)) { c[to] = append(c[to], call) }

// run works on all shards at once, so that one without a primary delays no other.
func (c calls) run(ctx context.Context) {
	var shards sync.WaitGroup
	for _, list := range c {
		shards.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, callsLimit)
			defer cancel()
			for _, call := range list {
				if ctx.Err() != nil {
					return // the next round makes the remaining calls
				}
				call(ctx)
			}
		})
	}
	shards.Wait()
}
