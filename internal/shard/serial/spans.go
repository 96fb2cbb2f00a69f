// Package serial holds what a shard needs for SERIALIZABLE: the key spans that a transaction has
// read, and the list of transactions that are committing (rule T27 of
// docs/internals/transactions.md). It knows keys only as strings.
package serial

import (
	"iter"
	"slices"
	"sort"
	"strings"
)

// Span is the keys from Lo to before Hi, or the key Lo alone if Hi is empty.
type Span struct{ Lo, Hi string }

// above is greater than every key: no key begins with this byte.
const above = "\xff"

// Prefix returns the span of all keys that begin with prefix.
func Prefix(prefix string) Span {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			return Span{prefix, prefix[:i] + string([]byte{prefix[i] + 1})}
		}
	}
	return Span{prefix, above}
}

// End returns the least key above the span.
func (s Span) End() string {
	if s.Hi == "" {
		return s.Lo + "\x00"
	}
	return s.Hi
}

// below reports whether all keys of the span are less than key.
func (s Span) below(key string) bool {
	if s.Hi == "" {
		return s.Lo < key
	}
	return s.Hi <= key
}

// groupBytes is the length of the prefix that names a table or an index.
const groupBytes = 5

func (s Span) group() string { return s.Lo[:min(groupBytes, len(s.Lo))] }

// bytes estimates the memory of a span.
func (s Span) bytes() int { return 32 + len(s.Lo) + len(s.Hi) }

// Spans is a set of keys, as ascending spans that do not overlap.
type Spans []Span

// Merge sorts spans in place and joins those that overlap.
func Merge(spans []Span) Spans {
	slices.SortFunc(spans, func(a, b Span) int { return strings.Compare(a.Lo, b.Lo) })
	out := spans[:0]
	for _, s := range spans {
		switch last := len(out) - 1; {
		case last < 0 || out[last].below(s.Lo):
			out = append(out, s)
		case s.Hi != "":
			out[last].Hi = max(out[last].End(), s.Hi)
		}
	}
	clear(spans[len(out):])
	return out
}

// Overlaps reports whether the set has a key of s.
func (set Spans) Overlaps(s Span) bool {
	i := sort.Search(len(set), func(i int) bool { return !set[i].below(s.Lo) })
	return i < len(set) && !s.below(set[i].Lo)
}

// Intersects reports whether two sets have a key in common.
func (set Spans) Intersects(other Spans) bool {
	if len(other) > len(set) {
		set, other = other, set
	}
	return slices.ContainsFunc(other, set.Overlaps)
}

// Groups returns the prefixes of the tables and indexes that the set touches.
func (set Spans) Groups() (prefixes []string) {
	for _, s := range set {
		if n := len(prefixes); n == 0 || prefixes[n-1] != s.group() {
			prefixes = append(prefixes, s.group())
		}
	}
	return prefixes
}

// coarsen joins neighbours of one table or index in pairs, together with the keys between them.
func (set Spans) coarsen() Spans {
	out := set[:0]
	for i := 0; i < len(set); i++ {
		s := set[i]
		if i+1 < len(set) && set[i+1].group() == s.group() {
			i++
			s.Hi = set[i].End()
		}
		out = append(out, s)
	}
	clear(set[len(out):])
	return out
}

func (set Spans) bytes() (n int) {
	for _, s := range set {
		n += s.bytes()
	}
	return n
}

// Bounds returns the span from the least to the greatest of the keys in each table or index, by its prefix.
func Bounds(keys iter.Seq[[]byte]) map[string]Span {
	bounds := map[string]Span{}
	for key := range keys {
		one := Span{Lo: string(key)}
		b, seen := bounds[one.group()]
		if !seen {
			b = one
		}
		bounds[one.group()] = Span{min(b.Lo, one.Lo), max(b.End(), one.End())}
	}
	return bounds
}
