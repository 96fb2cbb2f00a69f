package router

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// replicaWorker maintains the boundary replicas of one table. Its state may be lost at any time: a new worker
// scans all rows again. Its steps are:
//
//   - Empty the boundary cells that are no longer in use, and later remove them from the cluster map.
//   - If the table has no boundaries, or they no longer fit, compute them. Add their cells to the cluster
//     map, and store them in the catalog, so that row changes remove replicas from then on.
//   - On each shard, wait for the transactions that had written to the table before.
//   - Scan each cell in small transactions: lock the rows that need a replica and are newer than the last
//     pass, and write their replicas.
//   - Record in the statistics that searches may rely on the replicas.
type replicaWorker struct {
	t       trainer
	emptied map[uint32]time.Time // retired boundary cells, and when each was emptied

	first    uint32           // Borders.First of the boundaries whose earlier writers have ended
	analyzed int64            // Statistics.Analyzed at the last full pass
	computed int64            // Statistics.Analyzed when it last computed boundaries
	since    map[uint32]int64 // by cell: rows written up to this time have their replicas
	next     time.Time        // of the next pass, unless there are new statistics
}

const (
	// writersTimeout bounds the wait for a table's writers in one maintenance round.
	writersTimeout = 10 * time.Second
	// copyTries bounds the attempts of one transaction of a replicaWorker.
	copyTries = 20
)

// maintainReplicas runs one round of a table's replicaWorker. It computes new boundaries only if calm says
// that the table is not being loaded.
func (k *CellKeeper) maintainReplicas(ctx context.Context, table types.OID, calm bool) error {
	c := k.replicaWorkers[table]
	if c == nil {
		c = &replicaWorker{t: trainer{r: k.r}, emptied: map[uint32]time.Time{}}
	}
	rel, ok := k.r.Catalog().ByOID(table)
	if !ok {
		return nil
	}
	c.t.rel, k.replicaWorkers[table] = rel, c
	if err := c.sweep(ctx, k.keep); err != nil {
		return err
	}
	known := k.r.Catalog().Statistics(table)
	if rel.Placement.Copies == 0 || rel.Placement.State != catalog.Trained || known == nil || known.Rows < 2*learnMin {
		return nil
	}
	m, p, err := c.reload()
	if err != nil {
		return err
	}
	if b := p.Borders(); b == nil || !b.InPlace(m.CellSets[c.t.rel.Space()]) || c.t.rel.Placement.BordersTerms != termsOf(m) {
		if !calm {
			return nil
		}
		if err := c.chooseBoundaries(ctx, known); err != nil {
			return err
		}
	}
	if k.validationDue(c.t.rel) { // rows that become calibrated are assumed to have their replicas
		c.next = time.Time{}
	}
	return c.catchUp(ctx, known, k.nextReplicaPass)
}

// reload updates the worker's table from the router's catalog, and returns the current cluster map and the
// table's placer.
func (c *replicaWorker) reload() (*cluster.Map, *placement.Placer, error) {
	if err := c.t.loadTable(c.t.rel.OID); err != nil {
		return nil, nil, err
	}
	m, err := c.t.r.clusterMap()
	if err != nil {
		return nil, nil, err
	}
	p, err := c.t.r.placer(m, c.t.rel)
	return m, p, err
}

// chooseBoundaries computes new boundaries from a sample, and installs them in the cluster map and the
// catalog. Their cells get unused numbers, so that no statement can reach the replicas of former boundaries.
func (c *replicaWorker) chooseBoundaries(ctx context.Context, known *catalog.Statistics) error {
	t := &c.t
	c.computed = known.Analyzed
	return t.r.withTrainingLock(ctx, t.rel.OID, func(ctx context.Context) error {
		sample, _, err := t.sample(ctx)
		if err != nil {
			return err
		}
		m, p, err := c.reload()
		if err != nil || t.rel.Placement.State != catalog.Trained || t.rel.Placement.Copies == 0 || len(sample) < learnMin {
			return err
		}
		part, err := t.r.partitioner(m, t.rel, p)
		if err != nil {
			return err
		}
		set := m.CellSets[t.rel.Space()]
		first := max(cluster.FirstBorder, set.Cells[len(set.Cells)-1].Cell+1)
		b, err := vectorpart.LearnBorders(part.Set(), set, sample, t.rel.Placement.Copies, first)
		if err != nil {
			return types.Errorf("22000", "cannot choose boundary replicas for table %q: %w", t.rel.Name, err)
		}
		if err := c.assignCells(ctx, b); err != nil {
			return err
		}
		t.r.log.Info("cells", "table", t.rel.Name, "what", fmt.Sprintf("%d boundary replica cells, from a sample of %d vectors", b.Len(), len(sample)))
		return t.define(ctx, remote.Statement{SQL: shardproto.SetBorders, Params: []remote.Param{
			oidParam(t.rel.OID), param(types.T(types.Int4OID), types.Int(int64(t.rel.Placement.Generation))),
			bigParam(int64(termsOf(m))), bytesParam(b.Encode()),
		}})
	})
}

