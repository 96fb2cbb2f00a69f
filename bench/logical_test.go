package bench

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/internal/changes/migrate"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/test/alone"
	"github.com/heliosdb/helios/internal/test/postgres"
	"github.com/heliosdb/helios/logical"
)

func poolOf(b *testing.B, url string) *pgxpool.Pool {
	pool, err := pgxpool.New(b.Context(), url)
	must(b, err)
	b.Cleanup(pool.Close)
	return pool
}

func standaloneURL(b *testing.B) string {
	url, stop := alone.Start()
	b.Cleanup(stop)
	return url
}

func awaitTrue(b *testing.B, pool *pgxpool.Pool, query string) {
	for done := false; !done; time.Sleep(10 * time.Millisecond) {
		must(b, pool.QueryRow(b.Context(), query).Scan(&done))
	}
}

// BenchmarkApplier has PostgreSQL, a standalone server and three shards each apply the same backlog
// of pgbench's transactions through a subscription, one after the other.
func BenchmarkApplier(b *testing.B) {
	const transactions = 20_000
	const marker = "CREATE TABLE marker (round int PRIMARY KEY)"
	url := postgres.Start(b)
	source := poolOf(b, url)
	timeTool(b, postgres.Bin+"/pgbench", "-i", "-s2", url)
	run(b, source, marker, "CREATE PUBLICATION p FOR ALL TABLES")
	names := []string{"postgres", "standalone", "sharded"}
	pools := []*pgxpool.Pool{poolOf(b, postgres.Start(b, "fsync=on")), poolOf(b, standaloneURL(b)), cluster(b, shape{shards: 3}, 1)}
	for i, pool := range pools {
		timeTool(b, postgres.Bin+"/pgbench", "-i", "-Itp", pool.Config().ConnString())
		run(b, pool, marker, fmt.Sprintf("CREATE SUBSCRIPTION s CONNECTION '%s' PUBLICATION p WITH (slot_name = %s)", url, names[i]))
		awaitTrue(b, pool, "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel")
		run(b, pool, "ALTER SUBSCRIPTION s DISABLE", "ANALYZE")
	}
	took, cpu := make([]time.Duration, len(pools)), make([]time.Duration, len(pools))
	for round := 1; b.Loop(); round++ {
		timeTool(b, postgres.Bin+"/pgbench", "-n", "-Mprepared", fmt.Sprint("-t", transactions), url)
		run(b, source, fmt.Sprintf("INSERT INTO marker VALUES (%d)", round))
		for i, pool := range pools {
			run(b, pool, "ALTER SUBSCRIPTION s ENABLE")
			awaitTrue(b, source, "SELECT active FROM pg_replication_slots WHERE slot_name = '"+names[i]+"'")
			began, used := time.Now(), processorTime(b)
			awaitTrue(b, pool, fmt.Sprint("SELECT count(*) > 0 FROM marker WHERE round = ", round))
			took[i] += time.Since(began)
			if used = processorTime(b) - used; i == 0 {
				used += workerTime(b, pool)
			}
			cpu[i] += used
			run(b, pool, "ALTER SUBSCRIPTION s DISABLE")
		}
	}
	b.ReportMetric(float64(b.N*transactions)/took[0].Seconds(), "postgres-tx/s")
	for i := 1; i < len(pools); i++ {
		b.ReportMetric(took[0].Seconds()/took[i].Seconds(), names[i]+"-x-postgres")
		b.ReportMetric(cpu[i].Seconds()/cpu[0].Seconds(), names[i]+"-x-cpu")
	}
}

// workerTime returns the processor time of PostgreSQL's apply worker, on Linux.
func workerTime(b *testing.B, pool *pgxpool.Pool) time.Duration {
	var ns int64
	must(b, pool.QueryRow(b.Context(), "SELECT split_part(pg_read_file('/proc/' || pid || '/schedstat'), ' ', 1)::int8 FROM pg_stat_subscription").Scan(&ns))
	return time.Duration(ns)
}

