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

// mapping says how the records of one source become rows of the table.
type mapping struct {
	source     *source
	columns    []datafile.Column
	fields     []field
	unexpected []int  // values that must be NULL: of keys that the first rows lack, for columns that are filled otherwise
	skipped    []int  // columns that the table lacks
	computed   []int  // columns of an export that the table generates itself
	binary     bool   // false if the server must parse one of the types
	copy       string // the statement
	merge      *merge // nil without --on-conflict
}

// field is a column of a file that is loaded.
type field struct {
	*column
	from               int // among the record's values
	decimal, dateOrder string
	pointUsual         bool // unless decimal is set, 1.234 has a decimal point
	pointAssumed       bool // the survey has met such a number
	inferred           bool // the column's type may be a guess from other files
	wasFloat           bool // the file declares floats, whose digits nobody has written
	settings           *types.Settings
	exported           *datafile.ExportedColumn // nil unless a manifest describes the file's column
}

// target returns the name under which one of a file's columns is sought in the table.
func (o *Options) target(name string, columns []datafile.Column) (target string, ignored bool) {
	means := func(given string) bool { // "id" stands for "_id" if the file has no "id", but never the reverse
		label := datafile.Label(given)
		return label == datafile.Label(name) || label == datafile.Key(name) &&
			!slices.ContainsFunc(columns, func(c datafile.Column) bool { return !c.Absent && datafile.Label(c.Name) == label })
	}
	for from, to := range o.Rename {
		if means(from) {
			return to, false
		}
	}
	return name, slices.ContainsFunc(o.Ignore, means)
}

// match checks all sources against the table, and describes the first.
func (im *Import) match() error {
	noticed := map[string]bool{}
	notice := func(s *source, text string) { // the parts of a folder would all say the same
		if !noticed[text] {
			noticed[text] = true
			im.options.Notice(s.file.Name + text)
		}
	}
	for i, s := range im.sources {
		m, err := newMapping(s, s.columns, im.table, &im.options)
		if err != nil {
			return err
		}
		for _, f := range m.fields {
			if from := s.columns[f.from]; i == 0 && !from.Absent {
				im.Columns = append(im.Columns, Match{from.Name, f.name, f.typeName})
			}
			if at := m.profile(f).nanoseconds; at.line > 0 && !f.isText() {
				notice(s, fmt.Sprintf(": column %q has nanoseconds, which are rounded to microseconds; a column of type text keeps them", s.columns[f.from].Name))
			}
		}
		for _, from := range m.skipped {
			notice(s, fmt.Sprintf(": skipping column %q, which table %s lacks", s.columns[from].Name, im.table.name))
		}
		for _, from := range m.computed {
			notice(s, fmt.Sprintf(": skipping column %q, which table %s generates", s.columns[from].Name, im.table.name))
		}
		for _, p := range s.partitions {
			if p.given && slices.ContainsFunc(m.fields, func(f field) bool { return f.from >= s.ownColumns && s.columns[f.from].Name == p.Column }) {
				notice(s, fmt.Sprintf(": the name of a folder in its path fills column %q; pass --ignore %[1]q if it should not", p.Column))
			}
		}
		if missing := slices.DeleteFunc(m.unfilled(im.table), func(c *column) bool { return c.hasDefault || c.notNull }); len(missing) > 0 {
			notice(s, fmt.Sprintf(" has no values for %s, which will be NULL in new rows", listColumns(missing)))
		}
		if required := slices.DeleteFunc(m.unfilled(im.table), func(c *column) bool { return c.hasDefault || !c.notNull }); len(required) > 0 {
			notice(s, fmt.Sprintf(" has no values for %s, which must not be NULL, so a row with a new key is a bad row", listColumns(required)))
		}
	}
	return nil
}

// unfilled returns the columns that a file could fill, and does not.
func (m *mapping) unfilled(t *table) []*column {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool {
		return c.generated || slices.ContainsFunc(m.fields, func(f field) bool { return f.column == c && !m.columns[f.from].Absent })
	})
}

// lacks reports whether a record's value is that of a key which its JSON object does not have.
func (m *mapping) lacks(r datafile.Record, from int) bool {
	return m.source.format == datafile.JSON && from < m.source.ownColumns && r.Values[from].Kind == datafile.Null && !r.Values[from].Stated
}

func (m *mapping) filled() (columns []*column) {
	for _, f := range m.fields {
		columns = append(columns, f.column)
	}
	return columns
}

// spellColumns puts each column's quoted name into a format, and joins the results.
func spellColumns(columns []*column, format, separator string) string {
	parts := make([]string, len(columns))
	for i, c := range columns {
		parts[i] = fmt.Sprintf(format, sql.QuoteIdent(c.name))
	}
	return strings.Join(parts, separator)
}

func listColumns(columns []*column) string { return spellColumns(columns, "%s", ", ") }

func (m *mapping) profile(f field) *profile {
	return cmp.Or(m.source.profiles[m.columns[f.from].Name], &profile{})
}

