package datafile

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// layout is one way to read the head of a CSV file: a delimiter, and the header that it gives.
type layout struct {
	delimiter string
	header    csvRow   // its line is 0 if the file has no header
	rows      []csvRow // those below the header that are not blank
	known     int      // names in the header that the caller expects
	regular   float64  // the share of rows that are as wide as the header
}

// compare orders layouts from the most to the least likely.
func (l layout) compare(other layout) int {
	return cmp.Or(other.known-l.known, cmp.Compare(other.regular, l.regular), cmp.Compare(l.header.line, other.header.line),
		len(other.header.fields)-len(l.header.fields))
}

// Bounds of the search for a layout.
const (
	layoutRows   = 1000
	titleRowsMax = 30
)

func (r *Reader) startCSV(in text, head []byte, o Options) error {
	l, err := chooseLayout(head, o)
	if err != nil {
		return err
	}
	d := &csvDecoder{null: o.Null, positional: o.Positional, allQuoted: l.header.allQuoted()}
	d.csvScanner = csvScanner{in: in, delimiter: l.delimiter, noQuotes: o.NoQuotes || o.Delimiter == "none"}
	if l.header.line > 0 {
		if err := r.skipTitles(&d.csvScanner, l.header.line, o); err != nil {
			return err
		}
		if _, err := d.scan(); err != nil {
			return err
		}
		d.padded = len(d.fields) > 1 && !slices.ContainsFunc(d.fields[1:], func(f csvField) bool { return !f.quoted && !strings.HasPrefix(f.text, " ") }) &&
			!strings.HasPrefix(d.fields[0].text, " ") && bytes.Contains(d.raw, []byte(d.delimiter+" "))
		if fault, err := in.fault(d.raw, l.header.line); err != nil {
			return err
		} else if fault != nil {
			return atLine(l.header.line, errors.New(fault.Message))
		}
		d.header, d.afterCR = slices.Clone(d.fields), bytes.HasSuffix(d.raw, []byte("\r"))
	}
	for i, name := range l.names(o) {
		d.column = append(d.column, -1)
		if name != "" {
			d.column[i], d.required = len(r.Columns), i+1
			r.Columns = append(r.Columns, Column{Name: name})
		}
	}
	r.decoder, r.Delimiter, d.columns = d, l.delimiter, len(r.Columns)
	return nil
}

// skipTitles reads the lines above the header, and notes them unless the user has named its line.
func (r *Reader) skipTitles(s *csvScanner, headerLine int64, o Options) (err error) {
	titles := false
	for ; s.lines+1 < headerLine; s.lines++ {
		if s.raw, err = s.in.line(s.raw[:0]); err != nil {
			return err
		}
		titles = titles || len(bytes.Trim(s.raw, " \r\n"+s.delimiter)) > 0 && !separatorLine.Match(s.raw)
	}
	if titles && o.HeaderLine == 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("the header is in line %d, and the lines above it are skipped; pass --header-line if that is wrong", headerLine))
	}
	return nil
}

// names returns a name for each field. A field without one is left out if the first rows have no value in it.
func (l layout) names(o Options) (names []string) {
	if o.Names != nil {
		return o.Names
	}
	for i, f := range l.header.fields {
		name := strings.TrimSpace(f.text)
		if name == "" && slices.ContainsFunc(l.rows, func(r csvRow) bool { return i < len(r.fields) && !r.fields[i].blank() }) {
			name = fmt.Sprint("column_", i+1)
		}
		names = append(names, name)
	}
	return names
}

// separatorLine is the first line by which Excel is told the delimiter.
var separatorLine = regexp.MustCompile(`^"?(?i:sep)=([^\r\n])"?[\r\n]`)

func delimiters(head []byte, o Options) ([]string, error) {
	switch declared := separatorLine.FindSubmatch(head); {
	case o.Delimiter == "tab" || o.Delimiter == `\t`:
		return []string{"\t"}, nil
	case o.Delimiter == "none":
		return []string{""}, nil
	case utf8.RuneCountInString(o.Delimiter) > 1 || strings.ContainsAny(o.Delimiter, "\"\r\n"):
		return nil, fmt.Errorf("--delimiter %q: give one character other than a quote, or tab, or none", o.Delimiter)
	case o.Delimiter != "":
		return []string{o.Delimiter}, nil
	case declared != nil:
		return []string{string(declared[1])}, nil
	}
	return []string{",", ";", "\t", "|", ""}, nil
}

