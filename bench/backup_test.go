package bench

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/heliosdb/helios/backup"
	"github.com/heliosdb/helios/internal/test/postgres"
)

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// postgresDatabase creates a database on a server of postgres.Start, and returns its URL.
func postgresDatabase(b *testing.B, server, name string) (dsn string, pool *pgxpool.Pool) {
	admin, err := pgxpool.New(b.Context(), server)
	must(b, err)
	defer admin.Close()
	run(b, admin, "DROP DATABASE IF EXISTS "+name+" WITH (FORCE)", "CREATE DATABASE "+name)
	dsn = strings.TrimSuffix(server, "postgres") + name
	pool, err = pgxpool.New(b.Context(), dsn)
	must(b, err)
	b.Cleanup(pool.Close)
	return dsn, pool
}

// timeTool runs one of PostgreSQL's programs.
func timeTool(b *testing.B, name string, args ...string) time.Duration {
	began := time.Now()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		b.Fatalf("%s: %v\n%s", name, err, out)
	}
	return time.Since(began)
}

// insertOrders adds rows of about 150 bytes to the table orders, which it creates if need be.
func insertOrders(b *testing.B, pool *pgxpool.Pool, from, to int) {
	run(b, pool, "CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY, buyer int, total numeric, placed timestamptz, note text)")
	for i := from; i < to; i += 10_000 {
		run(b, pool, fmt.Sprintf(`INSERT INTO orders SELECT i, i %% 1000, i %% 9973 / 7.0, '2026-01-01'::timestamptz + i * interval '1 s',
			md5(i::text) || repeat(' and so on', 7) FROM generate_series(%d, %d) i`, i, i+9_999))
	}
}

func takeSnapshot(b *testing.B, pool *pgxpool.Pool) (*backup.Repository, backup.Snapshot, time.Duration) {
	began := time.Now()
	r, err := backup.Open(b.Context(), b.TempDir(), backup.Options{Create: true})
	must(b, err)
	s, err := r.Backup(b.Context(), pool.Config().ConnString(), backup.BackupOptions{})
	must(b, err)
	return r, s, time.Since(began)
}

// BenchmarkBackup compares a first snapshot with pg_dump -Fd -j2 of the same rows on PostgreSQL, and
// reports what a second snapshot stores.
func BenchmarkBackup(b *testing.B) {
	server := postgres.Start(b, "fsync=on", "wal_level=replica", "maintenance_work_mem=1GB")
	dsn, pg := postgresDatabase(b, server, "bench_backup")
	pool := cluster(b, shape{shards: 3}, 1)
	insertOrders(b, pg, 0, 500_000)
	insertOrders(b, pool, 0, 500_000)
	var ours, theirs time.Duration
	for b.Loop() {
		r, first, took := takeSnapshot(b, pool)
		ours += took
		theirs += timeTool(b, "pg_dump", "-Fd", "-j2", "-f", filepath.Join(b.TempDir(), "dump"), "-d", dsn)
		second, err := r.Backup(b.Context(), pool.Config().ConnString(), backup.BackupOptions{})
		must(b, err)
		b.ReportMetric(100*float64(second.Written)/float64(first.Written), "second-%")
	}
	b.ReportMetric(ours.Seconds()/float64(b.N), "backup-s")
	b.ReportMetric(theirs.Seconds()/ours.Seconds(), "x-pg_dump")
}

