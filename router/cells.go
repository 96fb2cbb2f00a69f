package router

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// CellKeeper is the maintenance worker of vector-placed tables. It trains a table once it has enough rows,
// adjusts cells that no longer fit their rows, finishes interrupted trainings, and writes boundary replicas.
// It also removes the units of dropped tables from the cluster map. One router of a cluster runs it.
type CellKeeper struct {
	r      *Router
	rows   map[types.OID]float64              // by table, in the last round
	fits   map[types.OID]checkedState         // the state in which each table's cells were last checked
	former map[types.OID]map[uint32]time.Time // retired cells, and when each was first seen empty
	from   float64                            // the row count at which a table is first trained
	keep   time.Duration                      // how long retired cells stay in the cluster map

	counted time.Time // when the rows of untrained tables were last counted

	validations map[types.OID]validation // the last recall validation of each table's uncalibrated rows
	// resting holds, by table, the time before which new statistics alone do not trigger a check of the table's
	// calibration. A check reads the table, and steady writes would renew the statistics in every round.
	resting map[types.OID]time.Time

	storage  map[types.OID]uint32 // the unit space of each table in the last round
	released map[uint32]time.Time // by space: when its table was first seen with another one

	pinned hlc.Timestamp // the oldest pin in the last round; units that it can see stay on the map

	replicaWorkers map[types.OID]*replicaWorker

	// These charge a run to the scheduler, and return when the next is due.
	nextReplicaPass, nextCheck func(began time.Time) time.Time
}

// checkedState identifies the cells and statistics of a table at a check. Another check finds nothing new
// until the table has other cells, or new statistics because many rows have changed.
type checkedState struct {
	generation uint32
	analyzed   int64
}

// trainedFrom is the row count at which a table is first trained. A search of fewer rows is fast enough on
// all shards.
var trainedFrom = threshold.Of("router.trainedFrom", 10_000, 768, 1<<10)

const (
	// calmGrowth is the factor by which a table may grow between two rounds without counting as being loaded.
	// Training waits for the end of a load, whose first rows may say little about the others.
	calmGrowth = 1.2
	// countEvery is how often the maintenance worker counts the rows of untrained tables.
	countEvery = time.Minute
)

// NewCellKeeper returns a maintenance worker for the router's vector-placed tables. The caller runs Tend
// periodically.
func (r *Router) NewCellKeeper() *CellKeeper {
	return &CellKeeper{
		r: r, rows: map[types.OID]float64{}, fits: map[types.OID]checkedState{}, former: map[types.OID]map[uint32]time.Time{}, from: float64(trainedFrom), keep: 2 * shardproto.SnapshotKept,
		validations: map[types.OID]validation{}, resting: map[types.OID]time.Time{}, replicaWorkers: map[types.OID]*replicaWorker{}, pinned: hlc.Max, released: map[uint32]time.Time{},
		nextReplicaPass: r.o.Scheduler.Worker("boundary replicas", throttle.Check).NextRun,
		nextCheck:       r.o.Scheduler.Worker("recall validation", throttle.Check).NextRun,
	}
}

// Tend runs one round of maintenance. It judges every vector-placed table by its statistics, and trains,
// adjusts, replicates and validates those that are due, one after the other. It returns the tables' errors
// joined, and the next round retries those tables.
func (k *CellKeeper) Tend(ctx context.Context) error {
	errs := []error{k.recount(ctx)}
	cat := k.r.Catalog()
	errs = append(errs, k.dropReleasedUnits(ctx, cat))
	rows := make(map[types.OID]float64, len(k.rows))
	for rel := range cat.Relations() {
		if rel.Placement.Strategy != catalog.Vector || rel.Hidden || cat.BaseOf(rel) != 0 || ctx.Err() != nil { // moving inherited rows would copy them
			continue
		}
		if s := cat.Statistics(rel.OID); s != nil {
			rows[rel.OID] = s.Rows
		}
		before, seen := k.rows[rel.OID]
		calm := seen && rows[rel.OID] <= calmGrowth*before
		rested := !time.Now().Before(k.resting[rel.OID])
		what, err := k.due(rel, rows[rel.OID], calm)
		if what == adjust && !rested && k.fits[rel.OID].generation == rel.Placement.Generation {
			what = nothing
		}
		if gone := k.expiredCells(rel); what == nothing && len(gone) > 0 {
			what = drop
		}
		if what != nothing && what != drop && what != finish { // rows that are being moved must arrive
			if waiting := k.keepsCopies(ctx); waiting != nil {
				what, errs = nothing, append(errs, waiting)
			}
		}
		if err == nil && what != nothing {
			err = k.train(ctx, rel.OID, what)
		}
		if err == nil {
			err = k.maintainReplicas(ctx, rel.OID, calm)
		}
		if err == nil {
			err = k.maintainCalibration(ctx, rel.OID, calm, rested)
		}
		if err != nil {
			errs = append(errs, types.Errorf(types.CodeOf(err), "cells of table %q: %w", rel.Name, err))
		}
	}
	k.rows = rows
	return errors.Join(errs...)
}

// keepsCopies fails while a shard is degraded, because new cells would move rows to it from shards that keep
// more copies of them (Options.KeepsCopies). It compares only shards with equally many synchronous nodes, since
// a smaller number is the operator's choice and not a failure.
func (k *CellKeeper) keepsCopies(ctx context.Context) error {
	m, err := k.r.clusterMap()
	if err != nil || k.r.o.KeepsCopies == nil {
		return err
	}
	bySize := map[int][]cluster.ShardID{}
	for _, id := range serving(m) {
		s, _ := m.Shard(id)
		size := 0
		for _, n := range s.Nodes {
			if n.Class != "async" && n.Upstream == "" {
				size++
			}
		}
		bySize[size] = append(bySize[size], id)
	}
	for _, alike := range bySize {
		if err := k.r.o.KeepsCopies(ctx, alike, alike); err != nil {
			return err
		}
	}
	return nil
}

