package vectorpart

import (
	"fmt"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
)

// Borders decides which rows of a table have a boundary replica on a second shard, and routes searches with
// them. The replicas of one shard's rows on another shard form a replica cell. A search asks that cell
// instead of the rows' own shard, never together with it, so it finds no row twice. Borders is immutable, and
// valid for one generation of cells and one assignment of them to shards.
type Borders struct {
	First uint32  // number of the first replica cell; the others follow
	Share float64 // of the rows that may have a replica

	set          *centroids.Set
	coverage     *Coverage     // its layoutCurves were measured with the replicas
	hub          int           // weight of a row's nearness to its centroid: see worth
	floors       []float64     // by shard: a replica there must be worth more than this
	replicaCells []replicaCell // ascending
	copied       [][]cellMass  // by landmark: the share of its rows' neighbours in each replica cell
	usual        float64       // share of all neighbours that have a replica
}

// replicaCell identifies a cell of boundary replicas, by the shard that has the rows and the shard that has
// their replicas.
type replicaCell struct{ from, to int }

func (c replicaCell) compare(other replicaCell) int {
	if c.from != other.from {
		return c.from - other.from
	}
	return c.to - other.to
}

// Len returns the number of replica cells.
func (b *Borders) Len() int { return len(b.replicaCells) }

// Has reports whether a cell is a replica cell. b may be nil.
func (b *Borders) Has(cell uint32) bool {
	return b != nil && cell-b.First < uint32(len(b.replicaCells))
}

// Owners returns the shard that each replica cell belongs on, in order. It returns false if the ordinary
// cells are no longer grouped on shards as they were at calibration.
func (b *Borders) Owners(owners cluster.CellSet) ([]cluster.ShardID, bool) {
	shards := make([]cluster.ShardID, len(b.floors))
	for i, c := range b.set.Cells {
		o, ok := owners.Owner(c.ID)
		home := b.coverage.layout.of[i]
		if shards[home] == cluster.None && !slices.Contains(shards, o.Shard) {
			shards[home] = o.Shard
		}
		if !ok || shards[home] != o.Shard {
			return nil, false
		}
	}
	out := make([]cluster.ShardID, len(b.replicaCells))
	for i, c := range b.replicaCells {
		out[i] = shards[c.to]
	}
	return out, true
}

// InPlace reports whether the ordinary cells are grouped as at calibration, and each replica cell is on the
// shard that it belongs on.
func (b *Borders) InPlace(owners cluster.CellSet) bool {
	shards, ok := b.Owners(owners)
	for i, shard := range shards {
		if o, _ := owners.Owner(b.First + uint32(i)); o.Shard != shard {
			return false
		}
	}
	return ok
}

// Of returns the replica cell for a row of the given cell, or false if the row gets no replica. The result is
// the same on every node and architecture, so a writer can find the replica of a row that it changes.
func (b *Borders) Of(cell uint32, v []float32) (uint32, bool) {
	w, err := b.scoreRow(v)
	if err != nil || w.cell != cell {
		return 0, false
	}
	i, ok := b.replicaCellOf(w)
	return b.First + uint32(i), ok
}

// scoredRow describes a row's candidates for a boundary replica. home is the row's own shard, to has the two other
// shards with most of its predicted neighbours, and mass has their shares of those neighbours.
type scoredRow struct {
	cell    uint32
	home    int
	to      [2]int
	mass    [2]float64
	central float64 // the set's spread divided by the row's distance from its centroid, at most 2
}

// scoringLandmarks is the number of landmarks that predict a row's neighbours in scoreRow.
const scoringLandmarks = 16

// scoreRow predicts on which other shards a row's neighbours are. The result must not depend on the machine,
// so it uses no exponentials, and rounds each product to prevent a fused multiply-add.
func (b *Borders) scoreRow(v []float32) (scoredRow, error) {
	own, err := b.set.Nearest(v)
	if err != nil {
		return scoredRow{}, err
	}
	marks, err := b.coverage.landmarks.Closest(v, scoringLandmarks)
	if err != nil {
		return scoredRow{}, err
	}
	h := b.coverage.layout
	w := scoredRow{cell: own.Cell, home: h.of[indexOf(b.set, own.Cell)], central: 2}
	if own.Distance > b.set.Spread/2 {
		w.central = b.set.Spread / own.Distance
	}
	mass, total := make([]float64, h.shards), 0.0
	first, last := marks[0].Distance, marks[len(marks)-1].Distance
	for _, m := range marks {
		x := 1.0
		if last > first {
			x = (last - m.Distance) / (last - first)
		}
		weight := float64(x*x) + 0.05
		total += weight
		for _, cm := range b.coverage.mass[m.Cell-1] {
			mass[h.of[cm.cell]] += float64(weight * float64(cm.mass))
		}
	}
	mass[w.home] = 0
	for i := range w.to {
		w.to[i] = slices.Index(mass, slices.Max(mass))
		w.mass[i], mass[w.to[i]] = mass[w.to[i]]/total, 0
	}
	return w, nil
}

// worth returns the value of a replica of a row on the shard w.to[i]: the share of the row's neighbours there,
// times w.central to the power of 2^hub, or times 1 if hub is 0. Central rows are worth more because, in many
// dimensions, rows near a centroid are the neighbours of far more queries than other rows are.
func (b *Borders) worth(w scoredRow, i int) float64 {
	factor := 1.0
	if b.hub > 0 {
		factor = w.central
	}
	for range b.hub {
		factor *= factor
	}
	return w.mass[i] * factor
}

// replicaCellOf returns the index of a row's replica cell, or false if it gets no replica.
func (b *Borders) replicaCellOf(w scoredRow) (int, bool) {
	for i, to := range w.to {
		at, ok := slices.BinarySearchFunc(b.replicaCells, replicaCell{w.home, to}, replicaCell.compare)
		if ok && b.worth(w, i) > b.floors[to] {
			return at, true
		}
	}
	return 0, false
}

