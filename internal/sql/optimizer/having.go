package optimizer

import (
	"math"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// shareGroupsMin is the least share of groups that HAVING is assumed to pass, and to reject: real groups
// are more skewed than the model.
const shareGroupsMin = 0.001

// shareOfGroups estimates the share of an aggregate's groups whose count or sum is beyond a value. It
// assumes that rows fall into groups at random, and approximates the totals by a normal distribution.
func (e *estimator) shareOfGroups(n ir.Node, column int, v types.Value, op string) (share float64, ok bool) {
	agg, ok := n.(*ir.Aggregate)
	if !ok || len(agg.Group) == 0 || column < len(agg.Group) || op != "<" && op != "<=" && op != ">" && op != ">=" || !e.analyzed(agg) {
		return 0, false
	}
	bound := number(v)
	mean, variance, ok := e.addend(agg.Input, agg.Aggs[column-len(agg.Group)])
	if !ok {
		return 0, false
	}
	if agg.Columns[column].Type.OID == types.Int8OID { // the continuity correction
		if op == ">" || op == "<=" {
			bound += 0.5
		} else {
			bound -= 0.5
		}
	}
	size := max(1, e.node(agg.Input).Rows/e.node(agg).Rows)
	deviation := math.Sqrt(size*variance + (size-1)*mean*mean) // a group has one row at least
	if share = math.Erfc((bound-size*mean)/deviation/math.Sqrt2) / 2; op[0] == '<' {
		share = 1 - share
	}
	return min(max(share, shareGroupsMin), 1-shareGroupsMin), !math.IsNaN(share)
}

// addend returns the mean and variance of what a row adds to a count or a sum.
func (e *estimator) addend(input ir.Node, a ir.AggCall) (mean, variance float64, ok bool) {
	if a.Agg == nil || a.Filter != nil || a.Distinct {
		return 0, 0, false
	}
	if a.Agg.Name != "sum" || len(a.Args) != 1 {
		return 1, 0, a.Agg.Name == "count"
	}
	t := e.tableColumnOf(input, a.Args[0])
	if t == nil || t.stats == nil {
		return 0, 0, false
	}
	common, bounds := t.stats.Values()
	rest, squares := 1-t.stats.Nulls, 0.0
	add := func(v types.Value, share float64) {
		x := number(v)
		mean, squares = mean+share*x, squares+share*x*x
	}
	for i, v := range common[:min(len(common), len(t.stats.Frequencies))] {
		add(v, t.stats.Frequencies[i])
		rest -= t.stats.Frequencies[i]
	}
	for _, v := range bounds {
		add(v, max(rest, 0)/float64(len(bounds)))
	}
	return mean, max(squares-mean*mean, 0), len(common)+len(bounds) > 0
}
