//go:build linux

package search

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// coldSearches is how many searches follow each emptying of the page cache.
const coldSearches = 20

// BenchmarkTenfold loads, indexes and searches a tenth of -rows and then all, each on a new cluster of one
// shard. It measures with the files in the page cache and without, and reports the ratios of processor time.
func BenchmarkTenfold(b *testing.B) {
	var first map[string]float64
	for _, n := range []int{*rows / 10, *rows} {
		b.Run(fmt.Sprint("rows=", n), func(b *testing.B) {
			t, metrics := oneShardTable(b, n)
			cluster, warm, cold := t.server, t.searches(b, filters[0]), t.searches(b, filters[0])
			metrics["recall"] = warm.recall(b, filters[0])
			check(b, eachFile(filepath.Join(cluster.dir, "s1a", "db"), readPages))
			warm.warm(b)
			for b.Loop() {
				warm.round(b, roundSize)
			}
			cold.next = warm.next
			read := cold.coldRounds(b, 50) // last, since searches would take long to fill the page cache again
			for name, w := range map[string]*workload{"warm": warm, "cold": cold} {
				cost := name + "-cpu-µs"
				metrics[cost], metrics[name+"-p50-ms"] = w.micros(w.used.total()), w.latencyMillis(50)
				if first != nil {
					metrics[name+"-ratio"] = metrics[cost] / first[cost]
				}
			}
			metrics["cold-read-KB"] = float64(read) / 1024 / float64(len(cold.latencies))
			metrics["all-MB"], metrics["process-peak-MB"] = cluster.memoryMB()
			for unit, value := range metrics {
				b.ReportMetric(value, unit)
			}
			first = metrics
		})
	}
}

// oneShardTable returns a table of n rows in a cluster of its own, and the measurements of its load unless
// an earlier run with -keep has done that.
func oneShardTable(b *testing.B, n int) (*table, map[string]float64) {
	t := &table{side: "hash", data: newDataset(b)}
	t.data.rows = min(t.data.rows, n)
	if *keep != "" {
		t.server = startCluster(b, filepath.Join(*keep, fmt.Sprint("rows-", n)), 1)
		t.ensureLoaded(b)
		return t, map[string]float64{"ns/op": 0}
	}
	t.server = startCluster(b, "", 1)
	b.Cleanup(func() { check(b, t.server.stop()) })
	return t, t.load(b)
}

// coldRounds measures short rounds, each with none of the cluster's files in the page cache, and returns the
// bytes that its processes read from disk. Their own caches stay warm.
func (w *workload) coldRounds(b *testing.B, rounds int) int {
	readBytes := func() (sum int) {
		for _, pid := range w.server.processes() {
			sum += numberIn(fmt.Sprintf("/proc/%d/io", pid), "read_bytes:")
		}
		return sum
	}
	before := readBytes()
	for range rounds {
		check(b, eachFile(w.server.dir, dropPages))
		w.round(b, coldSearches)
	}
	return readBytes() - before
}

// dropPages removes a file from the page cache. Dirty pages would stay, so it syncs them first.
func dropPages(file *os.File) error {
	return errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
}

func readPages(file *os.File) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{file}, make([]byte, 256<<10)) // their own methods read 8 KiB at a time
	return err
}

// eachFile calls f with each file under a directory.
func eachFile(dir string, f func(*os.File) error) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var file *os.File
			if file, err = os.Open(path); err == nil {
				err = errors.Join(f(file), file.Close())
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // a compaction has deleted it
			return nil
		}
		return err
	})
}
