//go:build linux

package search

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
)

var (
	rows       = flag.Int("rows", 100_000, "rows per table")
	dims       = flag.Int("dims", 768, "dimensions of the generated vectors")
	seed       = flag.Uint64("seed", 1, "seed of the generated vectors")
	fvecs      = flag.String("fvecs", "", "directory with base.fvecs and query.fvecs to use instead of generated vectors")
	shards     = flag.Int("shards", 3, "shards, each a primary and a standby")
	clients    = flag.Int("clients", 4, "concurrent clients")
	warmup     = flag.Int("warmup", 5000, "statements that each side runs before it is measured")
	memory     = flag.String("memory", "1GB", "--memory of each Helios process")
	placements = flag.String("placements", "hash,vector", "placements to measure")
	keep       = flag.String("keep", "", "directory in which the cluster keeps running; a later run reuses its tables and the peer's")
	plots      = flag.String("plots", "", "directory that receives the plots of Recall, ScaleOut and Observed")
	peerDDL    = flag.String("peer-ddl", "", "statement that the peer runs after CREATE TABLE bench_peer, such as one that distributes it")
	peers      []string
)

// shared is what the benchmarks of one run have in common.
var shared struct {
	once    sync.Once
	cluster *server
	tables  []*table
}

func TestMain(m *testing.M) {
	flag.Func("peer", "connection string of a PostgreSQL with pgvector; repeat it for workers whose processor time counts too", func(url string) error {
		peers = append(peers, url)
		return nil
	})
	flag.Parse()
	if *rows < 1000 || *dims < 1 || *shards < 1 || *clients < 1 {
		fmt.Fprintln(os.Stderr, "-rows must be at least 1000, and -dims, -shards and -clients at least 1")
		os.Exit(2)
	}
	debug.SetGCPercent(800) // the clients have a tiny heap, and share the processors with the servers
	code := m.Run()
	if shared.cluster != nil && *keep == "" {
		if err := shared.cluster.stop(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// tables returns the tables to compare, the peer's last. They are not loaded yet.
func tables(b *testing.B) []*table {
	shared.once.Do(func() {
		data := newDataset(b)
		shared.cluster = startCluster(b, *keep, *shards)
		all := heliosTables(b, shared.cluster, data)
		if len(peers) > 0 {
			all = append(all, &table{side: "peer", server: findPeer(b, peers), data: data})
		}
		shared.tables = all
	})
	if shared.tables == nil {
		b.Fatal("the servers did not start")
	}
	return shared.tables
}

func heliosTables(b *testing.B, s *server, data *dataset) (all []*table) {
	for side := range strings.SplitSeq(*placements, ",") {
		if side != "hash" && side != "vector" {
			b.Fatalf("-placements: %q is neither hash nor vector", side)
		}
		all = append(all, &table{side: side, server: s, data: data})
	}
	return all
}

func check(b testing.TB, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
