package explain_test

import (
	"encoding/json"
	"encoding/xml"
	"regexp"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/internal/test/plantest"
)

// explained returns EXPLAIN of a Project over a Limit over a Scan. Its constant needs quoting in every format.
func explained(t *testing.T, options explain.ExplainOptions) string {
	t.Helper()
	s := plantest.Bind(t, plantest.Env(t, plantest.Shop), `SELECT id + 1 FROM customers WHERE name = '<"a">' LIMIT 3`)
	root, _, err := optimizer.Optimize(s.Root, &s.Env, &ir.Budget{}, optimizer.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join((&explain.Explanation{Root: root, Catalog: s.Env.Catalog, ExplainOptions: options}).Lines(), "\n")
}

const filter = `(name = '<"a">'::text)`

// TestText shows projections and filters as part of the node below them, and costs only on request.
func TestText(t *testing.T) {
	const want = "Limit\n  ->  Seq Scan on customers\n        Filter: " + filter
	if got := explained(t, explain.ExplainOptions{}); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	costs := regexp.MustCompile(`  \(cost=\d+\.\d\d\.\.\d+\.\d\d rows=\d+ width=\d+\)`)
	got := explained(t, explain.ExplainOptions{Costs: true})
	if len(costs.FindAllString(got, -1)) != 2 || costs.ReplaceAllString(got, "") != want {
		t.Errorf("want the costs of both nodes:\n%s", got)
	}
}

// TestStructuredFormats reads JSON and XML back by PostgreSQL's keys.
func TestStructuredFormats(t *testing.T) {
	type node struct {
		Type   string `json:"Node Type" xml:"Node-Type"`
		Filter string
		Plans  []node `xml:"Plans>Plan"`
	}
	var fromJSON []struct{ Plan node }
	if err := json.Unmarshal([]byte(explained(t, explain.ExplainOptions{Format: "json"})), &fromJSON); err != nil {
		t.Fatal(err)
	}
	var fromXML struct{ Query struct{ Plan node } }
	if err := xml.Unmarshal([]byte(explained(t, explain.ExplainOptions{Format: "xml"})), &fromXML); err != nil {
		t.Fatal(err)
	}
	for format, root := range map[string]node{"json": fromJSON[0].Plan, "xml": fromXML.Query.Plan} {
		if root.Type != "Limit" || len(root.Plans) != 1 || root.Plans[0].Type != "Seq Scan" || root.Plans[0].Filter != filter {
			t.Errorf("%s: %+v", format, root)
		}
	}
}

// TestOptionsReachShards requires the options that a shard needs to survive their encoding.
func TestOptionsReachShards(t *testing.T) {
	for bits := range 16 {
		o := explain.ExplainOptions{Analyze: true, Format: "yaml", Verbose: bits&1 != 0, Costs: bits&2 != 0, Buffers: bits&4 != 0, Timing: bits&8 != 0}
		if got := explain.DecodeOptions(o.Encode()); got != o {
			t.Errorf("%+v became %+v", o, got)
		}
	}
}
