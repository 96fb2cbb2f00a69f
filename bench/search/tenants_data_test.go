//go:build linux

package search

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/heliosdb/helios/distance"
)

var tenantKey = flag.String("tenant-key", "id", "shard key of the tables of Tenants: id, tenant or v")

// tenantClass is some tenants of one size, with consecutive numbers.
type tenantClass struct {
	first, count int
	share        int // of each, in units of 0.01 % of the rows
}

// The classes have 88 % of the rows. The others belong to tenants of one or two rows, of which a million rows have
// 100,000.
var (
	fifths, twentieths, hundredths = tenantClass{0, 2, 2000}, tenantClass{2, 4, 500}, tenantClass{6, 15, 100}
	thousandths, tenThousandths    = tenantClass{21, 100, 10}, tenantClass{121, 300, 1}
)

const firstTinyTenant = 1000

// tenantCycle has the tenants of 10,000 rows, without the tiny ones.
var tenantCycle = func() (cycle []int) {
	for _, c := range []tenantClass{fifths, twentieths, hundredths, thousandths, tenThousandths} {
		for i := range c.count {
			cycle = append(cycle, slices.Repeat([]int{c.first + i}, c.share)...)
		}
	}
	return cycle
}()

// tenantOf returns a row's tenant. The rows of each are scattered over the table.
func tenantOf(id int) int {
	at := id * 7919 % 10_000
	if at < len(tenantCycle) {
		return tenantCycle[at]
	}
	return firstTinyTenant + id/10_000*1000 + at%1000
}

// tenantFilter keeps the rows of some consecutive tenants, from $2 on. Each search names the next of a class.
type tenantFilter struct {
	name, where string
	class       tenantClass
	tenants     int // 0 without a condition
}

func (f tenantFilter) tenant(search int) int {
	return f.class.first + search%(f.class.count-f.tenants+1)
}

const byTenant = "WHERE tenant = $2"

var (
	unfiltered    = tenantFilter{name: "all"}
	btreeSearches = []tenantFilter{
		{"20%", byTenant, fifths, 1},
		{"5%", byTenant, twentieths, 1},
		{"1%", byTenant, hundredths, 1},
		{"0.1%", byTenant, thousandths, 1},
		{"0.01%", byTenant, tenThousandths, 1},
		{"tiny", byTenant, tenantClass{first: firstTinyTenant, count: 1000}, 1},
		{"range-1%", "WHERE tenant BETWEEN $2 AND $2 + 9", thousandths, 10},
	}
	ginSearches = []tenantFilter{
		{"gin-1%", "WHERE tags @> ARRAY[$2::bigint]", hundredths, 1},
		{"gin-0.1%", "WHERE tags @> ARRAY[$2::bigint]", thousandths, 1},
	}
)

// tenantData returns a data set of n rows whose exact answers are those of the tenants' filters.
func tenantData(b *testing.B, n int) *dataset {
	const count = 60
	d := newDataset(b)
	d.rows = min(d.rows, n)
	d.truth = sync.OnceValue(func() map[string][][]neighbour {
		var queries []float32
		for q := range count {
			queries = append(queries, d.query(q)...)
		}
		all := slices.Concat(btreeSearches, ginSearches, []tenantFilter{unfiltered})
		answers, similarities := map[string][][]neighbour{}, make([]float32, count)
		for _, f := range all {
			answers[f.name] = make([][]neighbour, count)
		}
		for id := range d.rows {
			v, _ := d.row(id)
			distance.Dots(similarities, v, queries, d.dims)
			for _, f := range all {
				best, tenant := answers[f.name], tenantOf(id)
				for q := range best {
					if after := tenant - f.tenant(q); f.tenants == 0 || after >= 0 && after < f.tenants {
						best[q] = withNeighbour(best[q], neighbour{id, similarities[q]})
					}
				}
			}
		}
		return answers
	})
	return d
}

// tenantFields returns a row of a table of tenants in the binary format.
func (d *dataset) tenantFields(id int) [][]byte {
	fields := d.fields(id)
	return [][]byte{fields[0], encodeInt(tenantOf(id)), fields[3], fields[5]}
}

// primaries starts a cluster without standbys, which would double the cost of a load. It stops with the
// benchmark, so that each run begins without orders. With -keep its data stay.
func primaries(b *testing.B, name string) *server {
	dir := filepath.Join(*keep, fmt.Sprintf("%s-by-%s-on-%d", name, *tenantKey, *shards))
	if *keep == "" {
		dir = b.TempDir()
	}
	s := startCluster(b, dirOfPrimaries(b, dir, *shards), *shards)
	b.Cleanup(func() {
		_, err := clusterScript("down", dir)
		check(b, err)
	})
	return s
}

// dirOfPrimaries prepares dir so that a cluster in it has no standbys, and returns it.
func dirOfPrimaries(b *testing.B, dir string, shards int) string {
	for shard := range shards { // the script starts the nodes that have a directory
		check(b, os.MkdirAll(filepath.Join(dir, fmt.Sprintf("s%da", shard+1)), 0o700))
	}
	return dir
}

// tenantTable returns a loaded table of tenants. Its last step lets the role bench_reader read the table, so with
// -keep, a table that has this grant is complete, and is reused.
func tenantTable(b *testing.B, t *table) *table {
	conn, name := t.server.connect(b), t.name()
	t.loaded = true
	var granted bool
	err := conn.QueryRow(b.Context(), "SELECT has_table_privilege('bench_reader', '"+name+"', 'SELECT')").Scan(&granted)
	if err == nil && granted && *keep != "" {
		return t
	}
	key, options := "id", fmt.Sprintf("WITH (helios.strategy = 'hash', helios.shard_key = '%s')", *tenantKey)
	switch {
	case t.side == "peer":
		options = "; ALTER TABLE @ ALTER v SET STORAGE PLAIN; SET maintenance_work_mem = '4GB'; SET max_parallel_maintenance_workers = 0"
	case *tenantKey == "tenant":
		key = "id, tenant"
	case *tenantKey == "v":
		options = "WITH (helios.strategy = 'vector', helios.shard_key = 'v', helios.metric = 'cosine')"
	}
	run := func(text string) { execute(b, conn, strings.Split(strings.ReplaceAll(text, "@", name), ";")...) }
	run(fmt.Sprintf(`CREATE EXTENSION IF NOT EXISTS vector; DROP TABLE IF EXISTS @ CASCADE; CREATE TABLE @ (id bigint, tenant bigint NOT NULL,
		body text NOT NULL, v vector(%d), tags bigint[] GENERATED ALWAYS AS (ARRAY[tenant]) STORED, PRIMARY KEY (%s)) %s`, t.data.dims, key, options))
	copyRows(b, conn, "COPY "+name+" FROM STDIN (FORMAT binary)", t.data.rows, t.data.tenantFields)
	if t.side == "vector" {
		t.train(b, conn)
	}
	run("CREATE INDEX ON @ (tenant); CREATE INDEX ON @ USING gin (tags)")
	t.index(b, conn)
	execute(b, conn, "DO 'BEGIN CREATE ROLE bench_reader; EXCEPTION WHEN duplicate_object THEN NULL; END'")
	run("GRANT SELECT ON @ TO bench_reader")
	t.server.awaitIdle(b)
	return t
}

// tenantSide returns the side of Helios's tables of tenants.
func tenantSide() string {
	if *tenantKey == "v" {
		return "vector"
	}
	return "hash"
}
