package datafile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// csvField is a field of CSV without its quotes.
type csvField struct {
	text   string
	quoted bool
}

func (f csvField) blank() bool { return isBlank(f.text) }

// isBlank knows only the white space of ASCII: any other may be a word of a vocabulary.
func isBlank(text string) bool { return strings.Trim(text, " \t\r\n") == "" }

// csvRow is a record of CSV before it is matched with the header.
type csvRow struct {
	line    int64
	fields  []csvField
	problem string
}

// filled returns the number of fields that are not blank.
func (r csvRow) filled() (n int) {
	for _, f := range r.fields {
		if !f.blank() {
			n++
		}
	}
	return n
}

func (r csvRow) allQuoted() bool {
	return !slices.ContainsFunc(r.fields, func(f csvField) bool { return !f.quoted })
}

// csvScanner splits text into rows. It replaces encoding/csv, which does not tell quoted fields from
// unquoted ones, does not end lines at CR, and reads a whole file in search of a closing quote.
type csvScanner struct {
	in        text
	delimiter string // "" if a line is one field
	noQuotes  bool
	padded    bool   // a space follows each delimiter
	lines     int64  // read so far
	raw       []byte // the last row, with the end of its line
	fields    []csvField
}

// scan returns the next row, whose fields are valid until the next call.
func (s *csvScanner) scan() (row csvRow, err error) {
	row.line = s.lines + 1
	if s.raw, err = s.in.line(s.raw[:0]); err != nil {
		return row, atLine(row.line, err)
	}
	s.lines++
	s.fields = s.fields[:0]
	for at, more := 0, true; more; {
		var f csvField
		if open := s.openingQuote(at); open >= 0 {
			if f, at, err = s.quoted(open + 1); err != nil {
				return row, atLine(row.line, err)
			}
		}
		rest := bytes.TrimRight(s.raw[at:], "\r\n")
		if more = false; s.delimiter != "" {
			rest, _, more = bytes.Cut(rest, []byte(s.delimiter))
		}
		at += len(rest) + len(s.delimiter)
		switch {
		case !f.quoted && s.padded && len(s.fields) > 0:
			f.text = string(bytes.TrimPrefix(rest, []byte(" ")))
		case !f.quoted:
			f.text = string(rest)
		case len(bytes.TrimSpace(rest)) > 0:
			row.problem = fmt.Sprintf("text follows the closing quote of field %d: double the quotes within a field, or pass --no-quotes", len(s.fields)+1)
		}
		s.fields = append(s.fields, f)
	}
	if row.problem != "" && s.lines > row.line { // other rows may have been taken for a part of this one
		return row, atLine(row.line, errOpenQuote)
	}
	row.fields = s.fields
	return row, nil
}

var errOpenQuote = errors.New("a quoted field is not closed properly: the file may be truncated; if it does not quote its fields, pass --no-quotes")

// openingQuote returns the offset of the quote that opens the field at an offset, or -1.
func (s *csvScanner) openingQuote(at int) int {
	for at < len(s.raw) && s.raw[at] == ' ' && s.delimiter != " " {
		at++
	}
	if s.noQuotes || at == len(s.raw) || s.raw[at] != '"' {
		return -1
	}
	return at
}

// quoted reads a field whose text starts at an offset, and returns the offset after its closing quote.
func (s *csvScanner) quoted(start int) (f csvField, end int, err error) {
	for end = start; ; {
		i := bytes.IndexByte(s.raw[end:], '"')
		if i < 0 {
			end = len(s.raw)
			if s.raw, err = s.in.line(s.raw); err == io.EOF {
				return f, 0, errOpenQuote
			} else if err != nil {
				return f, 0, err
			}
			s.lines++
			continue
		}
		if end += i + 1; end == len(s.raw) || s.raw[end] != '"' {
			return csvField{strings.ReplaceAll(string(s.raw[start:end-1]), `""`, `"`), true}, end, nil
		}
		end++
	}
}

// csvDecoder turns the rows below a header into records.
type csvDecoder struct {
	csvScanner
	header    []csvField // nil if the file has none
	column    []int      // by field, or -1 for a field that has no name and must be blank
	columns   int
	required  int // fields that a row must have
	null      []string
	allQuoted bool // the writer may quote every field, so that "" need not be an empty string

	positional bool
	afterCR    bool // the last row ended in a lone CR
}

// isFiller reports whether the row just scanned is no record. A blank row is a record if it is the quoted
// value of the only column, or if it has all fields and skipping it would move the later records up.
func (d *csvDecoder) isFiller(row csvRow) bool {
	doubled := d.afterCR && string(d.raw) == "\r\n" // Python on Windows ends lines in CR CR LF
	d.afterCR = bytes.HasSuffix(d.raw, []byte("\r"))
	switch {
	case row.problem != "" || row.filled() > 0 || len(d.column) == 1 && row.fields[0].quoted:
		return false
	case !d.positional || len(row.fields) < d.required || doubled:
		return true
	}
	return len(row.fields) == 1 && row.fields[0].text == "" && d.atEnd("\r\n")
}

func (d *csvDecoder) next() (Record, error) {
	row, err := d.scan()
	for err == nil && d.isFiller(row) {
		row, err = d.scan()
	}
	if err != nil {
		return Record{}, err
	}
	raw := bytes.TrimRight(d.raw, "\r\n")
	if fault, err := d.in.fault(raw, row.line); fault != nil || err != nil {
		return Record{Line: row.line, Fault: fault}, err
	}
	if problem := d.check(row); problem != "" {
		return Record{Line: row.line, Fault: &Fault{Message: problem, Text: string(raw)}}, nil
	}
	values := make([]Value, d.columns)
	for i, f := range row.fields[:d.required] {
		null := f.text == "" || slices.Contains(d.null, f.text)
		if d.column[i] >= 0 && (!null || f.quoted && !(d.allQuoted && row.allQuoted())) {
			values[d.column[i]] = Value{Kind: Field, Text: f.text}
		}
	}
	return Record{Line: row.line, Values: values}, nil
}

// check says why a row does not fit the header, or returns "".
func (d *csvDecoder) check(row csvRow) string {
	if row.problem != "" {
		return row.problem
	}
	if len(row.fields) < d.required {
		return fmt.Sprintf("the row ends after %d of %d fields", len(row.fields), d.required)
	}
	for i, f := range row.fields {
		switch {
		case i >= len(d.column) && !f.blank():
			return fmt.Sprintf("the row has %d fields instead of %d: a value that contains %q must be quoted", len(row.fields), len(d.column), d.delimiter)
		case i < len(d.column) && d.column[i] < 0 && !f.blank():
			return fmt.Sprintf("field %d has a value, but no name in the header", i+1)
		}
	}
	if d.columns > 1 && slices.Equal(row.fields, d.header) {
		return "the row repeats the header"
	}
	if row.filled() < d.columns && totalLabel.MatchString(row.fields[0].text) && d.atEnd(" \r\n"+d.delimiter) {
		return "the last row seems to be a spreadsheet's total, which is not data"
	}
	return ""
}

var totalLabel = regexp.MustCompile(`^(?i:(?:grand )?totals?|sum):?$`)

// atEnd reports whether only some blank characters are left.
func (d *csvDecoder) atEnd(blanks string) bool {
	rest, err := d.in.Peek(256)
	return err == io.EOF && len(bytes.Trim(rest, blanks)) == 0
}
