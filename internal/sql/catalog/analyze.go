package catalog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/internal/sql/standin"
	"github.com/heliosdb/helios/types"
)

// Sample is a random part of the rows that a shard has of a table.
type Sample struct {
	Total float64 // rows on the shard, estimated where not all were read
	Bytes int64   // that they take
	Rows  []types.Row
	// Widths are the mean bytes of a column's value, NULL counting as none. The values in
	// Rows may have been cut.
	Widths []float64

	measured float64 // rows that Widths are of
}

// widestSampled is how much of a value a sample keeps.
const widestSampled = 256

// Add takes a row into the sample: at its end or, with at below the number of rows, in the
// place of another one.
func (s *Sample) Add(rel *Relation, row types.Row, at int) {
	if s.Widths == nil {
		s.Widths = make([]float64, len(rel.Columns))
	}
	s.measured++
	kept := make(types.Row, len(row))
	for i, v := range row {
		kept[i] = short(v)
		s.Widths[i] += (float64(width(rel.Columns[i].Type, v)) - s.Widths[i]) / s.measured
	}
	if at < len(s.Rows) {
		s.Rows[at] = kept
		return
	}
	s.Rows = append(s.Rows, kept)
}

// short returns a value as a sample keeps it: the beginning of a long one, and next to nothing of one that
// has no order. The result shares no memory with v, which may point into a large stored row.
func short(v types.Value) types.Value {
	switch v.Kind() {
	case types.KindText:
		return types.Text(shortText(v.AsText()))
	case types.KindCIText:
		return types.CIText(shortText(v.AsText()))
	case types.KindBytes:
		b := v.AsBytes()
		return types.Bytes(bytes.Clone(b[:min(len(b), widestSampled)]))
	case types.KindArray:
		return shortArray(v.AsArray())
	case types.KindRecord:
		fields := make([]types.Value, len(v.AsRecord()))
		for i, f := range v.AsRecord() {
			fields[i] = short(f)
		}
		return types.RecordNamed(fields, v.RecordTypes(), v.RecordNames())
	case types.KindVector:
		return types.Vector([]float32{0})
	case types.KindSparse:
		return types.SparseValue(&types.Sparse{Dims: 1})
	case types.KindJSONB:
		return types.JSONB("0")
	}
	return v
}

func shortText(s string) string {
	cut := min(len(s), widestSampled)
	for cut > 0 && cut < len(s) && !utf8.RuneStart(s[cut]) {
		cut--
	}
	return strings.Clone(s[:cut])
}

// shortArray keeps the leading elements of an array, up to about widestSampled bytes in memory.
func shortArray(a *types.Array) types.Value {
	var elems []types.Value
	for size := 0; len(elems) < len(a.Elems) && size < widestSampled; {
		e := short(a.Elems[len(elems)])
		if elems, size = append(elems, e), size+types.ValueBytes; e.Kind() == types.KindText || e.Kind() == types.KindBytes {
			size += len(e.AsBytes())
		}
	}
	if len(elems) < len(a.Elems) {
		return types.NewArray(a.Elem, elems)
	}
	whole := *a
	whole.Elems = elems
	return types.ArrayValue(&whole)
}

// width is how many bytes a value takes.
func width(t types.Type, v types.Value) int {
	switch v.Kind() {
	case types.KindNull:
		return 0
	case types.KindText, types.KindCIText, types.KindBytes, types.KindJSONB:
		return len(v.AsBytes())
	case types.KindVector:
		return 4 * len(v.AsVector())
	case types.KindSparse:
		return 8 * len(v.AsSparse().Values)
	}
	if info := types.Lookup(t.OID); info != nil && info.Len > 0 {
		return int(info.Len)
	}
	return len(types.AppendRow(nil, []types.Type{t}, types.Row{v})) - 3
}

// Encode writes a sample for a router: rows and bytes in all, the widths, then the rows,
// each after its length.
func (s *Sample) Encode(rel *Relation) []byte {
	b := binary.LittleEndian.AppendUint64(nil, math.Float64bits(s.Total))
	b = binary.AppendUvarint(b, uint64(s.Bytes))
	columns := columnTypes(rel)
	widths := make([]float64, len(columns))
	copy(widths, s.Widths)
	for _, w := range widths {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(w))
	}
	for _, row := range s.Rows {
		stored := types.AppendRow(nil, columns, row)
		b = binary.AppendUvarint(b, uint64(len(stored)))
		b = append(b, stored...)
	}
	return b
}

