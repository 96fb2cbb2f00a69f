package shard

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
)

// BenchmarkRead measures prepared reads of a table of 200,000 rows inside of the process, from
// Bind to Sync. Beside the time it reports the processor time of all threads.
func BenchmarkRead(b *testing.B) {
	const rows = 200_000
	db := sqlOn(b, openSlots(b, vfs.NewMem(), 1))
	s := db.session()
	s.run("CREATE TABLE facts (id bigint PRIMARY KEY, thing integer NOT NULL, quantity integer NOT NULL, price double precision NOT NULL, day integer NOT NULL, note text)")
	s.run("INSERT INTO facts SELECT i, i % 1000, i * 7919 % 100, i * 0.01, i, 'a note of some length' FROM generate_series(1, 200000) i")
	s.run("CREATE INDEX facts_day ON facts (day)")
	s.run("VACUUM ANALYZE facts")
	s.run("CHECKPOINT")
	for _, q := range []struct{ name, text string }{
		{"aggregate", "SELECT count(*), sum(quantity), avg(price), min(price), max(day) FROM facts WHERE quantity < 90 AND $1 > 0"},
		{"range", "SELECT id, quantity, price FROM facts WHERE day >= $1 AND day < $1 + 100 ORDER BY day"},
		{"key-range", "SELECT id, quantity, price FROM facts WHERE id >= $1 AND id < $1 + 100 ORDER BY id"},
		{"notes", "SELECT id, note FROM facts WHERE $1 > 0"},
	} {
		b.Run("item="+q.name, func(b *testing.B) {
			ctx, out := context.Background(), &rowCounter{}
			if err := s.Parse(ctx, "q", q.text, nil); err != nil {
				b.Fatal(err)
			}
			defer func() {
				if err := s.CloseStatement(ctx, "q"); err != nil {
					b.Error(err)
				}
			}()
			params := make([][]byte, 1)
			b.ReportAllocs()
			before := processorTime(b)
			for low := int64(0); b.Loop(); low = (low + 7919) % (rows - 100) {
				params[0] = strconv.AppendInt(params[0][:0], low+1, 10)
				if err := s.Bind(ctx, "", "q", nil, params, nil); err != nil {
					b.Fatal(err)
				}
				if err := s.Execute(ctx, "", 0, true, out); err != nil {
					b.Fatal(err)
				}
				if err := s.Sync(ctx); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
		})
	}
}

// processorTime is what the process has used, in nanoseconds.
func processorTime(b *testing.B) int64 {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return u.Utime.Nano() + u.Stime.Nano()
}

// BenchmarkInsertVector measures single rows that commit by themselves, from Bind to Sync, into a
// table of 20,000 vectors with and without a vector index.
func BenchmarkInsertVector(b *testing.B) {
	const rows, dims = 20_000, 100
	for _, indexed := range []bool{false, true} {
		b.Run("index="+strconv.FormatBool(indexed), func(b *testing.B) {
			db := sqlOn(b, openSlots(b, vfs.NewMem(), 1))
			s := db.session()
			s.run("CREATE TABLE v (id bigint PRIMARY KEY, e vector(100))")
			random := rand.New(rand.NewPCG(1, 1))
			vector := func() []byte {
				text := []byte{'['}
				for range dims {
					text = append(strconv.AppendFloat(text, random.NormFloat64(), 'f', 5, 32), ',')
				}
				text[len(text)-1] = ']'
				return text
			}
			ctx, out := context.Background(), &rowCounter{}
			if err := s.Parse(ctx, "q", "INSERT INTO v VALUES ($1, $2)", nil); err != nil {
				b.Fatal(err)
			}
			insert := func(id int64) {
				if err := s.Bind(ctx, "", "q", nil, [][]byte{strconv.AppendInt(nil, id, 10), vector()}, nil); err != nil {
					b.Fatal(err)
				}
				if err := s.Execute(ctx, "", 0, true, out); err != nil {
					b.Fatal(err)
				}
				if err := s.Sync(ctx); err != nil {
					b.Fatal(err)
				}
			}
			id := int64(0)
			for ; id < rows; id++ {
				insert(id)
			}
			if indexed {
				s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
				db.ready("near")
			}
			before := processorTime(b)
			for ; b.Loop(); id++ {
				insert(id)
			}
			b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
		})
	}
}

// vectorsOf makes a table of so many vectors with an index.
func vectorsOf(b *testing.B, rows int, room int64) (*sqlShard, *sqlSession) {
	b.Helper()
	db := openSQL(b, vfs.NewMem())
	db.vectors.Cache = vecindex.NewRoom(room)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(64)); CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	s.run(fmt.Sprintf(`INSERT INTO v SELECT g, ('[' || repeat(g %% 101 || ',' || g %% 89 || ',', 31) || g %% 67 || ',' || g %% 13 || ']')::vector
		FROM generate_series(1, %d) g`, rows))
	for db.ready("near"); db.VectorIndexes()[0].Measured == 0; { // searches go farther than they have to before
		time.Sleep(time.Millisecond)
	}
	return db, s
}

// BenchmarkNearest searches with a cache budget for all codes and vectors, and with none.
func BenchmarkNearest(b *testing.B) {
	for _, room := range []int64{vecstore.CacheBytes, 0} {
		b.Run(fmt.Sprintf("room=%d", room), func(b *testing.B) {
			db, s := vectorsOf(b, 50_000, room)
			defer closeShard(b, db.Shard)
			n := 0
			for b.Loop() {
				n = (n + 7919) % 50_000
				s.run(fmt.Sprintf("SELECT id FROM v ORDER BY e <-> '[%s%d,%d]' LIMIT 10", strings.Repeat(fmt.Sprintf("%d,%d,", n%101, n%89), 31), n%67, n%13))
			}
		})
	}
}

// BenchmarkFirstNearest is what the first search by a vector index waits for when a node has
// started: that the index is read.
func BenchmarkFirstNearest(b *testing.B) {
	for _, rows := range []int{20_000, 100_000} {
		b.Run(fmt.Sprintf("rows=%d", rows), func(b *testing.B) {
			db, _ := vectorsOf(b, rows, vecstore.CacheBytes)
			defer closeShard(b, db.Shard)
			oid := catalog.StorageID(0)
			for rel := range db.Catalog().Relations() {
				if rel.Name == "v" {
					oid = rel.Indexes[0].StorageID()
				}
			}
			for b.Loop() {
				db.vectors.Evict(oid)
				db.ready("near")
			}
		})
	}
}
