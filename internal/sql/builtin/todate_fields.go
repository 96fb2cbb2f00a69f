package builtin

import "github.com/heliosdb/helios/types"

func (r *dateReader) outOfRange() error {
	return types.Errorf("22008", "date/time field value out of range: \"%s\"", r.input)
}

// yearOf gives the year, 1 BC as 0, of which a century and two digits may be known.
func (f *dateFields) yearOf() int {
	century := f.century
	if f.bc == 1 {
		century = -century
	}
	low := f.year % 100
	switch {
	case f.year == 0 && century > 0:
		return (century-1)*100 + 1
	case f.year == 0 && century < 0:
		return century*100 + 1
	case f.year == 0:
		return 0
	case century > 0 && f.yearDigits <= 2 && low != 0:
		return (century-1)*100 + low
	case century < 0 && f.yearDigits <= 2 && low != 0:
		return (century+1)*100 - low + 1
	case century > 0 && f.yearDigits <= 2:
		return century * 100
	case century < 0 && f.yearDigits <= 2:
		return century*100 + 1
	}
	year := f.year
	if f.bc == 1 {
		year = -year
	}
	if year < 0 {
		year++
	}
	return year
}

// date gives days since 2000-01-01 of what was read; what was not is the first.
func (r *dateReader) date() (int64, error) {
	year, month, day := r.yearOf(), 1, 1
	if r.julian != 0 {
		year, month, day = types.CivilOf(int64(r.julian) - 2451545)
	}
	doy := r.doy
	switch {
	case r.week != 0 && r.iso:
		days := isoYearStart(year) + int64(r.week-1)*7
		if r.weekday != 0 {
			days += int64((r.weekday + 5) % 7)
		}
		year, month, day = types.CivilOf(days)
	case r.week != 0:
		doy = (r.week-1)*7 + 1
	}
	if r.monthWeek != 0 {
		day = (r.monthWeek-1)*7 + 1
	} else if r.day != 0 {
		day = r.day
	}
	if r.month != 0 {
		month = r.month
	}
	if doy != 0 && (month <= 1 || day <= 1) {
		if year == 0 && r.bc == 0 {
			return 0, types.Errorf("22007", "cannot calculate day of year without year information")
		}
		if r.iso {
			return isoYearStart(year) + int64(doy-1), nil
		}
		atMonth, atDay := dayOfYear(year, doy)
		if month <= 1 {
			month = atMonth
		}
		if day <= 1 {
			day = atDay
		}
	}
	if month < 1 || month > 12 || day < 1 || day > types.DaysInMonth(year, month) {
		return 0, r.outOfRange()
	}
	return types.DaysOf(year, month, day), nil
}

// isoYearStart gives the Monday of a year's first ISO week.
func isoYearStart(year int) int64 {
	jan4 := types.DaysOf(year, 1, 4)
	return jan4 - int64((types.Weekday(jan4)+6)%7)
}

// dayOfYear gives month and day of the nth day of a year; month 13 is beyond it.
func dayOfYear(year, n int) (month, day int) {
	for month = 1; month <= 12 && n > types.DaysInMonth(year, month); month++ {
		n -= types.DaysInMonth(year, month)
	}
	return month, n
}

func (r *dateReader) timeOfDay() (int64, error) {
	hour, minute, second := r.ofDay/3600, r.ofDay/60%60, r.ofDay%60
	if r.second != 0 {
		second = r.second
	}
	if r.minute != 0 {
		minute = r.minute
	}
	if r.hour != 0 {
		hour = r.hour
	}
	if r.twelve {
		if hour < 1 || hour > 12 {
			return 0, types.Errorf("22007", "hour \"%d\" is invalid for the 12-hour clock", hour).
				WithHint("Use the 24-hour clock, or give an hour between 1 and 12.")
		}
		hour = hour%12 + 12*r.pm
	}
	micros := int64(r.millis)*1000 + int64(r.micros)
	if hour < 0 || hour > 23 || minute < 0 || minute > 59 || second < 0 || second > 59 || micros < 0 || micros >= types.MicrosPerSecond {
		return 0, r.outOfRange()
	}
	return (int64(hour)*3600+int64(minute)*60+int64(second))*types.MicrosPerSecond + micros, nil
}

// moment gives date and time of day and sees that the time zone is one.
func (r *dateReader) moment() (days, ofDay int64, err error) {
	if ofDay, err = r.timeOfDay(); err != nil {
		return 0, 0, err
	}
	if days, err = r.date(); err != nil {
		return 0, 0, err
	}
	if r.zoneHours < 0 || r.zoneHours > 15 || r.zoneMinutes < 0 || r.zoneMinutes > 59 {
		return 0, 0, types.Errorf("22009", "time zone displacement out of range: \"%s\"", r.input)
	}
	return days, ofDay, nil
}

func toDate(_ *Context, a []types.Value) (types.Value, error) {
	r, err := readPattern(a[0].AsText(), a[1].AsText())
	if err != nil {
		return types.Null, err
	}
	days, _, err := r.moment()
	if err != nil {
		return types.Null, err
	}
	date, err := types.CheckDate(days)
	if err != nil {
		return types.Null, types.Errorf("22008", "date out of range: \"%s\"", a[0].AsText())
	}
	return date, nil
}

func toTimestamp(ctx *Context, a []types.Value) (types.Value, error) {
	r, err := readPattern(a[0].AsText(), a[1].AsText())
	if err != nil {
		return types.Null, err
	}
	days, ofDay, err := r.moment()
	if err != nil {
		return types.Null, err
	}
	at, err := types.TimestampOf(days, ofDay)
	switch {
	case err != nil:
		return types.Null, err
	case r.zoneSign != 0:
		east := int64(r.zoneSign) * int64(r.zoneHours*3600+r.zoneMinutes*60)
		at, err = types.CheckTimestamp(at.AsInt() - east*types.MicrosPerSecond)
	default:
		at, err = utcOf(ctx, at)
	}
	if err != nil || r.precision == 0 {
		return at, err
	}
	return types.CheckTimestamp(types.RoundMicros(at.AsInt(), r.precision))
}
