package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A router may leave cells out of a filtered search only if the filter has rejected few rows near the query
// (vectorpart/filtered.go). The shard reports those rows' distances. The report is RefusedUnknown from the
// statement's start until a search that has seen the rejected rows replaces it.

// reportRejected sends the router the distances of the nearest rows that the filter rejected, as a parameter
// status.
func (t *Tx) reportRejected(r shardproto.Refused) {
	t.o.Info.ParameterStatus(shardproto.RefusedParameter, string(r))
}

// rejectedRows collects the nearest rows that the filter of a sequential scan rejects.
type rejectedRows struct {
	metric  distance.Metric
	query   []float32
	column  int
	wanted  int
	nearest []float64 // ascending
}

var routedMetrics = map[string]distance.Metric{"<->": distance.L2, "<=>": distance.Cosine, "<#>": distance.InnerProduct}

// watchRejected returns a collector of the rows that the scan's filter rejects. It returns nil unless the
// router wants the report and the scan reads every row with its vector.
func (c *scan) watchRejected(ctx context.Context, env *exec.Env) *rejectedRows {
	by := c.n.Nearest
	if c.s.m.Refusals == 0 || by == nil || c.n.Access != nil || c.prefilter != nil {
		return nil
	}
	column, isColumn := by.Key.(*ir.Column)
	metric, routed := routedMetrics[by.Op]
	q, err := exec.EvalConst(ctx, by.Query, env)
	if !isColumn || !routed || err != nil || q.Kind() != types.KindVector {
		return nil
	}
	return &rejectedRows{metric: metric, query: q.AsVector(), column: column.Index, wanted: c.s.m.Refusals}
}

// add notes a rejected row. A nil r ignores it.
func (r *rejectedRows) add(row types.Row) {
	if r == nil || row[r.column].Kind() != types.KindVector || len(row[r.column].AsVector()) != len(r.query) {
		return
	}
	d := r.metric.Distance(r.query, row[r.column].AsVector())
	if at, _ := slices.BinarySearch(r.nearest, d); at < r.wanted && d == d {
		r.nearest = slices.Insert(r.nearest, at, d)
		r.nearest = r.nearest[:min(len(r.nearest), r.wanted)]
	}
}
