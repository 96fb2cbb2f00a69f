// Package plantest makes catalogs and bound statements for the tests of the planner's phases.
package plantest

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// Shop defines the tables of Example, and a partitioned table whose second leaf has its columns in
// another order.
const Shop = `
	CREATE TABLE customers (id int PRIMARY KEY, name text);
	CREATE TABLE orders (id int PRIMARY KEY, customer int, total int);
	CREATE INDEX orders_customer ON orders (customer);
	CREATE TABLE events (day int NOT NULL, kind int) PARTITION BY RANGE (day);
	CREATE TABLE early PARTITION OF events FOR VALUES FROM (0) TO (10);
	CREATE TABLE late (kind int CONSTRAINT positive CHECK (kind > 0), day int NOT NULL);
	ALTER TABLE events ATTACH PARTITION late FOR VALUES FROM (10) TO (20);`

// Example is the query that the overviews of the planner's packages follow.
const Example = "SELECT name FROM customers c WHERE id = 3 + 4 AND EXISTS (SELECT FROM orders o WHERE o.customer = c.id)"

// Env returns an environment whose catalog has these definitions.
func Env(t testing.TB, definitions string) binder.Env {
	t.Helper()
	cat, _, err := catalog.Bootstrap("test", "postgres", "")
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := sql.Parse(definitions)
	if err != nil {
		t.Fatal(err)
	}
	path := []string{"public"}
	for _, d := range parsed {
		change, err := ddl.Apply(cat, d.Statement, ddl.Env{User: "postgres", SearchPath: path})
		if err != nil {
			t.Fatal(err)
		}
		cat = change.Edit.Finish(cat.Version() + 1)
	}
	return binder.Env{Catalog: cat, SearchPath: path}
}

// Parse parses one statement.
func Parse(t testing.TB, text string) sql.Statement {
	t.Helper()
	stmt, err := sql.ParseOne(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return stmt
}

// Bind binds one statement, and does not optimize it.
func Bind(t testing.TB, env binder.Env, text string) binder.Statement {
	t.Helper()
	s, err := binder.Bind(Parse(t, text), env, &ir.Budget{})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

// Nodes returns the nodes of one type in a plan, top down.
func Nodes[N ir.Node](root ir.Node) (found []N) {
	ir.EachNode(root, func(n ir.Node) bool {
		if n, ok := n.(N); ok {
			found = append(found, n)
		}
		return true
	})
	return found
}
