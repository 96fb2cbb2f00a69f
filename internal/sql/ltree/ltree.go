// Package ltree has the algorithms of the extension ltree. A path is its text: labels joined by dots.
package ltree

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// Labels splits a path; the empty path has none.
func Labels(path string) []string {
	if path == "" {
		return nil
	}
	return strings.Split(path, ".")
}

// Levels counts the labels of a path.
func Levels(path string) int {
	if path == "" {
		return 0
	}
	return strings.Count(path, ".") + 1
}

// IsAncestor reports whether path is ancestor itself or lies below it.
func IsAncestor(ancestor, path string) bool {
	rest, ok := strings.CutPrefix(path, ancestor)
	return ok && (ancestor == "" || rest == "" || rest[0] == '.')
}

// Concat appends one path to another; 54000 if the result has too many labels.
func Concat(a, b string) (string, error) {
	if n := Levels(a) + Levels(b); n > types.LtreeLevelsMax {
		return "", types.Errorf("54000", "number of ltree levels (%d) exceeds the maximum allowed (%d)", n, types.LtreeLevelsMax)
	}
	if a == "" || b == "" {
		return a + b, nil
	}
	return a + "." + b, nil
}

// Slice returns the labels from start up to end, counted from 0; 22023 if start is outside the path.
func Slice(path string, start, end int) (string, error) {
	labels := Labels(path)
	if start < 0 || start >= len(labels) || start > end {
		return "", types.Errorf("22023", "invalid positions")
	}
	return strings.Join(labels[start:min(end, len(labels))], "."), nil
}

// Index returns the first position of part in path at or after start, or -1. A negative start counts
// from the end.
func Index(path, part string, start int) int {
	labels := Labels(path)
	if start < 0 {
		start = max(0, len(labels)+start)
	}
	if start >= len(labels) || part == "" {
		return -1
	}
	rest := "." + strings.Join(labels[start:], ".") + "."
	at := strings.Index(rest, "."+part+".")
	if at < 0 {
		return -1
	}
	return start + strings.Count(rest[:at], ".")
}

// CommonAncestor returns the longest path that is a proper ancestor of all paths; ok is false if there is none.
func CommonAncestor(paths []string) (ancestor string, ok bool) {
	if len(paths) == 0 || slices.Contains(paths, "") {
		return "", false
	}
	common := Labels(paths[0])
	for _, path := range paths {
		labels, n := Labels(path), 0
		for n < len(common) && n < len(labels)-1 && labels[n] == common[n] {
			n++
		}
		common = common[:n]
	}
	return strings.Join(common, "."), true
}

func matchesLabel(p types.LabelPattern, label string) bool {
	if p.AnyCase {
		p.Text, label = strings.ToLower(p.Text), strings.ToLower(label)
	}
	same := func(want, have string) bool { return want == have || p.Prefix && strings.HasPrefix(have, want) }
	if !p.Words {
		return same(p.Text, label)
	}
	underscore := func(r rune) bool { return r == '_' }
	words := strings.FieldsFunc(label, underscore)
	for want := range strings.FieldsFuncSeq(p.Text, underscore) {
		if !slices.ContainsFunc(words, func(have string) bool { return same(want, have) }) {
			return false
		}
	}
	return true
}

// Matches reports whether a path matches an lquery. It tracks all positions that the levels so far can
// reach, and so takes time in the product of the two lengths. It calls check, which may end it, for each level,
// and for each label if the level has several alternatives.
func Matches(query []types.LqueryLevel, path string, check func() error) (bool, error) {
	labels := Labels(path)
	// reached[i] counts the reachable positions before i.
	reached, next := slices.Repeat([]int{1}, len(labels)+2), make([]int, len(labels)+2)
	reached[0] = 0
	for _, level := range query {
		if err := check(); err != nil {
			return false, err
		}
		run := 0 // the labels directly before end that the level accepts
		for end := 0; end <= len(labels); end++ {
			if end > 0 {
				if len(level.Labels) > 1 {
					if err := check(); err != nil {
						return false, err
					}
				}
				if run++; slices.ContainsFunc(level.Labels, func(p types.LabelPattern) bool { return matchesLabel(p, labels[end-1]) }) == level.Not {
					run = 0
				}
			}
			next[end+1] = next[end]
			if run >= level.Least && reached[end-level.Least+1] > reached[end-min(run, level.Most)] {
				next[end+1]++
			}
		}
		if reached, next = next, reached; reached[len(labels)+1] == 0 {
			return false, nil
		}
	}
	return reached[len(labels)+1] > reached[len(labels)], nil
}

// FixedPrefix returns the ancestor that all paths have which match an lquery.
func FixedPrefix(query []types.LqueryLevel) string {
	var labels []string
	for _, l := range query {
		if l.Not || l.Least != 1 || l.Most != 1 || len(l.Labels) != 1 || l.Labels[0] != (types.LabelPattern{Text: l.Labels[0].Text}) {
			break
		}
		labels = append(labels, l.Labels[0].Text)
	}
	return strings.Join(labels, ".")
}

// MatchesText reports whether the labels of a path, in any order, satisfy an ltxtquery. It calls check,
// which may end it, for each word.
func MatchesText(q *types.Ltxtquery, labels []string, check func() error) (bool, error) {
	switch q.Op {
	case '!':
		ok, err := MatchesText(q.Left, labels, check)
		return !ok, err
	case '&', '|':
		if ok, err := MatchesText(q.Left, labels, check); err != nil || ok == (q.Op == '|') {
			return ok, err
		}
		return MatchesText(q.Right, labels, check)
	}
	return slices.ContainsFunc(labels, func(label string) bool { return matchesLabel(q.Word, label) }), check()
}
