package router

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	recallmonitor "github.com/heliosdb/helios/internal/monitor/recall"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// search is the routing state of one nearest-neighbour search: the shards and cells of its first pass, and
// how to choose a second.
type search struct {
	near   []target        // the first pass
	rest   func() []target // all remaining cells, which few searches need
	copies bool            // near has boundary cells; rest is then all cells, and replaces the first pass's rows
	table  *catalog.Relation
	recall float64 // the shards' target within these cells; 0 for helios.recall_target

	// whole says that a shard which is asked searches all its cells, so that none is asked twice.
	whole  bool
	passes cellPasses

	// bounded says that shards which are asked later get a bound: the distance of the k-th row found
	// so far, or 0 for none. They may omit rows beyond it.
	bounded bool
	bound   float64

	refused  *refusedRows  // of a filtered search
	quota    *quota        // of a table that is placed by hash
	deferred *deferredRows // likewise
	repeats  bool          // the current pass asks shards again

	stage       stage
	unexplained bool // EXPLAIN shows another search of its batch

	// rowAges recognizes results that are newer than the table's calibration. beyond returns the targets of a
	// second pass, and the reason for it, if the rows found are uncalibrated, or nearer or farther than
	// predicted. After boundary replicas were read, that pass replaces the first.
	rowAges
	beyond func(vectorpart.Found) (_ []target, why string, _ error)
	why    string // the reason for the second pass
}

// secondPass returns the targets that a search for k rows must still ask, given the sorted rows that its first
// pass has found. With a quota or deferred rows, these are the shards that may have more of the best k. With fewer
// than k rows, they are all remaining cells. Otherwise x.beyond, if set, chooses further cells when the calibration does not
// hold for the rows found.
func (x *search) secondPass(found []types.Row, keys []ir.SortKey, k int64) (out []target, err error) {
	if x.repeats = x.asksAgain(); x.repeats {
		out, err = x.deferred.contestants(found, keys, k, false)
		return inShardOrder(append(out, x.quota.exceeded(found, keys, k)...)), err
	}
	if k == 0 || int64(len(found)) >= k && x.beyond == nil {
		return nil, nil
	}
	if int64(len(found)) < k {
		return x.rest(), nil
	}
	last := found[k-1][keys[0].Expr.(*ir.Column).Index]
	if last.IsNull() || last.Kind() != types.KindFloat {
		x.why = "the last result has a NULL distance"
		return x.rest(), nil
	}
	out, x.why, err = x.beyond(vectorpart.Found{Last: last.AsFloat(), Young: x.share(found[:k]), Met: x.met, Refused: x.refused.within(last.AsFloat(), len(x.near))})
	if x.whole {
		out = slices.DeleteFunc(out, func(t target) bool {
			return slices.ContainsFunc(x.near, func(asked target) bool { return asked.shard == t.shard })
		})
		for i, t := range out {
			out[i].cells = shardproto.Cells{x.table.OID: x.passes.onShard(t.shard, secondPass)}
		}
	}
	return out, err
}

// asksAgain reports whether later passes ask shards of the first one again, and not further cells.
func (x *search) asksAgain() bool { return x.quota != nil || x.deferred != nil }

// merge returns the first k rows of two sorted lists. In a pass that repeats, it drops duplicates: sort keys
// end with the primary key, so two rows that compare equal are the same row.
func (x *search) merge(keys []ir.SortKey, a, b []types.Row, k int64) []types.Row {
	if k > 0 && int64(len(a)) == k && (len(b) == 0 || exec.CompareRows(keys, a[k-1], b[0]) < 0) {
		return a
	}
	rows := mergeSorted(keys, a, b)
	if x.repeats {
		rows = slices.CompactFunc(rows, func(x, y types.Row) bool { return exec.CompareRows(keys, x, y) == 0 })
	}
	return slices.Clip(rows[:min(int64(len(rows)), k)])
}

