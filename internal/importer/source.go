package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/datafile"
)

// source is a file of rows, with the file of vectors that is paired with it.
type source struct {
	file    datafile.File
	vectors *datafile.File

	// Set by survey.
	format    datafile.Format
	delimiter string
	columns   []datafile.Column
	profiles  map[string]*profile // by the column's name

	vectorColumn string // the column that the paired file fills, or ""

	done    map[int64]receipt // the batches of earlier runs, by their first record
	touched bool              // a file was written after one of them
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

// listSources finds the files, and pairs those of vectors with the others if there are both kinds.
func listSources(ctx context.Context, o *Options) (sources []*source, err error) {
	var vectors []datafile.File
	seen := map[string]bool{}
	for _, location := range o.Files {
		files, others, err := datafile.List(ctx, location)
		if err != nil {
			return nil, err
		} else if others != nil {
			o.Notice(fmt.Sprintf("%s: skipping %d entries that are folders or have no data file's extension, such as %s", location, len(others), others[0]))
		}
		for _, f := range files {
			if f.Name != location && sameFile(f, o.Rejects) {
				continue
			} else if seen[f.Location] {
				return nil, fmt.Errorf("%s is listed twice", f.Name)
			}
			seen[f.Location] = true
			format, err := datafile.FormatOf(ctx, f, o.Read.Format)
			if err != nil {
				return nil, err
			} else if format.OnlyVectors() {
				vectors = append(vectors, f)
			} else {
				sources = append(sources, &source{file: f})
			}
		}
	}
	switch {
	case len(sources) == 0 && len(vectors) == 0:
		return nil, errors.New("no file to import")
	case len(sources) == 0:
		for _, f := range vectors {
			sources = append(sources, &source{file: f})
		}
	case len(vectors) == len(sources):
		for i := range vectors {
			sources[i].vectors = &vectors[i]
		}
	case len(vectors) > 0:
		return nil, fmt.Errorf("cannot pair %d files of vectors with %d other files: give one of each for every part", len(vectors), len(sources))
	}
	return sources, nil
}

// rows reads a source's records, with their vectors and numbers as further columns.
type rows struct {
	main, vectors *datafile.Reader
	columns       []datafile.Column
	numbered      bool
	number        int64 // of the next record
}

func (s *source) open(ctx context.Context, o *Options, firstNumber int64) (r *rows, err error) {
	r = &rows{numbered: o.RowNumber != "", number: firstNumber}
	if r.main, err = datafile.Open(ctx, s.file, o.Read); err != nil {
		return nil, err
	}
	r.columns = slices.Clone(r.main.Columns)
	if s.vectors != nil {
		if r.vectors, err = datafile.Open(ctx, *s.vectors, datafile.Options{Vector: o.Read.Vector}); err != nil {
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
	if r.vectors != nil {
		paired, err := r.vectors.Next()
		if err == io.EOF {
			return record, fmt.Errorf("%s has fewer rows than %s", r.vectors.File.Name, r.main.File.Name)
		} else if err != nil {
			return record, err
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

// A survey reads this much of the files together, and at least a tenth of it of each.
const (
	sampleRows  = 10_000
	sampleBytes = 8 << 20
)

// survey reads the source's columns and profiles its first records. It counts the rows of paired files.
func (s *source) survey(ctx context.Context, o *Options, sources int) error {
	r, err := s.open(ctx, o, 0)
	if err != nil {
		return err
	}
	defer r.close()
	for _, note := range r.main.Notes {
		o.Notice(s.file.Name + ": " + note)
	}
	s.format, s.delimiter, s.columns, s.profiles = r.main.Format, r.main.Delimiter, r.columns, map[string]*profile{}
	for _, c := range s.columns {
		s.profiles[c.Name] = &profile{}
	}
	share := min(sources, 10)
	if !s.format.Textual() { // the file declares its types
		share = 10
	}
	for n, size := 0, 0; n < sampleRows/share && size < sampleBytes/share; n++ {
		record, err := r.next()
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}
		size += record.Size()
		for i, v := range record.Values {
			s.profiles[s.columns[i].Name].add(v, record.Line)
		}
	}
	if r.vectors == nil {
		return nil
	}
	s.vectorColumn = r.vectors.Columns[0].Name
	records, err := r.main.Count()
	if err != nil {
		return err
	}
	vectors, err := r.vectors.Count()
	if err == nil && vectors != records {
		err = fmt.Errorf("%s has %d rows, but %s has %d vectors", s.file.Name, records, s.vectors.Name, vectors)
	}
	return err
}
