package builtin

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestProgramAsGo holds the engine for words to Go's where the two mean the same.
func TestProgramAsGo(t *testing.T) {
	pieces := []string{"a", "b", "é", ".", "[ab]", "(a)", "(b|ab)", "(", ")", "|", "*", "+", "?", "*?", "{1,2}", "^", "$", `\b`, `\B`, " "}
	rapid.Check(t, func(t *rapid.T) {
		pattern := ""
		for _, p := range rapid.SliceOfN(rapid.SampledFrom(pieces), 1, 8).Draw(t, "pattern") {
			pattern += p
		}
		x, err := newExpression("(?sm)" + pattern)
		if err != nil {
			return
		}
		text := rapid.StringOfN(rapid.SampledFrom([]rune("ab \n")), 0, 12, -1).Draw(t, "text")
		if got, want := x.program().search(text).find(0, false), x.find(text); !slices.Equal(got, want) {
			t.Fatalf("%q in %q: %v, Go finds %v", pattern, text, got, want)
		}
	})
}

func drawPattern(t *rapid.T, depth int) string {
	pattern := ""
	for range rapid.IntRange(1, 3).Draw(t, "atoms") {
		atom := rapid.SampledFrom([]string{"a", "b", ".", "[ab]", "(", "(", "(?:"}).Draw(t, "atom")
		if atom[0] == '(' && depth == 0 {
			atom = "a"
		} else if atom[0] == '(' {
			if atom += drawPattern(t, depth-1); rapid.Bool().Draw(t, "choice") {
				atom += "|" + drawPattern(t, depth-1)
			}
			atom += ")"
		}
		pattern += atom + rapid.SampledFrom([]string{"", "", "", "*", "+", "?", "*?", "??", "{2}", "{0,2}", "{1,2}?"}).Draw(t, "quantifier")
	}
	return pattern
}

// TestGroupsOfGo holds Go's groups to the divider's wherever they are taken as they are.
func TestGroupsOfGo(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern := drawPattern(t, 2)
		x, err := newExpression("(?s)" + pattern)
		if err != nil {
			t.Fatal(err)
		}
		text := rapid.StringOfN(rapid.SampledFrom([]rune("abc")), 0, 8, -1).Draw(t, "text")
		got := x.find(text)
		if d, _ := x.divider(); d != nil || got == nil {
			return
		}
		want := slices.Clone(got)
		x.divider = func() (*divider, error) { return newDivider(x.pieces(), new(0)), nil }
		if err := x.placeGroups(nil, text, want); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%q in %q: %v, divided %v, %v", pattern, text, got, want, err)
		}
	})
}

func TestOrdinaryPatternsAreNotDivided(t *testing.T) {
	for _, pattern := range []string{
		`(.*)@(.*)`, `^(\w+)\s*(.*)$`, `^(.*?)-(.*)$`, `(https?|ftp)://([^/]+)(/.*)?`, `(\d+(?:\.\d+)?)`, `(.*)\.(jpg|jpeg|png)$`,
		`^(\w+)(?:,(\w+))*$`, `([a-z]+\.)+com`, `(\d{3})(\d{3})(\d{4})`, `<(.+?)>`, `([a-z])([A-Z])`, `^([\w.]+)@([\w.]+\.\w+)$`, `(\s|,)+`,
	} {
		if DividesMatches(pattern, "") {
			t.Errorf("%s is divided", pattern)
		}
	}
}

// TestDivisionIsLinear divides a text in which every round of the loop could reach the end.
func TestDivisionIsLinear(t *testing.T) {
	x, err := compileRegexp(`(a|a*b|a)*`, "")
	if err != nil {
		t.Fatal(err)
	}
	const n = 300_000
	text := strings.Repeat("a", n)
	at := x.find(text)
	if err := x.placeGroups(nil, text, at); err != nil || !slices.Equal(at, []int{0, n, n - 1, n}) {
		t.Errorf("got %v, %v", at, err)
	}
}

func TestManyClassesAreRefused(t *testing.T) {
	if _, err := compileRegexp(strings.Repeat(`\w`, 300), ""); err != nil {
		t.Error(err)
	}
	if _, err := compileRegexp(strings.Repeat(`\w?`, 5000), ""); err == nil {
		t.Error("a pattern that takes many seconds to parse is accepted")
	}
}