func columnTypes(rel *Relation) []types.Type {
	out := make([]types.Type, len(rel.Columns))
	for i, c := range rel.Columns {
		out[i] = standin.Type(c.Type, c.Dropped)
	}
	return out
}

// DecodeSample is the inverse of Encode: XX001 for anything else.
func DecodeSample(rel *Relation, b []byte) (*Sample, error) {
	damaged := types.Errorf("XX001", "a sample of table %q is damaged", rel.Name)
	next := func() uint64 {
		n, size := binary.Uvarint(b)
		if size <= 0 {
			b = nil
			return math.MaxUint64
		}
		b = b[size:]
		return n
	}
	float := func() float64 {
		if len(b) < 8 {
			b = nil
			return math.NaN()
		}
		f := math.Float64frombits(binary.LittleEndian.Uint64(b))
		b = b[8:]
		return f
	}
	s := &Sample{Total: float(), Bytes: int64(next()), Widths: make([]float64, len(rel.Columns))}
	for i := range s.Widths {
		if s.Widths[i] = float(); math.IsNaN(s.Widths[i]) {
			return nil, damaged
		}
	}
	columns := columnTypes(rel)
	for len(b) > 0 {
		n := next()
		if n > uint64(len(b)) {
			return nil, damaged
		}
		row := make(types.Row, len(columns))
		if _, err := types.DecodeRow(row, b[:n:n], columns, nil); err != nil {
			return nil, err
		}
		s.Rows, b = append(s.Rows, row), b[n:]
	}
	return s, nil
}

// leafSampleMin is the least that a partition contributes to the sample of a partitioned table.
const leafSampleMin = 300

// SampleLeaves returns samples of about want rows of a table, which take draws from a table that stores
// rows. Those of a partitioned table come from its leaves, in the table's own layout.
func (c *Catalog) SampleLeaves(rel *Relation, want int, take func(leaf *Relation, want int) ([]*Sample, error)) (all []*Sample, err error) {
	if !rel.Partitioned() {
		return take(rel, want)
	}
	leaves := slices.DeleteFunc(c.Descendants(rel), (*Relation).Partitioned)
	for _, leaf := range leaves {
		samples, err := take(leaf, max(want/len(leaves), leafSampleMin))
		if err != nil {
			return nil, err
		}
		attrs := rel.ColumnsIn(leaf)
		for _, s := range samples {
			for i, row := range s.Rows {
				s.Rows[i] = picked(row, attrs)
			}
			s.Widths = picked(s.Widths, attrs)
		}
		all = append(all, samples...)
	}
	return all, nil
}

// picked returns the elements at some positions, and the zero value where there is none.
func picked[T any](list []T, positions []int) []T {
	out := make([]T, len(positions))
	for i, at := range positions {
		if at >= 0 && at < len(list) {
			out[i] = list[at]
		}
	}
	return out
}

// merged makes one sample of those of all shards, in which each has its share of the rows.
func merged(samples []*Sample) *Sample {
	out := &Sample{}
	for _, s := range samples {
		out.Total += s.Total
		out.Bytes += s.Bytes
	}
	want := math.Inf(1)
	for _, s := range samples {
		if s.Total > 0 {
			want = min(want, float64(len(s.Rows))*out.Total/s.Total)
		}
	}
	for _, s := range samples {
		if s.Total == 0 || len(s.Rows) == 0 {
			continue
		}
		n := min(len(s.Rows), int(math.Ceil(want*s.Total/out.Total)))
		out.Rows = append(out.Rows, s.Rows[:n]...)
		if out.Widths == nil {
			out.Widths = make([]float64, len(s.Widths))
		}
		for i, w := range s.Widths {
			out.Widths[i] += w * s.Total / out.Total
		}
	}
	return out
}

