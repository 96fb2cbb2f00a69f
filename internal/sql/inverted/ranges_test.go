package inverted

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestRanges draws pairs of ranges of all widths. A query must match whatever satisfies its condition, and
// spans must overlap exactly if their ranges do.
func TestRanges(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	draw := func(scale int) (low, high int64) {
		low = rng.Int64N(1<<scale) - 1<<scale/2
		return low, low + 1 + rng.Int64N(1<<rng.IntN(scale+1))
	}
	for range 5000 {
		scale := 2 + rng.IntN(60)
		a, b := draw(scale)
		c, d := draw(scale)
		stored, asked := parse(t, "int8range", fmt.Sprintf("[%d,%d)", a, b)), parse(t, "int8range", fmt.Sprintf("[%d,%d)", c, d))
		terms, overlap := RangeTerms(unscopedTerm, stored), a < d && c < b
		for op, holds := range map[string]bool{"&&": overlap, "@>": a <= c && d <= b, "<@": c <= a && b <= d, "-|-": b == c || d == a, "=": a == c && b == d} {
			q := RangeQuery(unscopedTerm, op, asked)
			if holds && !matches(q, terms) || !slices.IsSortedFunc(q.Args, func(x, y Query) int { return slices.Compare([]byte(x.Term), []byte(y.Term)) }) {
				t.Fatalf("[%d,%d) %s [%d,%d) is missed", a, b, op, c, d)
			}
		}
		if far := a > d || c-a > 4*(b-a); far && matches(RangeQuery(unscopedTerm, "&&", asked), terms) {
			t.Fatalf("[%d,%d) is read for [%d,%d)", a, b, c, d)
		}
		low, high, _ := Span(stored)
		from, to, _ := Span(asked)
		if got := low <= to && from <= high; got != overlap {
			t.Fatalf("the spans of [%d,%d) and [%d,%d) overlap: %t", a, b, c, d, got)
		}
	}
}

// The terms are stored: see docs/format/search.md.
func TestStoredRangeTerms(t *testing.T) {
	for _, c := range []struct {
		typ, text, want string
	}{
		{"int4range", "empty", "72ff0000000000000000"},
		{"int4range", "(,5)", "72fe8000000000000005"},
		{"int4range", "[-1,5)", "72027fffffffffffffff"},
		{"int4range", "[1,)", "72208000000000000001"},
		{"daterange", "[2000-01-02,2000-01-03)", "72018000000000000001"},
		{"numrange", "[1,1]", "7200bff0000000000000"},
	} {
		if got := hex.EncodeToString([]byte(RangeTerms(unscopedTerm, parse(t, c.typ, c.text))[0])); got != c.want {
			t.Errorf("%s: got %s, want %s", c.text, got, c.want)
		}
	}
	if got, want := hex.EncodeToString([]byte(Scope([]types.Value{types.Int(7)}))), "7309e22107b65a1f91"; got != want {
		t.Errorf("scope: got %s, want %s", got, want)
	}
}
