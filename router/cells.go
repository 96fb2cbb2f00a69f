package router

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// CellKeeper gives vector-placed tables their cells without being asked: the first ones once
// a table has rows enough, others where its rows no longer fit them, and it finishes trainings that
// were cut short. It makes the copies of border rows. It also takes the units of dropped tables out of the cluster map. One router
// of a cluster has one at work.
type CellKeeper struct {
	r      *Router
	rows   map[types.OID]float64              // by table, at the last look
	fits   map[types.OID]fitted               // tables whose cells have been looked at
	former map[types.OID]map[uint32]time.Time // cells that are in force no more, and when they were first seen empty
	from   float64                            // how many rows a table has when it gets its first cells
	keep   time.Duration                      // how long former cells stay on the map

	counted time.Time // when the rows of tables without cells were counted

	trials map[types.OID]trial // of young rows
	// resting is until when new statistics alone make no check of a table's calibration due. A check reads
	// the table, and steady writes renew the statistics at every look.
	resting map[types.OID]time.Time

	storage  map[types.OID]uint32 // the space of each table at the last look
	released map[uint32]time.Time // when a table was first seen with another space

	pinned hlc.Timestamp // the oldest pin at the last look; units that it can see stay on the map

	copiers map[types.OID]*copier
	rest    time.Duration // restFactor
}

// fitted is a look at a table's cells: another one tells nothing new before it has other
// cells, or other statistics because many of its rows are new.
type fitted struct {
	generation uint32
	analyzed   int64
}

// trainedFrom is how many rows a table has when it gets its first cells; a search of
// fewer is fast enough when it asks every shard.
var trainedFrom = threshold.Of("router.trainedFrom", 10_000, 768, 1<<10)

const (
	// settled is the growth between two looks up to which a table is not being loaded: the
	// first rows of a load may say little about the others.
	settled = 1.2
	// countEvery is how often the rows of tables without cells are counted.
	countEvery = time.Minute
)

// NewCellKeeper makes a keeper that has seen no table yet.
func (r *Router) NewCellKeeper() *CellKeeper {
	return &CellKeeper{
		r: r, rows: map[types.OID]float64{}, fits: map[types.OID]fitted{}, former: map[types.OID]map[uint32]time.Time{}, from: float64(trainedFrom), keep: 2 * shardproto.SnapshotKept,
		trials: map[types.OID]trial{}, resting: map[types.OID]time.Time{}, copiers: map[types.OID]*copier{}, rest: restFactor, pinned: hlc.Max, released: map[uint32]time.Time{},
	}
}

// Tend looks at every table, by the statistics that are kept of it, and trains those that are
// due, one after the other. The errors of tables are joined: each is tried again at the next
// look.
func (k *CellKeeper) Tend(ctx context.Context) error {
	errs := []error{k.recount(ctx)}
	cat := k.r.Catalog()
	errs = append(errs, k.forget(ctx, cat))
	rows := make(map[types.OID]float64, len(k.rows))
	for rel := range cat.Relations() {
		if rel.Placement.Strategy != catalog.Vector || rel.Hidden || cat.BaseOf(rel) != 0 || ctx.Err() != nil { // moving inherited rows would copy them
			continue
		}
		if s := cat.Statistics(rel.OID); s != nil {
			rows[rel.OID] = s.Rows
		}
		before, seen := k.rows[rel.OID]
		calm := seen && rows[rel.OID] <= settled*before
		rested := !time.Now().Before(k.resting[rel.OID])
		what, err := k.due(rel, rows[rel.OID], calm)
		if what == adjust && !rested && k.fits[rel.OID].generation == rel.Placement.Generation {
			what = nothing
		}
		if gone := k.gone(rel); what == nothing && len(gone) > 0 {
			what = drop
		}
		if err == nil && what != nothing {
			err = k.train(ctx, rel.OID, what)
		}
		if err == nil {
			err = k.tendBorders(ctx, rel.OID, calm)
		}
		if err == nil {
			err = k.tendYoung(ctx, rel.OID, calm, rested)
		}
		if err != nil {
			errs = append(errs, types.Errorf(types.CodeOf(err), "cells of table %q: %w", rel.Name, err))
		}
	}
	k.rows = rows
	return errors.Join(errs...)
}

// recount analyses the tables that have rows enough for their first cells while their statistics
// do not say so: a router that has died has taken along its counts of what was written.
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

// gone lists the former cells of a table that no snapshot needs any more: they were first seen
// without rows long ago. Those with numbers above all in force stay: the next ones are numbered
// from there, and no number has two histories of owners.
func (k *CellKeeper) gone(rel *catalog.Relation) (cells []uint32) {
	if rel.Placement.State != catalog.Trained {
		return nil // rows are on their way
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

// task is what a table's cells need.
type task uint8

const (
	nothing task = iota
	finish       // rows are on their way to cells that are in force
	renew        // new cells
	adjust       // other cells where rows are too many or too few, or to learn anew, if there is need
	relearn      // adjust, and there is need
	drop         // its former cells are to leave the cluster map
)

// due says what a table needs that has so many rows; calm that it is not being loaded.
func (k *CellKeeper) due(rel *catalog.Relation, rows float64, calm bool) (task, error) {
	switch {
	case k.r.Catalog().OneShard():
		return nothing, nil // cells spread rows over shards
	case rel.Placement.State == catalog.Moving:
		return finish, nil
	case rows < k.from || !calm:
		return nothing, nil
	case rel.Placement.State != catalog.Trained:
		return renew, nil
	}
	if k.fits[rel.OID] == k.look(rel) {
		return nothing, nil
	}
	return adjust, nil
}

func (k *CellKeeper) look(rel *catalog.Relation) fitted {
	f := fitted{generation: rel.Placement.Generation}
	if s := k.r.Catalog().Statistics(rel.OID); s != nil {
		f.analyzed = s.Analyzed
	}
	return f
}

// restAfter lengthens a table's rest for a check that has just ended.
func (k *CellKeeper) restAfter(table types.OID, began time.Time) {
	now := time.Now()
	k.resting[table] = now.Add(max(0, k.resting[table].Sub(now)) + k.rest*now.Sub(began))
}

// train does what is due, unless somebody else has done so meanwhile.
func (k *CellKeeper) train(ctx context.Context, table types.OID, what task) error {
	before, ok := k.r.Catalog().ByOID(table)
	if !ok {
		return nil
	}
	return k.r.training(ctx, table, func(ctx context.Context) error {
		t := &trainer{r: k.r, notice: func(text string) { k.r.log.Info("cells", "table", before.Name, "what", text) }}
		if err := t.look(table); err != nil {
			return nil //nolint:nilerr // it was dropped
		}
		if t.rel.Placement.Generation != before.Placement.Generation || t.rel.Placement.State != before.Placement.State {
			return nil
		}
		switch what {
		case drop:
			return t.dropCells(ctx, k.gone(t.rel))
		case renew:
			if err := t.makeCells(ctx); err != nil {
				return err
			}
		case adjust, relearn:
			look, began := k.look(t.rel), time.Now()
			changed, err := t.adjustCells(ctx, what == relearn)
			if !changed && err == nil {
				k.restAfter(table, began)
			}
			if err != nil {
				if !passing(err) && ctx.Err() == nil {
					k.fits[table] = look
				}
				return err
			}
			look.generation = t.rel.Placement.Generation
			if k.fits[table] = look; !changed {
				return nil
			}
		}
		return t.settle(ctx)
	})
}
