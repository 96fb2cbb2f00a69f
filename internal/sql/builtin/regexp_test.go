package builtin

import (
	"slices"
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
