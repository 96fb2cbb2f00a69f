package datafile

import (
	"fmt"
	"slices"
	"strings"
)

// usualNames are the keys of the names that a single column usually has.
var usualNames = strings.Fields(`id key name title text body content word token term label tag category sentence query question
	answer document chunk value email url`)

// isHeaderless reports whether a file has one value on each line, and nothing marks the first as a header.
func isHeaderless(head []byte, name string, o Options) bool {
	lines := headLines(head, layoutRows)
	if len(lines) < 2 || o.Names != nil || o.HeaderLine > 0 || o.Delimiter != "" && o.Delimiter != "none" {
		return false
	}
	first, rest := lines[0], lines[1:]
	most := func(holds func(string) bool) bool {
		return 2*len(slices.DeleteFunc(slices.Clone(rest), holds)) <= len(rest)
	}
	separators := ",;\t|"
	if o.Delimiter == "none" {
		separators = ""
	} else if extension(name) == ".tsv" {
		separators = "\t"
	}
	if most(func(line string) bool { return strings.ContainsAny(line, separators) }) {
		return false
	}
	for _, line := range lines[:min(len(lines), 3)] {
		if slices.ContainsFunc(o.Expected, func(known string) bool { return Key(known) == Key(line) }) {
			return false
		}
	}
	hasWords := func(line string) bool { return strings.Contains(strings.TrimSpace(line), " ") }
	switch {
	case len(first) > 1 && strings.ContainsAny(first, separators) && !hasWords(first), separatorLine.MatchString(first + "\n"):
		return false
	case isQuoted(first), slices.Contains(usualNames, strings.TrimSuffix(Key(first), "s")), most(dataLike.MatchString):
		return false
	}
	return hasWords(first) || !most(hasWords)
}

// readList returns the options for a list without a header. CSV has a header by convention, and keeps it.
func (r *Reader) readList(head []byte, o Options) Options {
	first := headLines(head, 1)[0]
	if extension(r.File.Name) == ".csv" {
		r.Notes = append(r.Notes, fmt.Sprintf("the first line, %.40q, is read as the header; pass --columns NAME if it is a value", first))
		return o
	}
	r.Notes = append(r.Notes, fmt.Sprintf(`each line is a value of the column "text"; pass --header-line 1 if %.40q is a header`, first))
	o.Names, o.Delimiter = []string{"text"}, "none"
	return o
}
