package router

import (
	"math"
	"slices"
	"sync"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/deferral"
	"github.com/heliosdb/helios/types"
)

// In an unfiltered search of a hash-placed table, a shard whose reads are dear answers the first pass with the estimates of
// its best candidates instead of their rows (see package deferral). The best k estimates of all shards are the rivals of a
// further pass, which reads the likeliest rows. The true distances of those are the rivals of the last pass, which asks the
// shards that still contest them. A shard that has its vectors in memory returns its rows at once.

// deferredRows holds what the shards of a search have deferred. A nil *deferredRows lets them defer nothing.
type deferredRows struct {
	rivals  deferral.Rivals // for the next pass
	squared bool            // indexes measure the square of the operator's distance

	mu struct { // the goroutines of streams report
		sync.Mutex
		reports map[cluster.ShardID]string // the last of each shard, unless that was empty
	}
}

// deferredMax is the greatest k of a search whose shards may defer rows. It bounds their reports.
var deferredMax = threshold.Of[int64]("router.deferredMax", 4096, 8, 64)

// newDeferredRows returns the state for the first pass of a Gather's search for k rows on some shards, or nil if estimates
// would not tell which rows win.
func newDeferredRows(g *ir.Gather, shards int, k int64) *deferredRows {
	by := g.KNN
	if shards < 2 || k > deferredMax || len(g.Rels) != 1 || by.Filtered || by.Within != nil || !by.ByDistance() ||
		by.Op != "<->" && by.Op != "<=>" && by.Op != "<#>" {
		return nil
	}
	return &deferredRows{rivals: deferral.Rivals{}, squared: by.Op == "<->"}
}

// nextRivals returns the rivals for Context.Rivals. d may be nil.
func (d *deferredRows) nextRivals() deferral.Rivals {
	if d == nil {
		return nil
	}
	return d.rivals
}

// record replaces a shard's report.
func (d *deferredRows) record(id cluster.ShardID, report string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if report == "" {
		delete(d.mu.reports, id)
	} else if d.mu.reports == nil {
		d.mu.reports = map[cluster.ShardID]string{id: report}
	} else {
		d.mu.reports[id] = report
	}
}

// contestants sets the rivals for the next pass to the best k of the rows found and, with estimates, of the deferred
// candidates. It returns the shards that contest them. If there are fewer than k, those are all that have deferred a row,
// and they may not defer again. d may be nil.
func (d *deferredRows) contestants(found []types.Row, keys []ir.SortKey, k int64, estimates bool) (again []target, err error) {
	if d == nil {
		return nil, nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.mu.reports) == 0 && estimates {
		return nil, nil
	}
	distances, reports := d.distances(found, keys[0].Expr.(*ir.Column).Index), map[cluster.ShardID]deferral.Report{}
	for id, text := range d.mu.reports {
		if reports[id], err = deferral.ParseReport(text); err != nil {
			return nil, err
		}
		for i := 0; estimates && i < len(reports[id].Candidates); i++ {
			distances = append(distances, reports[id].Candidates[i].Estimate())
		}
	}
	d.rivals = deferral.RivalsAmong(distances, int(k))
	for id, report := range reports {
		if report.Contests(d.rivals) {
			again = append(again, target{shard: id})
		}
	}
	if d.rivals == nil {
		clear(d.mu.reports)
	}
	return inShardOrder(again), nil
}

// distances returns the finite distances in a column of some rows, as indexes measure them.
func (d *deferredRows) distances(rows []types.Row, column int) (out []float64) {
	for _, row := range rows {
		if row[column].IsNull() || row[column].Kind() != types.KindFloat {
			continue
		}
		x := row[column].AsFloat()
		if d.squared {
			x *= x
		}
		if math.Abs(x) < math.MaxFloat32 {
			out = append(out, x)
		}
	}
	return out
}

// inShardOrder sorts targets that have no cells, and drops repeated ones.
func inShardOrder(targets []target) []target {
	slices.SortFunc(targets, func(a, b target) int { return int(a.shard) - int(b.shard) })
	return slices.CompactFunc(targets, func(a, b target) bool { return a.shard == b.shard })
}
