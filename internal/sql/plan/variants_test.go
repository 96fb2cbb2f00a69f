package plan_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/test/plantest"
	"github.com/heliosdb/helios/types"
)

// TestVariants plans one statement for the outcome of a switch and for the leaf that a parameter selects.
func TestVariants(t *testing.T) {
	stmt := plantest.Parse(t, "SELECT kind FROM events WHERE day = $1 AND ($2::int IS NULL OR kind = $2)")
	generic, err := plan.Bind(stmt, plantest.Env(t, plantest.Shop))
	if err != nil || !generic.Prunes() {
		t.Fatalf("the statement has no variants: %v", err)
	}
	// pruned returns the plan for a day and an outcome of the switch, and requires it to read one leaf.
	pruned := func(day int64, isNull bool, switchErr error, leaf string) (*plan.Query, *ir.Scan) {
		t.Helper()
		q, err := generic.Pruned(nil, func(e ir.Expr) (types.Value, error) {
			if e.Type().OID == types.BoolOID {
				return types.Bool(isNull), switchErr
			}
			return types.Int(day), nil
		})
		if err != nil {
			t.Fatal(err)
		}
		scans := plantest.Nodes[*ir.Scan](q.Root)
		if len(scans) != 1 || scans[0].Rel.Name != leaf {
			t.Fatalf("day %d: want a scan of %s: %q", day, leaf, explain.Plan(q.Root, nil))
		}
		return q, scans[0]
	}
	all, scan := pruned(1, true, nil, "early")
	if _, both := scan.Filter.(*ir.And); both {
		t.Errorf("the condition that the switch excludes is left: %q", explain.Plan(all.Root, nil))
	}
	some, _ := pruned(1, false, nil, "early")
	late, _ := pruned(11, true, nil, "late")
	failed, _ := pruned(1, true, errors.New("the switch fails"), "early")
	if slices.Contains([]*plan.Query{some, late, failed}, all) || some == failed {
		t.Error("different outcomes share a plan")
	}
	if again, _ := pruned(2, true, nil, "early"); again != all {
		t.Error("the plan for the same outcome and leaf was not kept")
	}
	if len(plantest.Nodes[*ir.Scan](generic.Root)) != 2 {
		t.Error("the generic plan has changed")
	}
}
