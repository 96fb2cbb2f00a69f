package importer

import (
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/files/datafile"
)

// partition is a column that a folder's name fills.
type partition struct {
	datafile.Partition
	given bool // the folder is in the path that the user gave, so it need not belong to the data
}

func (p partition) isGiven() bool { return p.given }

// listSources finds the files, and pairs those of vectors with the others if there are both kinds.
func listSources(ctx context.Context, o *Options) ([]*source, error) {
	var tables, vectors []*source
	var empty []string
	noticed := false
	seen, locations := map[string]bool{}, inNumericOrder(o.Files)
	for i, location := range locations {
		files, others, err := datafile.List(ctx, location)
		if err != nil {
			return nil, err
		} else if others != nil {
			o.Notice(fmt.Sprintf("%s: skipping %d entries that are not named as data files are, such as %s", location, len(others), others[0]))
		}
		reordered := location != o.Files[i] || !slices.IsSortedFunc(files, func(a, b datafile.File) int { return strings.Compare(a.Name, b.Name) })
		for _, f := range files {
			if f.Name != location && sameFile(f, o.Rejects) {
				continue
			} else if seen[f.Location] {
				return nil, fmt.Errorf("%s is listed twice", f.Name)
			}
			seen[f.Location] = true
			s := &source{file: f, partitions: partitionsOf(f, location), reordered: reordered, firstNumber: -1, earlierNumber: -1}
			if given := slices.IndexFunc(s.partitions, partition.isGiven); given >= 0 && f.Manifest != nil { // an export reads the same anywhere
				if !noticed {
					o.Notice(fmt.Sprintf("%s is an export, so the folder %s=… in its path fills no column; import that folder's parent if it should",
						location, s.partitions[given].Column))
				}
				s.partitions, noticed = slices.DeleteFunc(s.partitions, partition.isGiven), true
			}
			switch format, err := datafile.FormatOf(ctx, f, o.Read.Format); {
			case errors.Is(err, datafile.ErrEmpty) && len(files)+len(locations) > 2:
				empty = append(empty, f.Name)
			case err != nil:
				return nil, err
			case format.OnlyVectors() || len(files)+len(locations) > 2 && hasOnlyNumbers(ctx, f, format, o):
				vectors = append(vectors, s)
			default:
				tables = append(tables, s)
			}
		}
	}
	switch {
	case empty != nil && tables == nil:
		return nil, fmt.Errorf("%s: %w", empty[0], datafile.ErrEmpty)
	case empty != nil:
		o.Notice(fmt.Sprintf("skipping %d empty files, such as %s", len(empty), empty[0]))
	case tables == nil && vectors == nil:
		return nil, errors.New("no file to import")
	}
	if tables == nil || vectors == nil {
		return append(tables, vectors...), nil
	}
	return tables, pair(tables, vectors)
}

// hasOnlyNumbers reports whether a file is text with nothing but a vector on each line. The survey reports its errors.
func hasOnlyNumbers(ctx context.Context, f datafile.File, format datafile.Format, o *Options) bool {
	if format != datafile.CSV && format != "" {
		return false
	}
	r, err := datafile.Open(ctx, f, datafile.Options{Vector: o.Read.Vector})
	if err != nil {
		return false
	}
	defer r.Close()
	return r.OnlyVectors
}

func partitionsOf(f datafile.File, location string) (all []partition) {
	given := len(datafile.Partitions(location))
	for i, p := range datafile.Partitions(path.Dir(f.Name)) {
		all = append(all, partition{p, i < given})
	}
	return all
}

var digitRuns = regexp.MustCompile(`\d+`)

// inNumericOrder undoes a shell's order of part_*, in which part_10 precedes part_2. Among names that
// differ only in their numbers, it keeps any order that a shell would not have made.
func inNumericOrder(names []string) []string {
	places := map[string][]int{}
	for i, name := range names {
		shape := digitRuns.ReplaceAllString(name, "0")
		places[shape] = append(places[shape], i)
	}
	ordered := slices.Clone(names)
	for _, at := range places {
		var alike []string
		for _, i := range at {
			alike = append(alike, names[i])
		}
		// Most locales pass over punctuation.
		if slices.IsSorted(alike) || slices.IsSortedFunc(alike, func(a, b string) int { return strings.Compare(datafile.Key(a), datafile.Key(b)) }) {
			slices.SortFunc(alike, datafile.CompareNames)
		}
		for n, i := range at {
			ordered[i] = alike[n]
		}
	}
	return ordered
}

