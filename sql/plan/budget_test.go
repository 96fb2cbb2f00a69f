package plan

import (
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestBudgetEndsRewrites refuses a statement whose rewrites pass stepsMax.
func TestBudgetEndsRewrites(t *testing.T) {
	root := Node(&Values{Rows: [][]Expr{{}}})
	for range 10 {
		root = passThrough(root)
	}
	for spent, want := range map[int]string{0: "", stepsMax - 50: "54001"} {
		b := newBinder(Env{})
		b.budget.steps = spent
		b.normalize(root)
		if err := b.budget.err; (err == nil) != (want == "") || err != nil && types.CodeOf(err) != want {
			t.Errorf("with %d steps spent: %v, want %q", spent, err, want)
		}
	}
}
