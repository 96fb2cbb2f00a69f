package importer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/files/datafile"
)

// source is a file of rows, with the file of vectors that is paired with it.
type source struct {
	file       datafile.File
	vectors    *datafile.File
	partitions []partition
	reordered  bool // it comes earlier or later than the bytes of its name alone would put it

	// Set by survey.
	format     datafile.Format
	delimiter  string
	rejects    bool     // it is a file of rejected rows
	lateKeys   []string // of JSON, which its first records lack
	ownColumns int      // how many of columns, from the first, the file itself has
	columns    []datafile.Column
	profiles   map[string]*profile // by the column's name
	malformed  string              // describes the first record that no table can take, if it has met one

	vectorColumn string // the column that the paired file fills, or ""

	done    map[int64]receipt // the batches of earlier runs, by their first record
	touched bool              // a file was written after one of them

	// With --row-number, the number of its first record in this run and in earlier ones; -1 if they do not tell.
	firstNumber, earlierNumber int64
}

func (s *source) files() []datafile.File {
	if s.vectors == nil {
		return []datafile.File{s.file}
	}
	return []datafile.File{s.file, *s.vectors}
}

func (s *source) size() (bytes int64) {
	for _, f := range s.files() {
		bytes += f.Size
	}
	return bytes
}

// where names a record and, if it is not empty, a column.
func (s *source) where(line int64, column string) string {
	text := fmt.Sprintf("%s, row %d", s.file.Name, line)
	if s.format.Textual() {
		text = fmt.Sprintf("%s, line %d", s.file.Name, line)
	}
	if column != "" {
		text += fmt.Sprintf(", column %q", column)
	}
	return text
}

// rows reads a source's records, with their partitions' values, vectors and numbers as further columns.
type rows struct {
	main, vectors *datafile.Reader
	columns       []datafile.Column
	constants     []datafile.Value
	numbered      bool
	unpaired      bool  // the vectors have ended before the records
	number        int64 // of the next record
}

func (s *source) open(ctx context.Context, o *Options, firstNumber int64) (r *rows, err error) {
	r = &rows{numbered: o.RowNumber != "", number: firstNumber}
	read := o.Read
	if m := s.file.Manifest; m != nil {
		read.Vector = cmp.Or(read.Vector, m.Vector)
	}
	read.Positional, read.Keys = r.numbered || s.vectors != nil, s.lateKeys
	if s.vectors != nil {
		read.Vectors = datafile.NoVectors
	}
	if r.main, err = datafile.Open(ctx, s.file, read); err != nil {
		return nil, err
	}
	r.columns = slices.Clone(r.main.Columns)
	for _, p := range slices.Backward(s.partitions) { // the file's own column wins, and then the innermost folder
		if !slices.ContainsFunc(r.columns, func(c datafile.Column) bool { return !c.Absent && datafile.Label(c.Name) == datafile.Label(p.Column) }) {
			r.columns = slices.Insert(r.columns, len(r.main.Columns), datafile.Column{Name: p.Column})
			r.constants = slices.Insert(r.constants, 0, p.Value)
		}
	}
	if s.vectors != nil {
		paired := datafile.Options{Vector: read.Vector, Vectors: datafile.OnlyVectors, Exact: o.Read.Exact}
		if r.vectors, err = datafile.Open(ctx, *s.vectors, paired); err != nil {
			r.main.Close()
			return nil, err
		}
		r.columns = append(r.columns, r.vectors.Columns...)
	}
	if r.numbered {
		r.columns = append(r.columns, datafile.Column{Name: o.RowNumber, Type: "bigint"})
	}
	return r, nil
}

func (r *rows) next() (datafile.Record, error) {
	record, err := r.main.Next()
	if err != nil {
		return record, err
	}
	record.Values = append(record.Values, r.constants...)
	if r.vectors != nil {
		paired, err := r.vectors.Next()
		if r.unpaired = err == io.EOF; r.unpaired {
			return record, fmt.Errorf("%s has fewer rows than %s", r.vectors.File.Name, r.main.File.Name)
		} else if err != nil {
			return record, err
		} else if paired.Fault != nil {
			return record, fmt.Errorf("%s, line %d: %s", r.vectors.File.Name, paired.Line, paired.Fault.Message)
		}
		record.Values = append(record.Values, paired.Values...)
	}
	if r.numbered {
		record.Values = append(record.Values, datafile.Value{Kind: datafile.Number, Text: strconv.FormatInt(r.number, 10)})
	}
	if r.number++; record.Fault != nil {
		record.Values = nil
	}
	return record, nil
}

func (r *rows) position() int64 {
	if r.vectors == nil {
		return r.main.Position()
	}
	return r.main.Position() + r.vectors.Position()
}

func (r *rows) close() {
	if r.main.Close(); r.vectors != nil {
		r.vectors.Close()
	}
}
