package datafile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// dimensions joins the columns of a data frame that has one for each dimension, such as 0, 1, 2 or emb_1, emb_2.
type dimensions struct {
	decoder
	from, to int // the joined columns
	absent   int // the column that stands for the vector although the file lacks it, or -1
	exact    bool
}

// dimensionPrefix matches what precedes the numbers in names that can only be those of dimensions.
var dimensionPrefix = regexp.MustCompile(`^(?i:(?:emb|embed|embedding|vec|vector|dim|dimension)[ _.-]?)?$`)

// numberedRun returns the longest run of names that count up from 0 or 1 after one prefix.
func numberedRun(names []string) (from, to int, prefix string) {
	for start := 0; start < len(names); start++ {
		stem := strings.TrimRight(names[start], "0123456789")
		first, err := strconv.Atoi(names[start][len(stem):])
		if err != nil || first > 1 {
			continue
		}
		end := start + 1
		for ; end < len(names); end++ {
			digits, ok := strings.CutPrefix(names[end], stem)
			if n, _ := strconv.Atoi(digits); !ok || !allDigits(digits) || n != first+end-start {
				break
			}
		}
		if end-start > to-from {
			from, to, prefix = start, end, stem
		}
		start = end - 1
	}
	return from, to, prefix
}

// numbersItsColumns reports whether a row of CSV is a header with plain numbers for the dimensions of the next row.
func numbersItsColumns(row, next csvRow) bool {
	names := make([]string, len(row.fields))
	for i, f := range row.fields {
		names[i] = strings.TrimSpace(f.text)
	}
	from, to, prefix := numberedRun(names)
	if prefix != "" || to-from < 2 || names[from] != "0" && to-from < unnamedDimsMin || len(next.fields) < to {
		return false
	}
	isFraction := func(f csvField) bool { return strings.Contains(f.text, ".") }
	return slices.ContainsFunc(next.fields[from:to], isFraction) && !slices.ContainsFunc(slices.Delete(names, from, to), dataLike.MatchString)
}

// joinDimensions makes one vector of a run of numbered columns that the caller does not know. It needs a sign
// that they are one: many columns that are named as dimensions are, or a vector that the caller wants and the
// file lacks.
func (r *Reader) joinDimensions(o Options) {
	names := make([]string, len(r.Columns))
	for i, c := range r.Columns {
		if !c.Absent {
			names[i] = c.Name
		}
	}
	from, to, prefix := numberedRun(names)
	name := cmp.Or(o.Vector, "embedding")
	named, many, wanted := dimensionPrefix.MatchString(prefix), to-from >= unnamedDimsMin, o.Vector != ""
	if isVector := named && many || wanted && (named || many); to-from < 2 || !isVector {
		return
	}
	sameAs := func(name string) func(string) bool { return func(other string) bool { return Key(other) == Key(name) } }
	if slices.ContainsFunc(names, sameAs(name)) || slices.ContainsFunc(o.Expected, sameAs(names[from])) {
		return
	}
	d := &dimensions{decoder: r.decoder, from: from, to: to, exact: o.Exact}
	r.Notes = append(r.Notes, fmt.Sprintf("the columns %q to %q are read as the vector %q", names[from], names[to-1], name))
	r.Columns = slices.Replace(slices.Clone(r.Columns), from, to, Column{Name: name, Type: "vector"})
	if d.absent = slices.IndexFunc(r.Columns, func(c Column) bool { return c.Absent && sameAs(name)(c.Name) }); d.absent >= 0 {
		r.Columns = slices.Delete(r.Columns, d.absent, d.absent+1)
	}
	r.decoder = d
}

func (d *dimensions) next() (Record, error) {
	record, err := d.decoder.next()
	if err != nil || record.Fault != nil {
		return record, err
	}
	numbers := make([]string, d.to-d.from)
	for i, v := range record.Values[d.from:d.to] {
		numbers[i] = v.Text
	}
	var vector Value // NULL if all dimensions are
	if slices.ContainsFunc(numbers, func(text string) bool { return text != "" }) {
		vector, err = vectorOf(numbers, d.exact)
	}
	if err != nil {
		var whole []byte
		for _, v := range record.Values {
			whole = append(v.AppendJSON(whole), ',')
		}
		return Record{Line: record.Line, Fault: &Fault{Message: err.Error(), Text: string(whole[:len(whole)-1])}}, nil
	}
	if record.Values = slices.Replace(record.Values, d.from, d.to, vector); d.absent >= 0 {
		record.Values = slices.Delete(record.Values, d.absent, d.absent+1)
	}
	return record, nil
}
