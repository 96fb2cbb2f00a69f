package session

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// withCopyHint adds a hint to an error in the line that r has just read, if the line shows the cause.
// The code, the message and the context remain PostgreSQL's. columns are those that COPY expects.
func withCopyHint(err error, r *copyReader, columns []string) error {
	if err == nil {
		return nil
	}
	e := *types.AsError(err)
	rest, here := strings.CutPrefix(e.Where, fmt.Sprintf("COPY %s, line %d", r.table, r.line))
	if !here || rest != "" && rest[0] != ':' && rest[0] != ',' || e.Hint != "" || !strings.HasPrefix(e.Code, "22") {
		return err
	}
	if e.Hint = r.fileHint(); e.Hint == "" {
		e.Hint = r.lineHint(&e, columns)
	}
	if e.Hint == "" {
		return err
	}
	return &e
}

// fileSignatures are the first bytes of files that COPY cannot read as text.
var fileSignatures = []struct{ prefix, hint string }{
	{"PAR1", `The data is a Parquet file. Load it with "helios import".`},
	{"\x93NUMPY", `The data is a NumPy file. Load it with "helios import".`},
	{"\x1f\x8b", `The data is compressed with gzip. Decompress it, or load it with "helios import".`},
	{"\x28\xb5\x2f\xfd", `The data is compressed with zstd. Decompress it, or load it with "helios import".`},
	{"PK\x03\x04", "The data is a ZIP archive or a spreadsheet. Extract it, or save it as CSV."},
	{"\xff\xfe", `The data is in UTF-16. Save it as UTF-8, or load it with "helios import".`},
	{"\xfe\xff", `The data is in UTF-16. Save it as UTF-8, or load it with "helios import".`},
	{"\xef\xbb\xbf", `The data begins with a byte order mark. Remove it, or load the file with "helios import".`},
	{"PGCOPY", "The data is in the binary format. Specify FORMAT binary."},
}

func (r *copyReader) fileHint() string {
	for _, s := range fileSignatures {
		if r.line == 1 && bytes.HasPrefix(r.raw, []byte(s.prefix)) {
			return s.hint
		}
	}
	return ""
}

var decimalComma = regexp.MustCompile(`type (numeric|real|double precision): "[-+]?[\d.]+,\d+"$`)

func (r *copyReader) lineHint(e *types.Error, columns []string) string {
	switch {
	case e.Code == "22021" && bytes.IndexByte(r.raw, 0) < 0:
		return "The data is not in UTF-8. Set client_encoding to its encoding, such as WIN1252."
	case e.Code == "22021" || strings.HasPrefix(e.Message, "unterminated"): // the line was not split
		return ""
	case len(bytes.TrimSpace(r.raw)) == 0:
		return `The line is empty. Remove it, or load the file with "helios import", which skips empty lines.`
	case len(r.fields) != len(columns) && bytes.HasPrefix(r.raw, []byte(`{"`)) && bytes.HasSuffix(r.raw, []byte("}")):
		return `The line is a JSON object. Load JSON Lines with "helios import".`
	case len(r.fields) != len(columns):
		return r.delimiterHint(len(columns))
	case decimalComma.MatchString(e.Message):
		return `The number has a decimal comma. Write a point, or load the file with "helios import".`
	}
	if order := columnOrder(r.header, columns); order != nil && !slices.Equal(order, columns) {
		for i, name := range order {
			order[i] = sql.QuoteIdent(name)
		}
		return fmt.Sprintf("The header has the columns in another order. List them after the table's name: (%s).", strings.Join(order, ", "))
	}
	if r.line == 1 && !r.format.header && columnOrder(r.values(), columns) != nil {
		return "The first line holds the names of the columns. Specify HEADER."
	}
	return ""
}

// delimiterHint names a delimiter that splits the line into the expected number of fields.
func (r *copyReader) delimiterHint(columns int) string {
	for _, d := range []struct {
		char         byte
		name, option string
	}{{'\t', "tabs", `DELIMITER E'\t'`}, {';', "semicolons", "DELIMITER ';'"}, {'|', "vertical bars", "DELIMITER '|'"}, {',', "commas", "DELIMITER ','"}} {
		fields, quoted := 1, false
		for _, c := range r.raw {
			if quoted = quoted != (c == '"'); c == d.char && !quoted {
				fields++
			}
		}
		if d.char == r.format.delimiter || fields != columns || columns == 1 {
			continue
		}
		if d.char == ',' && !r.format.csv {
			d.option = "FORMAT csv"
		}
		return fmt.Sprintf("The fields seem to be separated by %s. Specify %s.", d.name, d.option)
	}
	return ""
}

// columnOrder returns the columns in the order in which fields names them, or nil if it does not name them all.
func columnOrder(fields, columns []string) (order []string) {
	if len(fields) != len(columns) {
		return nil
	}
	for _, f := range fields {
		f = strings.Trim(f, " \ufeff")
		i := slices.IndexFunc(columns, func(c string) bool { return strings.EqualFold(c, f) })
		if i < 0 || slices.Contains(order, columns[i]) {
			return nil
		}
		order = append(order, columns[i])
	}
	return order
}

// values returns a copy of the fields of the last line.
func (r *copyReader) values() []string {
	out := make([]string, len(r.fields))
	for i, f := range r.fields {
		out[i] = string(r.text[f.start:f.end])
	}
	return out
}
