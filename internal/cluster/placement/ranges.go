package placement

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// RangePosition is where a value lies among a table's ranges.
type RangePosition struct {
	Index   int    // of the range that contains the value, in key order
	IsBound bool   // the value is that range's lower bound
	Value   string // as the catalog stores split points
}

// FindRange reads a value of a range-placed table's shard key, with a session's settings or, for
// nil, the defaults.
func FindRange(rel *catalog.Relation, text string, settings *types.Settings) (RangePosition, error) {
	if rel.Placement.Strategy != catalog.Range {
		return RangePosition{}, types.Errorf("42809", "table %q is not placed by range", rel.Name)
	}
	p, err := For(rel, 1)
	if err != nil {
		return RangePosition{}, err
	}
	v, err := types.ParseText(p.types[0], text, settings)
	if err != nil {
		return RangePosition{}, err
	}
	at := RangePosition{Index: p.rangeOf(v), Value: types.ToText(p.types[0], v)}
	if at.Value == "" { // helios.split_at cannot hold it
		return at, types.Errorf("22023", "the value of the shard key must not be empty")
	}
	at.IsBound = at.Index > 0 && types.Compare(p.splits[at.Index-1], v) == 0
	return at, nil
}

// rangeUnit returns the unit of the range with an index in key order.
func (p *Placer) rangeUnit(index int) Unit {
	return Unit{Space: p.rel.Space(), N: p.p.RangeUnit(index)}
}

// Dropped reports whether a unit belongs to a dropped range, whose stored rows no statement may see.
func (p *Placer) Dropped(unit uint32) bool { return slices.Contains(p.p.DroppedRanges, unit) }
