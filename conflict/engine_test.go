package conflict_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/hlc"
)

func row(values ...string) (r conflict.Row) {
	for _, v := range values {
		r = append(r, &v)
	}
	return r
}

func ExampleMergeEngine() {
	engine := conflict.MergeEngine{Strategy: conflict.Merge, Columns: []conflict.Kind{conflict.Plain, conflict.Counter, conflict.Set, conflict.JSON}}
	base := row("draft", "10", "{go}", `{"a": {"b": 1}}`)
	east := conflict.Version{Row: row("final", "11", "{go,sql}", `{"a": {"b": 2}}`), Stamp: conflict.Stamp{Time: 1, Region: 0}}
	west := conflict.Version{Row: row("draft", "15", "{}", `{"a": {"b": 1, "c": 3}}`), Stamp: conflict.Stamp{Time: 2, Region: 1}}

	out := engine.Merge(base, east, west)
	fmt.Println(*out.Row[0], *out.Row[1], *out.Row[2], *out.Row[3], len(out.Losers))
	// Output: final 16 {sql} {"a": {"b": 2, "c": 3}} 0
}

// TestSymmetry (S20, S22): the outcome does not depend on which side merges, also for equal timestamps.
func TestSymmetry(t *testing.T) {
	choices := [][]*string{
		{nil, new("a"), new("b")},
		{nil, new("1"), new("-2.5"), new("NaN")},
		{nil, new("{}"), new("{x,NULL}"), new("{{x}}")},
		{nil, new("1"), new(`{"k": 1}`), new(`{"k": {"l": null}}`)},
	}
	rows := rapid.Custom(func(t *rapid.T) (r conflict.Row) {
		if rapid.IntRange(0, 5).Draw(t, "absent") == 0 {
			return nil
		}
		for _, values := range choices {
			r = append(r, rapid.SampledFrom(values).Draw(t, "value"))
		}
		return r
	})
	rapid.Check(t, func(t *rapid.T) {
		e := conflict.MergeEngine{
			Strategy: rapid.SampledFrom([]conflict.Strategy{conflict.LastWriteWins, conflict.BranchWins, conflict.Merge, conflict.Custom}).Draw(t, "strategy"),
			Columns:  []conflict.Kind{conflict.Home, conflict.Counter, conflict.Set, conflict.JSON}, Regions: []string{"a", "b"},
			Resolve: func(_, earlier, _ conflict.Row) (conflict.Row, error) { return earlier, nil },
		}
		base := rows.Draw(t, "base")
		a := conflict.Version{Row: rows.Draw(t, "a"), Stamp: conflict.Stamp{Time: 2}}
		b := conflict.Version{Row: rows.Draw(t, "b"), Stamp: conflict.Stamp{Time: hlc.Timestamp(rapid.IntRange(1, 3).Draw(t, "time")), Region: 1}}
		if x, y := e.Merge(base, a, b), e.Merge(base, b, a); !x.Row.Equal(y.Row) || !reflect.DeepEqual(x.Losers, y.Losers) {
			t.Fatalf("%+v, but reversed %+v", x, y)
		}
	})
}

// TestBadRules (S25): a rule that misbehaves is reported, and the last write wins.
func TestBadRules(t *testing.T) {
	calls := 0
	for want, rule := range map[string]conflict.Func{
		"no rule":           nil,
		"panicked":          func(base, _, _ conflict.Row) (conflict.Row, error) { return row(*base[0]), nil },
		"0 columns":         func(_, _, _ conflict.Row) (conflict.Row, error) { return nil, nil },
		"not deterministic": func(_, _, _ conflict.Row) (conflict.Row, error) { calls++; return row(fmt.Sprint(calls)), nil },
	} {
		e := conflict.MergeEngine{Strategy: conflict.Custom, Resolve: rule}
		out := e.Merge(nil, conflict.Version{Row: row("a")}, conflict.Version{Row: row("b"), Stamp: conflict.Stamp{Time: 1}})
		if !strings.Contains(fmt.Sprint(out.Err), want) || *out.Row[0] != "b" || len(out.Losers) != 1 {
			t.Errorf("%s: %+v", want, out)
		}
	}
}