// nearTargets routes a nearest-neighbour search. It chooses the cells that are expected to hold enough of the
// neighbours for the recall target, and every cell whose rows may be misplaced. A batched search shares its
// round trips with others, so it does not ask the nearest shard first.
func (s *statement) nearTargets(ctx context.Context, env *exec.Env, g *ir.Gather, batched bool) (search, error) {
	rel := g.Rels[0].Rel
	p, err := s.r.placer(s.m, rel)
	if err != nil {
		return search{}, err
	}
	var all targetSet
	if rel.Placement.Strategy != catalog.Vector || !p.Trained() {
		if err := s.routeTargets(ctx, env, g, g.Rels[0], &all); err != nil {
			return search{}, err
		}
		if rel.Placement.Strategy == catalog.Vector {
			s.noteGather(g, len(all.shards), placement.UntrainedCells, placement.UntrainedCells, "all cells: not trained yet")
		} else {
			s.noteGather(g, len(all.shards), 0, 0, "")
		}
		x := search{near: all.list(), rest: func() []target { return nil }}
		err = s.limitShards(ctx, env, g, &x, batched)
		return x, err
	}
	route, x, err := s.nearCells(ctx, env, g, p)
	if err != nil {
		return search{}, err
	}
	// Cells trained on another column say nothing about this search, so all are needed, including those of
	// rows without a placing vector. The same holds for an order in which rows without a vector may come
	// first.
	other := g.KNN.Column != rel.Placement.VectorColumn || !g.KNN.ByDistance()
	x.copies = len(route.Copies) > 0
	// While rows move, the route's cells may be empty, and an index would visit every row to find none.
	x.whole = x.whole || g.KNN.Index != nil && rel.Placement.State == catalog.Moving && !x.copies
	passes := newCellPasses(s.m.CellSets[rel.Space()], route, other || rel.Placement.State != catalog.Trained && !route.WithFormer)
	if x.whole {
		passes.extendToShards()
	}
	chosen := passes.targets(rel.OID, firstPass)
	asked := chosen.cells(rel.OID)
	if err := s.addCells(rel, route.Copies, chosen); err != nil {
		return search{}, err
	}
	if asked == passes.routed() && !x.copies && x.beyond != nil { // no cell is left to choose
		x.beyond = func(vectorpart.Found) ([]target, string, error) { return nil, "", nil }
	}
	rest := secondPass | withoutVectors
	if x.copies {
		rest |= firstPass
	}
	x.near, x.table, x.passes = chosen.list(), rel, passes
	if x.bounded && !batched && len(x.near) > 1 && len(route.Cells) > 0 {
		best, _ := s.m.Cell(rel.Space(), route.Cells[0])
		x.leadWith(best.Shard)
		route.Reason += "; nearest shard first"
	}
	s.noteGather(g, len(chosen.shards), asked, passes.routed(), route.Reason)
	x.rest = func() []target { return passes.targets(rel.OID, rest).list() }
	return x, nil
}

// limitShards sets the quota and permits deferred rows, for an approximate index search of a hash-placed table. A
// batched search defers none, because a shard reports once for each pipeline.
func (s *statement) limitShards(ctx context.Context, env *exec.Env, g *ir.Gather, x *search, batched bool) error {
	rel, index := g.Rels[0].Rel, g.KNN.Index
	if rel.Placement.Strategy != catalog.Hash || index == nil || index.MaxSim() || aimOf(s.t.o.Info, g) >= 1 {
		return nil
	}
	k, err := rowsWanted(ctx, env, g.KNN)
	if x.quota = newQuota(s.m.Slots, x.near, k); !batched {
		x.deferred = newDeferredRows(g, len(x.near), k)
	}
	return err
}

// addCells adds cells of a table to found, each under the shard that owns it.
func (s *statement) addCells(rel *catalog.Relation, cells []uint32, found *targetSet) error {
	for _, cell := range cells {
		id, err := s.owner(placement.Unit{Space: rel.Space(), N: cell})
		if err != nil {
			return err
		}
		found.addCell(id, rel.OID, cell)
	}
	return nil
}

// nearCells returns the partitioner's route for a search of a trained table, or all cells if it cannot be
// routed, and the search's initial state.
func (s *statement) nearCells(ctx context.Context, env *exec.Env, g *ir.Gather, p *placement.Placer) (vectorpart.Route, search, error) {
	rel, x := g.Rels[0].Rel, search{}
	part, err := s.r.partitioner(s.m, rel, p)
	if err != nil {
		return vectorpart.Route{}, x, err
	}
	recall := aimOf(s.t.o.Info, g)
	q, err := exec.EvalConst(ctx, g.KNN.Query, env)
	if err != nil {
		return vectorpart.Route{}, x, err
	}
	k, err := rowsWanted(ctx, env, g.KNN)
	if err != nil {
		return vectorpart.Route{}, x, err
	}
	target := s.t.o.Info.Recall(g.KNN.Index)
	if s.t.o.Info.Background() { // the reference of a recall check must not rely on calibration
		target = 0
	}
	if why := whyAllCells(g, part, q, k, recall, target); why != "" {
		all := vectorpart.Route{Reason: "all cells: " + why}
		for _, c := range part.Set().Cells {
			all.Cells = append(all.Cells, c.ID)
		}
		return all, x, nil
	}
	if g.KNN.Index != nil {
		recall, x.recall = shareMisses(recall)
	}
	// A shard's index spans all its cells, so searching more cells costs little, while a second search costs
	// much.
	x.whole = g.KNN.Filtered && g.KNN.Index != nil && rel.Placement.State == catalog.Trained
	x.bounded = g.KNN.Index != nil && g.KNN.Op != "<#>" && len(g.Rels) == 1
	part = part.Holding(s.vectorsOf(rel))
	route, err := firstRoute(part, g.KNN, q.AsVector(), int(min(max(k, 1), routedMax)), recall, s.mayReadReplicas(g, p))
	if err != nil {
		return route, x, types.Errorf("22000", "%s", err)
	}
	s.planSecondPass(&x, g, part, route, q.AsVector())
	return route, x, nil
}

