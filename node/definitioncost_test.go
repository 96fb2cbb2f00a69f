package node

import (
	"context"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/net/auth"
)

// definitions are run in this order; # stands for a number. Together they leave the catalog as it was.
var definitions = []struct{ name, text string }{
	{"create", "CREATE TABLE t# (id bigserial PRIMARY KEY, mail text UNIQUE, parent bigint REFERENCES parent, e vector(3))"},
	{"index", "CREATE INDEX ON t# (parent)"},
	{"vector-index", "CREATE INDEX ON t# USING hnsw (e vector_l2_ops)"},
	{"add-column", "ALTER TABLE t# ADD n int DEFAULT 0"},
	{"retype", "ALTER TABLE t# ALTER n TYPE bigint"},
	{"rename", "ALTER TABLE t# RENAME TO u#"},
	{"analyze", "ANALYZE u#"},
	{"drop", "DROP TABLE u#"},
	{"create-range", "CREATE TABLE r# (id int PRIMARY KEY) WITH (helios.strategy = 'range', helios.shard_key = 'id', helios.split_at = '10, 20, 30')"},
	{"create-vector", "CREATE TABLE v# (id int PRIMARY KEY, e vector(3)) WITH (helios.strategy = 'vector', helios.shard_key = 'e')"},
	{"drop-placed", "DROP TABLE r#, v#"},
}

// growingCluster is two shards, a router and a real etcd in this process.
type growingCluster struct {
	tb             testing.TB
	conn           *pgx.Conn
	tables, rounds int
}

func startGrowing(tb testing.TB) *growingCluster {
	must := func(err error) {
		if tb.Helper(); err != nil {
			tb.Fatal(err)
		}
	}
	store, err := consensus.OpenEmbedded(tb.Context(), consensus.Options{
		Name: "o", Cluster: "test", Dir: tb.TempDir(), Listen: "127.0.0.1:0", ListenPeers: "127.0.0.1:0",
	})
	must(err)
	tb.Cleanup(func() { store.Close() })
	verifier, err := newVerifier("password")
	must(err)
	parts := Parts{Cluster: "test", Database: "heliosdb", Verifier: verifier, Secret: auth.NewPassword(), Slots: cluster.DefaultSlots, Profile: steady}
	world := World{CacheBytes: 16 << 20, SegmentBytes: 8 << 20, Quiet: true}
	var shards []cluster.Shard
	for id := cluster.ShardID(1); id <= 2; id++ {
		m, err := StartMember(tb.Context(), MemberConfig{
			Parts: parts, World: world, ID: nodeID(id, "a"), Shard: id, SQL: "127.0.0.1:0", Native: "127.0.0.1:0",
			Data: tb.TempDir(), Store: store, First: true, Mode: ha.Async,
		})
		must(err)
		tb.Cleanup(m.Stop)
		shards = append(shards, cluster.Shard{ID: id, Weight: defaultWeight, Nodes: []cluster.Node{m.m.node()}})
	}
	f, err := StartFront(tb.Context(), FrontConfig{Parts: parts, World: world, ID: "router", Listen: "127.0.0.1:0", Store: store, First: shards})
	must(err)
	tb.Cleanup(f.Stop)
	c := &growingCluster{tb: tb}
	c.conn, err = pgx.Connect(tb.Context(), "postgres://helios:password@"+f.f.addr+"/heliosdb")
	must(err)
	tb.Cleanup(func() { c.conn.Close(context.Background()) })
	c.exec("CREATE TABLE parent (id bigint PRIMARY KEY)", 0)
	return c
}

func (c *growingCluster) exec(text string, n int) {
	c.tb.Helper()
	if _, err := c.conn.Exec(c.tb.Context(), strings.ReplaceAll(text, "#", fmt.Sprint(n))); err != nil {
		c.tb.Fatalf("%s: %v", text, err)
	}
}

// grow adds tables until there are so many. Each has a sequence; one in ten is placed by vector.
func (c *growingCluster) grow(tables int) {
	for c.tables < tables {
		var batch strings.Builder
		for end := min(tables, c.tables+50); c.tables < end; c.tables++ {
			fmt.Fprintf(&batch, "CREATE TABLE other%d (id bigserial PRIMARY KEY, e vector(3));", c.tables)
			if c.tables%10 == 0 {
				c.exec("CREATE TABLE placed# (id int PRIMARY KEY, e vector(3)) WITH (helios.strategy = 'vector', helios.shard_key = 'e')", c.tables)
			}
		}
		c.exec(batch.String(), 0)
	}
}

// round runs all definitions, each inside measure.
func (c *growingCluster) round(measure func(name string, run func())) {
	c.rounds++
	for _, d := range definitions {
		measure(d.name, func() { c.exec(d.text, c.rounds) })
	}
}

// allocated returns the bytes that each definition allocates in router, shards and etcd together.
// It takes the least of several rounds, because background work allocates too.
func (c *growingCluster) allocated() map[string]uint64 {
	least := map[string]uint64{}
	for _, d := range definitions {
		least[d.name] = math.MaxUint64
	}
	for range 7 {
		c.round(func(name string, run func()) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			run()
			runtime.ReadMemStats(&after)
			least[name] = min(least[name], after.TotalAlloc-before.TotalAlloc)
		})
	}
	return least
}

// TestDefinitionCost: no definition copies, reads or sends the whole catalog or the whole map. It
// must not run in parallel with other tests, whose allocations would count.
func TestDefinitionCost(t *testing.T) {
	many := 600
	if os.Getenv("HELIOS_LONG") == "1" {
		many = 5000
	}
	c := startGrowing(t)
	c.grow(10)
	small := c.allocated()
	c.grow(many)
	large := c.allocated()
	for _, d := range definitions {
		t.Logf("%-14s %5d kB among 10 tables, %5d kB among %d", d.name, small[d.name]>>10, large[d.name]>>10, many)
		if large[d.name] > small[d.name]*3/2 {
			t.Errorf("%s allocates more than 1.5 times as much in the larger catalog", d.name)
		}
	}
}

// BenchmarkDefinition times definitions through a router in a small and a large catalog.
func BenchmarkDefinition(b *testing.B) {
	c := startGrowing(b)
	for _, tables := range []int{10, 5000} {
		c.grow(tables)
		b.Run(fmt.Sprint("tables=", tables), func(b *testing.B) {
			spent := map[string]time.Duration{}
			used := processorTime(b)
			for b.Loop() {
				c.round(func(name string, run func()) {
					began := time.Now()
					run()
					spent[name] += time.Since(began)
				})
			}
			b.ReportMetric((processorTime(b)-used).Seconds()*1000/float64(b.N*len(definitions)), "cpu-ms/definition")
			for name, d := range spent {
				b.ReportMetric(d.Seconds()*1000/float64(b.N), name+"-ms")
			}
		})
	}
}

// processorTime is what this process has used so far. Other load on the machine hardly affects it.
func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
