package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

var (
	seedMB     = flag.Int("seed.mb", 1000, "megabytes of rows on the primary")
	seedWrites = flag.Int("seed.writes", 2000, "rows updated each second during the copy, at most")
	seedKills  = flag.Int("seed.kills", 4, "kills during the copy, of the standby and the primary in turn")
	seedHelios = flag.String("seed.helios", "../../bin/helios", "the binary")
)

// Rows have a value of random bytes, so the store does not compress them.
const (
	seedRowBytes  = 1000
	seedRowsPerMB = 1000
)

// BenchmarkSeed adds a standby to a loaded primary, while a client updates random rows and both nodes are killed.
// It reports the rate until the standby is in the sync set, restarts included; the bytes of keys and values that
// were sent, per byte of rows; the largest share of the copy that one kill undid; and the primary's longest log.
//
//	make build && go test ./bench/failover -run '^$' -bench Seed -benchtime 1x -timeout 0 -seed.mb 10000
func BenchmarkSeed(b *testing.B) {
	binary, err := filepath.Abs(*seedHelios)
	if _, missing := os.Stat(binary); err != nil || missing != nil {
		b.Skipf("%s is missing: run make build", *seedHelios)
	}
	for range b.N {
		s, err := startShard(b.Context(), options{helios: binary}, b.TempDir(), "semi-sync", "default", 1)
		must(b, err)
		b.Cleanup(func() { must(b, s.stop()) })
		r := &seeding{B: b, shard: s}
		must(b, r.onPrimary(b.Context(), r.load))
		r.run()
	}
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// seeding is one run of BenchmarkSeed.
type seeding struct {
	*testing.B
	shard   *shard
	updated atomic.Int64

	sent             map[time.Time]float64 // by the start of each stream
	kills            int
	furthest, undone float64 // shares of the copy
	logBytes         int64
}

func (r *seeding) onPrimary(ctx context.Context, use func(context.Context, *pgx.Conn) error) error {
	conn, err := pgx.Connect(ctx, url(r.shard.ports[2]))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return use(ctx, conn)
}

func (r *seeding) load(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "CREATE TABLE t (id bigint PRIMARY KEY, n int, v bytea)")
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, seedRowBytes)
	const batch = 20 * seedRowsPerMB
	for first, rows := 0, *seedMB*seedRowsPerMB; first < rows && err == nil; first += batch {
		source := pgx.CopyFromSlice(min(batch, rows-first), func(i int) ([]any, error) {
			_, err := random.Read(value)
			return []any{first + i, 0, value}, err
		})
		_, err = conn.CopyFrom(ctx, pgx.Identifier{"t"}, []string{"id", "n", "v"}, source)
	}
	return err
}

func (r *seeding) write(ctx context.Context, conn *pgx.Conn) error {
	const perSecond = 20
	ids := make([]int, *seedWrites/perSecond)
	for tick := time.Tick(time.Second / perSecond); ; <-tick {
		for i := range ids {
			ids[i] = rand.N(*seedMB * seedRowsPerMB)
		}
		tag, err := conn.Exec(ctx, "UPDATE t SET n = n + 1 WHERE id = ANY ($1)", ids)
		if err != nil {
			return err
		}
		r.updated.Add(tag.RowsAffected())
	}
}

// keepWriting updates rows until stop is called.
func (r *seeding) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(r.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			_ = r.onPrimary(ctx, r.write) // the primary gets killed
		}
	})
	return func() { cancel(); writer.Wait() }
}

func (r *seeding) run() {
	s := r.shard
	ports, err := freePorts(2)
	must(r.B, err)
	s.names, s.ports, r.sent = append(s.names, "n2"), slices.Insert(s.ports, len(s.ports)-1, ports...), map[time.Time]float64{}
	stop := r.keepWriting()
	defer stop()
	began := time.Now()
	must(r.B, s.start("n2"))
	for limit := 10*time.Minute + time.Duration(*seedMB)*time.Second; ; time.Sleep(100 * time.Millisecond) {
		ctx, cancel := context.WithDeadline(r.Context(), began.Add(limit))
		err := r.onPrimary(ctx, r.watch)
		if cancel(); err == nil {
			break
		} else if time.Since(began) > limit {
			r.Fatalf("the standby has not joined: %v", err)
		}
	}
	r.report(time.Since(began))
	stop()
	must(r.B, r.onPrimary(r.Context(), r.verify))
}

// watch samples the copy and deals the kills, until the standby is in the sync set.
func (r *seeding) watch(ctx context.Context, conn *pgx.Conn) error {
	for joined := false; !joined; time.Sleep(50 * time.Millisecond) {
		var started time.Time
		var sent, share float64
		err := conn.QueryRow(ctx, `SELECT coalesce(max(started_at), now()), coalesce(max(bytes_sent), 0)::float8,
			coalesce(max(bytes_done::float8 / greatest(bytes_total, 1)), 0), EXISTS (SELECT FROM helios.cluster_nodes WHERE published)
			FROM helios.base_copies`).Scan(&started, &sent, &share, &joined)
		if err != nil {
			return err
		}
		if r.measureLog(); sent == 0 {
			continue
		}
		if _, known := r.sent[started]; !known {
			r.undone = max(r.undone, r.furthest-share)
		}
		r.sent[started], r.furthest = sent, share
		if r.kills < *seedKills && share > float64(r.kills+1)/float64(*seedKills+1) {
			name := []string{"n2", "n1"}[r.kills%2]
			r.kills++
			r.shard.kill(name)
			must(r.B, r.shard.start(name))
		}
	}
	return nil
}

func (r *seeding) measureLog() {
	segments, _ := filepath.Glob(filepath.Join(r.shard.dir, "n1", "wal", "*.wal")) // the pattern is valid
	var bytes int64
	for _, name := range segments {
		if info, err := os.Stat(name); err == nil {
			bytes += info.Size()
		}
	}
	r.logBytes = max(r.logBytes, bytes)
}

func (r *seeding) report(took time.Duration) {
	if len(r.sent) == 0 {
		r.Fatal("the standby needed no base backup: raise -seed.mb")
	}
	sent := 0.0
	for _, bytes := range r.sent {
		sent += bytes
	}
	r.ReportMetric(float64(took), "ns/op")
	r.ReportMetric(float64(*seedMB)/took.Seconds(), "MB/s")
	r.ReportMetric(float64(r.updated.Load())/took.Seconds(), "updates/s")
	r.ReportMetric(float64(r.kills), "kills")
	r.ReportMetric(sent/1e6/float64(*seedMB), "sent/size")
	r.ReportMetric(100*r.undone, "%undone/kill")
	r.ReportMetric(float64(r.logBytes)/1e6, "log-MB")
}

func (r *seeding) verify(ctx context.Context, conn *pgx.Conn) error {
	for behind := true; behind; time.Sleep(100 * time.Millisecond) {
		if err := conn.QueryRow(ctx, "SELECT lag_bytes > 1000000 FROM pg_replication_standbys").Scan(&behind); err != nil {
			return err
		}
	}
	var result string
	if err := conn.QueryRow(ctx, "SELECT concat(result, detail) FROM helios.verify()").Scan(&result); err != nil || result == "equal" {
		return err
	}
	return fmt.Errorf("the standby differs: %s", result)
}