// assignCells adds the boundary cells and their owners to the newest cluster map. It fails with 40001 if the
// table's cells have changed since the boundaries were computed.
func (c *replicaWorker) assignCells(ctx context.Context, b *vectorpart.Borders) error {
	m, err := c.t.r.clusterMap()
	if err != nil {
		return err
	}
	set := m.CellSets[c.t.rel.Space()]
	shards, ok := b.Owners(set)
	if !ok || set.Cells[len(set.Cells)-1].Cell >= b.First {
		return types.Errorf("40001", "the cells changed while boundary replicas were being chosen")
	}
	set.Cells = slices.Clone(set.Cells)
	for i, id := range shards {
		set.Cells = append(set.Cells, cluster.CellOwner{Cell: b.First + uint32(i), Owner: cluster.Owner{Shard: id, Epoch: 1}})
	}
	return c.t.r.o.AssignUnits(ctx, c.t.rel.Space(), set)
}

// catchUp writes the missing boundary replicas. It scans all rows if the boundaries or the statistics are new.
// Otherwise it scans the rows written since the last pass, once the time has come that nextPass
// returned. Afterwards it marks the replicas as complete, unless it has skipped many locked rows, or chooses
// new boundaries if too many rows need a replica.
func (c *replicaWorker) catchUp(ctx context.Context, known *catalog.Statistics, nextPass func(began time.Time) time.Time) error {
	_, p, err := c.reload()
	if err != nil || p.Borders() == nil || p.Borders().Len() == 0 {
		return err
	}
	b := p.Borders()
	if c.first != b.First {
		if err := c.waitWriters(ctx); err != nil {
			return err
		}
		c.first, c.since = b.First, nil
	}
	whole := c.since == nil || c.analyzed != known.Analyzed
	if whole {
		c.since = map[uint32]int64{}
	} else if known.Copied == b.First && time.Now().Before(c.next) {
		return nil
	}
	began, all := time.Now(), tally{}
	for _, u := range p.Units()[placement.UntrainedCells:] {
		if err := c.replicateCell(ctx, u.N, &all); err != nil {
			return err
		}
	}
	c.analyzed, c.next = known.Analyzed, nextPass(began)
	if whole && float64(all.copies) > b.Share*float64(all.rows) && c.computed != known.Analyzed {
		return c.chooseBoundaries(ctx, known) // the rows have drifted to the boundaries
	}
	if known.Copied == b.First || all.busy > all.rows/100 {
		return nil
	}
	return c.markComplete(ctx, known, b.First)
}