// recount counts the rows of untrained tables, and analyzes those that are large enough for training although
// their statistics say otherwise. That happens when a router dies with the write counts that trigger
// auto-analyze.
func (k *CellKeeper) recount(ctx context.Context) error {
	cat := k.r.Catalog()
	if cat.OneShard() || time.Since(k.counted) < countEvery {
		return nil
	}
	m, err := k.r.clusterMap()
	if err != nil {
		return err
	}
	k.counted = time.Now()
	var errs []error
	for rel := range cat.Relations() {
		s, p := cat.Statistics(rel.OID), rel.Placement
		if p.Strategy != catalog.Vector || rel.Hidden || p.State != catalog.Untrained || s != nil && s.Rows >= k.from {
			continue
		}
		rows, err := (&trainer{r: k.r, rel: rel}).count(ctx, m, "")
		if err == nil && float64(rows) >= k.from {
			err = errors.Join(k.r.internal(rel.Database).analyzeTable(ctx, &sql.Analyze{}, rel, true), k.r.reload(ctx, 0))
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// expiredCells returns a table's retired cells (those that a training has replaced and emptied) that no
// snapshot or history pin needs, because the worker first saw them retired more than k.keep ago. It records
// that time for newly retired cells. It omits cells numbered above all current ones: new cells are numbered
// from the highest in the cluster map, and a number must never be reused.
func (k *CellKeeper) expiredCells(rel *catalog.Relation) (cells []uint32) {
	if rel.Placement.State != catalog.Trained {
		return nil // rows are still being moved
	}
	m, err := k.r.clusterMap()
	if err != nil {
		return nil
	}
	p, err := k.r.placer(m, rel)
	if err != nil {
		return nil
	}
	live, greatest := map[uint32]bool{}, uint32(0)
	for _, u := range p.Units() {
		live[u.N], greatest = true, max(greatest, u.N)
	}
	seen := map[uint32]time.Time{}
	for _, c := range m.CellSets[rel.Space()].Cells {
		if live[c.Cell] || c.Cell > greatest {
			continue
		}
		since, ok := k.former[rel.OID][c.Cell]
		if !ok {
			since = time.Now()
		}
		if seen[c.Cell] = since; ok && time.Since(since) > k.keep && since.Add(k.keep).UnixMilli() < k.pinned.Millis() {
			cells = append(cells, c.Cell)
		}
	}
	k.former[rel.OID] = seen
	return cells
}

// task is the maintenance that a table's cells need.
type task uint8

const (
	nothing     task = iota
	finish           // finish moving rows to the current cells
	trainCells       // train new cells
	adjust           // if needed, split or merge cells, or recalibrate
	recalibrate      // like adjust, but recalibration is known to be needed
	drop             // remove retired cells from the cluster map
)

// due returns the maintenance task that a table with the given row count needs. calm says that the table is not
// being loaded: see calmGrowth.
func (k *CellKeeper) due(rel *catalog.Relation, rows float64, calm bool) (task, error) {
	switch {
	case k.r.Catalog().OneShard():
		return nothing, nil // cells spread rows over shards
	case rel.Placement.State == catalog.Moving:
		return finish, nil
	case rows < k.from || !calm:
		return nothing, nil
	case rel.Placement.State != catalog.Trained:
		return trainCells, nil
	}
	if k.fits[rel.OID] == k.stateOf(rel) {
		return nothing, nil
	}
	return adjust, nil
}

func (k *CellKeeper) stateOf(rel *catalog.Relation) checkedState {
	f := checkedState{generation: rel.Placement.Generation}
	if s := k.r.Catalog().Statistics(rel.OID); s != nil {
		f.analyzed = s.Analyzed
	}
	return f
}

// train performs a task under the table's training lock. It does nothing if another router has changed the
// table's cells meanwhile.
func (k *CellKeeper) train(ctx context.Context, table types.OID, what task) error {
	before, ok := k.r.Catalog().ByOID(table)
	if !ok {
		return nil
	}
	return k.r.withTrainingLock(ctx, table, func(ctx context.Context) error {
		t := &trainer{r: k.r, notice: func(text string) { k.r.log.Info("cells", "table", before.Name, "what", text) }}
		if err := t.loadTable(table); err != nil {
			return nil //nolint:nilerr // it was dropped
		}
		if t.rel.Placement.Generation != before.Placement.Generation || t.rel.Placement.State != before.Placement.State {
			return nil
		}
		switch what {
		case drop:
			return t.dropCells(ctx, k.expiredCells(t.rel))
		case trainCells:
			if err := t.makeCells(ctx); err != nil {
				return err
			}
		case adjust, recalibrate:
			look, began := k.stateOf(t.rel), time.Now()
			changed, err := t.adjustCells(ctx, what == recalibrate)
			if !changed && err == nil {
				k.resting[table] = k.nextCheck(began)
			}
			if err != nil {
				if !isTransient(err) && ctx.Err() == nil {
					k.fits[table] = look
				}
				return err
			}
			look.generation = t.rel.Placement.Generation
			if k.fits[table] = look; !changed {
				return nil
			}
		}
		return t.finishTraining(ctx)
	})
}
