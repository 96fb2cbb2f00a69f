package txntable

import (
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/twophase"
)

// resolutions keeps the outcomes of transactions that were prepared here, for two kinds of readers.
// A scan that began before the RESOLVE record still meets the intents, when the coordinator may have
// forgotten the transaction. And a statement that began while it was prepared may skip a version
// whose client had been acknowledged before.
type resolutions struct {
	of    map[Preparation]resolution
	prune int                                // the size at which old entries are removed next
	since hlc.Timestamp                      // all commits above it are kept
	last  map[twophase.ShardID]hlc.Timestamp // the greatest commit timestamp, by deciding shard
}

type resolution struct {
	outcome twophase.Outcome
	when    time.Time
}

const resolvedKept = time.Minute // at least, and as long as an older snapshot is open

var resolvedPruneMin = threshold.Of("txntable.resolvedPruneMin", 4096, 2, 32)

// note keeps an outcome. oldest is the oldest open snapshot, or 0.
func (r *resolutions) note(p Preparation, o twophase.Outcome, now time.Time, oldest hlc.Timestamp) {
	if r.of == nil {
		r.of, r.prune, r.last = map[Preparation]resolution{}, resolvedPruneMin, map[twophase.ShardID]hlc.Timestamp{}
	}
	r.of[p] = resolution{o, now}
	for _, id := range Deciders(p.GID) {
		r.last[id] = max(r.last[id], o.Time)
	}
	if len(r.of) < r.prune {
		return
	}
	for p, x := range r.of {
		needed := oldest != 0 && oldest.Millis() <= x.when.UnixMilli()+resolvedKept.Milliseconds()
		if now.Sub(x.when) > resolvedKept && !needed {
			delete(r.of, p)
			r.since = max(r.since, x.outcome.Time)
		}
	}
	r.prune = max(resolvedPruneMin, 2*len(r.of))
}

// BeginResolution keeps the outcome of a RESOLVE record: committed at ts, or aborted if ts is 0. The
// applier calls it before it changes the store, because a reader that skips a new version looks here.
func (t *Table) BeginResolution(gid string, ts hlc.Timestamp) {
	o := twophase.Outcome{State: twophase.Aborted}
	if ts != 0 {
		o = twophase.Outcome{State: twophase.Committed, Time: ts}
	}
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	key := Preparation{GID: gid}
	if p := t.prepared.all[gid]; p != nil {
		key.At = p.time
	}
	t.resolutions.note(key, o, time.Now(), t.o.OldestSnapshotLocked())
}

// Resolved returns the outcome of a transaction whose RESOLVE record the applier has reached, or that
// has released its locks early. The store may still hold its intents.
func (t *Table) Resolved(p Preparation) (twophase.Outcome, bool) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	x, ok := t.resolutions.of[p]
	return x.outcome, ok
}

// CommittedAcross returns the greatest commit timestamp in (at, newest] of the transactions that were
// prepared here at or below at and decided by one of these shards, or 0. If some of them may have been
// forgotten, it returns newest.
func (t *Table) CommittedAcross(at, newest hlc.Timestamp, by []twophase.ShardID) (greatest hlc.Timestamp) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	r := &t.resolutions
	if at < r.since {
		return newest
	}
	if !slices.ContainsFunc(by, func(id twophase.ShardID) bool { return r.last[id] > at }) {
		return 0
	}
	for p, x := range r.of {
		if p.At <= at && at < x.outcome.Time && x.outcome.Time <= newest && DecidedBy(p.GID, by...) {
			greatest = max(greatest, x.outcome.Time)
		}
	}
	return greatest
}
