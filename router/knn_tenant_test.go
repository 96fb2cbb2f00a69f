package router_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

var orderedSearch = regexp.MustCompile(`in the order of \w+: codes=(\d+) rows compared=(\d+) rows read=(\d+)`)

// scansFewCodes reports whether a plan's shard has searched an order, within limits of codes and of rows compared
// or read. It must not have visited a list, and so ranked centres, nor scanned rows.
func scansFewCodes(plan string, codes, rows int) bool {
	searches := orderedSearch.FindAllStringSubmatch(plan, -1)
	for _, m := range searches {
		for i, most := range []int{codes, rows, rows} {
			if n, _ := strconv.Atoi(m[i+1]); n > most {
				return false
			}
		}
	}
	return len(searches) > 0 && !strings.Contains(plan, "lists=") && !strings.Contains(plan, "not used")
}

// tenantForms are the ways in which frameworks name a tenant, whose number replaces the #.
var tenantForms = []struct {
	before, filter string
	tenants        int
}{
	{"", "WHERE tenant = #", 1},
	{"", "WHERE u = md5('#')::uuid", 1},
	{"", "WHERE name = 't#'", 1},
	{"", "WHERE name IN ('t#', 't39')", 2},
	{"", "WHERE tenant = ANY ('{#,38,39}')", 3},
	{"", "WHERE u = ANY (ARRAY[md5('#'), md5('39')]::uuid[])", 2},
	{"", "WHERE tenant BETWEEN # AND # + 2", 3},
	{"", "JOIN collection c ON c.id = u WHERE c.name = 'c#'", 1},
	{"", "WHERE u = (SELECT id FROM collection WHERE name = 'c#')", 1},
	{"", "WHERE u IN (SELECT id FROM collection WHERE name = 'c#')", 1},
	{"", "WHERE tenant = # AND v.id % 3 > 0", 1},
	{"", `WHERE name = 't#' AND meta @> '{"shown": true}'`, 1},
	{"", `JOIN collection c ON c.id = u WHERE c.name = 'c#' AND meta->>'shown' = 'true'`, 1},
	{"SET app.tenant = #; SET ROLE reader", "", 1},
	{"SET app.tenant = #; SET ROLE reader", "WHERE meta->>'shown' = 'true'", 1},
}

// TestTenantForms counts the work of a tenant's first search through a router, by each form and placement: it
// scans about the tenant's codes, visits no list, and compares few more rows than it returns.
func TestTenantForms(t *testing.T) {
	const tenants, each, unpacked = 40, 120, 64
	data := cloud(rand.New(rand.NewPCG(6, 1)), tenants*each+4, 16)
	for _, key := range []string{"id", "tenant", "e"} {
		w := newWorld(t, 2)
		r := w.newRouter(1)
		c := w.connect(r)
		c.must(`CREATE TABLE v (id int, e vector(16), tenant int, meta jsonb, name varchar(20), u uuid GENERATED ALWAYS AS (md5(tenant::text)::uuid) STORED,
			PRIMARY KEY (id, tenant)) WITH (helios.shard_key = '` + key + `')`)
		c.load("v", data[:tenants*each], func(i int) string { return fmt.Sprintf("\t%d\t{\"shown\": %v}\tt%[1]d", i%tenants, i%3 > 0) })
		if key == "e" {
			if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
				t.Fatal(err)
			}
		}
		c.must(`CREATE TABLE collection (id uuid PRIMARY KEY, name text UNIQUE); INSERT INTO collection SELECT md5(g::text)::uuid, 'c' || g FROM generate_series(0, 39) g`)
		c.must(`CREATE INDEX ON v (tenant); CREATE INDEX ON v (u); CREATE INDEX ON v (name); CREATE INDEX ON v USING gin (meta);
			CREATE INDEX ON v USING hnsw (e vector_l2_ops); ANALYZE; CREATE ROLE reader; GRANT SELECT ON v TO reader;
			ALTER TABLE v ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON v USING (tenant = current_setting('app.tenant')::int)`)
		w.filled()
		search := func(filter string, tenant int) string {
			return strings.NewReplacer("#", strconv.Itoa(tenant), "%", "%%").Replace("SELECT v.id FROM v "+filter) + " ORDER BY e <-> '%s' LIMIT 10"
		}
		for deadline := time.Now().Add(2 * time.Minute); !w.haveOrders("v_name_idx, v_tenant_idx, v_u_idx"); time.Sleep(time.Millisecond) {
			for n := range 3 * 10 {
				c.must(fmt.Sprintf(search(tenantForms[n%3].filter, 20+n/3), literal(data[0])))
			}
			if time.Now().After(deadline) {
				t.Fatalf("by %s, the searches do not build their orders", key)
			}
		}
		c.must("UPDATE v SET e = e WHERE tenant >= 30 AND id < 40") // the router's next snapshot is above the builds
		for tenant, form := range tenantForms {
			c.must("RESET ROLE; " + strings.ReplaceAll(form.before, "#", strconv.Itoa(tenant)))
			text := search(form.filter, tenant)
			plan := c.must("EXPLAIN ANALYZE " + fmt.Sprintf(text, literal(data[len(data)-1])))
			if !scansFewCodes(plan, form.tenants*each+2*unpacked, 35) {
				t.Errorf("by %s, %v:\n%s", key, form, plan)
			}
			if recall := c.recallOf(text, data[tenants*each:]); recall < 0.94 {
				t.Errorf("by %s, %v: recall %.3f", key, form, recall)
			}
		}
	}
}

// haveOrders reports whether the only vector index has built the named orders on every node.
func (w *world) haveOrders(names string) bool {
	for _, n := range w.nodes {
		if n.now().shard.VectorIndexes()[0].OrderedBy != names {
			return false
		}
	}
	return true
}
