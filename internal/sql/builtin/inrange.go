package builtin

import (
	"math"

	"github.com/heliosdb/helios/types"
)

// OffsetTypes are the types that a RANGE offset may have beside a sort key of a type, as
// PostgreSQL's in_range functions say; none for types whose values have no distance.
func OffsetTypes(key types.OID) []types.OID {
	switch key {
	case types.Int2OID, types.Int4OID:
		return []types.OID{types.Int8OID, types.Int4OID, types.Int2OID}
	case types.Int8OID:
		return []types.OID{types.Int8OID}
	case types.Float4OID, types.Float8OID:
		return []types.OID{types.Float8OID}
	case types.NumericOID:
		return []types.OID{types.NumericOID}
	case types.DateOID, types.TimestampOID, types.TimestampTZOID, types.TimeOID, types.TimeTZOID, types.IntervalOID:
		return []types.OID{types.IntervalOID}
	}
	return nil
}

var errOffset = types.Errorf("22013", "invalid preceding or following size in window function")

// InRange tells whether value <= base ± offset (less), or value >= base ± offset, for a
// sort key of a type that has OffsetTypes; sub takes minus. 22013 for a negative offset.
func InRange(ctx *Context, key types.OID, value, base, offset types.Value, sub, less bool) (bool, error) {
	switch key {
	case types.Int2OID, types.Int4OID, types.Int8OID:
		return inRangeInt(value.AsInt(), base.AsInt(), offset.AsInt(), sub, less)
	case types.Float4OID, types.Float8OID:
		return inRangeFloat(value.AsFloat(), base.AsFloat(), offset.AsFloat(), sub, less)
	case types.NumericOID:
		return inRangeNumeric(value, base, offset, sub, less)
	case types.TimeOID, types.TimeTZOID:
		return inRangeTime(key, value, base, offset.AsInterval(), sub, less)
	}
	step := offset.AsInterval()
	if types.Compare(offset, types.IntervalValue(types.Interval{})) < 0 {
		return false, errOffset
	}
	if sub {
		var err error
		if step, err = negInterval(step); err != nil {
			return false, err
		}
	}
	if key == types.IntervalOID {
		sum, err := addIntervals(base.AsInterval(), step)
		return ordered(types.Compare(value, types.IntervalValue(sum)), less), err
	}
	if key == types.DateOID {
		var err error
		if value, err = dateToTimestamp(value); err == nil {
			base, err = dateToTimestamp(base)
		}
		if err != nil {
			return false, err
		}
	}
	sum, err := timestampInterval(1, key == types.TimestampTZOID)(ctx, []types.Value{base, types.IntervalValue(step)})
	if err != nil {
		return false, err
	}
	return ordered(types.Compare(value, sum), less), nil
}

func ordered(compared int, less bool) bool {
	if less {
		return compared <= 0
	}
	return compared >= 0
}

func inRangeInt(value, base, offset int64, sub, less bool) (bool, error) {
	if offset < 0 {
		return false, errOffset
	}
	if sub {
		offset = -offset
	}
	sum := base + offset
	if (sum > base) != (offset > 0) && offset != 0 { // overflow: beyond every value
		return sub != less, nil
	}
	if less {
		return value <= sum, nil
	}
	return value >= sum, nil
}

func inRangeFloat(value, base, offset float64, sub, less bool) (bool, error) {
	switch {
	case math.IsNaN(offset) || offset < 0:
		return false, errOffset
	case math.IsNaN(value):
		return math.IsNaN(base) || !less, nil // NaN is above all
	case math.IsNaN(base):
		return less, nil
	case math.IsInf(offset, 0) && math.IsInf(base, 0) && (base > 0) == sub:
		return true, nil
	}
	if sub {
		offset = -offset
	}
	if less {
		return value <= base+offset, nil
	}
	return value >= base+offset, nil
}

func inRangeNumeric(value, base, offset types.Value, sub, less bool) (bool, error) {
	v, b, o := value.AsNumeric(), base.AsNumeric(), offset.AsNumeric()
	switch {
	case isNaN(o) || o.Negative && !o.IsZero():
		return false, errOffset
	case isNaN(v):
		return isNaN(b) || !less, nil
	case isNaN(b):
		return less, nil
	case isInfinite(o) && isInfinite(b) && b.Negative != sub:
		return true, nil
	}
	add := addNumeric
	if sub {
		add = subNumeric
	}
	sum, err := add(b, o)
	if err != nil {
		return false, err
	}
	return ordered(types.Compare(value, types.Numeric(sum)), less), nil
}

// inRangeTime counts the time of the offset alone; beyond the day nothing wraps.
func inRangeTime(key types.OID, value, base types.Value, offset types.Interval, sub, less bool) (bool, error) {
	if offset.Micros < 0 {
		return false, errOffset
	}
	step := offset.Micros
	if sub {
		step = -step
	}
	if key == types.TimeTZOID {
		micros, zone := base.AsTimeTZ()
		return ordered(types.Compare(value, types.TimeTZ(micros+step, zone)), less), nil
	}
	return inRangeInt(value.AsInt(), base.AsInt(), offset.Micros, sub, less)
}