func chooseLayout(head []byte, o Options) (layout, error) {
	candidates, err := delimiters(head, o)
	if err != nil {
		return layout{}, err
	}
	var found []layout
	var broken error
	for _, delimiter := range candidates {
		rows, err := scanHead(head, delimiter, o)
		broken = cmp.Or(broken, err)
		if l, ok := findHeader(rows, o); ok && (len(candidates) == 1 || l.suits(delimiter)) {
			l.delimiter = delimiter
			found = append(found, l)
		}
	}
	if len(found) > 1 && found[len(found)-1].delimiter == "" && found[len(found)-1].known == 0 {
		found = found[:len(found)-1] // any file with a title would pass for a single column
	}
	slices.SortStableFunc(found, layout.compare)
	switch {
	case len(found) == 0 && broken != nil:
		return layout{}, broken
	case len(found) == 0 && o.HeaderLine > 0:
		return layout{}, fmt.Errorf("line %d is not a header: check --header-line and --delimiter", o.HeaderLine)
	case len(found) == 0:
		return layout{}, errors.New("found no header with the names of the columns: pass --columns if the file has none, or else --header-line or --delimiter")
	case len(found) > 1 && found[0].compare(found[1]) == 0:
		return layout{}, fmt.Errorf("both %q and %q could separate the fields: pass --delimiter", found[0].delimiter, found[1].delimiter)
	}
	return found[0], nil
}

// suits reports whether a delimiter that the user has not chosen is in use.
func (l layout) suits(delimiter string) bool {
	if delimiter != "" {
		return len(l.header.fields) > 1
	}
	name := l.header.fields[0]
	return len(l.header.fields) == 1 && (name.quoted || !strings.ContainsAny(name.text, ",;\t|"))
}

// scanHead returns the first rows that are not blank, and the error that ended them early.
func scanHead(head []byte, delimiter string, o Options) (rows []csvRow, err error) {
	s := csvScanner{in: text{Reader: bufio.NewReader(bytes.NewReader(head))}, delimiter: delimiter, noQuotes: o.NoQuotes || o.Delimiter == "none"}
	for ; s.lines+1 < int64(o.HeaderLine) && err == nil; s.lines++ {
		s.raw, err = s.in.line(s.raw[:0])
	}
	for err == nil && len(rows) < layoutRows {
		var row csvRow
		if row, err = s.scan(); err == nil && row.filled() > 0 && (row.line > 1 || !separatorLine.Match(s.raw)) {
			row.fields = slices.Clone(row.fields)
			rows = append(rows, row)
		}
	}
	if err == io.EOF || len(rows) > 0 { // the decoder reports a later fault in its place
		err = nil
	}
	return rows, err
}

// findHeader chooses the header among the first rows of a file.
func findHeader(rows []csvRow, o Options) (l layout, ok bool) {
	at := 0
	switch {
	case o.Names != nil && o.HeaderLine == 0:
		l.header.fields, l.rows = make([]csvField, len(o.Names)), rows
	case len(rows) == 0 || o.HeaderLine > 0 && rows[0].line != int64(o.HeaderLine):
		return l, false
	case o.HeaderLine == 0:
		if at, l.known = headerByNames(rows, o.Expected); l.known == 0 {
			at = headerByShape(rows)
		}
		if at < 0 {
			return l, false
		}
		fallthrough
	default:
		l.header, l.rows = rows[at], rows[at+1:]
	}
	regular := 0
	for _, row := range l.rows {
		if row.problem == "" && len(row.fields) >= l.header.filled() && max(row.filled(), len(o.Names)) <= min(len(row.fields), len(l.header.fields)) {
			regular++
		}
	}
	l.regular = float64(1+regular) / float64(1+len(l.rows))
	return l, l.header.problem == ""
}

// headerByNames returns the first of the rows with the most expected names, and their number.
func headerByNames(rows []csvRow, expected []string) (at, most int) {
	keys := map[string]bool{}
	for _, name := range expected {
		keys[Key(name)] = true
	}
	for i, row := range rows[:min(len(rows), titleRowsMax)] {
		known := 0
		for _, f := range row.fields {
			if len(f.text) <= nameBytesMax && keys[Key(f.text)] {
				known++
			}
		}
		if known > most {
			at, most = i, known
		}
	}
	return at, most
}

// headerByShape returns the first row of names that is as full as the rows below it. Titles and notes
// have fewer fields. If data comes before such a row, it returns the fullest row of names, or -1.
func headerByShape(rows []csvRow) int {
	counts := make([]int, len(rows))
	for i, row := range rows {
		counts[i] = row.filled()
	}
	full := slices.Sorted(slices.Values(counts))[len(counts)*3/4] // not the maximum, which a bad row would set
	best := -1
	for i, row := range rows[:min(len(rows), titleRowsMax)] {
		names := !slices.ContainsFunc(row.fields, func(f csvField) bool { return len(f.text) > nameBytesMax || dataLike.MatchString(f.text) })
		switch {
		case i+1 < len(rows) && numbersItsColumns(row, rows[i+1]):
			return i
		case names && (counts[i] >= full || counts[i] == full-1 && row.fields[0].blank()): // pandas and R do not name the index
			return i
		case counts[i] >= full:
			return best
		case names && (best < 0 || counts[i] > counts[best]):
			best = i
		}
	}
	return best
}

const nameBytesMax = 200

// dataLike matches numbers, dates and lists, which are not names, also before another delimiter.
var dataLike = regexp.MustCompile(`^\s*(?:[-+]?\.?\d[-+\d.,:/ eETZ]*(?:$|[,;\t|])|[\[{]\s*[-+.\d"])`)
