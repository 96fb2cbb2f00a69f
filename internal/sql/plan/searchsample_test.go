package plan_test

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/test/plantest"
)

// TestSampleOfListSearch holds that the recall monitor can repeat a search whose filter has a subquery over its row.
func TestSampleOfListSearch(t *testing.T) {
	stmt := plantest.Parse(t, "SELECT id FROM v WHERE EXISTS (SELECT FROM unnest(tags) x WHERE x = 'a') ORDER BY e <-> '[0,0]' LIMIT 3")
	q, err := plan.Bind(stmt, plantest.Env(t, "CREATE TABLE v (id int PRIMARY KEY, tags text[], e vector(2))"))
	if err != nil {
		t.Fatal(err)
	}
	if text, _, ok := plantest.Nodes[*ir.Scan](q.Root)[0].SearchSQL(); !ok || !strings.Contains(text, "unnest(t1.tags)") {
		t.Errorf("the sample is %q, %v", text, ok)
	}
}
