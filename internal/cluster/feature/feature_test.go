package feature

import (
	"strings"
	"testing"
)

// TestEachFlag enables one flag at a time: the others are refused by name (S5, S6, S7, S8, S9).
func TestEachFlag(t *testing.T) {
	for _, on := range append([]Flag{"none"}, Flags...) {
		s, err := Parse(string(on))
		if err != nil || s.String() != string(on) {
			t.Fatalf("Parse(%q) = %v, %v", on, s, err)
		}
		for _, f := range Flags {
			if err := s.Require(f, "it"); (err == nil) != (f == on) || err != nil && !strings.Contains(err.Error(), string(f)) {
				t.Errorf("with %s, Require(%s) = %v", on, f, err)
			}
		}
	}
	for _, text := range []string{"ha-tier4", "ha-tier1,", "all,ha-dedup"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
