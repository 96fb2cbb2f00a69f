package shard

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

var (
	tenantRows  = flag.Int("tenant-rows", 100_000, "rows of BenchmarkTenantSearch")
	tenantCache = flag.Int64("tenant-cache", 1200, "bytes of its vector cache for each row; a million rows have 1200 on a node of 4 GB")
)

// tenantShares has the share of the rows that a tenant of each kind has, in units of 0.01 %, and the number of
// such tenants.
var tenantShares = []struct{ share, tenants int }{{2000, 2}, {500, 4}, {100, 20}, {10, 150}, {1, 500}}

// BenchmarkTenantSearch searches 768 dimensions by cosine for ten rows with their text, at a recall target of
// 0.98, with another tenant each time. It alternates between the filters, and reports the processor time of each
// as a ratio to that of the search without one.
func BenchmarkTenantSearch(b *testing.B) {
	data, rows := vectordata.NewEmbeddings(768, 1), *tenantRows
	db := sqlOn(b, openSlots(b, vfs.Default, testSlots, func(o *Options) {
		o.Dir, o.CacheBytes, o.VectorCacheBytes = b.TempDir(), 256*int64(rows), *tenantCache*int64(rows)
	}))
	defer closeShard(b, db.Shard)
	loadTenants(b, db, data, rows)
	all := &tenantFilter{name: "all", data: data, tenants: 1}
	filters, first := []*tenantFilter{all}, 0
	for _, k := range tenantShares {
		filters = append(filters, &tenantFilter{fmt.Sprint(float64(k.share)/100, "%"), "WHERE tenant = $2", data, first, k.tenants, 0})
		first += k.tenants
	}
	filters = append(filters, &tenantFilter{"range-1%", "WHERE tenant BETWEEN $2 AND $2 + 9", data, 26, 140, 0})
	gin := &tenantFilter{"1%", "WHERE tags @> ARRAY[$2::int]", data, 6, 20, 0}
	b.Run("btree", func(b *testing.B) { compareFilters(b, db.session(), filters) })
	b.Run("gin", func(b *testing.B) { compareFilters(b, db.session(), []*tenantFilter{all, gin}) })
}

// tenantFilter makes searches whose $2 goes through some tenants, each with a new query.
type tenantFilter struct {
	name, where              string
	data                     *vectordata.Embeddings
	first, tenants, searches int
}

func (f *tenantFilter) text() string {
	return "SELECT id, body FROM v " + f.where + " ORDER BY e <=> $1 LIMIT 10"
}

func (f *tenantFilter) next() (query []float32, tenant int) {
	f.searches++
	query, _ = f.data.At(-2 - f.searches)
	return query, f.first + f.searches%f.tenants
}

func (f *tenantFilter) params() [][]byte {
	query, tenant := f.next()
	if f.where == "" {
		return [][]byte{appendVector(nil, query)}
	}
	return [][]byte{appendVector(nil, query), binary.BigEndian.AppendUint32(nil, uint32(tenant))}
}

func (f *tenantFilter) literal() string {
	query, tenant := f.next()
	return strings.NewReplacer("$1", "'"+strings.ReplaceAll(fmt.Sprint(query), " ", ",")+"'", "$2", strconv.Itoa(tenant), ", body", "").Replace(f.text())
}

// compareFilters reports the processor time of searches with each filter as a ratio to that with the first.
func compareFilters(b *testing.B, s *sqlSession, filters []*tenantFilter) {
	s.run("SET helios.recall_target = 0.98")
	s.awaitOrdered(filters[len(filters)-1].literal())
	for _, f := range filters {
		prepare(b, s, f.name, f.text())
	}
	spent := make([]int64, len(filters))
	round := func() {
		for i, f := range filters {
			var params [20][][]byte
			for n := range params {
				params[n] = f.params()
			}
			began := processorTime(b)
			for _, p := range params {
				executePrepared(b, s, f.name, p)
			}
			spent[i] += processorTime(b) - began
		}
	}
	for range 20 {
		round()
	}
	for clear(spent); b.Loop(); {
		round()
	}
	b.ReportMetric(float64(spent[0])/20e3/float64(b.N), "all-cpu-µs")
	for i, f := range filters[1:] {
		b.ReportMetric(float64(spent[i+1])/float64(spent[0]), f.name+"/all")
		_, note, _ := strings.Cut(s.run("EXPLAIN ANALYZE "+f.literal()), "Vector Index")
		note, _, _ = strings.Cut(note, "|")
		b.Logf("%s: recall %.3f;%s", f.name, recallOfSearches(s, f.literal), note)
	}
}

func recallOfSearches(s *sqlSession, search func() string) float64 {
	found, wanted := 0, 0
	for range 10 {
		text := search()
		got := strings.Split(s.run(text), "|")
		for id := range strings.SplitSeq(s.run("SET helios.vector_exact = on; "+text+"; RESET helios.vector_exact"), "|") {
			if wanted++; slices.Contains(got, id) {
				found++
			}
		}
	}
	return float64(found) / float64(wanted)
}

