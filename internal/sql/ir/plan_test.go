package ir_test

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/test/plantest"
	"github.com/heliosdb/helios/types"
)

// TestProperties checks what the rewrites may assume of a plan, also of the plans in its expressions.
func TestProperties(t *testing.T) {
	env := plantest.Env(t, plantest.Shop)
	for text, want := range map[string]struct{ readOnly, repeatable bool }{
		plantest.Example: {true, true},
		"SELECT (SELECT random() FROM orders LIMIT 1)":                   {true, false},
		"SELECT (SELECT id FROM orders LIMIT 1 FOR UPDATE)":              {false, false},
		"WITH gone AS (DELETE FROM orders RETURNING id) TABLE customers": {false, false},
	} {
		root := plantest.Bind(t, env, text).Root
		if ir.ReadOnly(root) != want.readOnly || ir.Repeatable(root) != want.repeatable {
			t.Errorf("%s: read-only %t, repeatable %t; want %+v", text, ir.ReadOnly(root), ir.Repeatable(root), want)
		}
	}
}

// TestRewritesCopy requires a rewrite to leave its input as it is, because cached plans share nodes.
func TestRewritesCopy(t *testing.T) {
	root := plantest.Bind(t, plantest.Env(t, plantest.Shop), "SELECT id FROM orders WHERE total > customer").Root
	filter := plantest.Nodes[*ir.Filter](root)[0]
	shifted := ir.WithExprs(filter, func(e ir.Expr) ir.Expr { return ir.ShiftColumns(e, 10) }).(*ir.Filter)
	if !ir.ReadsBetween(shifted.Cond, 11, 13) || !ir.ReadsBetween(filter.Cond, 1, 3) {
		t.Errorf("the copy reads %v and the original %v", ir.ColumnsOf(shifted.Cond), ir.ColumnsOf(filter.Cond))
	}
}

// TestPrintGather prints a fragment whose parameters are numbered anew, and keep their types.
func TestPrintGather(t *testing.T) {
	env := plantest.Env(t, plantest.Shop)
	env.ParamTypes = []types.OID{types.TextOID, types.Int8OID}
	g := &ir.Gather{Fragment: plantest.Bind(t, env, "SELECT id FROM orders o WHERE total > $2").Root}
	if err := ir.PrintGather(g, nil); err != nil {
		t.Fatal(err)
	}
	text, args := g.SQL()
	if want := "SELECT t1.id FROM public.orders AS t1 WHERE t1.total > $1::bigint"; text != want {
		t.Errorf("got %s\nwant %s", text, want)
	}
	if len(args) != 1 || args[0].(*ir.Param).N != 2 {
		t.Errorf("the arguments are %v, want $2", args)
	}
}

// TestLeavesAreBoundOnce routes rows to a leaf whose columns are in another order, and asks twice for its node.
func TestLeavesAreBoundOnce(t *testing.T) {
	insert := plantest.Bind(t, plantest.Env(t, plantest.Shop), "INSERT INTO events VALUES (1, 1)").Root.(*ir.Insert)
	route := func(day int64) (*ir.Leaf, error) {
		return insert.Partitions.Route(func([]ir.Expr) ([]types.Value, error) { return []types.Value{types.Int(day)}, nil })
	}
	if _, err := route(20); types.CodeOf(err) != "23514" {
		t.Errorf("a row without a partition: %v", err)
	}
	var nodes [2]*ir.Insert
	for i := range nodes {
		leaf, err := route(int64(10 + i))
		if err != nil || leaf.Rel.Name != "late" || !slices.Equal(leaf.Attrs[:2], []int{1, 0}) {
			t.Fatalf("leaf %+v: %v", leaf, err)
		}
		if nodes[i], err = leaf.Insert(insert); err != nil {
			t.Fatal(err)
		}
	}
	if nodes[0] != nodes[1] {
		t.Error("the leaf's node was bound twice")
	}
	if !slices.ContainsFunc(nodes[0].Checks, func(c ir.Check) bool { return c.Name == "positive" }) {
		t.Errorf("the leaf's constraint is not among %+v", nodes[0].Checks)
	}
}
