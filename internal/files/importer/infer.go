package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// widenings lists types of which each holds the values of those before it. Double precision holds only
// the shorter values of bigint, which guess.final takes into account.
var widenings = [][]string{
	{"integer", "bigint", "double precision", "numeric"},
	{"real", "double precision", "numeric"},
	{"date", "timestamp", "timestamptz"},
	{"vector", "double precision[]", "jsonb"},
}

// wider returns a type for the values of two. "" is the type of no values.
func wider(a, b string) string {
	if a == "" || b == "" || a == b {
		return cmp.Or(a, b)
	}
	rank := func(chain []string, sqlType string) int {
		if strings.HasPrefix(sqlType, "numeric(") && strings.HasSuffix(sqlType, ")") {
			sqlType = "numeric"
		}
		return slices.Index(chain, sqlType)
	}
	for _, chain := range widenings {
		if i, j := rank(chain, a), rank(chain, b); i >= 0 && j >= 0 {
			return chain[max(i, j)]
		}
	}
	return "text"
}

// guess is a column of a table that is being inferred.
type guess struct {
	name, sqlType string
	lists         lists
	long          bool   // see profile
	floats        bool   // a file declares lists of 32-bit floats
	matrix        bool   // a file of vectors fills it
	exported      bool   // all its files are parts of exports, whose manifests give it sqlType
	whyText       string // a notice, if some values make text of what seems to have another type
}

func (g *guess) add(s *source, c datafile.Column, o *Options) {
	p := s.profiles[c.Name]
	g.lists.merge(p.lists)
	if x := s.file.Manifest.Column(c.Name); x != nil && (g.sqlType == "" || g.exported && g.sqlType == x.Type) {
		g.sqlType, g.exported = x.Type, true
		return
	}
	g.exported = false
	g.long = g.long || p.long || c.Type == "bigint"
	g.floats = g.floats || c.Type == "vector"
	g.matrix = g.matrix || c.Type == "vector" && (s.format.OnlyVectors() || c.Name == s.vectorColumn)
	if c.Type != "" {
		g.sqlType = wider(g.sqlType, c.Type)
		return
	}
	sqlType, typed := p.sqlType(), 0
	for _, n := range p.types {
		typed += n
	}
	because := func(at sighting, remedy string) {
		sqlType = "text"
		g.whyText = cmp.Or(g.whyText, fmt.Sprintf("%s: the column's type is text because of %.40q; pass %s", s.where(at.line, c.Name), at.text, remedy))
	}
	switch {
	case p.types["text"] > 0 && 2*p.types["text"] <= typed:
		because(p.first["text"], "--null if that means NULL, or --type")
	case sqlType == "text" || o.Decimal == comma:
	case p.doubtful.line > 0 && !p.commaSure && s.delimiter != ";" && (o.Decimal == "" || p.conventions[comma]):
		because(p.doubtful, "--decimal or --type if that is one number")
	case p.conventions[point] && p.conventions[comma] && o.Decimal == "":
		g.whyText = cmp.Or(g.whyText, fmt.Sprintf("%s: column %q is text, because it has decimal points and decimal commas; pass --decimal or --type", s.file.Name, c.Name))
		sqlType = "text"
	}
	g.sqlType = wider(g.sqlType, sqlType)
}

func (g *guess) isList() bool { return g.sqlType == "vector" || g.sqlType == "double precision[]" }

// final settles the type, and returns a notice of what the user may not expect, or "". wanted is set
// if the options ask for vectors in this column.
func (g *guess) final(wanted bool) (sqlType, notice string) {
	if g.exported {
		return g.sqlType, ""
	}
	if g.sqlType == "jsonb" && g.lists.quoted { // which would turn the strings into lists
		g.sqlType = "text"
	}
	switch expected := wanted || namesVectors(g.name); {
	case g.sqlType == "double precision" && g.long:
		return "numeric", ""
	case expected && (g.sqlType == "text" || g.sqlType == "jsonb"):
		return g.sqlType, cmp.Or(g.whyText, fmt.Sprintf("column %q is %s, because not all its values are lists of numbers; pass --type %s=vector to treat the others as bad rows", g.name, g.sqlType, g.name))
	case !g.isList() && (g.sqlType != "" || !expected):
		return cmp.Or(g.sqlType, "text"), g.whyText
	}
	sqlType, exact := "vector", g.exactList()
	if dims := g.lists.usualDims(0.5); dims > 0 {
		sqlType = fmt.Sprintf("vector(%d)", dims)
	}
	why := g.lists.evidence(g.name)
	if wanted && !g.lists.coarse {
		why = cmp.Or(why, "the options ask for vectors")
	}
	switch {
	case g.matrix:
		return sqlType, ""
	case why == "" && (g.lists.fractions || wanted || namesVectors(g.name)):
		return exact, fmt.Sprintf("column %q keeps its lists as %s; pass --type %s=vector if they are vectors", g.name, exact, g.name)
	case why == "":
		return exact, ""
	}
	notice = fmt.Sprintf("column %q becomes %s, of 32-bit floats, because %s", g.name, sqlType, why)
	if g.lists.empty > 0 {
		notice += ", and its empty lists become NULL"
	}
	return sqlType, fmt.Sprintf("%s; pass --type %q to keep the lists as they are", notice, g.name+"="+exact)
}

