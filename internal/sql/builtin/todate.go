package builtin

import (
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/types"
)

// dateFields is what a date/time pattern reads; 0 is what was not read.
type dateFields struct {
	hour, minute, second, ofDay      int // ofDay: seconds past midnight
	millis, micros, precision        int // precision: of FF1 to FF6
	pm, bc                           int // 1 for yes
	century, year, yearDigits        int // yearDigits: how many the keyword stands for
	month, day, weekday, doy         int // weekday: Sunday is 1
	week, monthWeek, julian          int
	twelve                           bool
	zoneSign, zoneHours, zoneMinutes int // zoneSign: 1 east, -1 west of Greenwich
	gregorian, iso                   bool
}

// dateNumber is a keyword that stands for a number.
type dateNumber struct {
	width int // digits, where another number follows at once
	field func(*dateFields) *int
}

var (
	yearField     = func(f *dateFields) *int { return &f.year }
	hourField     = func(f *dateFields) *int { return &f.hour }
	secondsField  = func(f *dateFields) *int { return &f.ofDay }
	microsField   = func(f *dateFields) *int { return &f.micros }
	weekField     = func(f *dateFields) *int { return &f.week }
	weekdayField  = func(f *dateFields) *int { return &f.weekday }
	doyField      = func(f *dateFields) *int { return &f.doy }
	ignoredNumber = func(*dateFields) *int { return new(int) }
)

var dateNumbers = map[string]dateNumber{
	"CC": {2, func(f *dateFields) *int { return &f.century }}, "Y,YYY": {0, yearField},
	"YYYY": {4, yearField}, "YYY": {3, yearField}, "YY": {2, yearField}, "Y": {1, yearField},
	"IYYY": {4, yearField}, "IYY": {3, yearField}, "IY": {2, yearField}, "I": {1, yearField},
	"MM": {2, func(f *dateFields) *int { return &f.month }}, "DD": {2, func(f *dateFields) *int { return &f.day }},
	"DDD": {3, doyField}, "IDDD": {3, doyField}, "D": {1, weekdayField}, "ID": {1, weekdayField},
	"WW": {2, weekField}, "IW": {2, weekField}, "W": {1, func(f *dateFields) *int { return &f.monthWeek }},
	"J": {1, func(f *dateFields) *int { return &f.julian }}, "Q": {1, ignoredNumber},
	"HH": {2, hourField}, "HH12": {2, hourField}, "HH24": {2, hourField},
	"MI": {2, func(f *dateFields) *int { return &f.minute }}, "SS": {2, func(f *dateFields) *int { return &f.second }},
	"SSSS": {4, secondsField}, "SSSSS": {5, secondsField},
	"MS": {3, func(f *dateFields) *int { return &f.millis }}, "US": {6, microsField},
	"FF1": {1, microsField}, "FF2": {2, microsField}, "FF3": {3, microsField},
	"FF4": {4, microsField}, "FF5": {5, microsField}, "FF6": {6, microsField},
	"TZM": {2, func(f *dateFields) *int { return &f.zoneMinutes }},
}

// numeric tells whether a keyword stands for a number that can have an ending.
func (n patternNode) numeric() bool {
	_, ok := dateNumbers[n.key]
	return ok && n.key != "TZM"
}

// dateReader reads a text by a date/time pattern (to_date, to_timestamp).
type dateReader struct {
	dateFields
	input, rest string
	exact       bool // behind FX: each character of the pattern stands for one of the text
	skipped     int  // blanks and signs passed over beyond those of the pattern
}

// readPattern reads text by a pattern. Errors: 22007, 22008, 22009.
func readPattern(text, pattern string) (*dateReader, error) {
	if err := checkPattern(pattern); err != nil {
		return nil, err
	}
	r := &dateReader{input: text, rest: text}
	nodes := parsePattern(pattern)
	for i, node := range nodes {
		if r.rest == "" {
			break
		}
		if !r.exact && node.key != "FX" && (node.key != "" || i == 0) {
			r.skipBlanks()
		}
		if node.key == "" && r.rest != "" {
			r.skipText(node)
		}
		if node.key == "" {
			continue
		}
		if err := r.read(node, endsNumber(nodes, i)); err != nil {
			return nil, err
		}
		if !r.exact {
			r.skipped = 0
			r.skipBlanks()
		}
	}
	return r, nil
}