// NewStatistics makes the statistics of a table out of samples of all shards. target is how
// many common values and how many parts of the others are kept of a column.
func NewStatistics(rel *Relation, samples []*Sample, target int) *Statistics {
	all := merged(samples)
	out := &Statistics{Table: rel.OID, Rows: math.Round(all.Total), Bytes: all.Bytes}
	if len(all.Rows) == 0 {
		return out
	}
	for i := range rel.Columns {
		c := &rel.Columns[i]
		if c.Dropped {
			continue
		}
		values := make([]types.Value, 0, len(all.Rows))
		for _, row := range all.Rows {
			if !row[i].IsNull() {
				values = append(values, row[i])
			}
		}
		s := &ColumnStatistics{Column: c.Num, Type: c.Type, Nulls: 1 - float64(len(values))/float64(len(all.Rows)), Distinct: -1}
		if len(values) > 0 {
			s.Width = max(1, int(math.Round(all.Widths[i]/(1-s.Nulls))))
			s.describe(values, len(all.Rows), out.Rows, target)
		}
		out.Columns = append(out.Columns, s)
	}
	return out
}

// run is a value with how often it is in a sample.
type run struct {
	value types.Value
	count int
}

// describe finds how many different values there are, the common ones, and how the others
// are spread; rows is how many rows the sample has and total the table.
func (c *ColumnStatistics) describe(values []types.Value, rows int, total float64, target int) {
	switch values[0].Kind() {
	case types.KindVector, types.KindSparse, types.KindJSONB, types.KindRecord:
		return
	}
	slices.SortFunc(values, types.Compare)
	runs := make([]run, 0, len(values))
	for _, v := range values {
		if n := len(runs); n > 0 && types.Compare(runs[n-1].value, v) == 0 {
			runs[n-1].count++
		} else {
			runs = append(runs, run{v, 1})
		}
	}
	c.Distinct = distincts(runs, len(values), float64(rows), total)
	common := commonRuns(runs, len(values), target, c.Distinct)
	var frequent []types.Value
	for _, r := range common {
		frequent = append(frequent, r.value)
		c.Frequencies = append(c.Frequencies, float64(r.count)/float64(rows))
	}
	rest := make([]types.Value, 0, len(values))
	for _, r := range runs {
		if !slices.ContainsFunc(common, func(x run) bool { return types.Compare(x.value, r.value) == 0 }) {
			for range r.count {
				rest = append(rest, r.value)
			}
		}
	}
	c.Common, c.Bounds = c.encode(frequent), c.encode(boundsOf(rest, min(len(runs)-len(common), target+1)))
}

func (c *ColumnStatistics) encode(values []types.Value) []byte {
	if len(values) == 0 {
		return nil
	}
	return types.AppendRow(nil, slices.Repeat([]types.Type{c.Type}, len(values)), values)
}

// distincts estimates how many different values a table has by how many a sample has and how
// many of them once, after Haas and Stokes. It is a share of the rows, below 0, where it
// seems to grow with them.
func distincts(runs []run, values int, rows, total float64) float64 {
	once := 0
	for _, r := range runs {
		if r.count == 1 {
			once++
		}
	}
	d := float64(len(runs))
	present := float64(values) / rows // not NULL
	if once == len(runs) {
		return -present
	}
	if n, f := float64(values), float64(once); rows < total && once > 0 {
		d = min(max(n*d/(n-f+f*n/(total*present)), d), total*present)
	}
	if d = math.Round(d); d > total/10 {
		return -d / total
	}
	return d
}

// commonRuns are the values to keep with their shares: all where they are few, else those
// that come clearly more often than the average.
func commonRuns(runs []run, values, target int, distinct float64) []run {
	out := slices.Clone(runs)
	slices.SortStableFunc(out, func(a, b run) int { return cmp.Compare(b.count, a.count) })
	if len(runs) <= target && distinct > 0 && distinct == float64(len(runs)) {
		return out
	}
	out = out[:min(len(out), target)]
	least := max(2, 1.25*float64(values)/max(distinct, float64(len(runs))))
	for i, r := range out {
		if float64(r.count) < least {
			return out[:i]
		}
	}
	return out
}

// boundsOf divides sorted values into parts of equal size by so many bounds.
func boundsOf(sorted []types.Value, bounds int) []types.Value {
	if bounds < 2 {
		return nil
	}
	out := make([]types.Value, bounds)
	for i := range out {
		out[i] = sorted[i*(len(sorted)-1)/(bounds-1)]
	}
	return out
}
