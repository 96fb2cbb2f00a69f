package binder

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
)

// effectless lists the volatile built-in functions that neither use a privilege nor change anything.
var effectless = []string{"random", "clock_timestamp", "timeofday", "gen_salt"}

// noteCall records what a call means for the whole statement: whether it is volatile, and whether text
// from the catalog calls a built-in function that may have side effects. Users' routines are not recorded,
// because the session authorizes each of their calls, but the body of an inlined one is.
func (b *binder) noteCall(fn *builtin.Func) {
	if fn.Volatility != 'v' {
		return
	}
	b.volatile = true
	generator := strings.HasPrefix(fn.Name, "gen_random_") || strings.HasPrefix(fn.Name, "uuid")
	harmless := generator || slices.Contains(effectless, fn.Name)
	if stored := b.env.Kept || len(b.inlining) > 0; stored && fn.Routine == nil && !harmless {
		b.storedEffect = fn.Name
	}
}
