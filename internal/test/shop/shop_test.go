package shop

import (
	"math/rand/v2"
	"testing"
)

func TestSeedDecidesQueries(t *testing.T) {
	a, b := rand.New(rand.NewPCG(1, 2)), rand.New(rand.NewPCG(1, 2))
	seen := map[string]bool{}
	for range 200 {
		text := Query(a)
		if again := Query(b); again != text {
			t.Fatalf("one seed gives %s and %s", text, again)
		}
		seen[text] = true
	}
	if len(seen) < 150 {
		t.Errorf("only %d of 200 queries differ", len(seen))
	}
}
