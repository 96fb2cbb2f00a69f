package ir_test

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

func TestImplied(t *testing.T) {
	rel := &catalog.Relation{OID: 20000, Schema: "public", Name: "t", Kind: catalog.KindTable, Columns: []catalog.Column{
		{Num: 1, Name: "a", Type: types.T(types.Int4OID)},
		{Num: 2, Name: "s", Type: types.T(types.TextOID)},
		{Num: 3, Name: "b", Type: types.T(types.BoolOID)},
		{Num: 4, Name: "d", Type: types.T(types.DateOID)},
	}}
	cat, _, err := catalog.Bootstrap("test", "postgres", "")
	if err != nil {
		t.Fatal(err)
	}
	bind := func(text string) ir.Expr {
		e, err := sql.ParseExpr(text)
		if err != nil {
			t.Fatal(err)
		}
		x, err := binder.BindExpr(e, rel, ir.BoolType, binder.Env{Catalog: cat, SearchPath: []string{"public"}})
		if err != nil {
			t.Fatal(text, err)
		}
		return x
	}
	for _, c := range []struct {
		filter, cond string
		want         bool
	}{
		{"s = 'open'", "s = 'open'", true},
		{"'open' = s AND a = 1", "s = 'open'", true},
		{"s = 'done'", "s = 'open'", false},
		{"s = 'open'", "s IN ('open', 'new')", true},
		{"s IN ('open', 'new')", "s IN ('new', 'old', 'open')", true},
		{"s IN ('open', 'x')", "s IN ('new', 'open')", false},
		{"s = 'open' OR s = 'new'", "s IN ('new', 'open')", true},
		{"s = 'open' OR a = 1", "s = 'open'", false},
		{"s = 'open'", "s = 'open' OR a = 1", true},
		{"s = 'open'", "s = 'open' AND a = 1", false},
		{"s = 'open'", "s IS NOT NULL", true},
		{"s <> 'open'", "s IS NOT NULL", true},
		{"lower(s) LIKE 'a%'", "s IS NOT NULL", true},
		{"coalesce(s, 'x') = 'x'", "s IS NOT NULL", false},
		{"s IS NULL", "s IS NOT NULL", false},
		{"a IN (1, 2)", "a IS NOT NULL", true},
		{"a > 5", "a > 3", true},
		{"a > 5", "a >= 5", true},
		{"a >= 5", "a > 5", false},
		{"a > 5", "a > 6", false},
		{"a = 5", "a > 3", true},
		{"a = 5", "a <> 3", true},
		{"a <> 5", "a <> 3", false},
		{"a < 5", "a > 3", false},
		{"3 < a", "a <> 3", true},
		{"a <= 5", "a < 5", false},
		{"a < 5", "a < 5", true},
		{"a IN (4, 5)", "a > 3", true},
		{"a IN (3, 5)", "a > 3", false},
		{"b", "b", true},
		{"b = true", "b", true},
		{"b", "b = true", true},
		{"b IS TRUE", "b", true},
		{"NOT b", "b", false},
		{"b = false", "NOT b", true},
		{"d > '2024-02-01'", "d > '2024-01-01'", true},
		{"d = '2023-02-01'", "d > '2024-01-01'", false},
	} {
		if got := ir.Implied(bind(c.cond), bind(c.filter)); got != c.want {
			t.Errorf("%s gives %s: got %v, want %v", c.filter, c.cond, got, c.want)
		}
	}
}
