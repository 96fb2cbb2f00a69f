package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/datafile"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/types"
)

// mapping says how the records of one source become rows of the table.
type mapping struct {
	source     *source
	columns    []datafile.Column
	fields     []field
	unexpected []int  // values that must be NULL: of keys that the first rows lack, for columns with a default
	binary     bool   // false if the server must parse one of the types
	copy       string // the statement
}

// field is a column of a file that is loaded.
type field struct {
	*column
	from               int // among the record's values
	decimal, dateOrder string
	pointUsual         bool // unless decimal is set, 1.234 has a decimal point
	settings           *types.Settings
}

// target returns the name under which a file's column is sought in the table.
func (o *Options) target(name string) (target string, ignored bool) {
	key := datafile.Key(name)
	for from, to := range o.Rename {
		if datafile.Key(from) == key {
			return to, false
		}
	}
	return name, slices.ContainsFunc(o.Ignore, func(other string) bool { return datafile.Key(other) == key })
}

// match checks all sources against the table, and describes the first.
func (im *Import) match() error {
	for i, s := range im.sources {
		m, err := newMapping(s, s.columns, im.table, &im.options)
		if err != nil {
			return err
		}
		for _, f := range m.fields {
			if from := s.columns[f.from]; i == 0 && !from.Absent {
				im.Columns = append(im.Columns, Match{from.Name, f.name, f.typeName})
			}
		}
		var missing []string
		for _, c := range im.table.columns {
			if !c.hasDefault && !slices.ContainsFunc(m.fields, func(f field) bool { return f.column == c && !s.columns[f.from].Absent }) {
				missing = append(missing, c.name)
			}
		}
		if missing != nil {
			im.options.Notice(fmt.Sprintf("%s has no values for %s, which will be NULL", s.file.Name, strings.Join(missing, ", ")))
		}
	}
	return nil
}

func newMapping(s *source, columns []datafile.Column, t *table, o *Options) (*mapping, error) {
	m := &mapping{source: s, columns: columns}
	filledBy := map[*column]string{}
	for _, absent := range []bool{false, true} { // a key that JSON may have later yields to the columns that exist
		for i, from := range columns {
			target, ignored := o.target(from.Name)
			if ignored || from.Absent != absent {
				continue
			}
			c := t.find(target)
			other, taken := filledBy[c]
			switch {
			case absent && (c == nil || taken):
				continue
			case absent && c.hasDefault:
				m.unexpected = append(m.unexpected, i)
				continue
			case c == nil:
				return nil, fmt.Errorf("%s: table %s has no column for %q: pass --rename FILE_COLUMN=TABLE_COLUMN or --ignore FILE_COLUMN, or --columns if the file has no header", s.file.Name, t.name, target)
			case taken:
				return nil, fmt.Errorf("%s: both %q and %q would fill column %s: give them different names, such as by --columns with --header-line", s.file.Name, other, from.Name, c.name)
			case c.generated:
				return nil, fmt.Errorf("%s: column %s is generated: pass --ignore %q", s.file.Name, c.name, from.Name)
			}
			filledBy[c] = from.Name
			m.fields = append(m.fields, field{column: c, from: i, settings: &types.Settings{Location: t.zone}})
		}
	}
	for _, c := range t.columns {
		if _, filled := filledBy[c]; !filled && c.notNull && !c.hasDefault {
			return nil, fmt.Errorf("%s has no column for %s, which is NOT NULL and has no default: pass --rename FILE_COLUMN=%[2]s or --row-number %[2]s", s.file.Name, c.name)
		}
	}
	if m.fields == nil {
		return nil, fmt.Errorf("%s has no columns to import", s.file.Name)
	}
	names, format := make([]string, len(m.fields)), "text"
	for i, f := range m.fields {
		names[i] = sql.QuoteIdent(f.name)
	}
	if m.binary = !slices.ContainsFunc(m.fields, func(f field) bool { return !f.builtIn() }); m.binary {
		format = "binary"
	}
	m.copy = fmt.Sprintf("COPY %s (%s) FROM STDIN (FORMAT %s)", t.name, strings.Join(names, ", "), format)
	return m, m.settle(o)
}

// settle chooses each field's conventions: by the user's word, else by the column's own values, else by
// those of the other columns. It refuses a sample that has a value with two readings even then.
func (m *mapping) settle(o *Options) error {
	all := &profile{conventions: map[string]bool{}}
	profileOf := func(f field) *profile { return cmp.Or(m.source.profiles[m.columns[f.from].Name], &profile{}) }
	for _, f := range m.fields {
		for convention := range profileOf(f).conventions {
			all.conventions[convention] = all.conventions[convention] || f.isNumber() || f.isDate()
		}
	}
	for i := range m.fields {
		f := &m.fields[i]
		p := profileOf(*f)
		f.decimal = cmp.Or(o.Decimal, p.shows(point, comma), all.shows(point, comma))
		f.dateOrder = cmp.Or(o.DateOrder, p.shows(dayFirst, monthFirst), all.shows(dayFirst, monthFirst))
		// Spreadsheets separate by semicolons where the comma is decimal. Elsewhere 1.234 is taken at face value.
		f.pointUsual = m.source.delimiter != ";" && !f.isInteger() && !all.conventions[comma]
		at := p.number
		if f.isDate() {
			at = p.date
		}
		if _, err := f.respell(at.text); at.line > 0 && isAmbiguity(err) {
			return fmt.Errorf("%s: %w", m.source.where(at.line, m.columns[f.from].Name), err)
		}
	}
	return nil
}
