package plan_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
)

// TestDistributeKeepsQuery: a shard can run a query after a plan for a router was made of it.
func TestDistributeKeepsQuery(t *testing.T) {
	env := binder.Env{Catalog: testCatalog(t), SearchPath: []string{"public"}}
	for _, text := range []string{
		"WITH x AS (UPDATE t SET n = 1 WHERE id = 1 RETURNING id) SELECT * FROM x",
		"WITH x AS MATERIALIZED (SELECT id FROM t), y AS MATERIALIZED (SELECT id FROM x) SELECT * FROM x, y, t",
		"WITH RECURSIVE x AS (SELECT n FROM t UNION SELECT t.n FROM t JOIN x ON t.n = x.n) SELECT * FROM x",
		"SELECT n, (WITH x AS MATERIALIZED (SELECT k FROM u) SELECT max(k) FROM x) FROM t",
	} {
		stmt, err := sql.ParseOne(text)
		if err != nil {
			t.Fatal(err)
		}
		q, err := plan.Bind(stmt, env)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		before := explain.Plan(q.Root, nil)
		d, err := q.Distributed()
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if after := explain.Plan(q.Root, nil); !slices.Equal(before, after) {
			t.Errorf("%s: was\n%q, is\n%q", text, before, after)
		}
		own := map[*ir.CTE]bool{}
		ir.EachNode(d.Root, func(n ir.Node) bool {
			switch n := n.(type) {
			case *ir.With:
				for _, c := range n.CTEs {
					own[c] = true
				}
			case *ir.CTEScan:
				if !own[n.CTE] {
					t.Errorf("%s: the router's plan reads the query's %s", text, n.CTE.Name)
				}
			case *ir.WorkScan:
				if !own[n.CTE] {
					t.Errorf("%s: the router's plan reads the query's %s", text, n.CTE.Name)
				}
			}
			return true
		})
	}
}

// TestDistributeRestoresSort distributes a plan whose sort an index has replaced, as a standby does when it
// forwards a query.
func TestDistributeRestoresSort(t *testing.T) {
	inOrder := func(*catalog.Relation, *catalog.Index) int { return 1 }
	stmt, err := sql.ParseOne("SELECT id FROM t ORDER BY id LIMIT 3")
	if err != nil {
		t.Fatal(err)
	}
	q, err := plan.Bind(stmt, binder.Env{Catalog: testCatalog(t), SearchPath: []string{"public"}, InOrder: inOrder})
	if err != nil {
		t.Fatal(err)
	}
	if local := strings.Join(explain.Plan(q.Root, nil), "\n"); strings.Contains(local, "Sort") {
		t.Fatalf("the shard's plan sorts:\n%s", local)
	}
	if q, err = q.Distributed(); err != nil {
		t.Fatal(err)
	}
	if sent := strings.Join(explain.Plan(q.Root, nil), "\n"); !strings.Contains(sent, "ORDER BY") {
		t.Errorf("the forwarded query has no order:\n%s", sent)
	}
}
