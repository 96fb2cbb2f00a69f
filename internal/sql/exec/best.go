package exec

import (
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// best is the least or the greatest of some values: of equal ones the last, as the accumulators of
// min and max have it. It has memory of its own.
type best struct{ types.Value }

// bestSign is 1 for max, -1 for min and 0 for other aggregates.
func bestSign(a ir.AggCall) int {
	switch {
	case !a.Agg.SkipsNull:
	case a.Agg.Name == "min":
		return -1
	case a.Agg.Name == "max":
		return 1
	}
	return 0
}

// take looks at another value, and tells by how many bytes that makes the best one larger.
func (b *best) take(v types.Value, sign int) (more int64) {
	before := types.Footprint(b.Value)
	if !b.IsNull() {
		c := types.Compare(b.Value, v) * sign
		if c > 0 || c == 0 && v.Kind() == types.KindText && types.Footprint(v) == before { // the same text
			return 0
		}
	}
	b.Value = new(types.Keeper).Keep(v)
	return types.Footprint(v) - before
}
