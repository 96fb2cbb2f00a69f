package txn

import (
	"iter"
	"slices"
)

// keyOrder lists distinct keys in order. It keeps them in sorted runs of geometrically falling length,
// so a transaction that scans its writes after each one, as a unique check does, moves each key a
// logarithmic number of times.
type keyOrder struct {
	runs  [][]string
	fresh []string // in no run yet
	moved int      // keys that merges have copied
}

// runRatio is how many times a run is at least as long as the next.
const runRatio = 4

func (o *keyOrder) add(key string) { o.fresh = append(o.fresh, key) }

func (o *keyOrder) remove(gone func(key string) bool) {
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
	slices.Sort(run)
	for ; n > 0 && len(o.runs[n-1]) < runRatio*len(run); n-- {
		run, o.runs[n-1] = merge(o.runs[n-1], run), nil
		o.moved += len(run)
	}
	o.runs, o.fresh = append(o.runs[:n], run), nil
}

// between yields the keys from lo to before hi; a nil hi means no end. Nothing may be added meanwhile.
func (o *keyOrder) between(lo, hi []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		o.sort()
		rest := make([][]string, 0, 8)
		for _, run := range o.runs {
			if from, _ := slices.BinarySearch(run, string(lo)); from < len(run) && (hi == nil || run[from] < string(hi)) {
				rest = append(rest, run[from:])
			}
		}
		for len(rest) > 0 {
			least := 0
			for i := 1; i < len(rest); i++ {
				if rest[i][0] < rest[least][0] {
					least = i
				}
			}
			if key := rest[least][0]; hi != nil && key >= string(hi) || !yield(key) {
				return
			}
			if rest[least] = rest[least][1:]; len(rest[least]) == 0 {
				rest = slices.Delete(rest, least, least+1)
			}
		}
	}
}

// merge joins two sorted slices without common elements.
func merge(a, c []string) []string {
	if len(a) == 0 || len(c) == 0 || a[len(a)-1] < c[0] {
		return append(a, c...)
	}
	out := make([]string, 0, len(a)+len(c))
	for len(a) > 0 && len(c) > 0 {
		if a[0] < c[0] {
			out, a = append(out, a[0]), a[1:]
		} else {
			out, c = append(out, c[0]), c[1:]
		}
	}
	return append(append(out, a...), c...)
}
