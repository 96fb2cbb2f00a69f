package types

import (
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // zone rules inside the binary
)

// Settings are the session's settings that change how values read and print.
// A nil *Settings means UTC, ISO dates, hex bytea and shortest floats.
type Settings struct {
	Location      *time.Location   // TimeZone; nil is UTC
	Now           func() time.Time // what 'now', 'today' … in date input mean; nil is time.Now
	ByteaEscape   bool             // bytea_output = escape
	IntervalStyle IntervalStyle    // how intervals print, and what the sign ahead of one means
	DateStyle     DateStyle        // how dates print, and the order of their numbers
	Encoding      string           // of the client's texts, which the server converts; "" is UTF8
	FloatDigits   int              // significant digits of float8 (15 + extra_float_digits when that is ≤ 0); 0 is shortest
	Labels        Labels           // names of enum labels; nil reads the committed ones, and prints those that values carry
}

func (s *Settings) location() *time.Location {
	if s == nil || s.Location == nil {
		return time.UTC
	}
	return s.Location
}

func (s *Settings) now() time.Time {
	if s == nil || s.Now == nil {
		return time.Now().In(s.location())
	}
	return s.Now().In(s.location())
}

var locations sync.Map // lower-case name → *time.Location

// LoadZone is LoadLocation for AT TIME ZONE, where an abbreviation comes before a name: CET is
// an hour east in summer, too.
func LoadZone(name string) (*time.Location, error) {
	if a, ok := abbreviations()[strings.ToUpper(name)]; ok {
		return a.location()
	}
	return LoadLocation(name)
}

// LoadLocation finds a time zone: an IANA name in any case, or an offset such as "+02",
// POSIX's "UTC+3" or "<-03>+03", all of them west positive; 22023 if there is none. (In the
// text of a timestamp an offset is east positive: that is not a name.)
func LoadLocation(name string) (*time.Location, error) {
	key := strings.ToLower(strings.TrimSpace(name))
	if loc, ok := locations.Load(key); ok {
		return loc.(*time.Location), nil
	}
	loc := findLocation(strings.Clone(strings.TrimSpace(name))) // which the zone may keep
	if loc == nil {
		return nil, Errorf("22023", "time zone \"%s\" not recognized", name)
	}
	if len(key) < 64 {
		locations.Store(strings.Clone(key), loc)
	}
	return loc, nil
}

func findLocation(name string) *time.Location {
	if name == "" || strings.EqualFold(name, "local") {
		return nil
	}
	if strings.EqualFold(name, "UTC") {
		return time.UTC
	}
	for _, spelling := range []string{name, strings.ToUpper(name), zoneName(name)} {
		if loc, err := time.LoadLocation(spelling); err == nil {
			return loc
		}
	}
	if isDigit(name[0]) { // as if it had a plus
		name = "+" + name
	}
	if east, ok := parseZoneOffset(name); ok {
		return time.FixedZone(name, east)
	}
	return posixZone(name)
}

// posixZone reads the fixed-offset POSIX form: a name (letters, or anything in <>) and
// an offset that counts west of Greenwich.
func posixZone(name string) *time.Location {
	rest := ""
	abbreviation := name
	if strings.HasPrefix(name, "<") {
		end := strings.IndexByte(name, '>')
		if end < 0 {
			return nil
		}
		abbreviation, rest = name[1:end], name[end+1:]
	} else if i := strings.IndexAny(name, "+-0123456789"); i >= 3 {
		abbreviation, rest = name[:i], name[i:]
	}
	if rest != "" && rest[0] != '+' && rest[0] != '-' {
		rest = "+" + rest
	}
	east, ok := parseZoneOffset(rest)
	if !ok {
		return nil
	}
	return time.FixedZone(strings.ToUpper(abbreviation), east)
}

// ParseOffset reads an offset as the text of a timestamp has it, +HH[:MM[:SS]] or +HHMM, and
// gives seconds east of Greenwich.
func ParseOffset(s string) (east int64, ok bool) {
	west, ok := parseZoneOffset(s)
	return -int64(west), ok
}

// parseZoneOffset reads ±HH[:MM[:SS]] or ±HHMM and gives seconds west of Greenwich.
func parseZoneOffset(s string) (west int, ok bool) {
	if len(s) < 2 || s[0] != '+' && s[0] != '-' {
		return 0, false
	}
	parts := strings.Split(s[1:], ":")
	if len(parts) == 1 && len(parts[0]) >= 3 {
		d := parts[0]
		if len(d) > 4 && len(d) != 6 {
			return 0, false
		}
		parts = []string{d[:len(d)-2], d[len(d)-2:]}
		if len(d) == 6 {
			parts = []string{d[:2], d[2:4], d[4:]}
		}
	}
	if len(parts) > 3 {
		return 0, false
	}
	limits := [3]int{15, 59, 59}
	seconds := 0
	for i := range 3 {
		n := 0
		if i < len(parts) {
			if n, ok = smallInt(parts[i]); !ok || n > limits[i] {
				return 0, false
			}
		}
		seconds = seconds*60 + n
	}
	if s[0] == '+' {
		seconds = -seconds
	}
	return seconds, true
}

// smallInt reads 1 to 9 decimal digits.
func smallInt(s string) (int, bool) {
	if len(s) == 0 || len(s) > 9 {
		return 0, false
	}
	n := 0
	for _, c := range []byte(s) {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int(c-'0')
	}
	return n, true
}
