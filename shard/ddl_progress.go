package shard

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Phases of pg_stat_progress_create_index, as PostgreSQL names them.
const (
	phaseWaiting    = "waiting for writers before build"
	phaseScanning   = "building index: scanning table"
	phaseLoading    = "building index: loading tuples in tree"
	phaseValidating = "index validation: scanning index"
)

// indexBuilds holds the progress of the B-tree and inverted indexes that are being built. Its zero
// value is ready.
type indexBuilds struct {
	mu struct {
		syncutil.Mutex
		running map[types.OID]*indexBuild
	}
}

type indexBuild struct {
	Building
	idleSince time.Time // set between the parts of a concurrent build; zero while a part runs
	wait      writersWait
}

// writersWait describes a concurrent index build's wait for the transactions that had written its table. The
// build is in no lock's queue, because later writers must not wait behind it.
type writersWait struct {
	waiter  txn.ID
	writers []txn.ID
	since   time.Time
}

// setWait records the transactions for which an index build waits. The zero value ends the wait.
func (b *indexBuilds) setWait(index types.OID, w writersWait) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if build := b.mu.running[index]; build != nil {
		phase := phaseScanning
		if build.wait = w; w.writers != nil {
			phase = phaseWaiting
		}
		enterPhase(&build.Building, phase, 0)
	}
}

// appendWaits adds to a shard's pg_locks rows the waits of index builds for writers that still hold locks. As
// in PostgreSQL, each appears as a wait for the writer's transaction.
func (b *indexBuilds) appendWaits(locks []session.Lock, pids map[txn.ID]uint32) []session.Lock {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, build := range b.mu.running {
		for _, id := range build.wait.writers {
			own := session.Lock{Owner: uint64(id), PID: pids[id], Transaction: uint64(id), Mode: "ExclusiveLock", Granted: true}
			if !slices.ContainsFunc(locks, func(l session.Lock) bool { return l.Owner == own.Owner }) {
				continue
			}
			if !slices.ContainsFunc(locks, func(l session.Lock) bool { return l.Granted && l.Transaction == own.Transaction }) {
				locks = append(locks, own) // the writer has locked no row, so it has no entry yet
			}
			w := build.wait
			locks = append(locks, session.Lock{Owner: uint64(w.waiter), PID: pids[w.waiter], Transaction: uint64(id), Mode: "ShareLock", Since: w.since})
		}
	}
	return locks
}

// buildAbandoned is the pause between parts after which a concurrent build counts as abandoned by its router.
const buildAbandoned = 5 * time.Second

// begin starts or resumes the progress report of an index build, and returns it.
func (b *indexBuilds) begin(table *catalog.Relation, index types.OID) *Building {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pruneLocked()
	build := b.mu.running[index]
	if build == nil {
		build = &indexBuild{Building: Building{Table: table.OID, Index: index}}
		enterPhase(&build.Building, phaseScanning, 0)
		if b.mu.running == nil {
			b.mu.running = map[types.OID]*indexBuild{}
		}
		b.mu.running[index] = build
	}
	build.idleSince = time.Time{}
	return &build.Building
}

// end finishes the progress report that begin started. If more is set, the report is kept for the build's
// next part.
func (b *indexBuilds) end(index types.OID, more bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if build := b.mu.running[index]; build != nil && more {
		build.idleSince = time.Now()
	} else {
		delete(b.mu.running, index)
	}
}

func (b *indexBuilds) pruneLocked() {
	maps.DeleteFunc(b.mu.running, func(_ types.OID, build *indexBuild) bool {
		return !build.idleSince.IsZero() && time.Since(build.idleSince) > buildAbandoned
	})
}

// appendTo adds the running builds to a list, and orders it by index OID.
func (b *indexBuilds) appendTo(list []*Building) []*Building {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pruneLocked()
	for _, build := range b.mu.running {
		list = append(list, &build.Building)
	}
	slices.SortFunc(list, func(x, y *Building) int { return cmp.Compare(x.Index, y.Index) })
	return list
}

// enterPhase moves a build to a new phase and resets its progress. total is the phase's number of rows or
// entries, or 0 if unknown.
func enterPhase(b *Building, phase string, total int64) {
	b.Done.Store(0)
	b.Total.Store(total)
	b.Phase.Store(&phase)
}
