package bench

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/heliosdb/helios/node"
)

// regionServer starts a multi-primary server, or a standalone one if region has no name.
func (p *processes) regionServer(region node.RegionOptions, listen, bind string) *pgxpool.Pool {
	secret, file := strings.Repeat("0123456789abcdef", 2), filepath.Join(p.dir, "secret"+region.Name)
	must(p.b, os.WriteFile(file, []byte(secret), 0o600))
	o := node.ServerOptions{
		Common: node.Common{Cluster: "bench", SecretFile: file, LogLevel: "error", Out: io.Discard}, Mode: "multi-primary", Region: region,
		Listen: listen, Native: bind, DataDir: filepath.Join(p.dir, "data"+region.Name), Database: "heliosdb", PasswordFile: file,
	}
	if region.Name == "" {
		o.Mode = "standalone"
	}
	p.run(listen, func(ctx context.Context) error { return node.Server(ctx, o) })
	pool, err := pgxpool.New(p.ctx, "postgres://helios:"+secret+"@"+listen+"/heliosdb?pool_max_conns=8")
	must(p.b, err)
	p.b.Cleanup(pool.Close)
	for pool.Ping(p.ctx) != nil {
		must(p.b, p.ctx.Err())
		time.Sleep(50 * time.Millisecond)
	}
	return pool
}

// updateFor has four clients update single rows for a second, and counts their commits.
func updateFor(b *testing.B, pool *pgxpool.Pool, rows int) float64 {
	var commits atomic.Int64
	var clients sync.WaitGroup
	end := time.Now().Add(time.Second)
	for range 4 {
		clients.Go(func() {
			for ; time.Now().Before(end); commits.Add(1) {
				if _, err := pool.Exec(b.Context(), "UPDATE orders SET buyer = buyer + 1 WHERE id = $1", rand.IntN(rows)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	return float64(commits.Load())
}

// BenchmarkRegions reports how soon a change is visible in the other region, and a region's commits
// against a standalone server's, interleaved: with the other region on the same processors, and with
// it stopped, which leaves the region's own cost.
func BenchmarkRegions(b *testing.B) {
	const rows = 100_000
	p, other, ports := newProcesses(b), newProcesses(b), freeAddresses(b, 5)
	alone := p.regionServer(node.RegionOptions{}, ports[0], "")
	regions := [2]*pgxpool.Pool{
		p.regionServer(node.RegionOptions{Name: "a"}, ports[1], ports[2]),
		other.regionServer(node.RegionOptions{Name: "b", Peers: ports[2]}, ports[3], ports[4]),
	}
	insertOrders(b, alone, 0, rows)
	insertOrders(b, regions[0], 0, rows)
	run(b, regions[1], "CALL helios.sync_regions()")
	var delays []time.Duration
	for id := rows; id < rows+200; id++ {
		run(b, regions[id%2], fmt.Sprintf("INSERT INTO orders VALUES (%d)", id))
		began := time.Now()
		for seen := false; !seen; time.Sleep(time.Millisecond) {
			must(b, regions[1-id%2].QueryRow(b.Context(), "SELECT count(*) > 0 FROM orders WHERE id = $1", id).Scan(&seen))
		}
		delays = append(delays, time.Since(began))
	}
	slices.Sort(delays)
	b.ReportMetric(float64(delays[len(delays)*99/100].Milliseconds()), "visible-p99-ms")
	ratio := func(settle string) float64 {
		var ours, theirs float64
		for range 6 * b.N {
			theirs, ours = theirs+updateFor(b, alone, rows), ours+updateFor(b, regions[0], rows)
			run(b, regions[0], settle)
		}
		b.ReportMetric(theirs/float64(6*b.N), "alone-commits/s")
		return ours / theirs
	}
	b.ReportMetric(ratio("CALL helios.sync_regions()"), "both-x-alone")
	other.stop()
	b.ReportMetric(ratio("SELECT pg_sleep(0.1)"), "own-x-alone")
}
