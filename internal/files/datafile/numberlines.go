package datafile

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// numberLines decodes text without a header whose lines are vectors of plain numbers, each perhaps after a word
// or an id: the formats of GloVe, word2vec, fastText, the embedding projector and numpy.savetxt.
type numberLines struct {
	in        text
	delimiter string
	dims      int
	label     Column // its name is empty if lines have only numbers
	declared  int64  // the number of vectors that the first line states, or 0
	exact     bool   // see Options.Exact

	line, records int64
	raw           []byte
}

// unnamedDimsMin is the fewest numbers in a row that pass for a vector if nothing else says so. GloVe's shortest have that many.
const unnamedDimsMin = 25

// word2vecHeader matches the first line of word2vec's and fastText's text: the counts of vectors and dimensions.
var word2vecHeader = regexp.MustCompile(`^([1-9]\d{0,11}) ([1-9]\d{0,4}) *$`)

// headLines returns up to n whole lines of a file's head that are not blank.
func headLines(head []byte, n int) (lines []string) {
	if len(head) == headBytes {
		head = head[:max(0, bytes.LastIndexAny(head, "\r\n"))]
	}
	for line := range bytes.FieldsFuncSeq(head, func(c rune) bool { return c == '\r' || c == '\n' }) {
		if len(lines) == n {
			break
		} else if !isBlank(string(line)) {
			lines = append(lines, string(line))
		}
	}
	return lines
}

// findNumberLines returns a decoder without its input if a file's head has such lines, or else nil.
func findNumberLines(head []byte, o Options) *numberLines {
	lines := headLines(head, 20)
	if len(lines) == 0 || o.HeaderLine > 0 || o.Vectors == NoVectors {
		return nil
	}
	candidates := []string{" ", "\t", ",", ";"}
	if o.Delimiter != "" {
		candidates, _ = delimiters(head, o) // the reader of CSV reports the error
	}
	for _, delimiter := range candidates {
		d := &numberLines{delimiter: delimiter, exact: o.Exact}
		if delimiter != "" && d.measure(lines, o) && (o.Names == nil || len(o.Names) == len(d.columns(o))) {
			return d
		}
	}
	return nil
}

// measure finds the dimensions and the label of some lines, and reports whether they are vectors.
func (d *numberLines) measure(lines []string, o Options) bool {
	if counts := word2vecHeader.FindStringSubmatch(lines[0]); counts != nil && d.delimiter == " " && len(lines) > 1 {
		d.declared, _ = strconv.ParseInt(counts[1], 10, 64) // the pattern bounds the numbers
		d.dims, _ = strconv.Atoi(counts[2])
		d.label = Column{Name: "word", Type: "text"}
		fields := d.split(lines[1])
		return len(fields) > d.dims && trailingNumbers(fields) >= d.dims
	}
	first := d.split(lines[0])
	words, ids := false, true
	for _, line := range lines {
		fields := d.split(line)
		words = words || trailingNumbers(fields) < len(fields)
		ids = ids && allDigits(fields[0])
	}
	switch d.dims = len(first); {
	case words:
		d.dims, d.label = d.dims-1, Column{Name: "word", Type: "text"}
	case ids:
		d.dims, d.label = d.dims-1, Column{Name: "id"}
	}
	enough := d.dims >= unnamedDimsMin || d.dims >= 2 && o.Vector != ""
	fractions := strings.Contains(strings.Join(first[1:], ""), ".") // a header may have years, or number its columns
	return enough && fractions && trailingNumbers(first) >= d.dims
}

func (d *numberLines) split(line string) []string {
	return strings.Split(strings.TrimRight(line, " \r\n"+d.delimiter), d.delimiter)
}

func trailingNumbers(fields []string) (n int) {
	for _, field := range slices.Backward(fields) {
		if _, err := strconv.ParseFloat(strings.TrimSpace(field), 64); err != nil {
			break
		}
		n++
	}
	return n
}

func allDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

func (d *numberLines) columns(o Options) (columns []Column) {
	if d.label.Name != "" {
		columns = append(columns, d.label)
	}
	columns = append(columns, Column{Name: cmp.Or(o.Vector, "embedding"), Type: "vector"})
	for i := range min(len(columns), len(o.Names)) {
		columns[i].Name = o.Names[i]
	}
	return columns
}

func (r *Reader) startNumberLines(d *numberLines, in text, o Options) {
	d.in, r.decoder, r.Columns = in, d, d.columns(o)
	r.OnlyVectors = len(r.Columns) == 1
}

func (d *numberLines) next() (record Record, err error) {
	for d.raw = d.raw[:0]; isBlank(string(d.raw)) || d.records == 0 && d.declared > 0 && word2vecHeader.Match(bytes.TrimSpace(d.raw)); {
		d.line++
		if d.raw, err = d.in.line(d.raw[:0]); err == io.EOF && d.declared > 0 && d.records != d.declared {
			return record, fmt.Errorf("the file has %d vectors, but its first line says %d: it may be truncated", d.records, d.declared)
		} else if err != nil {
			return record, atLine(d.line, err)
		}
	}
	d.records++
	record.Line = d.line
	if record.Fault, err = d.in.fault(d.raw, record.Line); record.Fault != nil || err != nil {
		return record, err
	}
	if record.Values, err = d.parse(string(d.raw)); err != nil {
		record.Fault = &Fault{Message: err.Error(), Text: strings.TrimRight(string(d.raw), "\r\n")}
	}
	return record, nil
}

// parse takes the numbers from the end of a line, since a word may contain the delimiter.
func (d *numberLines) parse(line string) (values []Value, err error) {
	fields := d.split(line)
	start := len(fields) - d.dims
	labelled := d.label.Name != ""
	if start < 0 || labelled != (start > 0) || start > 1 && trailingNumbers(fields[:start]) > 0 {
		return nil, fmt.Errorf("the row has %d fields, which do not make a vector of %d dimensions as in the first row", len(fields), d.dims)
	}
	if label := strings.Join(fields[:start], d.delimiter); d.label.Type == "text" {
		values = append(values, Value{Kind: String, Text: d.unquote(label)})
	} else if labelled {
		values = append(values, Value{Kind: Field, Text: label})
	}
	vector, err := vectorOf(fields[start:], d.exact)
	if err != nil {
		return nil, err
	}
	return append(values, vector), nil
}

// unquote removes CSV's quotes. The formats that separate by spaces have none.
func (d *numberLines) unquote(label string) string {
	if d.delimiter == " " || !isQuoted(label) {
		return label
	}
	return strings.ReplaceAll(label[1:len(label)-1], `""`, `"`)
}

func isQuoted(text string) bool { return len(text) > 2 && text[0] == '"' && text[len(text)-1] == '"' }

// vectorOf returns numbers as Floats, or with all their digits as JSON.
func vectorOf(numbers []string, exact bool) (Value, error) {
	floats, document := newFloats(len(numbers)), []byte("[")
	for i, number := range numbers {
		x, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
		if err != nil {
			return Value{}, fmt.Errorf("element %d of the vector is not a number with a decimal point: %q", i+1, number)
		}
		if floats = append(floats, float32(x)); exact {
			document = append(floatValue(x, 64).AppendJSON(document), ',')
		}
	}
	if exact {
		return Value{Kind: Nested, Text: string(document[:len(document)-1]) + "]"}, nil
	}
	return Value{Kind: Floats, Floats: floats}, nil
}
