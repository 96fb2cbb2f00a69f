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
		w := &budget{steps: spent}
		newRewriter(&Env{}, w, optimizeOptions{}).normalize(root)
		if err := w.err; (err == nil) != (want == "") || err != nil && types.CodeOf(err) != want {
			t.Errorf("with %d steps spent: %v, want %q", spent, err, want)
		}
	}
}
