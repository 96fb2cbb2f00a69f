//go:build linux

package search

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

var moveLimit = flag.Int("move-limit", 0, "max_mb_per_second of AddShard; 0 is no limit")

// BenchmarkAddShard adds a shard to the loaded cluster. MB/s counts the whole job: copy, comparison,
// cutover and deletion. cpu-s includes the background work that the job leaves behind. after/before is
// the processor time of the first searches after the job, over that of searches before it.
func BenchmarkAddShard(b *testing.B) {
	t := placedByVector(b)
	for b.Loop() {
		before, after, conn := t.searches(b, filters[0]), t.searches(b, filters[0]), t.server.connect(b)
		before.warm(b)
		before.round(b, 3*roundSize)
		shard := t.server.addShard(b, conn)

		var seconds, megabytes float64
		used, _ := t.server.during(func() {
			began := time.Now()
			execute(b, conn, fmt.Sprintf("CALL helios.reshard(target_shards => %d, max_mb_per_second => %d)", shard, *moveLimit))
			megabytes, seconds = awaitJob(b, conn), time.Since(began).Seconds()
			after.next = before.next
			after.round(b, 3*roundSize)
			t.server.awaitIdle(b)
		})
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(megabytes, "MB")
		b.ReportMetric(megabytes/seconds, "MB/s")
		b.ReportMetric((used.total() - after.used.total()).Seconds(), "cpu-s")
		b.ReportMetric(after.micros(after.used.total())/before.micros(before.used.total()), "after/before")
		b.ReportMetric(after.recall(b, filters[0]), "recall")
	}
}

// addShard starts the nodes of one more shard, and returns its number.
func (s *server) addShard(b *testing.B, conn *pgx.Conn) (shard int) {
	check(b, conn.QueryRow(b.Context(), "SELECT max(shard) + 1 FROM helios.cluster_nodes").Scan(&shard))
	s.startShard(b, shard)
	s.idle = nil
	s.measureIdle()
	return shard
}

// startShard starts the two nodes of a shard that is not yet in the map.
func (s *server) startShard(b *testing.B, shard int, env ...string) {
	add := exec.Command("../../scripts/cluster", "add", s.dir, strconv.Itoa(shard))
	add.Env, add.Stderr = append(append(os.Environ(), env...), "HELIOS_MEMORY="+*memory), os.Stderr
	check(b, add.Run())
}

// awaitJob waits for the end of the newest reshard job, and returns the megabytes that it copied.
func awaitJob(b *testing.B, conn *pgx.Conn) (megabytes float64) {
	for state, failure := "", ""; state != "done"; time.Sleep(100 * time.Millisecond) {
		check(b, conn.QueryRow(b.Context(), `SELECT state, coalesce(error, ''),
			(SELECT coalesce(sum(bytes_copied), 0) / 1e6 FROM helios.reshard_moves WHERE job = j.id)::float8
			FROM helios.reshard_jobs j ORDER BY id DESC LIMIT 1`).Scan(&state, &failure, &megabytes))
		if state == "aborted" {
			b.Fatalf("the reshard job was aborted: %s", failure)
		}
	}
	return megabytes
}
