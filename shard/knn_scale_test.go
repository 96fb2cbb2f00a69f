package shard

import (
	"encoding/binary"
	"flag"
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

var (
	scaleDown = flag.Int("scale-down", 10, "BenchmarkNearestAtScale divides its rows and its caches by this")
	scaleDir  = flag.String("scale-dir", "", "directory in which it keeps its shards for later runs")
)

// BenchmarkNearestAtScale searches one and ten million rows of 128 dimensions on disk, with the caches
// of a node of 1 GB. The counts are per search, and come from EXPLAIN ANALYZE.
func BenchmarkNearestAtScale(b *testing.B) {
	data := vectordata.NewEmbeddings(128, 1)
	for _, rows := range []int{1_000_000 / *scaleDown, 10_000_000 / *scaleDown} {
		b.Run(fmt.Sprint("rows=", rows), func(b *testing.B) {
			dir := filepath.Join(*scaleDir, strconv.Itoa(rows))
			if *scaleDir == "" {
				dir = b.TempDir()
			}
			db := sqlOn(b, openSlots(b, vfs.Default, testSlots, func(o *Options) {
				o.Dir, o.CacheBytes, o.VectorCacheBytes = dir, 64<<20/int64(*scaleDown), 298<<20/int64(*scaleDown)
			}))
			defer closeShard(b, db.Shard)
			s, n := db.session(), 0
			loadEmbeddings(b, db, data, rows)
			search := func() string {
				n++
				q, _ := data.At(-2 - n)
				return "SELECT id FROM v ORDER BY e <-> '" + strings.ReplaceAll(fmt.Sprint(q), " ", ",") + "' LIMIT 10"
			}
			for range 20_000 / *scaleDown {
				s.run(search())
			}
			began := processorTime(b)
			for b.Loop() {
				s.run(search())
			}
			b.ReportMetric(float64(processorTime(b)-began)/1e3/float64(b.N), "cpu-µs")
			reportSearchCounts(b, s, search)
		})
	}
}

// loadEmbeddings fills and indexes the table v, unless an earlier run has.
func loadEmbeddings(b *testing.B, db *sqlShard, data *vectordata.Embeddings, rows int) {
	s, began, order := db.session(), processorTime(b), binary.BigEndian
	if _, err := s.try(b.Context(), "CREATE TABLE v (id int PRIMARY KEY, e vector(128))"); err == nil {
		for first := 0; first < rows; first += 10_000 {
			input := []byte("PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00")
			for id := first; id < min(first+10_000, rows); id++ {
				v, _ := data.At(id)
				input = order.AppendUint32(append(input, 0, 2, 0, 0, 0, 4), uint32(id))
				input = order.AppendUint32(order.AppendUint32(input, uint32(4+4*len(v))), uint32(len(v))<<16)
				for _, x := range v {
					input = order.AppendUint32(input, math.Float32bits(x))
				}
			}
			s.copied = string(input) + "\xff\xff"
			s.run("COPY v FROM STDIN (FORMAT binary)")
		}
		b.Logf("COPY took %v of processor time", time.Duration(processorTime(b)-began))
	}
	began = processorTime(b)
	s.run("CREATE INDEX IF NOT EXISTS near ON v USING hnsw (e vector_l2_ops)")
	for db.ready("near"); db.VectorIndexes()[0].Measured == 0; {
		time.Sleep(100 * time.Millisecond)
	}
	for busy := true; busy; { // until the lists are packed
		before := processorTime(b)
		time.Sleep(2 * time.Second)
		busy = time.Duration(processorTime(b)-before) > 50*time.Millisecond
	}
	b.Logf("the index took %v, and has %d lists", time.Duration(processorTime(b)-began), db.VectorIndexes()[0].Lists)
	if err := db.store().Flush(); err != nil {
		b.Fatal(err)
	}
}

var searchCount = regexp.MustCompile(`(lists read|rows read|rows compared|lists|codes)=(\d+)`)

func reportSearchCounts(b *testing.B, s *sqlSession, search func() string) {
	const searches, checked = 300, 20
	sums, found := map[string]float64{}, 0
	for range searches {
		for _, m := range searchCount.FindAllStringSubmatch(s.run("EXPLAIN ANALYZE "+search()), -1) {
			n, _ := strconv.Atoi(m[2])
			sums[strings.ReplaceAll(m[1], " ", "-")] += float64(n)
		}
	}
	for unit, sum := range sums {
		b.ReportMetric(sum/searches, unit)
	}
	for range checked {
		text := search()
		got := strings.Split(s.run(text), "|")
		for id := range strings.SplitSeq(s.run("SET helios.recall_target = 0.9999; "+text+"; RESET ALL"), "|") {
			if slices.Contains(got, id) {
				found++
			}
		}
	}
	b.ReportMetric(float64(found)/(10*checked), "recall")
}
