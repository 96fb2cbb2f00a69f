package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/monitor/recall"
	"github.com/heliosdb/helios/internal/test/sample"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// regionalRows is a table v (id, region, tenant, e). A row's region follows from its position, and its
// tenant from its id.
type regionalRows struct {
	vectordata.Set
	metric  distance.Metric
	regions []int
}

const rowRegions, rowTenants = 6, 20

// regionOf returns which of the first rows is nearest to a vector by direction.
func (d *regionalRows) regionOf(v []float32) (best int) {
	pivot := func(i int) float64 { return distance.Cosine.Distance(v, d.Rows[i*len(d.Rows)/rowRegions]) }
	for i := range rowRegions {
		if pivot(i) < pivot(best) {
			best = i
		}
	}
	return best
}

func (d *regionalRows) load(t *testing.T, conn *pgx.Conn) {
	var text strings.Builder
	for id, v := range d.Rows {
		d.regions = append(d.regions, d.regionOf(v))
		fmt.Fprintf(&text, "%d\t%d\t%d\t%s\n", id, d.regions[id], id%rowTenants, vectorText(v))
	}
	if _, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(text.String()), "COPY v FROM STDIN"); err != nil {
		t.Fatal(err)
	}
}

// recall returns the share of a result that is as near as the ten nearest rows that a filter keeps.
func (d *regionalRows) recall(t *testing.T, query []float32, result string, keeps func(id int) bool) (share float64) {
	var exact []float64
	for id, v := range d.Rows {
		if keeps(id) {
			exact = append(exact, d.metric.Distance(query, v))
		}
	}
	slices.Sort(exact)
	ids := strings.FieldsFunc(result, func(r rune) bool { return r == ';' })
	if len(ids) != min(10, len(exact)) {
		t.Fatalf("got %q of %d rows", result, len(exact))
	}
	for _, text := range ids {
		id, _ := strconv.Atoi(text)
		if !keeps(id) {
			t.Fatalf("row %d does not pass the filter", id)
		}
		if d.metric.Distance(query, d.Rows[id]) <= exact[len(ids)-1]*(1+1e-5) {
			share += 1 / float64(len(ids))
		}
	}
	return share
}

// TestFilteredRecallProperty holds the default recall target from the first search on, over workloads,
// metrics and both placements: for filters and policies that keep a region away from the query or a tenant
// that is everywhere, on primaries and on standbys. It also holds it for the orders that those searches
// have built: after rows have changed their tenants or gone, at a snapshot from before, on standbys, after a
// move, after a restart and in a branch.
func TestFilteredRecallProperty(t *testing.T) {
	const workloads = 12
	for seed := range workloads {
		if sample.Has(t, seed, workloads) {
			t.Run(strconv.Itoa(seed), func(t *testing.T) { filteredRecall(t, seed) })
		}
	}
}

func filteredRecall(t *testing.T, seed int) {
	const shards = 3
	load := vectordata.RandomWorkload(uint64(seed))
	load.Queries = vectordata.LikeRows // others need the recall monitor's checks first
	d := &regionalRows{Set: load.Generate(5400, 40), metric: []distance.Metric{distance.L2, distance.Cosine}[seed%2]}
	op, placed := []string{"<->", "<=>"}[seed%2], seed/2%3 > 0
	p := newPair(t)
	p.options.auto = false
	for shard := range cluster.ShardID(shards) {
		of := func(o *memberOptions) { o.shard = shard + 1 }
		p.start(fmt.Sprintf("s%da", shard+1), first, of)
		p.start(fmt.Sprintf("s%db", shard+1), of)
	}
	conn, options := p.route(), "helios.shard_key = 'id'"
	if placed {
		options = fmt.Sprintf("helios.shard_key = 'e', helios.metric = '%s'", d.metric)
	}
	mustExec(t, conn, fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, region int, tenant int, e vector(%d)) WITH (%s)", load.Dims, options))
	if d.load(t, conn); placed {
		mustExec(t, conn, "CALL helios.train('v')")
	}
	mustExec(t, conn, fmt.Sprintf("CREATE INDEX ON v (tenant); CREATE INDEX ON v USING hnsw (e vector_%s_ops)", d.metric))
	mustExec(t, conn, fmt.Sprintf(`CREATE TABLE member (person int PRIMARY KEY, region int); INSERT INTO member SELECT g, g FROM generate_series(0, %d) g;
		CREATE ROLE reader; GRANT SELECT ON v, member TO reader; ALTER TABLE v ENABLE ROW LEVEL SECURITY;
		CREATE POLICY p ON v USING (region IN (SELECT region FROM member WHERE person = current_setting('app.person')::int)); ANALYZE`, rowRegions-1))
	awaitSelected(t, conn, "SELECT count(*) FROM helios.vector_indexes WHERE state = 'ready'", fmt.Sprint(2*shards))

	r := &recallRun{regionalRows: d, p: p, op: op, about: fmt.Sprintf("%v by %s, placed by vector %v", load, d.metric, placed)}
	r.tenantOf = func(id int) int { return id % rowTenants }
	all := func(from string) {
		r.measure(conn, from+", region", "SELECT id FROM v WHERE region = %d", true)
		r.measure(conn, from+", tenant", searchByTenant, false)
		mustExec(t, conn, "SET ROLE reader")
		r.measure(conn, from+", policy", "SET app.person = %d; SELECT id FROM v", true)
		mustExec(t, conn, "RESET ROLE")
	}
	all("primaries")
	mustExec(t, conn, "SET helios.read_from = balanced; SET helios.max_staleness = '5min'")
	p.awaitSpread(conn, 2, "SELECT count(*) FROM v WHERE id + 0 = 0", "1", "s1a:1 s1b:1 s2a:1 s2b:1 s3a:1 s3b:1")
	scans := p.scansDuring(func() { all("balanced") })
	if standbys, primaries := scans["s1b"]+scans["s2b"]+scans["s3b"], scans["s1a"]+scans["s2a"]+scans["s3a"]; 3*standbys < primaries {
		t.Errorf("the nodes have run %v scans", scans)
	}
	r.throughChanges(p.connect(p.front.addr), conn)
}