func appendVector(dst []byte, v []float32) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(v))<<16)
	for _, x := range v {
		dst = binary.BigEndian.AppendUint32(dst, math.Float32bits(x))
	}
	return dst
}

// loadTenants fills and indexes the table v.
func loadTenants(b *testing.B, db *sqlShard, data *vectordata.Embeddings, rows int) {
	var tenantOf []int
	tenant := 0
	for _, k := range tenantShares {
		for range k.tenants {
			tenantOf, tenant = append(tenantOf, slices.Repeat([]int{tenant}, k.share)...), tenant+1
		}
	}
	s, order := db.session(), binary.BigEndian
	s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, body text DEFAULT repeat('text ', 40), tags int[] GENERATED ALWAYS AS (ARRAY[tenant]) STORED, e vector(768))")
	for first := 0; first < rows; first += 5000 {
		input := []byte("PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00")
		for id := first; id < min(first+5000, rows); id++ {
			v, _ := data.At(id)
			input = order.AppendUint32(append(input, 0, 3, 0, 0, 0, 4), uint32(id))
			input = order.AppendUint32(append(input, 0, 0, 0, 4), uint32(tenantOf[id*7919%len(tenantOf)]))
			input = appendVector(order.AppendUint32(input, uint32(4+4*len(v))), v)
		}
		s.copied = string(input) + "\xff\xff"
		s.run("COPY v (id, tenant, e) FROM STDIN (FORMAT binary)")
	}
	s.run("CREATE INDEX ON v (tenant); CREATE INDEX ON v USING gin (tags); CREATE INDEX near ON v USING hnsw (e vector_cosine_ops); ANALYZE v")
	for db.ready("near"); db.VectorIndexes()[0].Measured == 0; {
		time.Sleep(100 * time.Millisecond)
	}
	for busy := true; busy; { // until the lists are packed
		before := processorTime(b)
		time.Sleep(2 * time.Second)
		busy = time.Duration(processorTime(b)-before) > 50*time.Millisecond
	}
}

// BenchmarkInsertBesideOrder inserts single rows of 768 dimensions into two tables in turn, of which one has an
// order. It reports the ratio of their processor times, including that for coding the new rows.
func BenchmarkInsertBesideOrder(b *testing.B) {
	db := sqlOn(b, openSlots(b, vfs.Default, 1, func(o *Options) { o.Dir = b.TempDir() }))
	defer closeShard(b, db.Shard)
	s, data, id := db.session(), vectordata.NewEmbeddings(768, 1), 0
	tables, spent := []string{"plain", "ordered"}, [2]int64{}
	search := func(table string) string {
		return "SELECT id FROM " + table + " WHERE tenant = 1 ORDER BY e <=> array_fill(1, '{768}')::vector LIMIT 1"
	}
	round := func() {
		var params [500][][]byte
		for n := range params {
			id++
			v, _ := data.At(id)
			params[n] = [][]byte{appendVector(nil, v), binary.BigEndian.AppendUint32(nil, uint32(id))}
		}
		for i, table := range tables {
			began := processorTime(b)
			for _, p := range params {
				executePrepared(b, s, table, p)
			}
			spent[i] += processorTime(b) - began
		}
	}
	for _, table := range tables {
		s.run("CREATE TABLE " + table + " (id int PRIMARY KEY, tenant int, e vector(768)); CREATE INDEX ON " + table + " (tenant)")
		prepare(b, s, table, "INSERT INTO "+table+" VALUES ($2, $2::int % 100, $1)")
	}
	for range 10 {
		round()
	}
	for _, table := range tables {
		s.run("CREATE INDEX near_" + table + " ON " + table + " USING hnsw (e vector_cosine_ops); ANALYZE " + table)
		db.ready("near_" + table)
	}
	s.awaitOrdered(search("ordered"))
	for spent = [2]int64{}; b.Loop(); {
		round()
	}
	b.ReportMetric(float64(spent[0])/500e3/float64(b.N), "plain-cpu-µs")
	b.ReportMetric(float64(spent[1])/float64(spent[0]), "ordered/plain")
}

func prepare(b *testing.B, s *sqlSession, name, text string) {
	if err := s.Parse(b.Context(), name, text, nil); err != nil {
		b.Fatal(err)
	}
}

// executePrepared runs a statement with binary parameters, from Bind to Sync.
func executePrepared(b *testing.B, s *sqlSession, name string, params [][]byte) {
	ctx := b.Context()
	if err := errors.Join(s.Bind(ctx, "", name, []int16{1}, params, nil), s.Execute(ctx, "", 0, true, &rowCounter{}), s.Sync(ctx)); err != nil {
		b.Fatal(err)
	}
}
