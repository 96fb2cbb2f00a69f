package search

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/vector/filterterm"
)

func TestChoose(t *testing.T) {
	var (
		ranges   = &candidate{exists: true, rows: 512}
		keys     = &candidate{exists: true, byKeys: true, rows: 5000}
		huge     = &candidate{exists: true, rows: 50_000}
		missing  = &candidate{}
		oneField = &candidate{exists: true, rows: 512, served: make([]filterterm.Field, 1)}
		narrow   = &candidate{exists: true, rows: 256, served: make([]filterterm.Field, 1)}
		names    = map[*candidate]string{ranges: "ranges", keys: "keys", huge: "huge", missing: "missing", oneField: "field", narrow: "narrow"}
	)
	for _, c := range []struct {
		name   string
		change func(*facts)
		want   string
	}{
		{"no filter", func(f *facts) { f.few = 0 }, "lists, scan"},
		{"an access path", func(*facts) {}, "lists min=300, scan"},
		{"an old snapshot", func(f *facts) { f.unusable, f.orders.paths = notCovering, ranges }, "scan: " + notCovering.String()},
		{"a large limit", func(f *facts) { f.k = 30_000 }, "scan: " + largeLimit.String()},
		{"within a distance", func(f *facts) { f.k = allRows }, "lists min=300, scan"},
		{"during a build", func(f *facts) { f.unlisted, f.orders.paths = 20_000, ranges }, "ranges, scan: " + manyUnlisted.String()},
		{"a B-tree's order", func(f *facts) { f.orders.paths = ranges }, "ranges, lists min=300, scan"},
		{"serializable", func(f *facts) { f.orders.paths, f.serializable = ranges, true }, "ranges min=300, lists min=300, scan"},
		{"too many matches", func(f *facts) { f.orders.paths = huge }, "lists min=300, scan"},
		{"a missing order", func(f *facts) { f.orders.paths = missing }, "missing min=11, lists min=300, scan"},
		{"a broad filter", func(f *facts) { f.orders.paths, f.selective = missing, false }, "lists min=300, scan"},
		{"fields alone", func(f *facts) { f.orders.terms, f.few = narrow, 0 }, "narrow, lists, scan"},
		{
			"fields beside a missing order", func(f *facts) { f.orders = candidates{paths: missing, terms: narrow} },
			"narrow min=26, missing min=11, lists min=300, scan",
		},
		{"better fields", func(f *facts) { f.orders = candidates{paths: ranges, terms: narrow} }, "narrow, ranges, lists min=300, scan"},
		{"a tie", func(f *facts) { f.orders = candidates{paths: ranges, terms: oneField} }, "ranges, field, lists min=300, scan"},
		{"keys and fields", func(f *facts) { f.orders = candidates{paths: keys, terms: narrow} }, "keys max=257, narrow, lists min=300, scan"},
		{
			"a B-tree beside an inverted index", func(f *facts) { f.orders = candidates{paths: keys, tree: ranges} },
			"ranges min=120 trial=120, keys max=512, ranges min=120, lists min=300, scan",
		},
		{
			"the same without its order", func(f *facts) { f.orders = candidates{paths: keys, tree: missing} },
			"keys max=120, missing min=120, lists min=300, scan",
		},
		{"no index", func(f *facts) { f.kind, f.orders.paths = noIndex, missing }, "missing min=300, scan"},
		{"no index, all rows", func(f *facts) { f.kind, f.few, f.orders.whole = noIndex, 0, ranges }, "ranges, scan"},
		{"no index, a large limit", func(f *facts) { f.kind, f.k, f.orders.whole = noIndex, 300, ranges }, "scan"},
		{"MaxSim", func(f *facts) { f.kind = maxSimIndex }, "sketches min=300, scan"},
		{"MaxSim, a large limit", func(f *facts) { f.kind, f.k = maxSimIndex, 20_000 }, "scan"},
	} {
		f := facts{kind: vectorIndex, k: 10, rows: 100_000, few: 300, flatRows: 10_000, selective: true}
		c.change(&f)
		var got []string
		for _, a := range choose(f) {
			text := [...]string{byScan: "scan", byLists: "lists", byOrder: names[a.order], bySketches: "sketches"}[a.method]
			for i, n := range []int{a.matchesMin, a.matchesMax, a.trialLookups} {
				if n != 0 {
					text += fmt.Sprintf(" %s=%d", []string{"min", "max", "trial"}[i], n)
				}
			}
			if a.reason != noReason {
				text += ": " + a.reason.String()
			}
			got = append(got, text)
		}
		if got := strings.Join(got, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