// whyAllCells returns the reason why a search for k rows near q must ask all cells, or "" if it can be
// routed. target is the user's recall target, and aim the possibly higher recall that the search plans for.
func whyAllCells(g *ir.Gather, part *vectorpart.Partitioner, q types.Value, k int64, aim, target float64) string {
	placed := g.Rels[0].Rel.Placement
	switch op := metricOperators[placed.Metric]; {
	case g.KNN.Column != placed.VectorColumn:
		return "the table is placed by another column"
	case !g.KNN.ByDistance():
		return "ORDER BY is not the plain distance"
	case aim >= 1 || q.IsNull() || q.Kind() != types.KindVector:
		return "exact"
	case aim >= recallmonitor.Exhaustive && aim > target: // calibration has failed the checks
		return fmt.Sprintf("recall %g is outside the calibrated range", aim)
	case len(q.AsVector()) != part.Set().Dims: // the operator reports the mismatch if it meets a row
		return "exact"
	case op != "" && op != g.KNN.Op:
		return fmt.Sprintf("the table is placed for operator %s, the query uses %s", op, g.KNN.Op)
	case k == math.MaxInt64:
		return "the query has no LIMIT"
	case placed.State != catalog.Trained && !part.HasFormer(): // unmoved rows may be on any shard
		return "rows are being moved to new cells"
	}
	return ""
}

// aimOf returns the recall that a Gather's search plans for: the session's target, or more if the recall
// monitor has raised it.
func aimOf(info *session.Info, g *ir.Gather) float64 {
	if scans := g.Searches(); len(scans) == 1 {
		return info.SearchAim(scans[0])
	}
	return info.Recall(g.KNN.Index)
}

// monitor offers a Gather's searches to the recall monitor for sampling. If the monitor has raised the recall
// target of any of them, it sets gr.recall, which is sent to the shards, to the highest raised target. It keeps
// a gr.recall that routing has set.
func (gr *gatherRows) monitor(ctx context.Context) {
	info, routed := gr.s.t.o.Info, gr.recall != 0
	if info == nil {
		return
	}
	for _, scan := range gr.g.Searches() {
		info.SampleSearch(ctx, gr.env, scan)
		if aim := info.SearchAim(scan); !routed && aim > info.Recall(scan.Nearest.Index) {
			gr.recall = max(gr.recall, aim)
		}
	}
}

// planSecondPass sets up x to decide, after the first pass along route, whether and where to search further.
func (s *statement) planSecondPass(x *search, g *ir.Gather, part *vectorpart.Partitioner, route vectorpart.Route, q []float32) {
	rel := g.Rels[0].Rel
	if route.Refusals > 0 {
		x.refused = &refusedRows{wanted: route.Refusals}
	}
	if g.Dated {
		x.known = calibratedUpTo(s.r.Catalog(), rel)
	}
	x.beyond = func(f vectorpart.Found) ([]target, string, error) {
		next, err := part.Beyond(route, q, f)
		if err != nil || len(next.Cells) == 0 {
			return nil, "", err
		}
		var found targetSet
		err = s.addCells(rel, slices.Concat(next.Cells, next.Copies), &found)
		return found.list(), next.Reason, err
	}
}

// routedMax caps the number of rows k for which a route is computed.
const routedMax = 1 << 20

// firstRoute chooses the cells of a search's first pass, allowing for its filter and over-fetch. replicas
// permits boundary replicas.
func firstRoute(part *vectorpart.Partitioner, by *ir.KNN, q []float32, k int, recall float64, replicas bool) (vectorpart.Route, error) {
	recall = 1 - (1-recall)/max(by.OverFetch, 1) // the rows that are missed may be the only ones that count
	if by.Filtered {
		return part.RouteFiltered(q, k, by.Share, recall)
	}
	k = int(min(math.Ceil(float64(k)/max(by.Share, 1e-6)), routedMax))
	if replicas {
		return part.RouteByCopies(q, k, recall)
	}
	return part.Route(q, k, recall)
}

// vectorsOf estimates from a table's statistics how many of its rows have a vector. It returns 0 without
// statistics.
func (s *statement) vectorsOf(rel *catalog.Relation) float64 {
	known := s.r.Catalog().Statistics(rel.OID)
	if c := known.Column(&rel.Columns[rel.Placement.VectorColumn-1]); c != nil {
		return known.Rows * (1 - c.Nulls)
	}
	return 0
}

// shareMisses splits a recall target into one for the choice of cells and one for the shards' vector indexes.
// On word vectors, raising an index's recall from 0.95 to 0.99 takes a tenth more processor time, while the
// same gain by routing takes twice the shards. So the cells get most of the permitted misses.
func shareMisses(recall float64) (cells, within float64) {
	miss := 1 - recall
	return 1 - miss*(1-missedWithin), 1 - miss*missedWithin
}

// missedWithin is the share of a search's permitted misses that is allotted to the vector indexes.
const missedWithin = 0.2

var metricOperators = map[string]string{"l2": "<->", "cosine": "<=>", "ip": "<#>"}

// distinctShards counts the shards that the two passes of a search ask.
func distinctShards(first, second []target) int {
	asked := make([]cluster.ShardID, 0, 16)
	for _, pass := range [][]target{first, second} {
		for _, t := range pass {
			asked = append(asked, t.shard)
		}
	}
	slices.Sort(asked)
	return len(slices.Compact(asked))
}
