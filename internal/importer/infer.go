package importer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/datafile"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/types"
)

// sighting is a value of a sample.
type sighting struct {
	text string
	line int64
}

// profile is what a sample shows of a column.
type profile struct {
	types       map[string]int      // how many values suggest each SQL type
	first       map[string]sighting // by type
	dims        map[int]int         // how many lists of numbers have each length
	fractions   bool                // such a list has more than integers
	conventions map[string]bool     // those that some value requires
	number      sighting            // the first number with two readings
	date        sighting            // and the first such date
}

func (p *profile) add(v datafile.Value, line int64) {
	if p.types == nil {
		p.types, p.first, p.dims, p.conventions = map[string]int{}, map[string]sighting{}, map[int]int{}, map[string]bool{}
	}
	at, suggested := sighting{strings.TrimSpace(v.Text), line}, ""
	switch v.Kind {
	case datafile.Floats:
		p.dims[len(v.Floats)]++
		p.fractions = true
	case datafile.Nested:
		suggested = cmp.Or(p.listType(at.text), "jsonb")
	case datafile.Number:
		suggested = numberType(v.Text)
	case datafile.Bool:
		suggested = "boolean"
	case datafile.String: // its format could have made it a number
		p.numberType(at)
		suggested = cmp.Or(p.dateType(at), "text")
	case datafile.Field:
		suggested = p.fieldType(at)
	}
	if suggested == "" {
		return
	}
	if p.types[suggested]++; p.types[suggested] == 1 {
		p.first[suggested] = at
	}
}

func (p *profile) fieldType(at sighting) string {
	switch lower := strings.ToLower(at.text[:min(len(at.text), 10)]); {
	case spellsNull(at.text):
		return ""
	case lower == "true" || lower == "false":
		return "boolean"
	case slices.Contains([]string{"nan", "inf", "-inf", "infinity", "-infinity"}, lower):
		return "double precision"
	case at.text[0] == '[' || at.text[0] == '{':
		return cmp.Or(p.listType(at.text), "text")
	}
	return cmp.Or(p.dateType(at), p.numberType(at), "text")
}

func (p *profile) listType(text string) string {
	v, err := types.ParseText(types.T(types.VectorOID), readVector(text), nil)
	if err != nil {
		return ""
	}
	p.dims[len(v.AsVector())]++
	p.fractions = p.fractions || strings.ContainsAny(text, ".eE")
	return "vector"
}

func (p *profile) numberType(at sighting) string {
	asPoint, asComma := numberReadings(at.text)
	switch number := cmp.Or(asPoint, asComma); {
	case number == "" || number[0] == '+' || len(number) > 1 && number[0] == '0' && allDigits(number[1:2]): // telephone numbers and codes
		return ""
	case asPoint == "":
		p.conventions[comma] = true
	case asComma == "":
		p.conventions[point] = true
	case asPoint != asComma:
		p.number = cmp.Or(p.number, at)
		return "double precision"
	}
	return numberType(cmp.Or(asPoint, asComma))
}

// numberType returns a type that holds a number exactly, or as exactly as the float that was printed.
func numberType(text string) string {
	if _, err := strconv.ParseInt(text, 10, 64); err == nil {
		return "bigint"
	}
	const floatDigits = 17
	if digits := strings.Trim(strings.Replace(text, ".", "", 1), "-0"); allDigits(strings.TrimPrefix(text, "-")) || allDigits(digits) && len(digits) > floatDigits {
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

// widenings lists types of which each holds the values of those before it.
var widenings = [][]string{
	{"integer", "bigint", "double precision", "numeric"}, {"real", "double precision"}, {"date", "timestamp", "timestamptz"}, {"vector", "jsonb"},
}

// wider returns a type for the values of two. "" is the type of no values.
func wider(a, b string) string {
	if a == "" || b == "" || a == b {
		return cmp.Or(a, b)
	}
	for _, chain := range widenings {
		if i, j := slices.Index(chain, a), slices.Index(chain, b); i >= 0 && j >= 0 {
			return chain[max(i, j)]
		}
	}
	return "text"
}

// guess is a column of a table that is being inferred.
type guess struct {
	name, sqlType string
	dims          map[int]int
	fractions     bool
}

func (g *guess) add(s *source, c datafile.Column, notice func(string)) {
	p := s.profiles[c.Name]
	for dims, n := range p.dims {
		g.dims[dims] += n
	}
	if g.fractions = g.fractions || p.fractions || c.Type == "vector"; c.Type != "" {
		g.sqlType = wider(g.sqlType, c.Type)
		return
	}
	typed := 0
	for _, suggested := range slices.Sorted(maps.Keys(p.types)) {
		g.sqlType = wider(g.sqlType, suggested)
		typed += p.types[suggested]
	}
	if at := p.first["text"]; p.types["text"] > 0 && 2*p.types["text"] <= typed {
		notice(fmt.Sprintf("%s: the column's type is text because of %.40q; pass --null if that means NULL", s.where(at.line, c.Name), at.text))
	}
}

// final settles the type. A list of integers is a vector only if its name says so.
func (g *guess) final() string {
	if g.sqlType != "vector" {
		return cmp.Or(g.sqlType, "text")
	} else if !g.fractions && !strings.Contains(g.name, "emb") && !strings.Contains(g.name, "vec") {
		return "jsonb"
	}
	lists := 0
	for _, n := range g.dims {
		lists += n
	}
	for dims, n := range g.dims {
		if dims > 0 && 2*n > lists {
			return fmt.Sprintf("vector(%d)", dims)
		}
	}
	return "vector"
}

// columnName returns the name that a created table has for a file's column.
func columnName(name string) string {
	return types.TruncateName(cmp.Or(datafile.Identifier(name), strings.TrimSpace(name)))
}

// infer returns a table for the columns of all sources, and the statement that creates it.
func infer(name tableName, sources []*source, o *Options) (*table, string, error) {
	var guesses []*guess
	byKey := map[string]*guess{}
	for _, s := range sources {
		for _, c := range s.columns {
			target, ignored := o.target(c.Name)
			if ignored || c.Absent {
				continue
			}
			key := datafile.Key(target)
			if byKey[key] == nil {
				byKey[key] = &guess{name: columnName(target), dims: map[int]int{}}
				guesses = append(guesses, byKey[key])
			}
			byKey[key].add(s, c, o.Notice)
		}
	}
	if guesses == nil {
		return nil, "", fmt.Errorf("%s has no columns to import", sources[0].file.Name)
	}
	t := &table{name: name}
	var lines, key []string
	for _, g := range guesses {
		typ, err := types.ParseTypeName(g.final())
		if err != nil {
			return nil, "", fmt.Errorf("column %q cannot have type %s: %w", g.name, g.final(), err)
		}
		t.columns = append(t.columns, &column{name: g.name, typeName: g.final(), typ: typ})
		lines = append(lines, sql.QuoteIdent(g.name)+" "+g.final())
	}
	for _, name := range o.PrimaryKey {
		c := t.find(name)
		if c == nil {
			return nil, "", fmt.Errorf("--primary-key: the files have no column %q", name)
		}
		key = append(key, sql.QuoteIdent(c.name))
	}
	if key != nil {
		lines = append(lines, "PRIMARY KEY ("+strings.Join(key, ", ")+")")
	}
	return t, fmt.Sprintf("CREATE TABLE %s (\n  %s\n)", name, strings.Join(lines, ",\n  ")), nil
}