func isBlank(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

func isSeparator(c byte) bool {
	return c > ' ' && c < 0x7f && !(c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z')
}

func (r *dateReader) skipBlanks() {
	for r.rest != "" && isBlank(r.rest[0]) {
		r.rest = r.rest[1:]
		r.skipped++
	}
}

// skipText steps over what a character of the pattern stands for: a separator for one of any
// kind, or none; any other for one character, unless more than the pattern has were skipped.
func (r *dateReader) skipText(node patternNode) {
	_, size := utf8.DecodeRuneInString(r.rest)
	switch {
	case r.exact:
		r.rest = r.rest[size:]
	case !node.separator && r.skipped > 0:
		r.skipped--
	case !node.separator:
		r.rest = r.rest[size:]
	case isBlank(r.rest[0]) || isSeparator(r.rest[0]):
		r.rest = r.rest[1:]
	default:
		r.skipped--
	}
}

// endsNumber tells whether the number of node i ends by itself: no digit follows it at once.
func endsNumber(nodes []patternNode, i int) bool {
	if nodes[i].suffix != "" || i+1 == len(nodes) {
		return true
	}
	next := nodes[i+1]
	if _, number := dateNumbers[next.key]; number {
		return false
	}
	return next.key != "" || next.text[0] < '0' || next.text[0] > '9'
}

func (r *dateReader) read(node patternNode, ends bool) error {
	if err := r.setConvention(node.key); err != nil {
		return err
	}
	if node.key == "Y,YYY" {
		return r.readThousands(node)
	}
	number, ok := dateNumbers[node.key]
	if !ok {
		return r.readName(node, ends)
	}
	at := number.field(&r.dateFields)
	used, err := r.number(node, at, number.width, ends)
	if err != nil {
		return err
	}
	r.settle(node.key, at, used)
	r.skipEnding(node)
	return nil
}

// setConvention refuses fields of ISO weeks beside those of months.
func (r *dateReader) setConvention(key string) error {
	switch {
	case key[0] == 'I':
		r.iso = true
	case strings.HasPrefix(key, "MO") || key == "MM" || key == "RM" || key[0] == 'Y' || key[0] == 'W' || key == "D" || strings.HasPrefix(key, "DD"):
		r.gregorian = true
	}
	if r.iso && r.gregorian {
		return types.Errorf("22007", "invalid combination of date conventions").
			WithHint("Do not mix Gregorian and ISO week date conventions in a formatting template.")
	}
	return nil
}

// settle makes of a number that took so many characters what its keyword means.
func (r *dateReader) settle(key string, at *int, used int) {
	scale := func(digits int) {
		for ; used < digits; used++ {
			*at *= 10
		}
	}
	switch key {
	case "HH", "HH12":
		r.twelve = true
	case "MS":
		scale(3)
	case "US":
		scale(6)
	case "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
		r.precision = int(key[2] - '0')
		scale(6)
	case "ID":
		*at = *at%7 + 1 // Monday is 2
	case "YYYY", "IYYY":
		r.yearDigits = 4
	case "YYY", "YY", "Y", "IYY", "IY", "I":
		r.yearDigits = len(key)
		if used < 4 {
			*at = fullYear(*at)
		}
	case "TZM":
		if r.zoneSign == 0 {
			r.zoneSign = 1
		}
	}
}

// skipEnding steps over the two letters of an ordinal number.
func (r *dateReader) skipEnding(node patternNode) {
	for range len(node.suffix) {
		_, size := utf8.DecodeRuneInString(r.rest)
		r.rest = r.rest[size:]
	}
}

// fullYear completes a year of fewer than four digits to the one nearest 2020.
func fullYear(n int) int {
	switch {
	case n < 70:
		return n + 2000
	case n < 100:
		return n + 1900
	case n < 520:
		return n + 2000
	case n < 1000:
		return n + 1000
	}
	return n
}

// leadingInt gives the number that s begins with and how many characters it and its sign take.
func leadingInt(s string) (n int64, used int) {
	start := 0
	if s != "" && (s[0] == '-' || s[0] == '+') {
		start = 1
	}
	end := start
	for end < len(s) && s[end] >= '0' && s[end] <= '9' {
		end++
	}
	if end == start {
		return 0, 0
	}
	n, _ = strconv.ParseInt(s[:end], 10, 64) // the nearest one if it is out of range
	return n, end
}

// number reads into a field: all digits if the number ends by itself or is behind FM, so many
// characters otherwise. It gives how many it took.
func (r *dateReader) number(node patternNode, at *int, width int, ends bool) (int, error) {
	before := len(r.rest)
	r.skipBlanks()
	piece := r.rest[:min(width, len(r.rest))]
	all := ends || !node.fill
	source := piece
	if all {
		source = r.rest
	} else if len(piece) < width {
		return 0, types.Errorf("22007", "source string too short for \"%s\" formatting field", node.text).
			WithDetail("Field requires %d characters, but only %d remain.", width, len(piece)).WithHint(fixedWidthHint)
	}
	n, used := leadingInt(source)
	switch {
	case used == 0:
		return 0, types.Errorf("22007", "invalid value \"%s\" for \"%s\"", piece, node.text).WithDetail("Value must be an integer.")
	case !all && used < width:
		return 0, types.Errorf("22007", "invalid value \"%s\" for \"%s\"", piece, node.text).
			WithDetail("Field requires %d characters, but only %d could be parsed.", width, used).WithHint(fixedWidthHint)
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, types.Errorf("22008", "value for \"%s\" in source string is out of range", node.text).
			WithDetail("Value must be in the range %d to %d.", math.MinInt32, math.MaxInt32)
	}
	r.rest = r.rest[used:]
	return before - len(r.rest), set(node, at, int(n))
}

const fixedWidthHint = "If your source string is not fixed-width, try using the \"FM\" modifier."

// set gives a field its value, which another one in the text may not contradict.
func set(node patternNode, at *int, n int) error {
	if *at != 0 && *at != n {
		return types.Errorf("22007", "conflicting values for \"%s\" field in formatting string", node.text).
			WithDetail("This value contradicts a previous setting for the same field type.")
	}
	*at = n
	return nil
}

// readThousands reads Y,YYY.
func (r *dateReader) readThousands(node patternNode) error {
	thousands, used := leadingInt(r.rest)
	rest, comma := strings.CutPrefix(r.rest[used:], ",")
	rest = strings.TrimLeft(rest, " \t\n\v\f\r")
	low, digits := leadingInt(rest[:min(3, len(rest))])
	if used == 0 || !comma || digits == 0 {
		return types.Errorf("22007", "invalid input string for \"Y,YYY\"")
	}
	if thousands < -math.MaxInt32/1000 || thousands > math.MaxInt32/1000 {
		return types.Errorf("22008", "value for \"Y,YYY\" in source string is out of range")
	}
	r.rest, r.yearDigits = rest[digits:], 4
	r.skipEnding(node)
	return set(node, &r.year, int(thousands*1000+low))
}

// readName reads the keywords that stand for words, and the hours of a time zone, whose sign
// may have been taken for a separator.
func (r *dateReader) readName(node patternNode, ends bool) error {
	switch node.key {
	case "FX":
		r.exact = true
	case "MONTH":
		return r.pick(node, monthNames, &r.month, 1)
	case "MON":
		return r.pick(node, shortNames(monthNames), &r.month, 1)
	case "RM":
		return r.pick(node, romanMonth, &r.month, 1)
	case "DAY":
		return r.pick(node, dayNames, &r.weekday, 1)
	case "DY":
		return r.pick(node, shortNames(dayNames), &r.weekday, 1)
	case "AM", "PM":
		r.twelve = true
		return r.pick(node, []string{"am", "pm"}, &r.pm, 0)
	case "A.M.", "P.M.":
		r.twelve = true
		return r.pick(node, []string{"a.m.", "p.m."}, &r.pm, 0)
	case "AD", "BC":
		return r.pick(node, []string{"ad", "bc"}, &r.bc, 0)
	case "A.D.", "B.C.":
		return r.pick(node, []string{"a.d.", "b.c."}, &r.bc, 0)
	case "TZH":
		before := len(r.input) - len(r.rest) - 1
		sign := byte(0)
		if r.rest != "" {
			sign = r.rest[0]
		}
		if sign == '+' || sign == '-' || sign == ' ' {
			r.rest = r.rest[1:]
		} else if r.skipped > 0 && before >= 0 {
			sign = r.input[before]
		}
		r.zoneSign = 1
		if sign == '-' {
			r.zoneSign = -1
		}
		_, err := r.number(node, &r.zoneHours, 2, ends)
		return err
	default:
		return types.Errorf("0A000", "formatting field \"%s\" is only supported in to_char", node.text)
	}
	return nil
}

func shortNames(names []string) []string {
	out := make([]string, len(names))
	for i, name := range names {
		out[i] = name[:3]
	}
	return out
}

// pick reads the longest of some names and sets a field to its index, counted from base.
func (r *dateReader) pick(node patternNode, names []string, at *int, base int) error {
	found := -1
	for i, name := range names {
		if len(r.rest) >= len(name) && strings.EqualFold(r.rest[:len(name)], name) && (found < 0 || len(name) > len(names[found])) {
			found = i
		}
	}
	if found < 0 {
		word := r.rest
		if end := strings.IndexAny(word, " \t\n\r\f"); end >= 0 {
			word = word[:end]
		}
		return types.Errorf("22007", "invalid value \"%s\" for \"%s\"", word, node.text).
			WithDetail("The given value did not match any of the allowed values for this field.")
	}
	r.rest = r.rest[len(names[found]):]
	return set(node, at, found+base)
}
