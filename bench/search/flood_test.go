//go:build linux

package search

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

var floodClients = flag.Int("flood-clients", 64, "connections of the noisy tenant in Flood")

const (
	noisyTenant, quietTenant = 1, 2

	floodPhase = 2 * time.Second        // of each measurement in a round
	floodStart = 500 * time.Millisecond // lets the shard notice that a flood has begun or ended
	quietPause = 4 * time.Millisecond   // between the searches of the quiet tenant
)

// BenchmarkFlood has one tenant flood a shard with searches, while another searches now and then. Each has half of -rows.
// A round measures the quiet tenant on the idle shard, beside the flood, and beside a flood without fair turns. The
// sessions of that one hold advisory locks, so they never wait for a turn.
func BenchmarkFlood(b *testing.B) {
	dir := b.TempDir()
	s := startCluster(b, dirOfPrimaries(b, dir, 1), 1)
	b.Cleanup(func() {
		_, err := clusterScript("down", dir)
		check(b, err)
	})
	quiet := s.connect(b)
	loadFlooded(b, quiet)
	noisy := make([]*pgx.Conn, *floodClients)
	for i := range noisy {
		noisy[i] = s.connect(b)
	}
	var idle, fair, unfair floodResult
	new(floodResult).measure(b, quiet, noisy) // warms up
	for b.Loop() {
		idle.measure(b, quiet, nil)
		fair.measure(b, quiet, noisy)
		for i, conn := range noisy {
			execute(b, conn, fmt.Sprintf("SELECT pg_advisory_lock(%d)", i))
		}
		unfair.measure(b, quiet, noisy)
		for _, conn := range noisy {
			execute(b, conn, "SELECT pg_advisory_unlock_all()")
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(idle.percentile(99), "idle-p99-ms")
	b.ReportMetric(fair.percentile(50)/idle.percentile(50), "p50/idle")
	b.ReportMetric(fair.percentile(99)/idle.percentile(99), "p99/idle")
	b.ReportMetric(unfair.percentile(99)/idle.percentile(99), "unfair-p99/idle")
	b.ReportMetric(fair.rate(), "searches/s")
	b.ReportMetric(fair.rate()/unfair.rate(), "rate/unfair")
}

func loadFlooded(b *testing.B, conn *pgx.Conn) {
	execute(b, conn,
		fmt.Sprintf("CREATE TABLE flooded (tenant bigint, id int, v vector(%d), PRIMARY KEY (tenant, id)) WITH (helios.shard_key = 'tenant')", *dims),
		fmt.Sprintf(`INSERT INTO flooded SELECT 1 + i %% 2, i, ARRAY(SELECT sin(i * d) FROM generate_series(1, %d) d)::real[]::vector
			FROM generate_series(1, %d) i`, *dims, *rows),
		"CREATE INDEX ON flooded USING hnsw (v vector_l2_ops)", "ANALYZE flooded")
}

// floodQueries returns encoded vectors. They are made beforehand, since the client's garbage collections delay the quiet tenant too.
func floodQueries() [][]byte {
	queries := make([][]byte, *dims)
	for n := range queries {
		query := make([]float32, *dims)
		query[n], query[n*7%*dims] = 1, -1
		queries[n] = encodeVector(query)
	}
	return queries
}

// floodResult is what the phases of one kind have measured.
type floodResult struct {
	quiet    []time.Duration
	searches int64 // of both tenants
	elapsed  time.Duration
}

func (r *floodResult) rate() float64 { return float64(r.searches) / r.elapsed.Seconds() }

// percentile returns a latency of the quiet tenant, in milliseconds.
func (r *floodResult) percentile(p int) float64 {
	slices.Sort(r.quiet)
	return r.quiet[len(r.quiet)*p/100].Seconds() * 1000
}

// measure adds a phase in which the noisy connections search without a pause.
func (r *floodResult) measure(b *testing.B, quiet *pgx.Conn, noisy []*pgx.Conn) {
	var searches atomic.Int64
	queries := floodQueries()
	search := func(conn *pgx.Conn, tenant int) {
		query := queries[int(searches.Add(1))%len(queries)]
		const text = "SELECT id FROM flooded WHERE tenant = $1 ORDER BY v <-> $2 LIMIT 10"
		if err := conn.PgConn().ExecParams(b.Context(), text, [][]byte{encodeInt(tenant), query}, nil, []int16{1}, nil).Read().Err; err != nil {
			b.Error(err)
		}
	}
	flooding, stop := context.WithCancel(b.Context())
	var flood sync.WaitGroup
	for _, conn := range noisy {
		flood.Go(func() {
			for flooding.Err() == nil && !b.Failed() {
				search(conn, noisyTenant)
			}
		})
	}
	time.Sleep(floodStart)
	began, before := time.Now(), searches.Load()
	for ; time.Since(began) < floodPhase; time.Sleep(quietPause) {
		sent := time.Now()
		search(quiet, quietTenant)
		r.quiet = append(r.quiet, time.Since(sent))
	}
	r.searches, r.elapsed = r.searches+searches.Load()-before, r.elapsed+time.Since(began)
	stop()
	flood.Wait()
}
