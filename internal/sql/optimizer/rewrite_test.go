package optimizer

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// TestBudgetEndsRewrites refuses a statement whose rewrites take more steps than its budget has left.
func TestBudgetEndsRewrites(t *testing.T) {
	root := ir.Node(&ir.Values{Rows: [][]ir.Expr{{}}})
	for range 10 {
		root = ir.PassThrough(root)
	}
	for spent, want := range map[int]string{0: "", ir.StepsMax - 50: "54001"} {
		w := &ir.Budget{}
		for range spent {
			w.Spend()
		}
		newRewriter(&binder.Env{}, w, Options{}).normalize(root)
		if err := w.Err; (err == nil) != (want == "") || err != nil && types.CodeOf(err) != want {
			t.Errorf("with %d steps spent: %v, want %q", spent, err, want)
		}
	}
}
