package plan_test

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
)

// TestBarrierKeepsShortPaths checks that a security barrier costs a query neither its key, nor its
// vector index, nor its filtering on the shards.
func TestBarrierKeepsShortPaths(t *testing.T) {
	cat, _, err := catalog.Bootstrap("test", "postgres", "")
	if err != nil {
		t.Fatal(err)
	}
	path := []string{"public"}
	definitions, err := sql.Parse(`
		CREATE TABLE docs (id int PRIMARY KEY, tenant text, body text, v vector(2));
		CREATE INDEX docs_v ON docs USING hnsw (v vector_l2_ops);
		CREATE VIEW mine WITH (security_barrier) AS SELECT * FROM docs WHERE tenant = 'mine';
		CREATE VIEW paired WITH (security_barrier) AS SELECT a.* FROM docs a JOIN docs b USING (id) WHERE b.tenant = 'mine'`)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range definitions {
		change, err := ddl.Apply(cat, d.Statement, ddl.Env{User: "postgres", SearchPath: path})
		if err != nil {
			t.Fatal(err)
		}
		cat = change.Edit.Finish(cat.Version() + 1)
	}
	for text, want := range map[string][]string{
		"SELECT body FROM mine WHERE id = 1 AND body::int > 0":                   {"docs_pkey", "CASE WHEN"},
		"SELECT id FROM mine WHERE body::int > 0 ORDER BY v <-> '[1,1]' LIMIT 3": {"docs_v", "CASE WHEN"},
		"UPDATE mine SET body = '' WHERE id = 1 AND body::int > 0":               {"UPDATE public.docs", "CASE WHEN"},
		"SELECT id FROM paired WHERE id = 1 AND body::int > 0":                   {"docs_pkey", "OFFSET 0) AS s3 WHERE"},
	} {
		stmt, err := sql.ParseOne(text)
		if err != nil {
			t.Fatal(err)
		}
		q, err := plan.Bind(stmt, binder.Env{Catalog: cat, SearchPath: path})
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(explain.Plan(q.Root, nil), "\n")
		if q, err = q.Distributed(); err != nil {
			t.Fatal(err)
		}
		ir.EachNode(q.Root, func(n ir.Node) bool {
			if g, ok := n.(*ir.Gather); ok {
				fragment, _ := g.SQL()
				got += "\n" + fragment
			}
			return true
		})
		for _, part := range want {
			if !strings.Contains(got, part) {
				t.Errorf("%s: no %q in\n%s", text, part, got)
			}
		}
	}
}