// step is one entry in the order in which a query asks shards. It is unrelated to the steps of thresholds.
type step struct {
	shard     int
	uncovered float64 // share of the neighbours that this shard and those before it miss
}

// priorWeight is the weight, relative to the landmarks' tables, of the prior that replicas are where the
// neighbours are.
const priorWeight = 0.03

// steps orders the shards for a query. The shard of its own cell comes first, and then each time the one
// whose rows and replicas add most neighbours.
func (b *Borders) steps(q queryView, predicted []cellMass) []step {
	h := b.coverage.layout
	mass, seen := make([]float64, h.shards), make([]float64, h.shards)
	for _, m := range predicted {
		mass[h.of[m.cell]] += float64(m.mass)
	}
	copies, total := make([]float64, len(b.replicaCells)), 0.0
	for i, w := range weights(q.marks, min(b.coverage.shape.sharpness, 3)) {
		mark := q.marks[i].Cell - 1
		total += w
		for _, m := range b.coverage.mass[mark] {
			seen[h.of[m.cell]] += w * float64(m.mass)
		}
		for _, m := range b.copied[mark] {
			copies[m.cell] += w * float64(m.mass)
		}
	}
	gain := slices.Clone(mass)
	for i, c := range b.replicaCells {
		copies[i] = mass[c.from] * (copies[i]/total + priorWeight*b.usual*mass[c.to]) / (seen[c.from]/total + priorWeight)
		gain[c.to] += copies[i]
	}
	out, asked, uncovered := make([]step, 0, h.shards), make([]bool, h.shards), 1.0
	for next := h.of[indexOf(b.set, q.near[0].Cell)]; next >= 0; {
		uncovered -= gain[next]
		out, asked[next] = append(out, step{next, uncovered}), true
		for i, c := range b.replicaCells {
			if c.from == next {
				gain[c.to] -= copies[i]
			} else if c.to == next {
				gain[c.from] -= copies[i]
			}
		}
		next = -1
		for s := range gain {
			if !asked[s] && (next < 0 || gain[s] > gain[next]) {
				next = s
			}
		}
	}
	return out
}

// choose selects shards in the order of steps until at most threshold of the neighbours is uncovered, and all
// their cells but a negligible tail.
func (b *Borders) choose(steps []step, predicted []cellMass, threshold float64) choice {
	h := b.coverage.layout
	c := choice{shardOf: h.of, asked: make([]bool, h.shards), cells: len(predicted)}
	for _, s := range steps {
		if c.asked[s.shard] = true; s.uncovered <= threshold {
			break
		}
	}
	for left := threshold * tail; c.cells > 0; c.cells-- {
		if m := predicted[c.cells-1]; c.asked[h.of[m.cell]] {
			if left -= float64(m.mass); left < 0 {
				break
			}
		}
	}
	return c
}

// asks reports whether the search asks a replica cell, which it does if it asks the replicas' shard and not
// that of the rows.
func (c *choice) asks(x replicaCell) bool { return c.asked[x.to] && !c.asked[x.from] }

// With returns a partitioner that can route with the boundary replicas. It returns p itself if they do not
// fit its cells or their owners, or if rows are moving between cells. owners must include the replica cells.
func (p *Partitioner) With(borders *Borders, owners cluster.CellSet) *Partitioner {
	if borders == nil || p.former != nil || len(p.retired) > 0 || borders.coverage.fits(p.set) != nil || !borders.InPlace(owners) {
		return p
	}
	next := *p
	next.borders = borders
	return &next
}

// RouteByCopies is like Route, but uses boundary replicas, if there are any, to ask fewer shards. If the
// route has Copies, the cells in its Rest contain the same rows again.
func (p *Partitioner) RouteByCopies(q []float32, k int, recall float64) (Route, error) {
	b := p.borders
	if b == nil || !(recall < 1) {
		return p.Route(q, k, recall)
	}
	near, err := p.set.Ranked(q, len(p.set.Cells))
	if err != nil {
		return Route{}, err
	}
	twins, err := p.twins.of(near[0].Cell)
	if err != nil {
		return Route{}, err
	}
	if len(twins) > 0 { // a twin's shard must not be asked beside replicas of its rows
		return p.Route(q, k, recall)
	}
	seen, err := b.coverage.observe(q, near)
	if err != nil {
		return Route{}, err
	}
	threshold, ok := b.coverage.threshold(b.coverage.layoutCurves, k, p.rows, p.layout.aim(recall), p.stratum(b.coverage, seen))
	if !ok || p.isForeign(b.coverage, seen) {
		return p.Route(q, k, recall)
	}
	predicted := b.coverage.predict(b.coverage.shape, seen)
	most := p.uncoveredMax(b.coverage, b.coverage.layoutCurves, seen, k, recall)
	c, r := b.choose(b.steps(seen, predicted), predicted, min(threshold, most)), p.firstPass(b.coverage, q, seen, k, recall)
	for i, m := range predicted {
		if id := p.set.Cells[m.cell].ID; c.has(m.cell, i) || id == near[0].Cell {
			r.Cells = append(r.Cells, id)
		} else {
			r.Rest = append(r.Rest, id)
		}
	}
	for i, x := range b.replicaCells {
		if c.asks(x) {
			r.Copies = append(r.Copies, b.First+uint32(i))
		}
	}
	r.Reason = fmt.Sprintf("%d of %d cells and %d boundary replica cells: enough for the recall target, threshold %.2g", len(r.Cells), len(near), len(r.Copies), threshold)
	return p.finish(r), nil
}
