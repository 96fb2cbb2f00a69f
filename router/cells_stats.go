package router

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// Cell is a placement unit that belongs to one table, unlike a hash slot.
type Cell = placement.Unit

// CellStats describes a cell for operators. Its owner is in the cluster map.
type CellStats struct {
	Counted     bool // its shard has reported Rows and Bytes
	Rows, Bytes int64

	Untrained bool // it holds rows from before the first training, and rows without a vector
	Unused    bool // it is not of the current generation

	Centroid []float32 // of a trained cell; read only
	Radius   float64   // greatest distance from Centroid among the training sample's rows

	Queries int64 // nearest-neighbour searches through this router that asked it
}

// cellStatsTimeout bounds the wait for the shards' row counts in CellStats.
const cellStatsTimeout = time.Second

// CellStats returns the statistics of every cell in the cluster map. Counted is false for the cells of a
// shard that does not answer in time.
func (r *Router) CellStats(ctx context.Context) (map[Cell]CellStats, error) {
	m, err := r.clusterMap()
	if err != nil {
		return nil, err
	}
	out := map[Cell]CellStats{}
	asked := r.asked.countersFor(m)
	for table, set := range m.CellSets {
		released := r.Catalog().SpaceReleased(table)
		for _, c := range set.Cells {
			u := Cell{Space: table, N: c.Cell}
			x := CellStats{Unused: released}
			if n := asked.cells[u]; n != nil {
				x.Queries = n.Load()
			}
			out[u] = x
		}
	}
	for rel := range r.Catalog().Relations() {
		if rel.Placement.Strategy == catalog.Vector {
			r.addCentroids(m, rel, out)
		} else if _, ok := m.CellSets[rel.Space()]; ok {
			markUnused(r, m, rel, out)
		}
	}
	var lock syncutil.Mutex
	var wait sync.WaitGroup
	ctx, cancel := context.WithTimeout(ctx, cellStatsTimeout)
	defer cancel()
	for _, id := range serving(m) {
		wait.Go(func() {
			text, err := r.queryValue(ctx, primaryOf(id), shardproto.UnitRows)
			if err != nil {
				r.log.Debug("rows of cells", "shard", id, "err", err)
				return
			}
			lock.Lock()
			defer lock.Unlock()
			addUnitRows(m, id, text, out)
		})
	}
	wait.Wait()
	return out, nil
}

// addCentroids fills in the centroid, radius and state of each cell of a vector-placed table.
func (r *Router) addCentroids(m *cluster.Map, rel *catalog.Relation, out map[Cell]CellStats) {
	p, err := r.placer(m, rel)
	if err != nil {
		return
	}
	for _, o := range m.CellSets[rel.Space()].Cells {
		u := Cell{Space: rel.Space(), N: o.Cell}
		x := out[u]
		c, trained := p.Centroid(o.Cell)
		x.Centroid, x.Radius, x.Untrained = c.Centroid, c.Radius, o.Cell < placement.UntrainedCells
		x.Unused = !trained && !x.Untrained && !p.Borders().Has(o.Cell)
		out[u] = x
	}
}

// markUnused sets Unused for a table's units that an earlier placement has left in the cluster map.
func markUnused(r *Router, m *cluster.Map, rel *catalog.Relation, out map[Cell]CellStats) {
	p, err := r.placer(m, rel)
	if err != nil {
		return
	}
	used := map[uint32]bool{}
	for _, u := range p.Units() {
		used[u.N] = true
	}
	for _, o := range m.CellSets[rel.Space()].Cells {
		u := Cell{Space: rel.Space(), N: o.Cell}
		x := out[u]
		x.Unused = !used[o.Cell]
		out[u] = x
	}
}

// addUnitRows parses a shard's row counts into out. It ignores cells that the shard does not own, whose
// counts may be outdated.
func addUnitRows(m *cluster.Map, id cluster.ShardID, text string, out map[Cell]CellStats) {
	for line := range strings.Lines(text) {
		count, err := shardproto.ParseUnitCount(line)
		if err != nil {
			continue
		}
		u := Cell{Space: count.Space, N: count.Unit}
		if o, ok := m.Cell(u.Space, u.N); ok && o.Shard == id {
			x := out[u]
			x.Counted, x.Rows, x.Bytes = true, count.Rows, count.Bytes
			out[u] = x
		}
	}
}

// askedCells counts, for each cell, the nearest-neighbour searches that have read it since the router started.
type askedCells struct {
	renew syncutil.Mutex
	now   atomic.Pointer[cellCounters]
}

// cellCounters are the search counters of the cells of one map version. The next version inherits them.
type cellCounters struct {
	ownership uint64
	cells     map[Cell]*atomic.Int64
}

// countersFor returns the counters of all cells of m, or of a newer map.
func (a *askedCells) countersFor(m *cluster.Map) *cellCounters {
	if c := a.now.Load(); c != nil && c.ownership >= m.Ownership {
		return c
	}
	a.renew.Lock()
	defer a.renew.Unlock()
	before := a.now.Load()
	if before != nil && before.ownership >= m.Ownership {
		return before
	}
	next := &cellCounters{ownership: m.Ownership, cells: map[Cell]*atomic.Int64{}}
	for table, set := range m.CellSets {
		for _, c := range set.Cells {
			u := Cell{Space: table, N: c.Cell}
			if before != nil {
				next.cells[u] = before.cells[u]
			}
			if next.cells[u] == nil {
				next.cells[u] = new(atomic.Int64)
			}
		}
	}
	a.now.Store(next)
	return next
}

// note increments the counter of each of a table's cells that a search asks in targets.
func (a *askedCells) note(m *cluster.Map, table *catalog.Relation, targets []target) {
	if table == nil {
		return
	}
	set, ok := m.CellSets[table.Space()]
	if !ok {
		return
	}
	counters := a.countersFor(m)
	count := func(cell uint32) {
		if n := counters.cells[Cell{Space: table.Space(), N: cell}]; n != nil {
			n.Add(1)
		}
	}
	for _, t := range targets {
		if cells := t.cells[table.OID]; cells != nil {
			for _, c := range cells {
				count(c)
			}
			continue
		}
		for _, c := range set.Cells {
			if c.Shard == t.shard && !cluster.IsBorder(c.Cell) {
				count(c.Cell)
			}
		}
	}
}