const searchByTenant = "SELECT id FROM v WHERE tenant = %d"

// recallRun measures searches of regionalRows on a cluster of pairs.
type recallRun struct {
	*regionalRows
	p         *pair
	op, about string
	tenantOf  func(id int) int // -1 for a deleted row
}

func (r *recallRun) search(text string, n int, q []float32) string {
	return fmt.Sprintf(text+" ORDER BY e %s '%s' LIMIT 10", n, r.op, vectorText(q))
}

// measure runs each query with a filter that has the number of a region or a tenant.
func (r *recallRun) measure(conn *pgx.Conn, what, text string, inRegion bool) {
	var got recall.Estimate
	for i, q := range r.Queries {
		n := i % rowTenants
		keeps := func(id int) bool { return r.tenantOf(id) == n }
		if inRegion {
			n = (r.regionOf(q) + 1 + i%(rowRegions-1)) % rowRegions
			keeps = func(id int) bool { return r.regions[id] == n }
		}
		got.Add(r.recall(r.p.t, q, selected(conn, r.search(text, n, q)), keeps))
	}
	r.p.t.Logf("%s: %.3f", what, got.Mean())
	if _, high := got.Interval(); high < 0.95 {
		r.p.t.Errorf("%s, %s: recall %.3f", r.about, what, got.Mean())
	}
}

// awaitOrders searches until some nodes have the tenants' order. An index that is too small for lists gets none.
func (r *recallRun) awaitOrders(conn *pgx.Conn, nodes ...string) {
	n := 0
	eventually(r.p.t, "the orders", func() error {
		n++
		selected(conn, r.search(searchByTenant, n%rowTenants, r.Rows[n*997%len(r.Rows)]))
		for _, id := range nodes {
			all := r.p.nodes[id].shard.VectorIndexes() // the searches by region may have caused an order too
			if len(all) == 0 || !all[0].Ready || all[0].Lists > 0 && !strings.HasSuffix(all[0].OrderedBy, "v_tenant_idx") {
				return fmt.Errorf("%s has %+v", id, all)
			}
		}
		return nil
	})
}

// measureOrdered measures the tenants' searches once an order serves the session.
func (r *recallRun) measureOrdered(conn *pgx.Conn, what string) {
	eventually(r.p.t, "an order for "+what, func() error {
		if plan := selected(conn, "EXPLAIN ANALYZE "+r.search(searchByTenant, 0, r.Queries[0])); !strings.Contains(plan, "in the order of") {
			return errors.New(plan)
		}
		return nil
	})
	r.measure(conn, what, searchByTenant, false)
}

// throughChanges measures the orders after each kind of change. The second session spreads its reads over all nodes.
func (r *recallRun) throughChanges(conn, balanced *pgx.Conn) {
	t, p := r.p.t, r.p
	r.awaitOrders(balanced, slices.Collect(maps.Keys(p.nodes))...)
	awaitSelected(t, conn, "SELECT count(*) > 0 FROM helios.vector_orders WHERE ordered_by LIKE '%v_tenant_idx' AND memory_bytes > 0", "t")
	old := p.connect(p.front.addr)
	mustExec(t, old, "UPDATE v SET region = region WHERE id % 100 = 0") // its snapshot is then above the builds
	mustExec(t, old, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
	mustExec(t, balanced, fmt.Sprintf("UPDATE v SET tenant = (tenant + 1) %% %d WHERE id %% 7 = 0; DELETE FROM v WHERE id %% 7 = 1", rowTenants))
	r.measureOrdered(old, "an old snapshot")
	mustExec(t, old, "COMMIT")

	r.tenantOf = func(id int) int { return []int{(id + 1) % rowTenants, -1, id % rowTenants}[min(id%7, 2)] }
	r.measureOrdered(conn, "changed tenants")
	p.awaitSpread(balanced, 2, "SELECT count(*) FROM v WHERE id % 7 = 1", "0", "s1a:1 s1b:1 s2a:1 s2b:1 s3a:1 s3b:1")
	if scans := p.scansDuring(func() { r.measureOrdered(balanced, "changed tenants, balanced") }); scans["s1b"]+scans["s2b"]+scans["s3b"] == 0 {
		t.Errorf("the nodes have run %v scans", scans)
	}

	before := p.nodes["s1a"].shard.VectorIndexes()[0].Rows
	runJob(t, conn, "set_weight(1, 200)")
	if r.measureOrdered(conn, "a move"); p.nodes["s1a"].shard.VectorIndexes()[0].Rows <= before {
		t.Errorf("no rows have joined the %d of the first shard", before)
	}

	p.kill("s1b")
	p.start("s1b", func(o *memberOptions) { o.shard = 1 })
	p.switchTo("s1b", conn)
	r.measure(conn, "a restart", searchByTenant, false)
	r.awaitOrders(conn, "s1b")
	r.measureOrdered(conn, "a restart, rebuilt")

	conn = createBranch(t, conn, "dev")
	mustExec(t, conn, "REINDEX INDEX v_e_idx") // a branch inherits it unbuilt
	r.measureOrdered(conn, "a branch")
	mustExec(t, conn, "UPDATE v SET tenant = id % 20 WHERE id % 7 = 0")
	r.tenantOf = func(id int) int { return []int{id % rowTenants, -1, id % rowTenants}[min(id%7, 2)] }
	r.measureOrdered(conn, "changed tenants in a branch")
}
