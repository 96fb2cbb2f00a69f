package router

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// Victimize ends every statement that may wait for locks, as a deadlock's victim, and tells how many.
func (r *Router) Victimize() int {
	r.watched.mu.Lock()
	running := slices.Collect(maps.Keys(r.watched.by))
	r.watched.mu.Unlock()
	for _, gid := range running {
		r.watched.cancel(gid)
	}
	return len(running)
}

// SnapshotLacksShard reports whether an idle session's transaction took its snapshot without a shard.
func (r *Router) SnapshotLacksShard(pid uint32) bool {
	shards := len(serving(r.o.Map()))
	r.snapshots.mu.Lock()
	defer r.snapshots.mu.Unlock()
	for t := range r.snapshots.open {
		if t.o.Info.PID == pid {
			return t.covered != nil && len(t.covered) < shards
		}
	}
	return false
}

// OpenSnapshots returns how many snapshots the router has shards keep.
func (r *Router) OpenSnapshots() int {
	r.snapshots.mu.Lock()
	defer r.snapshots.mu.Unlock()
	return len(r.snapshots.open)
}

// SetExclusive sets Options.Exclusive.
func (r *Router) SetExclusive(f func(context.Context, string, func(context.Context) error) error) {
	r.o.Exclusive = f
}

// TrainTelling is Train with its notices given to a function.
func (r *Router) TrainTelling(ctx context.Context, info *session.Info, table string, notice func(string)) error {
	rel, err := r.ownTable(table, info)
	if err != nil {
		return err
	}
	return (&trainer{r: r, rel: rel, notice: notice}).run(ctx)
}

// TrainFrom has the maintenance worker give cells to tables that have so many rows.
func (k *CellKeeper) TrainFrom(rows float64) { k.from = rows }

// Keep has the maintenance worker take former cells off the map after a while.
func (k *CellKeeper) Keep(d time.Duration) { k.keep = d }

// TrainRows is how many vectors training for so many cells looks at.
func TrainRows(cells, dims int) int { return trainRows(cells, dims) }

// NoRest has the maintenance worker look for rows without their copies, and check calibration, each time.
func (k *CellKeeper) NoRest() { k.restFor(0) }

// LongRest has the maintenance worker rest for longer than any test takes.
func (k *CellKeeper) LongRest() { k.restFor(time.Hour) }

func (k *CellKeeper) restFor(d time.Duration) {
	k.nextCheck = func(began time.Time) time.Time { return began.Add(d) }
	k.nextReplicaPass = k.nextCheck
}

// Copies runs a query of one column over the border cells in force, and over all other cells, at
// one snapshot.
func (r *Router) Copies(ctx context.Context, rel *catalog.Relation, query string) (copies, rows []string, err error) {
	m, err := r.clusterMap()
	if err != nil {
		return nil, nil, err
	}
	p, err := r.placer(m, rel)
	if err != nil {
		return nil, nil, err
	}
	s := &statement{t: r.internal(rel.Database), r: r, m: m, mode: shardproto.Pinned}
	if s.at, s.covered, err = r.snapshot(ctx); err != nil {
		return nil, nil, err
	}
	s.settings = s.t.settings()
	w := s.newBatch()
	w.reads = true
	into := func(list *[]string) func(answer) error {
		return func(a answer) error {
			for _, row := range a.rows {
				*list = append(*list, string(row[0]))
			}
			return nil
		}
	}
	var borders targetSet
	for _, o := range m.CellSets[rel.Space()].Cells {
		if cluster.IsBorder(o.Cell) && p.Borders().Has(o.Cell) {
			borders.addCell(o.Shard, rel.OID, o.Cell)
		}
	}
	for _, t := range borders.list() {
		w.add(t.shard, remote.Statement{SQL: query}, t.cells, into(&copies))
	}
	for _, id := range serving(m) {
		w.add(id, remote.Statement{SQL: query}, nil, into(&rows))
	}
	err = w.run(ctx, false)
	return copies, rows, err
}

