package importer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/heliosdb/helios/internal/files/datafile"
)

// A sample has this much of the files together, and at least a tenth of it of each.
const (
	sampleRows  = 10_000
	sampleBytes = 8 << 20
)

// quietSurveyBytes is how much a survey reads without saying why the load has not begun.
const quietSurveyBytes = 100 << 20

// surveyAll reads the sources' columns and profiles their values. With --create it reads all values whose
// types no file declares, so that an inferred type holds each of them. It does so even if the table
// exists, because a resumed import must find the conventions and keys that the first run found.
func surveyAll(ctx context.Context, sources []*source, o *Options) error {
	var whole int64
	for _, s := range sources {
		r, err := s.open(ctx, o, 0)
		if err != nil {
			return err
		}
		for _, note := range r.main.Notes {
			o.Notice(s.file.Name + ": " + note)
		}
		if before := whole; o.Create && r.undeclared() {
			if whole += s.size(); before <= quietSurveyBytes && whole > quietSurveyBytes {
				o.Notice("reading all values to find their types; without --create, an import starts at once")
			}
		}
		if err := s.survey(ctx, r, o, len(sources)); err != nil {
			return err
		}
		if s.lateKeys != nil { // the records with such keys could not be read
			if r, err = s.open(ctx, o, 0); err != nil {
				return err
			} else if err := s.survey(ctx, r, o, len(sources)); err != nil {
				return err
			}
		}
	}
	return nil
}

// refuseMalformed fails as the load would at a record that the survey has found malformed.
func refuseMalformed(sources []*source) error {
	for _, s := range sources {
		if s.malformed != "" {
			return fmt.Errorf("%s; %s", s.malformed, badRowRemedy)
		}
	}
	return nil
}

// undeclared reports whether the values decide the type of one of the file's columns.
func (r *rows) undeclared() bool {
	return r.main.File.Manifest == nil && slices.ContainsFunc(r.main.Columns, func(c datafile.Column) bool {
		return c.Type == "" || c.Type == "double precision[]" || c.Type == "vector" && r.main.Format == datafile.Parquet && !namesVectors(columnName(c.Name))
	})
}

// survey profiles a source's rows, and closes them. It counts the rows of paired files.
func (s *source) survey(ctx context.Context, r *rows, o *Options, sources int) error {
	defer r.close()
	s.format, s.delimiter, s.rejects, s.columns, s.profiles = r.main.Format, r.main.Delimiter, r.main.Rejects, r.columns, map[string]*profile{}
	s.ownColumns, s.malformed = len(r.main.Columns), ""
	for _, c := range s.columns {
		s.profiles[c.Name] = &profile{vector: o.Read.Vector != "" && datafile.Key(c.Name) == datafile.Key(o.Read.Vector)}
	}
	if r.vectors != nil {
		s.vectorColumn = r.vectors.Columns[0].Name
	}
	share := min(sources, 10)
	if !s.format.Textual() { // the file declares its types
		share = 10
	}
	err := s.profileRows(ctx, r, o, share)
	if r.vectors == nil || err != nil && !r.unpaired {
		return err
	}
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

func (s *source) profileRows(ctx context.Context, r *rows, o *Options, share int) error {
	const keysMax = 1600 // the columns of a table
	whole := o.Create && r.undeclared()
	for n, size := 0, 0; ; n++ {
		sampled := n >= sampleRows/share || size >= sampleBytes/share
		if sampled && !whole && (!o.Create || !s.lacksDims()) {
			return nil
		}
		record, err := r.next()
		if err == io.EOF {
			return nil
		} else if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		size += record.Size()
		for i, v := range record.Values {
			p := s.profiles[s.columns[i].Name]
			p.settled = sampled && o.Rejects != ""
			p.add(v, record.Line)
		}
		if fault := record.Fault; fault != nil && fault.Keys == nil && s.malformed == "" {
			s.malformed = s.where(record.Line, fault.Column) + ": " + fault.Message
		}
		if record.Release(); record.Fault == nil || !whole {
			continue
		}
		for _, key := range record.Fault.Keys {
			if len(s.lateKeys) < keysMax && !slices.Contains(s.lateKeys, key) {
				s.lateKeys = append(s.lateKeys, key)
			}
		}
	}
}

// lacksDims reports whether a column of Parquet's vectors has had none so far.
func (s *source) lacksDims() bool {
	return s.format == datafile.Parquet && s.file.Manifest == nil && slices.ContainsFunc(s.columns, func(c datafile.Column) bool {
		return c.Type == "vector" && len(s.profiles[c.Name].lists.dims) == 0
	})
}
