package sqlstate

import (
	"slices"
	"testing"
)

func TestConditions(t *testing.T) {
	for name, want := range map[string][]string{"unique_violation": {"23505"}, "null_value_not_allowed": {"22004", "39004"}, "23505": nil} {
		if got := Codes(name); !slices.Equal(got, want) {
			t.Errorf("%s has the codes %q, want %q", name, got, want)
		}
	}
	for code, want := range map[string]bool{"23505": true, "P0001": true, "10001": false, "": false} {
		if Standard(code) != want {
			t.Errorf("Standard(%q) = %t", code, !want)
		}
	}
}
