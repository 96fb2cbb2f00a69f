package datafile

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// dimensions joins the columns of a data frame that has one for each dimension, such as 0, 1, 2 or emb_1, emb_2.
type dimensions struct {
	decoder
	joined  []int  // the columns, by dimension; the vector takes the place of the first
	dropped []bool // by column
	exact   bool
}

// dimensionPrefix matches what precedes the numbers in names that can only be those of dimensions.
var dimensionPrefix = regexp.MustCompile(`^(?i:(?:emb|embed|embedding|vec|vector|dim|dimension)[ _.-]?)?$`)

// numberedColumns returns the positions of the largest family of names that count from 0 or 1 after one prefix, in
// the order of their numbers. A writer may have sorted them as text. A family with a gap does not count.
func numberedColumns(names []string) (positions []int, prefix string) {
	families, numbers := map[string][]int{}, make([]int, len(names))
	for i, name := range names {
		stem := strings.TrimRight(name, "0123456789")
		if n, err := strconv.Atoi(name[len(stem):]); err == nil {
			families[stem], numbers[i] = append(families[stem], i), n
		}
	}
	for _, stem := range slices.Sorted(maps.Keys(families)) {
		family := families[stem]
		slices.SortFunc(family, func(a, b int) int { return numbers[a] - numbers[b] })
		first := numbers[family[0]]
		whole := first <= 1
		for n, i := range family {
			whole = whole && numbers[i] == first+n
		}
		if whole && len(family) > len(positions) {
			positions, prefix = family, stem
		}
	}
	return positions, prefix
}

// numbersItsColumns reports whether a row of CSV is a header with plain numbers for the dimensions of the next row.
func numbersItsColumns(row, next csvRow) bool {
	names := make([]string, len(row.fields))
	for i, f := range row.fields {
		names[i] = strings.TrimSpace(f.text)
	}
	positions, prefix := numberedColumns(names)
	if prefix != "" || len(positions) < 2 || len(next.fields) < len(names) {
		return false
	}
	plausible, fractions := names[positions[0]] == "0" || len(positions) >= unnamedDimsMin, false
	for _, i := range positions {
		names[i], fractions = "", fractions || strings.Contains(next.fields[i].text, ".")
	}
	return plausible && fractions && !slices.ContainsFunc(names, dataLike.MatchString)
}

// joinDimensions makes one vector of numbered columns that the caller does not know. It needs a sign that they
// are one: many columns that are named as dimensions are, or a vector that the caller wants and the file lacks.
func (r *Reader) joinDimensions(o Options) {
	names := make([]string, len(r.Columns))
	for i, c := range r.Columns {
		if !c.Absent {
			names[i] = c.Name
		}
	}
	joined, prefix := numberedColumns(names)
	name := cmp.Or(o.Vector, "embedding")
	named, many, wanted := dimensionPrefix.MatchString(prefix), len(joined) >= unnamedDimsMin, o.Vector != ""
	if isVector := named && many || wanted && (named || many); len(joined) < 2 || !isVector {
		return
	}
	sameAs := func(name string) func(string) bool { return func(other string) bool { return Key(other) == Key(name) } }
	first, last := names[joined[0]], names[joined[len(joined)-1]]
	if slices.ContainsFunc(names, sameAs(name)) || slices.ContainsFunc(o.Expected, sameAs(first)) {
		return
	}
	d := &dimensions{decoder: r.decoder, joined: joined, exact: o.Exact}
	for i, c := range r.Columns {
		d.dropped = append(d.dropped, slices.Contains(joined[1:], i) || c.Absent && sameAs(name)(c.Name))
	}
	columns := slices.Clone(r.Columns)
	columns[joined[0]] = Column{Name: name, Type: "vector"}
	r.decoder, r.Columns = d, without(columns, d.dropped)
	r.Notes = append(r.Notes, fmt.Sprintf("the columns %q to %q are read as the vector %q", first, last, name))
}

func without[T any](all []T, dropped []bool) (kept []T) {
	for i, x := range all {
		if !dropped[i] {
			kept = append(kept, x)
		}
	}
	return kept
}

func (d *dimensions) next() (Record, error) {
	record, err := d.decoder.next()
	if err != nil || record.Fault != nil {
		return record, err
	}
	numbers := make([]string, len(d.joined))
	for n, i := range d.joined {
		numbers[n] = record.Values[i].Text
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
	record.Values[d.joined[0]] = vector
	record.Values = without(record.Values, d.dropped)
	return record, nil
}
