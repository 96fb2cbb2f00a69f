package binder_test

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/test/plantest"
	"github.com/heliosdb/helios/types"
)

// TestBindRewritesNothing checks the plan of the overview's example: it has the form of the text.
func TestBindRewritesNothing(t *testing.T) {
	s := plantest.Bind(t, plantest.Env(t, plantest.Shop), plantest.Example)
	filter := s.Root.(*ir.Project).Input.(*ir.Filter)
	if scan := filter.Input.(*ir.Scan); scan.Filter != nil || scan.Access != nil {
		t.Errorf("the scan has a filter or an access path: %+v", scan)
	}
	conds := ir.Conjuncts(filter.Cond)
	if sum, ok := conds[0].(*ir.Call).Args[1].(*ir.Call); !ok || sum.Op != "+" {
		t.Errorf("3 + 4 is bound to %#v", conds[0].(*ir.Call).Args[1])
	}
	exists := conds[1].(*ir.SubPlan)
	if exists.Kind != ir.ExistsPlan || len(exists.Args) != 1 || !ir.ReadsOuter(exists.Plan) {
		t.Errorf("the subquery does not get c.id through its frame: %+v", exists)
	}
	customers, orders := s.Relations[0].OID, s.Relations[1].OID
	if !binder.NeedsColumn(s.Permissions, customers, 2) || !binder.NeedsColumn(s.Permissions, orders, 2) || binder.NeedsColumn(s.Permissions, orders, 3) {
		t.Errorf("want the privileges on name and customer, and none on total: %+v", s.Permissions)
	}
}

// TestFirstUseTypesAParameter follows PostgreSQL's order of clauses: FROM, the select list, then WHERE.
func TestFirstUseTypesAParameter(t *testing.T) {
	env := plantest.Env(t, plantest.Shop)
	for text, want := range map[string][]types.OID{
		"SELECT id FROM customers WHERE name = $2 LIMIT $1": {types.Int8OID, types.TextOID},
		"SELECT $1::bigint FROM customers WHERE id = $1":    {types.Int8OID},
		"SELECT id FROM customers WHERE id = $1 LIMIT $1":   {types.Int4OID},
	} {
		if got := plantest.Bind(t, env, text).ParamTypes; !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", text, got, want)
		}
	}
}

// TestBindErrors checks SQLSTATEs, and positions that count from one.
func TestBindErrors(t *testing.T) {
	env := plantest.Env(t, plantest.Shop)
	for _, c := range []struct {
		text, code string
		position   int
	}{
		{"SELECT nothing FROM orders", "42703", 8},
		{"SELECT 1 FROM nowhere", "42P01", 15},
		{"SELECT id FROM orders, customers", "42702", 8},
		{"SELECT $2::int", "42P18", 0},
	} {
		_, err := binder.Bind(plantest.Parse(t, c.text), env, &ir.Budget{})
		if types.CodeOf(err) != c.code || int(types.AsError(err).Position) != c.position {
			t.Errorf("%s: %#v, want %s at %d", c.text, err, c.code, c.position)
		}
	}
}

// TestBarriersAreReported requires a statement to tell the optimizer of the barriers that it must lower.
func TestBarriersAreReported(t *testing.T) {
	env := plantest.Env(t, plantest.Shop+`
		CREATE VIEW plain AS SELECT * FROM orders WHERE total > 0;
		CREATE VIEW guarded WITH (security_barrier) AS SELECT * FROM orders WHERE total > 0`)
	for view, want := range map[string]bool{"plain": false, "guarded": true} {
		s := plantest.Bind(t, env, "TABLE "+view)
		if has := len(plantest.Nodes[*ir.Barrier](s.Root)) > 0; has != want || s.Barriers != want {
			t.Errorf("%s: has a barrier %t, reports one %t", view, has, s.Barriers)
		}
	}
}