// BenchmarkRestore compares a restore of vectors, until their HNSW index is ready, with pg_restore
// -j2. If the PostgreSQL server lacks pgvector, it reports only the time of Helios.
func BenchmarkRestore(b *testing.B) {
	server := postgres.Start(b, "fsync=on", "wal_level=replica", "maintenance_work_mem=1GB")
	dsn, pg := postgresDatabase(b, server, "bench_backup")
	pool := cluster(b, shape{shards: 3}, 1)
	var pgvector bool
	must(b, pg.QueryRow(b.Context(), "SELECT count(*) > 0 FROM pg_available_extensions WHERE name = 'vector'").Scan(&pgvector))
	sides := []*pgxpool.Pool{pool}
	if pgvector {
		sides = append(sides, pg)
	}
	for _, p := range sides {
		run(b, p, "CREATE EXTENSION vector", "CREATE TABLE items (id int PRIMARY KEY, e vector(96))")
		for i := 0; i < 30_000; i += 2000 {
			run(b, p, fmt.Sprintf(`INSERT INTO items SELECT i, array_agg(sin(i %% 100 * d * 1.7) + sin(i::float8 * d * d) / 2 ORDER BY d)::vector
				FROM generate_series(%d, %d) i, generate_series(1, 96) d GROUP BY i`, i, i+1999))
		}
		run(b, p, "CREATE INDEX ON items USING hnsw (e vector_l2_ops)")
	}
	dump := filepath.Join(b.TempDir(), "dump")
	timeTool(b, "pg_dump", "-Fd", "-f", dump, "-d", dsn)
	r, _, _ := takeSnapshot(b, pool)
	var ours, theirs time.Duration
	for b.Loop() {
		began, url := time.Now(), pool.Config().ConnString()
		_, err := r.Restore(b.Context(), url, backup.RestoreOptions{Database: "heliosdb", As: "restored"})
		must(b, err)
		awaitIndexes(b, strings.Replace(url, "/heliosdb", "/restored", 1))
		ours += time.Since(began)
		run(b, pool, "DROP DATABASE restored WITH (FORCE)")
		target, _ := postgresDatabase(b, server, "bench_restore")
		theirs += timeTool(b, "pg_restore", "-j2", "--exit-on-error", "-d", target, dump)
	}
	b.ReportMetric(ours.Seconds()/float64(b.N), "restore-s")
	if pgvector {
		b.ReportMetric(theirs.Seconds()/ours.Seconds(), "x-pg_restore")
	}
}

func awaitIndexes(b *testing.B, url string) {
	pool, err := pgxpool.New(b.Context(), url)
	must(b, err)
	defer pool.Close()
	for ready := false; !ready; time.Sleep(20 * time.Millisecond) {
		must(b, pool.QueryRow(b.Context(), "SELECT coalesce(bool_and(state = 'ready'), false) FROM helios.vector_indexes").Scan(&ready))
	}
}

// BenchmarkBackupMemory reports how much the live heap of the client and the cluster together grows
// during a snapshot, for two sizes of a table. Both fill several packs, the largest buffers.
func BenchmarkBackupMemory(b *testing.B) {
	pool := cluster(b, shape{shards: 3}, 1)
	run(b, pool, "CREATE EXTENSION pgcrypto", "CREATE TABLE blobs (id int PRIMARY KEY, body bytea)")
	rows := 0
	for _, megabytes := range []int{80, 800} {
		for ; rows < 1000*megabytes; rows += 10_000 {
			run(b, pool, fmt.Sprintf("INSERT INTO blobs SELECT %d + g, gen_random_bytes(1000) FROM generate_series(1, 10000) g", rows))
		}
		run(b, pool, "ANALYZE blobs") // or the automatic one would count
		b.Run(fmt.Sprint("MB=", megabytes), func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(heapGrowthMB(func() { takeSnapshot(b, pool) }), "heap-growth-MB")
			}
		})
	}
}

// heapGrowthMB returns the peak growth of the live heap during work. Unless GODEBUG has
// gcstoptheworld=1, it includes the garbage that is allocated during a collection.
func heapGrowthMB(work func()) float64 {
	live := func() float64 {
		runtime.GC()
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return float64(sample[0].Value.Uint64()) / (1 << 20)
	}
	before, peak, done := live(), 0.0, make(chan struct{})
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(50 * time.Millisecond):
				peak = max(peak, live())
			}
		}
	})
	work()
	close(done)
	sampler.Wait()
	return peak - before
}