// pair gives each source the file of vectors whose name differs from the other such files as its own does.
func pair(tables, vectors []*source) error {
	if len(tables) != len(vectors) {
		return fmt.Errorf("cannot pair %d files of vectors with %d other files: give one of each for every part", len(vectors), len(tables))
	}
	byPart := map[string]*source{}
	for i, part := range partNames(vectors) {
		byPart[part] = vectors[i]
	}
	for i, part := range partNames(tables) {
		partner := byPart[part]
		if partner == nil {
			return fmt.Errorf("no file of vectors is named to match %s: name the parts alike, as text_1.csv and vectors_1.npy, or import one pair at a time", tables[i].file.Name)
		}
		delete(byPart, part)
		tables[i].vectors, tables[i].reordered = &partner.file, tables[i].reordered || partner != vectors[i]
	}
	return nil
}

var (
	nameWords  = regexp.MustCompile(`\d+|\pL+`)
	extensions = regexp.MustCompile(`(?:\.(?:snappy|lz4|parquet|np[yz]|fvecs|jsonl?|ndjson|[ct]sv|txt|gz|zstd?|bz2))+$`)
)

// partNames returns what tells each file from the others: the words and numbers of its path, less those
// that all have at the start or the end, and less the words that all have anywhere.
func partNames(sources []*source) []string {
	names := make([][]string, len(sources))
	for i, s := range sources {
		names[i] = nameWords.FindAllString(extensions.ReplaceAllString(strings.ToLower(s.file.Name), ""), -1)
	}
	all := func(holds func([]string) bool) bool {
		return !slices.ContainsFunc(names, func(words []string) bool { return len(words) == 0 || !holds(words) })
	}
	shorten := func(by func([]string) []string) {
		for i := range names {
			names[i] = by(names[i])
		}
	}
	for all(func(words []string) bool { return words[0] == names[0][0] }) {
		shorten(func(words []string) []string { return words[1:] })
	}
	for all(func(words []string) bool { return words[len(words)-1] == names[0][len(names[0])-1] }) {
		shorten(func(words []string) []string { return words[:len(words)-1] })
	}
	for _, word := range slices.Clone(names[0]) {
		if !allDigits(word) && all(func(words []string) bool { return slices.Contains(words, word) }) {
			shorten(func(words []string) []string {
				return slices.DeleteFunc(words, func(w string) bool { return w == word })
			})
		}
	}
	parts := make([]string, len(names))
	for i, words := range names {
		for _, word := range slices.Compact(words) { // train/train.csv
			parts[i] += strings.TrimLeft(word, "0") + " "
		}
	}
	return parts
}

// checkNumbers refuses to go on if rows that earlier runs have numbered would now get other numbers,
// because rows were added or removed before them. New rows would then repeat their numbers.
func checkNumbers(ctx context.Context, sources []*source, o *Options) error {
	unfinished := slices.ContainsFunc(sources, func(s *source) bool { _, complete := s.complete(); return !complete })
	for len(sources) > 0 && len(sources[len(sources)-1].done) == 0 {
		sources = sources[:len(sources)-1]
	}
	if o.RowNumber == "" || !unfinished {
		return nil
	}
	var number int64
	for i, s := range sources {
		unknown := s.earlierNumber < 0 // release 0.4.0 did not record it, and ordered names by their bytes
		if len(s.done) > 0 && (unknown && s.reordered || !unknown && s.earlierNumber != number) {
			return fmt.Errorf("--row-number: the rows of %s were numbered when other rows came before them, so numbers would repeat: name the files in their earlier order with new ones last, or empty the table", s.file.Name)
		}
		records, complete := s.complete()
		if !complete && i < len(sources)-1 {
			r, err := s.open(ctx, o, 0)
			if err != nil {
				return err
			}
			records, err = r.main.Count()
			if r.close(); err != nil {
				return err
			}
		}
		number += records
	}
	return nil
}