// exactList returns the type that keeps the column's lists as they are.
func (g *guess) exactList() string {
	switch {
	case g.lists.loose || g.lists.quoted:
		return "text"
	case g.sqlType == "double precision[]":
		return g.sqlType
	case g.floats:
		return "real[]"
	}
	return "jsonb"
}

// columnName returns the name that a created table has for a file's column.
func columnName(name string) string {
	name = types.TruncateName(cmp.Or(datafile.Identifier(name), strings.TrimSpace(name)))
	if isSystemColumn(name) {
		return name + "_"
	}
	return name
}

func isSystemColumn(name string) bool {
	return slices.Contains([]string{"tableoid", "ctid", "xmin", "xmax", "cmin", "cmax", "helios_slot"}, name)
}

// guessColumns returns the columns of all sources.
func guessColumns(sources []*source, o *Options) (guesses []*guess) {
	byLabel := map[string]*guess{}
	for _, s := range sources {
		for _, c := range s.file.Manifest.Sorted(s.columns) { // a paired .npy file would put its column last
			target, ignored := o.target(c.Name, s.columns)
			if ignored || c.Absent {
				continue
			}
			label, name := datafile.Label(target), columnName(target)
			if target == c.Name && s.file.Manifest.Column(target) != nil && !isSystemColumn(target) { // it was a column's name
				label, name = `"`+target, target
			}
			if byLabel[label] == nil {
				byLabel[label] = &guess{name: name}
				guesses = append(guesses, byLabel[label])
			}
			byLabel[label].add(s, c, o)
		}
	}
	return guesses
}

// infer returns a table for the columns of all sources, and the statement that creates it.
func infer(name tableName, sources []*source, o *Options) (*table, string, error) {
	guesses := guessColumns(sources, o)
	if guesses == nil {
		return nil, "", fmt.Errorf("%s has no columns to import", sources[0].file.Name)
	}
	t, listed := &table{name: name}, 0
	for _, g := range guesses {
		if t.columns = append(t.columns, &column{name: g.name}); g.isList() {
			listed++
		}
	}
	var lines []string
	for i, g := range guesses {
		c, notice := t.columns[i], ""
		c.typeName, notice = g.final(o.Read.Vector != "" && t.find(o.Read.Vector) == c || o.Index != "" && listed == 1 && g.isList())
		for _, chosen := range o.chosen {
			if t.find(chosen.column) == c {
				c.typeName, notice = chosen.spell(g.lists.usualDims(0.5)), ""
			}
		}
		var err error
		if c.typ, err = types.ParseTypeName(c.typeName); err != nil {
			return nil, "", fmt.Errorf("column %q cannot have type %s: %w; pass --type with another", g.name, c.typeName, err)
		} else if notice != "" {
			o.Notice(notice)
		}
		if g.exported { // no text of a file becomes SQL
			c.typeName = c.typ.String()
		}
		lines = append(lines, sql.QuoteIdent(c.name)+" "+c.typeName)
	}
	primary := uniqueKey{primary: true}
	for _, name := range o.PrimaryKey {
		c := t.find(name)
		if c == nil {
			return nil, "", fmt.Errorf("--primary-key: the files have no column %q", name)
		}
		primary.columns = append(primary.columns, c)
	}
	if primary.columns != nil {
		t.keys = append(t.keys, primary)
		lines = append(lines, "PRIMARY KEY ("+listColumns(primary.columns)+")")
	}
	return t, fmt.Sprintf("CREATE TABLE %s (\n  %s\n)", name, strings.Join(lines, ",\n  ")), nil
}

// chosenType is a type that the user gives to a column.
type chosenType struct {
	column string
	typ    types.Type
}

func parseTypes(choices []string) (chosen []chosenType, err error) {
	for _, choice := range choices {
		at := strings.LastIndexByte(choice, '=')
		if at < 1 {
			return nil, fmt.Errorf("--type %q: give COLUMN=TYPE", choice)
		}
		typ, err := types.ParseTypeName(choice[at+1:])
		if err != nil {
			return nil, fmt.Errorf("--type %q: %w; for a type that is not built in, create the table yourself", choice, err)
		}
		chosen = append(chosen, chosenType{choice[:at], typ})
	}
	return chosen, nil
}

// spell returns the type's name. A vector type without dimensions gets those given, unless they are 0.
func (c chosenType) spell(dims int) string {
	if types.IsVector(c.typ.OID) && c.typ.Mod < 0 && dims > 0 {
		return fmt.Sprintf("%s(%d)", c.typ, dims)
	}
	return c.typ.String()
}

// checkTypes refuses choices that have no effect, because the table lacks the column or already exists.
func checkTypes(choices []chosenType, t *table) error {
	for _, chosen := range choices {
		if c := t.find(chosen.column); c == nil {
			return fmt.Errorf("--type: table %s has no column %q", t.name, chosen.column)
		} else if c.typ.OID != chosen.typ.OID || chosen.typ.Mod >= 0 && c.typ.Mod != chosen.typ.Mod {
			return fmt.Errorf("--type: column %s of table %s already has type %s: alter the column, or drop the table", c.name, t.name, c.typeName)
		}
	}
	return nil
}
