package builtin

import (
	"math"

	"github.com/heliosdb/helios/types"
)

var errIntervalRange = types.Errorf("22008", "interval out of range")

func addIntervals(a, b types.Interval) (types.Interval, error) {
	months, days := int64(a.Months)+int64(b.Months), int64(a.Days)+int64(b.Days)
	micros, err := addInts(a.Micros, b.Micros, types.Int8OID)
	if err != nil || months != int64(int32(months)) || days != int64(int32(days)) {
		return types.Interval{}, errIntervalRange
	}
	return types.Interval{Months: int32(months), Days: int32(days), Micros: micros.AsInt()}, nil
}

func negInterval(a types.Interval) (types.Interval, error) {
	if a.Months == math.MinInt32 || a.Days == math.MinInt32 || a.Micros == math.MinInt64 {
		return types.Interval{}, errIntervalRange
	}
	return types.Interval{Months: -a.Months, Days: -a.Days, Micros: -a.Micros}, nil
}

// roundMicroDays is PostgreSQL's TSROUND: fractions of a day lose what is below a microsecond.
func roundMicro(f float64) float64 { return math.RoundToEven(f*1e6) / 1e6 }

func mulInterval(a types.Interval, factor float64) (types.Value, error) {
	return scaleInterval(a, func(f float64) float64 { return f * factor })
}

// scaleInterval applies a factor to the parts; fractions of months become days of 30 to a
// month, fractions of days become time.
func scaleInterval(a types.Interval, scale func(float64) float64) (types.Value, error) {
	months, days := scale(float64(a.Months)), scale(float64(a.Days))
	if math.IsNaN(months) || math.IsNaN(days) || math.Abs(months) > math.MaxInt32 || math.Abs(days) > math.MaxInt32 {
		return types.Null, errIntervalRange
	}
	wholeMonths, wholeDays := int32(months), int64(days)
	monthRest := roundMicro((months - float64(wholeMonths)) * 30)
	secRest := roundMicro((days - float64(wholeDays) + monthRest - float64(int32(monthRest))) * 86400)
	if math.Abs(secRest) >= 86400 {
		wholeDays += int64(secRest / 86400)
		secRest -= float64(int32(secRest/86400)) * 86400
	}
	wholeDays += int64(monthRest)
	micros := math.RoundToEven(scale(float64(a.Micros)) + secRest*1e6)
	if math.IsNaN(micros) || math.Abs(micros) >= 0x1p63 || wholeDays != int64(int32(wholeDays)) {
		return types.Null, errIntervalRange
	}
	return types.IntervalValue(types.Interval{Months: wholeMonths, Days: int32(wholeDays), Micros: int64(micros)}), nil
}

func divInterval(a types.Interval, by float64) (types.Value, error) {
	if by == 0 {
		return types.Null, errDivision
	}
	return scaleInterval(a, func(f float64) float64 { return f / by })
}

func intervalFuncs() map[string]evalFunc {
	combine := func(sign int) evalFunc {
		return func(_ *Context, a []types.Value) (types.Value, error) {
			y := a[1].AsInterval()
			if sign < 0 {
				var err error
				if y, err = negInterval(y); err != nil {
					return types.Null, err
				}
			}
			sum, err := addIntervals(a[0].AsInterval(), y)
			return types.IntervalValue(sum), err
		}
	}
	return map[string]evalFunc{
		"interval_pl": combine(1), "interval_mi": combine(-1),
		"interval_um": func(_ *Context, a []types.Value) (types.Value, error) {
			out, err := negInterval(a[0].AsInterval())
			return types.IntervalValue(out), err
		},
		"interval_mul": func(_ *Context, a []types.Value) (types.Value, error) {
			return mulInterval(a[0].AsInterval(), a[1].AsFloat())
		},
		"mul_d_interval": func(_ *Context, a []types.Value) (types.Value, error) {
			return mulInterval(a[1].AsInterval(), a[0].AsFloat())
		},
		"interval_div": func(_ *Context, a []types.Value) (types.Value, error) {
			return divInterval(a[0].AsInterval(), a[1].AsFloat())
		},
		"justify_hours":    justify(justifyHours),
		"justify_days":     justify(justifyDays),
		"justify_interval": justify(justifyBoth),
		"make_interval":    makeInterval,
	}
}

// wideInterval has room for what the parts of an interval may become for a moment.
type wideInterval struct{ months, days, micros int64 }

func justify(f func(*wideInterval)) evalFunc {
	return func(_ *Context, a []types.Value) (types.Value, error) {
		iv := a[0].AsInterval()
		w := wideInterval{int64(iv.Months), int64(iv.Days), iv.Micros}
		f(&w)
		if w.months != int64(int32(w.months)) || w.days != int64(int32(w.days)) {
			return types.Null, errIntervalRange
		}
		return types.IntervalValue(types.Interval{Months: int32(w.months), Days: int32(w.days), Micros: w.micros}), nil
	}
}

func justifyHours(w *wideInterval) {
	w.days += w.micros / types.MicrosPerDay
	w.micros %= types.MicrosPerDay
	w.alignTime()
}

func justifyDays(w *wideInterval) {
	w.months += w.days / 30
	w.days %= 30
	w.alignDays(w.days)
}

func justifyBoth(w *wideInterval) {
	w.days += w.micros / types.MicrosPerDay
	w.micros %= types.MicrosPerDay
	w.months += w.days / 30
	w.days %= 30
	sign := w.days
	if sign == 0 {
		sign = w.micros
	}
	w.alignDays(sign)
	w.alignTime()
}

// alignDays gives days, whose sign is given, the sign of the months.
func (w *wideInterval) alignDays(sign int64) {
	if w.months > 0 && sign < 0 {
		w.days += 30
		w.months--
	} else if w.months < 0 && sign > 0 {
		w.days -= 30
		w.months++
	}
}

// alignTime gives the time the sign of the days.
func (w *wideInterval) alignTime() {
	if w.days > 0 && w.micros < 0 {
		w.micros += types.MicrosPerDay
		w.days--
	} else if w.days < 0 && w.micros > 0 {
		w.micros -= types.MicrosPerDay
		w.days++
	}
}

func makeInterval(_ *Context, a []types.Value) (types.Value, error) {
	months := a[0].AsInt()*12 + a[1].AsInt()
	days := a[2].AsInt()*7 + a[3].AsInt()
	seconds := math.RoundToEven(a[6].AsFloat() * 1e6)
	if math.IsNaN(seconds) || math.Abs(seconds) >= 0x1p62 || months != int64(int32(months)) || days != int64(int32(days)) {
		return types.Null, errIntervalRange
	}
	micros := a[4].AsInt()*types.MicrosPerHour + a[5].AsInt()*types.MicrosPerMinute
	total, err := addInts(micros, int64(seconds), types.Int8OID)
	if err != nil {
		return types.Null, errIntervalRange
	}
	return types.IntervalValue(types.Interval{Months: int32(months), Days: int32(days), Micros: total.AsInt()}), nil
}
