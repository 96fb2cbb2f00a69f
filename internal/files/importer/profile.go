package importer

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/types"
)

// sighting is a value of a file. Its line is 0 if there is no such value.
type sighting struct {
	text string
	line int64
}

// profile is what a survey shows of a column.
type profile struct {
	types       map[string]int      // how many values suggest each SQL type
	first       map[string]sighting // by type
	lists       lists
	long        bool            // an integer has more digits than double precision
	conventions map[string]bool // those that some value requires
	number      sighting        // the first number with two readings
	date        sighting        // and the first such date
	doubtful    sighting        // the first number that may be a list or a code, as 8,20 may
	commaSure   bool            // some other number requires a decimal comma
	nanoseconds sighting        // the first declared time that is finer than SQL's

	// settled is set once the first rows have shown the type, if bad rows are kept. A value that the
	// type refuses is then such a row, and no reason to make the column text.
	settled bool
	// vector is set for the column that --vector-column names, whose lists need no brackets.
	vector bool
}

func (p *profile) add(v datafile.Value, line int64) {
	if p.types == nil {
		p.types, p.first, p.conventions = map[string]int{}, map[string]sighting{}, map[string]bool{}
	}
	at, suggested := sighting{strings.TrimSpace(v.Text), line}, ""
	switch v.Kind {
	case datafile.Floats:
		p.lists.addFloats(v.Floats, line)
	case datafile.Nested:
		suggested = cmp.Or(p.lists.add(at, true), "jsonb")
	case datafile.Number:
		suggested = p.exactType(v.Text)
	case datafile.Bool:
		suggested = "boolean"
	case datafile.Time:
		if p.nanoseconds.line == 0 && belowMicroseconds(at.text) {
			p.nanoseconds = at
		}
	case datafile.String: // its format could have made it a number
		p.numberType(at)
		if suggested = p.dateType(at); suggested == "" && (strings.HasPrefix(at.text, "[") || p.vector) {
			suggested, p.lists.quoted = p.lists.add(at, false), true
		}
		suggested = cmp.Or(suggested, "text")
	case datafile.Field:
		suggested = p.fieldType(at)
	}
	if suggested == "" || suggested == "text" && p.settled && p.refuses(at.text) {
		return
	}
	if p.types[suggested]++; p.types[suggested] == 1 {
		p.first[suggested] = at
	}
}

// sqlType returns the type that holds all values, or "" if there are none. Lists of numbers are "vector".
func (p *profile) sqlType() (sqlType string) {
	for _, suggested := range slices.Sorted(maps.Keys(p.types)) {
		sqlType = wider(sqlType, suggested)
	}
	return sqlType
}

func (p *profile) refuses(text string) bool {
	if p.types["text"] > 0 {
		return false
	}
	typ, err := types.ParseTypeName(cmp.Or(p.sqlType(), "text"))
	if asPoint, asComma := numberReadings(text); err != nil || asPoint+asComma != "" {
		return false
	}
	_, err = types.ParseText(typ, text, nil)
	return err != nil
}

func (p *profile) fieldType(at sighting) string {
	switch lower := strings.ToLower(at.text[:min(len(at.text), 10)]); {
	case spellsNull(at.text):
		return ""
	case lower == "true" || lower == "false":
		return "boolean"
	case slices.Contains([]string{"nan", "inf", "-inf", "infinity", "-infinity"}, lower):
		return "double precision"
	case at.text[0] == '[' || at.text[0] == '{' || p.vector && bareNumbers.MatchString(at.text):
		return cmp.Or(p.lists.add(at, false), "text")
	}
	return cmp.Or(p.dateType(at), p.numberType(at), "text")
}

// doubtfulNumber matches numbers that are as likely to be two labels, or a code in groups.
var doubtfulNumber = regexp.MustCompile(`^\d+(?:,(?:0|[1-9]\d*)|(?: \d{3})+|(?:\.\d{3}){2,})$`)

// numberType returns the type for text that spells a number, or "".
func (p *profile) numberType(at sighting) string {
	asPoint, asComma := numberReadings(at.text)
	number := cmp.Or(asPoint, asComma)
	switch {
	case number == "" || isCode(number):
		return ""
	case asComma == "":
		p.conventions[point] = true
	case asPoint != "" && asPoint != asComma:
		if p.number = cmp.Or(p.number, at); strings.Contains(asComma, ".") {
			number = asComma
		}
	case number != at.text && doubtfulNumber.MatchString(at.text):
		p.doubtful = cmp.Or(p.doubtful, at)
		p.conventions[comma] = p.conventions[comma] || asPoint == ""
	case asPoint == "":
		p.conventions[comma], p.commaSure = true, true
	}
	if _, fraction, _ := strings.Cut(number, "."); len(fraction) > 1 && allDigits(fraction) && strings.HasSuffix(fraction, "0") {
		return "numeric" // which keeps the zeros, as of version 3.10; only 7.0 is how a float is printed
	}
	return p.exactType(number)
}

// exactType returns a type that holds a number exactly, or as exactly as the float that was printed.
func (p *profile) exactType(number string) string {
	if n, err := strconv.ParseInt(number, 10, 64); err == nil {
		p.long = p.long || n > 1<<53 || n < -1<<53
		return "bigint"
	} else if isWhole(number) || !floatHolds(number, 64) {
		return "numeric"
	}
	return "double precision"
}

func (p *profile) dateType(at sighting) string {
	if parts := numericDate.FindStringSubmatch(at.text); parts != nil && (len(parts[4]) == 4 || parts[2] == "/") {
		if order := dateOrderOf(parts); order != "" {
			p.conventions[order] = true
		} else if _, err := readDate(at.text, ""); err != nil {
			p.date = cmp.Or(p.date, at)
		}
		if parts[5] != "" && !timeOfDay.MatchString(parts[5]) {
			return ""
		}
	} else if !isoDate.MatchString(at.text) && !namedDate.MatchString(at.text) {
		return ""
	} else if _, err := types.ParseText(types.T(types.TimestampTZOID), at.text, nil); err != nil {
		return ""
	}
	switch {
	case belowMicroseconds(at.text):
		return ""
	case zoneSuffix.MatchString(at.text):
		return "timestamptz"
	case timeOfDay.MatchString(at.text):
		return "timestamp"
	}
	return "date"
}

// shows returns the one of two conventions that the values require, or "".
func (p *profile) shows(one, other string) string {
	switch {
	case p.conventions[one] == p.conventions[other]:
		return ""
	case p.conventions[one]:
		return one
	}
	return other
}
