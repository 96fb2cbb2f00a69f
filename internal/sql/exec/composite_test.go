package exec_test

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/test/plantest"
	"github.com/heliosdb/helios/types"
)

func TestCastToCompositeEvaluatesOnce(t *testing.T) {
	env := plantest.Env(t, "CREATE DOMAIN given AS int NOT NULL; CREATE TYPE pair AS (a given, b given)")
	for rest, refused := range map[string]bool{",1)": false, ",)": true} {
		e, err := sql.ParseExpr("('(' || random()::int || '" + rest + "')::pair")
		if err != nil {
			t.Fatal(err)
		}
		bound, err := binder.BindExpr(e, nil, types.Type{}, env)
		if err != nil {
			t.Fatal(err)
		}
		calls := 0
		ir.Walk(bound, func(x ir.Expr) bool {
			if c, ok := x.(*ir.Call); ok && c.Fn.Name == "random" {
				calls++
			}
			return true
		})
		if calls != 1 {
			t.Errorf("%s: random is called %d times, want once", rest, calls)
		}
		_, err = exec.EvalConst(t.Context(), bound, &exec.Env{Builtin: (&builtin.Context{}).WithLabels(env.Catalog)})
		if refused != (err != nil) || refused && types.CodeOf(err) != "23502" {
			t.Errorf("%s: error %v", rest, err)
		}
	}
}