// waitWriters waits until all shards have the new boundaries, and then for the transactions that began
// before, which may change a row without removing its replica.
func (c *replicaWorker) waitWriters(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, writersTimeout)
	defer cancel()
	r := c.t.r
	m, err := r.clusterMap()
	if err != nil {
		return err
	}
	version := r.Catalog().Version()
	for _, id := range serving(m) {
		for {
			text, err := r.queryValue(ctx, primaryOf(id), shardproto.CatalogVersion)
			if err != nil {
				return err
			}
			if has, err := shardproto.ParseTimestamp(text); err == nil && uint64(has) >= version {
				break
			}
			if err := sleep(ctx, 10*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return c.t.waitWriters(ctx)
}

// tally counts the rows of a pass: those scanned, those replicated, and those skipped because a writer had
// locked them.
type tally struct{ rows, copies, busy int }

// replicateCell writes the missing boundary replicas of one cell's rows, and adds its counts to all.
func (c *replicaWorker) replicateCell(ctx context.Context, cell uint32, all *tally) error {
	var from []byte
	began, busy := int64(0), all.busy
	for {
		var found placement.BorderRows
		err := c.transact(ctx, func(ctx context.Context, s *statement) error {
			found = placement.BorderRows{}
			err := c.call(ctx, s, cell, shardproto.BorderRows, func(raw []byte) error { return json.Unmarshal(raw, &found) },
				bigParam(int64(c.first)), bigParam(int64(cell)), bytesParam(from), bigParam(c.since[cell]))
			if err != nil {
				return err
			}
			w := s.newBatch()
			if err := w.addReplicaCalls(shardproto.PutCopies, c.t.rel, found.Copies); err != nil {
				return err
			}
			return w.run(ctx, false)
		})
		if err != nil {
			return err
		}
		if from == nil {
			began = found.At
		}
		all.rows, all.copies, all.busy = all.rows+found.Rows, all.copies+len(found.Copies), all.busy+found.Busy
		if from = found.Next; from == nil {
			break
		}
	}
	if all.busy == busy { // else their writers may roll back, and leave rows older than began without replicas
		c.since[cell] = began
	}
	return nil
}

// call runs query on the shard that owns a cell, with the table's OID before params, and passes the result to
// got.
func (c *replicaWorker) call(ctx context.Context, s *statement, cell uint32, query string, got func([]byte) error, params ...remote.Param) error {
	id, err := s.owner(placement.Unit{Space: c.t.rel.Space(), N: cell})
	if err != nil {
		return err
	}
	w := s.newBatch()
	st := remote.Statement{SQL: query, Params: append([]remote.Param{oidParam(c.t.rel.OID)}, params...), Result: remote.Binary}
	w.add(id, st, nil, func(a answer) error { return got(a.rows[0][0]) })
	return w.run(ctx, false)
}

// transact runs work in an internal transaction, and retries errors that trainer.prepareRetry accepts, up to
// copyTries times.
func (c *replicaWorker) transact(ctx context.Context, work func(context.Context, *statement) error) error {
	for tries := 1; ; tries++ {
		err := c.once(ctx, work)
		if err == nil || tries == copyTries || !c.t.prepareRetry(ctx, err) {
			return err
		}
	}
}

func (c *replicaWorker) once(ctx context.Context, work func(context.Context, *statement) error) error {
	r := c.t.r
	m, err := r.clusterMap()
	if err != nil {
		return err
	}
	tx := r.internal(c.t.rel.Database)
	s := &statement{t: tx, r: r, m: m, settings: tx.settings(), schema: r.Catalog().Version()}
	working, done := s.watched(ctx)
	defer s.cancel(nil)
	defer done()
	if err := deadlocked(working, work(working, s)); err != nil {
		return errors.Join(err, tx.Rollback(ctx))
	}
	return tx.Commit(ctx)
}

// markComplete records in the table's statistics that the replicas of the boundaries whose Borders.First is
// first are complete. It records nothing if the table has been analyzed again since the statistics known were
// read.
func (c *replicaWorker) markComplete(ctx context.Context, known *catalog.Statistics, first uint32) error {
	return c.t.r.updateStatistics(ctx, known.Table, func(s *catalog.Statistics) bool {
		s.Copied = first
		return s.Analyzed == known.Analyzed
	})
}

// sweep empties the boundary cells that the table's current boundaries do not use. A later call removes them
// from the cluster map once the duration keep has passed, when no snapshot needs them. The highest-numbered
// cell stays in the map, because new cells are numbered from it.
func (c *replicaWorker) sweep(ctx context.Context, keep time.Duration) error {
	m, err := c.t.r.clusterMap()
	if err != nil {
		return err
	}
	cells := m.CellSets[c.t.rel.Space()].Cells
	if len(cells) == 0 || !cluster.IsBorder(cells[len(cells)-1].Cell) {
		return nil
	}
	p, err := c.t.r.placer(m, c.t.rel)
	if err != nil {
		return err
	}
	var gone []uint32
	for i, o := range cells {
		if !cluster.IsBorder(o.Cell) || p.Borders().Has(o.Cell) {
			delete(c.emptied, o.Cell)
			continue
		}
		if since, ok := c.emptied[o.Cell]; !ok {
			if err := c.empty(ctx, o.Cell); err != nil {
				return err
			}
			c.emptied[o.Cell] = time.Now()
		} else if time.Since(since) > keep && i < len(cells)-1 {
			gone = append(gone, o.Cell)
			delete(c.emptied, o.Cell)
		}
	}
	if len(gone) == 0 {
		return nil
	}
	return c.t.r.withTrainingLock(ctx, c.t.rel.OID, func(ctx context.Context) error { return c.t.dropCells(ctx, gone) })
}

// empty deletes all replicas in a boundary cell, in batches.
func (c *replicaWorker) empty(ctx context.Context, cell uint32) error {
	for more := true; more; {
		err := c.transact(ctx, func(ctx context.Context, s *statement) error {
			return c.call(ctx, s, cell, shardproto.ClearCopies, func(raw []byte) error {
				n, err := types.ParseBinary(types.T(types.Int8OID), raw)
				more = err == nil && n.AsInt() > 0
				return err
			}, bigParam(int64(cell)))
		})
		if err != nil {
			return err
		}
	}
	return nil
}
