package catalog

import (
	"strconv"
	"time"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// RangePolicy tells routers which ranges of a time series to create and to drop. Its calendar is
// that of UTC.
type RangePolicy struct {
	Interval  types.Interval // the width of a new range; zero creates none
	Ahead     int            // ranges to keep beyond the present one; 0 is rangesAhead
	Retention types.Interval // the age at which a range is dropped; zero keeps all
}

const (
	rangesAhead    = 3
	rangesAheadMax = 1000
)

// RangePolicy returns the policy in the table's options, which were validated when they were set.
func (r *Relation) RangePolicy() RangePolicy {
	if r.Placement.Strategy != Range {
		return RangePolicy{}
	}
	options, _ := ParsePlacement(r.Options)
	return options.Policy
}

// IsZero reports whether the table has no policy.
func (p RangePolicy) IsZero() bool { return p == RangePolicy{} }

func (p *RangePolicy) set(o sql.Option, value string) error {
	if o.Name == "ranges_ahead" {
		n, err := strconv.Atoi(value)
		if p.Ahead = n; err != nil || n < 1 || n > rangesAheadMax {
			return badValue(o, "an integer from 1 to 1000")
		}
		return nil
	}
	v, err := types.ParseText(types.T(types.IntervalOID), value, nil)
	if err != nil {
		return badValue(o, "an interval such as '1 month'")
	}
	iv := v.AsInterval()
	const years = 100 // bounds each field, so that the arithmetic below cannot overflow
	if iv == (types.Interval{}) || iv.Months < 0 || iv.Days < 0 || iv.Micros < 0 ||
		iv.Months > 12*years || iv.Days > 366*years || iv.Micros > (366*years*24*time.Hour).Microseconds() {
		return badValue(o, "a positive interval of at most 100 years")
	}
	if o.Name == "retention" {
		p.Retention = iv
		return nil
	}
	if fixed := fixedPart(iv); iv.Months > 0 && fixed > 0 || iv.Months == 0 && (fixed < time.Hour || fixed%time.Second != 0) {
		return badValue(o, "whole months, or whole seconds that make at least an hour")
	}
	p.Interval = iv
	return nil
}

// fixedPart returns the length of an interval without its months.
func fixedPart(iv types.Interval) time.Duration {
	return time.Duration(iv.Days)*24*time.Hour + time.Duration(iv.Micros)*time.Microsecond
}

// WholeDays reports whether all bounds of the policy fall on midnight.
func (p RangePolicy) WholeDays() bool { return fixedPart(p.Interval)%(24*time.Hour) == 0 }

// Bounds returns the split points that enclose the range of now and those ahead of it, ascending.
// Months count from January, and shorter intervals from a Monday.
func (p RangePolicy) Bounds(now time.Time) []time.Time {
	if p.Interval == (types.Interval{}) {
		return nil
	}
	ahead := p.Ahead
	if ahead == 0 {
		ahead = rangesAhead
	}
	now = now.UTC()
	months, width := int(p.Interval.Months), fixedPart(p.Interval)
	bound := now.Truncate(width) // counts from 1 January of the year 1, a Monday
	if months > 0 {
		month := (now.Year()*12 + int(now.Month()) - 1) / months * months
		bound = time.Date(month/12, time.Month(month%12+1), 1, 0, 0, 0, 0, time.UTC)
	}
	var bounds []time.Time
	for range ahead + 2 {
		bounds = append(bounds, bound)
		bound = bound.AddDate(0, months, 0).Add(width)
	}
	return bounds
}

// Cutoff returns the time before which rows have expired; ok is false without a retention.
func (p RangePolicy) Cutoff(now time.Time) (cutoff time.Time, ok bool) {
	now = now.UTC()
	back := now.AddDate(0, -int(p.Retention.Months), 0)
	if back.Day() != now.Day() { // a shorter month: AddDate overflowed, and would expire rows early
		back = back.AddDate(0, 0, -back.Day())
	}
	return back.Add(-fixedPart(p.Retention)), p.Retention != types.Interval{}
}
