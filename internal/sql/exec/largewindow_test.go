package exec_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// TestLargeWindowArguments calls every window function and hypothetical-set aggregate with the largest
// offsets and with long values, under a memory limit and a timeout.
func TestLargeWindowArguments(t *testing.T) {
	const long = "repeat(s, 10000)"
	const frame = " ROWS BETWEEN 9223372036854775807 PRECEDING AND 9223372036854775807 FOLLOWING"
	d := newDatabase(t)
	filled(t, d, 8)
	for _, fn := range builtin.Funcs() {
		call, want := fn.Name+"(repeat('x', 1000000)) WITHIN GROUP (ORDER BY "+long+")", 1
		if fn.Kind == 'w' {
			args := make([]string, len(fn.Args))
			for i, oid := range fn.Args {
				if args[i] = long; oid == types.Int4OID {
					args[i] = "2147483647"
				}
			}
			call, want = fn.Name+"("+strings.Join(args, ", ")+") OVER (ORDER BY "+long+frame+")", 8
		} else if fn.Kind != 'a' || !fn.Supported() || !builtin.AggregateOf(fn.OID).Hypothetical {
			continue
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		rows, err := runWith(ctx, d, "SELECT "+call+" FROM t", &exec.Env{Memory: exec.Memory{Limit: 64 << 20}})
		if err != nil || len(rows) != want {
			t.Errorf("%s: %d rows, %v", call, len(rows), err)
		}
		_, err = runWith(ctx, d, "SELECT "+call+" FROM t", &exec.Env{Memory: exec.Memory{Limit: 2 << 20}})
		if types.CodeOf(err) != "53200" {
			t.Errorf("%s in little memory: %v", call, err)
		}
		cancel()
	}
}
