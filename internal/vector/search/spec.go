package search

import (
	"cmp"
	"context"
	"math"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/maxsim"
	"github.com/heliosdb/helios/types"
)

// allRows is the k of a search without a limit.
const allRows = math.MaxInt32

// spec is the evaluated parameters of a search.
type spec struct {
	by     *ir.KNN
	x      *tablecodec.Index // a stand-in, if the column has no vector index
	query  []float32
	set    [][]float32 // the query of a MaxSim search
	k      int         // allRows for a search within a distance
	within float64     // the greatest distance that counts
	recall float64
	name   string // of the filter in the index's memos; "" if its results cannot be cached
}

// evalSpec evaluates a request's parameters. ok is false if only a scan can serve them.
func evalSpec(ctx context.Context, r *Request) (p spec, ok bool, err error) {
	p = spec{by: cmp.Or(r.Scan.Nearest, r.Scan.Reach), k: allRows}
	if p.by.Index != nil {
		if p.x = r.Table.Index(p.by.Index.OID); p.x == nil || !p.x.IsVector() && !p.x.MaxSim() {
			return p, false, nil
		}
	}
	if p.by.K != nil {
		k, err := exec.EvalConst(ctx, p.by.K, r.Env)
		if err != nil || k.IsNull() || k.AsInt() < 1 || k.AsInt() >= allRows {
			return p, false, err
		}
		p.k = min(int(k.AsInt()), cmp.Or(r.Router.Quota, allRows))
	}
	query, err := exec.EvalConst(ctx, p.by.Query, r.Env)
	if err != nil || query.IsNull() {
		return p, false, err
	}
	if p.x == nil && p.by.Column != 0 && query.Kind() == types.KindVector {
		p.x = r.Table.Unindexed(p.by.Column, p.by.Op, len(query.AsVector()))
	}
	if p.x == nil {
		return p, false, nil
	}
	p.recall = recallFor(ctx, r, p.x)
	if _, finite := evalFinite(ctx, p.by.Score, r.Env); p.recall >= 1 || p.by.Score != nil && !finite {
		return p, false, nil
	}
	if p.x.MaxSim() {
		p.set = maxsim.Vectors(query)
		return p, maxsim.Fit(p.set, p.x.Sketcher.Dims()), nil
	}
	p.query, p.within = p.x.AsVector(query), math.Inf(1)
	if within, ok := evalFinite(ctx, p.by.Within, r.Env); ok {
		p.within = within + 1e-6*math.Abs(within) + 1e-12 // allow for rounding; the filter applies the exact bound
	} else if p.k == allRows {
		return p, false, nil
	}
	hasDirection := p.x.Shape.Metric != distance.Cosine || distance.Norm(p.query) > 0
	return p, len(p.query) == p.x.Shape.Dims && hasDirection, nil
}

// recallFor returns the recall target of a search through x, and offers the search to the recall monitor.
func recallFor(ctx context.Context, r *Request, x *tablecodec.Index) (recall float64) {
	switch {
	case x.IsUnindexed():
		recall = r.Session.Recall(nil)
	case r.Scan.Nearest == nil:
		recall = r.Session.Recall(x.Index)
	default:
		recall = r.Session.SearchAim(r.Scan)
		r.Session.SampleSearch(ctx, r.Env, r.Scan)
	}
	if r.Router.Recall != 0 && recall < 1 {
		return r.Router.Recall
	}
	return recall
}

// evalFinite evaluates a constant expression, which may be nil; ok is true only if the result is a finite
// number. It ignores errors, which evaluating the rows will report.
func evalFinite(ctx context.Context, e ir.Expr, env *exec.Env) (x float64, ok bool) {
	if e == nil {
		return 0, false
	}
	v, err := exec.EvalConst(ctx, e, env)
	if err != nil || v.Kind() != types.KindFloat {
		return 0, false
	}
	x = v.AsFloat()
	return x, !math.IsInf(x, 0) && !math.IsNaN(x)
}

// unitOfKey returns the unit of a row key that lacks the table's prefix.
func unitOfKey(key string) uint32 {
	return uint32(key[0])<<24 | uint32(key[1])<<16 | uint32(key[2])<<8 | uint32(key[3])
}
