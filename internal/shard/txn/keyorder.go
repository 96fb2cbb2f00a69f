package txn

import (
	"iter"
	"slices"
	"sort"
	"strings"
)

// keyOrder lists distinct keys in order. It keeps them in sorted runs of geometrically falling length,
// so a transaction that scans its writes after each one, as a unique check does, moves each key a
// logarithmic number of times.
type keyOrder struct {
	runs  [][]orderedKey
	fresh []orderedKey // in no run yet
	moved int          // keys that merges have copied
}

// orderedKey is a key with the place of its first change in the log.
type orderedKey struct {
	key   string
	first int32
}

// runRatio is how many times a run is at least as long as the next.
const runRatio = 4

func (o *keyOrder) add(k orderedKey) { o.fresh = append(o.fresh, k) }

func (o *keyOrder) remove(gone func(orderedKey) bool) {
	for i, run := range o.runs {
		o.runs[i] = slices.DeleteFunc(run, gone)
	}
	o.fresh = slices.DeleteFunc(o.fresh, gone)
}

// sort makes a run of the fresh keys.
func (o *keyOrder) sort() {
	if len(o.fresh) == 0 {
		return
	}
	run, n := o.fresh, len(o.runs)
	slices.SortFunc(run, func(a, b orderedKey) int { return strings.Compare(a.key, b.key) })
	for ; n > 0 && len(o.runs[n-1]) < runRatio*len(run); n-- {
		run, o.runs[n-1] = merge(o.runs[n-1], run), nil
		o.moved += len(run)
	}
	o.runs, o.fresh = append(o.runs[:n], run), nil
}

// between yields the keys from lo to before hi; a nil hi means no end. Nothing may be added meanwhile.
func (o *keyOrder) between(lo, hi []byte) iter.Seq[orderedKey] {
	return func(yield func(orderedKey) bool) {
		o.sort()
		rest := make([][]orderedKey, 0, 8)
		for _, run := range o.runs {
			from := sort.Search(len(run), func(i int) bool { return run[i].key >= string(lo) })
			if from < len(run) && (hi == nil || run[from].key < string(hi)) {
				rest = append(rest, run[from:])
			}
		}
		for len(rest) > 0 {
			least := 0
			for i := 1; i < len(rest); i++ {
				if rest[i][0].key < rest[least][0].key {
					least = i
				}
			}
			if k := rest[least][0]; hi != nil && k.key >= string(hi) || !yield(k) {
				return
			}
			if rest[least] = rest[least][1:]; len(rest[least]) == 0 {
				rest = slices.Delete(rest, least, least+1)
			}
		}
	}
}

// merge joins two sorted slices without common elements.
func merge(a, c []orderedKey) []orderedKey {
	if len(a) == 0 || len(c) == 0 || a[len(a)-1].key < c[0].key {
		return append(a, c...)
	}
	out := make([]orderedKey, 0, len(a)+len(c))
	for len(a) > 0 && len(c) > 0 {
		if a[0].key < c[0].key {
			out, a = append(out, a[0]), a[1:]
		} else {
			out, c = append(out, c[0]), c[1:]
		}
	}
	return append(append(out, a...), c...)
}