// KeepCopies notes the copies that the rows of a table get now. Restore writes them, whatever has
// become of the rows.
func (r *Router) KeepCopies(ctx context.Context, rel *catalog.Relation) (restore func() error, err error) {
	c := &replicaWorker{t: trainer{r: r, rel: rel}}
	_, p, err := c.reload()
	if err != nil {
		return nil, err
	}
	var copies []placement.Copy
	for _, u := range p.Units() {
		var found placement.BorderRows
		err := c.once(ctx, func(ctx context.Context, s *statement) error {
			return c.call(ctx, s, u.N, "SELECT helios.border_rows($1, $2, $3, '', 0)", func(raw []byte) error { return json.Unmarshal(raw, &found) },
				bigParam(int64(p.Borders().First)), bigParam(int64(u.N)))
		})
		if err != nil {
			return nil, err
		}
		copies = append(copies, found.Copies...)
	}
	return func() error {
		return c.once(ctx, func(ctx context.Context, s *statement) error {
			w := s.newBatch()
			if err := w.addReplicaCalls(shardproto.PutCopies, rel, copies); err != nil {
				return err
			}
			return w.run(ctx, false)
		})
	}, nil
}

// Upkeep does the work on rows that Run would find now.
func (p *Placements) Upkeep(ctx context.Context) error {
	if _, err := p.r.refreshCatalog(ctx); err != nil {
		return err
	}
	for rel := range p.r.Catalog().Relations() {
		if work := p.due(rel); work != nil {
			if err := work(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// WithoutDelay returns operations that checkpoint every batch and keep no retired table.
func (p *Placements) WithoutDelay() *Placements { return &Placements{r: p.r, now: p.now} }

// At returns operations with another clock.
func (p *Placements) At(now func() time.Time) *Placements {
	next := *p
	next.now = now
	return &next
}

// BeginTraining puts new cells in force, and moves no rows.
func (r *Router) BeginTraining(ctx context.Context, info *session.Info, table string, cells int) error {
	rel, err := r.ownTable(table, info)
	if err != nil {
		return err
	}
	return (&trainer{r: r, rel: rel, cells: cells, notice: func(string) {}}).makeCells(ctx)
}

// FinishTraining moves the rows of a table whose training has begun. A round lists up to perCell rows of each
// cell, or the usual number for 0.
func (r *Router) FinishTraining(ctx context.Context, info *session.Info, table string, perCell int, notice func(string)) error {
	rel, err := r.ownTable(table, info)
	if err != nil || rel.Placement.State != catalog.Moving {
		return err
	}
	return (&trainer{r: r, rel: rel, notice: notice, listedMost: perCell}).finishTraining(ctx)
}

// SplitTenants has a router that is not in use yet relay only the statements of groups.
func (r *Router) SplitTenants() { r.splitsTenants = true }

// EditCatalog changes the catalog of all shards without DDL, to what an earlier release has stored.
func (r *Router) EditCatalog(ctx context.Context, change func(*catalog.Edit)) error {
	if _, err := r.refreshCatalog(ctx); err != nil {
		return err
	}
	edit := catalog.NewEdit(r.Catalog())
	change(edit)
	rows, err := edit.Finish(r.Catalog().Version()).Rows()
	if err != nil {
		return err
	}
	text, err := json.Marshal(catalog.Stored{Version: r.Catalog().Version(), Rows: rows})
	if err != nil {
		return err
	}
	err = repairs{p: NewPlacements(r)}.transaction(ctx, 0, func(ctx context.Context, s *statement) error {
		s.t.ddl = true
		params := []remote.Param{textParam(string(text)), bigParam(int64(s.m.Ownership))}
		return lockOnAll(ctx, s, remote.Statement{SQL: shardproto.AdoptCatalog, Params: params})
	})
	if err == nil {
		_, err = r.refreshCatalog(ctx)
	}
	return err
}

// Kill ends the router's background work at once.
func (r *Router) Kill() { r.cancel() }

// SetStrictZones sets Options.StrictZones for a router that is not in use yet.
func (r *Router) SetStrictZones() { r.o.StrictZones = true }

// SetLooseZones sets Options.LooseZones.
func (r *Router) SetLooseZones() { r.o.LooseZones = true }

// TrainFrom sets the row count from which tables are trained, until restore is called. The test must not be parallel.
func TrainFrom(rows int) (restore func()) {
	before := trainedFrom
	trainedFrom = rows
	return func() { trainedFrom = before }
}

// Drive carries out the placement change that fills a shadow.
func (p *Placements) Drive(ctx context.Context, shadow types.OID) error {
	return p.drive(ctx, shadow, func(int64) {})
}

// Partitioner returns what routes the searches of a table now.
func (r *Router) Partitioner(rel *catalog.Relation) (*vectorpart.Partitioner, error) {
	m, err := r.clusterMap()
	if err != nil {
		return nil, err
	}
	p, err := r.placer(m, rel)
	if err != nil {
		return nil, err
	}
	return r.partitioner(m, rel, p)
}
