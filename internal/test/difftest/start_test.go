package difftest

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/test/ports"
	"github.com/heliosdb/helios/node"
)

var strategy = flag.String("strategy", "hash", "helios.default_strategy of the cluster")

// startLimit bounds the start of a server.
const startLimit = 2 * time.Minute

// runPart runs a part of Helios until the test has ended.
func runPart(t *testing.T, name string, part func(ctx context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := part(ctx); err != nil && ctx.Err() == nil {
			t.Errorf("%s: %v", name, err)
		}
	})
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
}

// startCluster starts a router over three shards.
func startCluster(t *testing.T) (url string) { return startDemo(t, true) }

// startDemo starts the cluster of helios demo, with its table of words unless empty.
func startDemo(t *testing.T, empty bool) (url string) {
	ready, dir := make(chan string, 1), t.TempDir()
	var said bytes.Buffer
	runPart(t, "cluster", func(ctx context.Context) error {
		return node.Demo(ctx, node.DemoOptions{
			Listen: "127.0.0.1:0", DataDir: dir, Shards: 3, Empty: empty, LogLevel: "error", Out: &said, DefaultStrategy: *strategy,
			Ready: func(url string) { ready <- url },
		})
	})
	select {
	case url = <-ready:
	case <-time.After(startLimit):
		t.Fatalf("the cluster was not ready within %v", startLimit)
	}
	return url
}

// startShard starts a server that is a database by itself.
func startShard(t *testing.T) (url string) {
	const password = "difference"
	t.Setenv("HELIOS_PASSWORD", password)
	addr := ports.Free(t).String()
	dir := t.TempDir()
	runPart(t, "shard", func(ctx context.Context) error {
		return node.Server(ctx, node.ServerOptions{
			Common: node.Common{Cluster: "alone", LogLevel: "error", Out: io.Discard},
			Mode:   "standalone", NodeID: "alone", Shard: 1, Database: "heliosdb", DataDir: dir, Listen: addr,
		})
	})
	url = fmt.Sprintf("postgres://helios:%s@%s/heliosdb", password, addr)
	ctx, cancel := context.WithTimeout(t.Context(), startLimit)
	defer cancel()
	for {
		conn, err := pgconn.Connect(ctx, url)
		if err == nil {
			conn.Close(ctx)
			return url
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