// assign finds the table's column for each of the file's, and returns the file's names by those it fills.
func (m *mapping) assign(t *table, o *Options) (map[*column]string, error) {
	file, filledBy := m.source.file.Name, map[*column]string{}
	for _, absent := range []bool{false, true} { // a key that JSON may have later yields to the columns that exist
		for i, from := range m.columns {
			target, ignored := o.target(from.Name, m.columns)
			if ignored || from.Absent != absent {
				continue
			}
			c := t.find(target)
			switch other, taken := filledBy[c]; {
			case absent && (c == nil || taken || c.hasDefault || o.OnConflict == update):
				m.unexpected = append(m.unexpected, i)
			case c == nil && (target != from.Name || from.Name == o.RowNumber || from.Name == m.source.vectorColumn):
				return nil, fmt.Errorf("%s: table %s has no column for %q: check --rename, --row-number and --vector-column", file, t.name, target)
			case c == nil:
				m.skipped = append(m.skipped, i)
			case taken:
				return nil, fmt.Errorf("%s: both %q and %q would fill column %s: pass --ignore with one, or give them different names, such as by --columns with --header-line", file, other, from.Name, c.name)
			case c.generated && m.source.file.Manifest.Column(from.Name) != nil:
				m.computed = append(m.computed, i)
			case c.generated:
				return nil, fmt.Errorf("%s: column %s is generated: pass --ignore %q", file, c.name, from.Name)
			default:
				filledBy[c] = from.Name
				declared, exported := from.Type, m.source.file.Manifest.Column(from.Name)
				if exported != nil {
					declared = exported.Type
				}
				m.fields = append(m.fields, field{
					column: c, from: i, settings: &types.Settings{Location: t.zone},
					inferred: o.Create && !slices.ContainsFunc(o.chosen, func(chosen chosenType) bool { return t.find(chosen.column) == c }),
					wasFloat: declared == "real" || declared == "double precision", exported: exported,
				})
			}
		}
	}
	return filledBy, nil
}

func newMapping(s *source, columns []datafile.Column, t *table, o *Options) (*mapping, error) {
	m := &mapping{source: s, columns: columns}
	filledBy, err := m.assign(t, o)
	if err != nil {
		return nil, err
	}
	for _, i := range m.skipped {
		name := columns[i].Name
		given := slices.ContainsFunc(s.partitions, func(p partition) bool { return p.given && p.Column == name })
		if unfilled := m.unfilled(t); len(unfilled) > 0 && !given { // it may be a misspelling
			remedy := "pass --rename FILE_COLUMN=TABLE_COLUMN or --ignore FILE_COLUMN"
			if s.format == datafile.CSV {
				remedy += ", or --columns if the file has no header"
			}
			return nil, fmt.Errorf("%s: table %s has no column for %q, and the file has none for %s: %s", s.file.Name, t.name, name, listColumns(unfilled), remedy)
		}
	}
	for _, c := range t.columns {
		if _, filled := filledBy[c]; !filled && c.notNull && !c.hasDefault && o.OnConflict != update {
			return nil, fmt.Errorf("%s has no column for %s, which is NOT NULL and has no default: pass --rename FILE_COLUMN=%[2]s or --row-number %[2]s", s.file.Name, c.name)
		}
	}
	if m.fields == nil {
		return nil, fmt.Errorf("%s has no columns to import", s.file.Name)
	}
	into, format := t.name.String(), "text"
	if o.OnConflict != "" {
		if m.merge, err = newMerge(m, t, o); err != nil {
			return nil, err
		}
		into = stage
	}
	if m.binary = !slices.ContainsFunc(m.fields, func(f field) bool { return !f.builtIn() }); m.binary {
		format = "binary"
	}
	m.copy = fmt.Sprintf("COPY %s (%s) FROM STDIN (FORMAT %s)", into, listColumns(m.filled()), format)
	return m, m.settle(o)
}

// settle chooses each field's conventions: by the user's word, else by the column's own values, else by
// those of the other columns. It refuses a survey that has a value with two readings even then.
func (m *mapping) settle(o *Options) error {
	all := &profile{conventions: map[string]bool{}}
	for _, f := range m.fields {
		for convention := range m.profile(f).conventions {
			all.conventions[convention] = all.conventions[convention] || f.isNumber() || f.isDate()
		}
	}
	for i := range m.fields {
		f := &m.fields[i]
		p := m.profile(*f)
		f.decimal = cmp.Or(o.Decimal, p.shows(point, comma), all.shows(point, comma))
		f.dateOrder = cmp.Or(o.DateOrder, p.shows(dayFirst, monthFirst), all.shows(dayFirst, monthFirst))
		// Spreadsheets separate by semicolons where the comma is decimal. Elsewhere 1.234 is taken at face value,
		// except among rejected rows, which may have come from such a file.
		f.pointUsual = m.source.delimiter != ";" && !f.isInteger() && !all.conventions[comma] && !m.source.rejects
		f.pointAssumed = f.pointUsual && f.decimal == "" && p.number.line > 0
		at := p.number
		if f.isDate() {
			at = p.date
		}
		if _, err := f.respell(at.text); at.line > 0 && isAmbiguity(err) && f.exported == nil {
			return fmt.Errorf("%s: %w", m.source.where(at.line, m.columns[f.from].Name), err)
		}
	}
	return nil
}