// consume reads pgoutput from a new slot until stop, which returns the lag of each commit.
func consume(b *testing.B, url string) (stop func() []time.Duration) {
	server, err := pgclient.Parse(url, "bench")
	must(b, err)
	conn, err := server.Replicate(b.Context())
	must(b, err)
	slot := pgclient.UniqueName("bench")
	_, err = pglogrepl.CreateReplicationSlot(b.Context(), conn, slot, "pgoutput", pglogrepl.CreateReplicationSlotOptions{Temporary: true})
	must(b, err)
	must(b, pglogrepl.StartReplication(b.Context(), conn, slot, 0, pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'p'"}}))
	var lags []time.Duration
	var reader errgroup.Group
	var stopping atomic.Bool
	reader.Go(func() error {
		const headerBytes = 25
		for drained := 0; drained < 2; {
			message, err := conn.Frontend().Receive()
			data, ok := message.(*pgproto3.CopyData)
			var commit pglogrepl.CommitMessage
			switch {
			case !ok:
				return fmt.Errorf("received %v, %v", message, err)
			case data.Data[0] == pglogrepl.PrimaryKeepaliveMessageByteID: // which ends a window
				if stopping.Load() {
					drained++
				}
				k, _ := pglogrepl.ParsePrimaryKeepaliveMessage(data.Data[1:])
				err = pglogrepl.SendStandbyStatusUpdate(b.Context(), conn, pglogrepl.StandbyStatusUpdate{WALWritePosition: k.ServerWALEnd})
			case data.Data[headerBytes] == byte(pglogrepl.MessageTypeCommit):
				err = commit.Decode(data.Data[headerBytes+1:])
				lags = append(lags, time.Since(commit.CommitTime))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return func() []time.Duration {
		stopping.Store(true)
		must(b, reader.Wait())
		pgclient.Disconnect(conn)
		return lags
	}
}

// BenchmarkConsumer alternates single-row updates by 8 clients without and with a reader of pgoutput.
// The processor time includes the clients and the reader.
func BenchmarkConsumer(b *testing.B) {
	const clients, each, rows = 8, 1500, 20_000
	pool := cluster(b, shape{shards: 3}, clients)
	insertOrders(b, pool, 0, rows)
	run(b, pool, "CREATE PUBLICATION p FOR ALL TABLES")
	var wall, cpu [3]time.Duration
	load := func(i int) {
		began, used := time.Now(), processorTime(b)
		var g errgroup.Group
		for range clients {
			g.Go(func() (err error) {
				for n := 0; n < each && err == nil; n++ {
					_, err = pool.Exec(b.Context(), "UPDATE orders SET buyer = buyer + 1 WHERE id = $1", rand.IntN(rows))
				}
				return err
			})
		}
		must(b, g.Wait())
		wall[i], cpu[i] = wall[i]+time.Since(began), cpu[i]+processorTime(b)-used
	}
	load(2) // warms up
	var lags []time.Duration
	for b.Loop() {
		load(0)
		stop := consume(b, pool.Config().ConnString())
		load(1)
		lags = append(lags, stop()...)
	}
	slices.Sort(lags)
	b.ReportMetric(wall[0].Seconds()/wall[1].Seconds(), "x-throughput")
	b.ReportMetric(cpu[1].Seconds()/cpu[0].Seconds(), "x-cpu")
	b.ReportMetric(float64(lags[len(lags)*99/100].Milliseconds()), "lag-p99-ms")
}

// BenchmarkLargeCommit pipes one transaction from Helios into PostgreSQL, and reports how much the
// live heap of the server and the pipeline together grows meanwhile.
func BenchmarkLargeCommit(b *testing.B) {
	for _, megabytes := range []int{200, 2000} {
		b.Run(fmt.Sprint("MB=", megabytes), func(b *testing.B) {
			p := logical.Pipeline{Source: standaloneURL(b), Destination: postgres.Start(b)}
			pool := poolOf(b, p.Source)
			run(b, pool, "CREATE TABLE big (id bigserial PRIMARY KEY, body text)")
			pipe := func() {
				r, err := p.Start(b.Context())
				must(b, err)
				must(b, r.CatchUp(b.Context()))
				must(b, r.Stop())
			}
			pipe()
			for b.Loop() {
				began := time.Now()
				run(b, pool, fmt.Sprintf("INSERT INTO big (body) SELECT repeat(md5(g::text), 125) FROM generate_series(1, %d) g", 250*megabytes))
				b.ReportMetric(time.Since(began).Seconds(), "write-s")
				run(b, pool, "ANALYZE big") // or the automatic one would count
				began = time.Now()
				b.ReportMetric(heapGrowthMB(pipe), "heap-growth-MB")
				b.ReportMetric(time.Since(began).Seconds(), "pipe-s")
			}
			var rows int
			if must(b, poolOf(b, p.Destination).QueryRow(b.Context(), "SELECT count(*) FROM big").Scan(&rows)); rows != 250*megabytes*b.N {
				b.Errorf("%d rows have arrived", rows)
			}
		})
	}
}

// BenchmarkMigrationPause measures from the end of pgbench to the end of a waiting cutover with a way back.
func BenchmarkMigrationPause(b *testing.B) {
	var longest time.Duration
	for b.Loop() {
		from := postgres.Start(b)
		to, stop := start(b, shape{shards: 3})
		timeTool(b, postgres.Bin+"/pgbench", "-i", from)
		run(b, poolOf(b, from), "ALTER TABLE pgbench_history REPLICA IDENTITY FULL")
		m, err := migrate.Open(b.Context(), from, to, func(string) {})
		must(b, err)
		_, err = m.Start(b.Context(), migrate.Options{})
		must(b, err)
		_, err = m.AwaitCopy(b.Context(), func(migrate.Status) {})
		must(b, err)
		var cutover errgroup.Group
		cutover.Go(func() error {
			return m.Cutover(b.Context(), migrate.CutoverOptions{Timeout: time.Minute, ReverseURL: to})
		})
		timeTool(b, postgres.Bin+"/pgbench", "-n", "-c2", "-T5", from)
		stopped := time.Now()
		must(b, cutover.Wait())
		longest = max(longest, time.Since(stopped))
		must(b, m.Abort(b.Context()))
		m.Close()
		stop()
	}
	b.ReportMetric(longest.Seconds(), "longest-pause-s")
}
