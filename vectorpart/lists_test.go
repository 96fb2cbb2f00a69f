package vectorpart

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"gonum.org/v1/gonum/floats"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// The model of BenchmarkRankedLists. The recalls are those of a search with the default target.
const (
	listedShards = 8
	listRows     = 200
	listedK      = 10
	shardsRecall = 0.96
	wholeRecall  = 0.95
)

// BenchmarkRankedLists counts the work of searches on eight shards, as coverage chooses the shards, and as a router would
// that ranked the lists of all shards as one index. Rows are placed as in a table, and each shard clusters its own. Each
// method gets the least thresholds that reach the recall on the very queries that are counted, with and without weights.
func BenchmarkRankedLists(b *testing.B) {
	sets := map[string]func(*testing.B) vectordata.Set{"generated": generatedSet, "words": wordSet}
	for name, load := range sets {
		for _, cells := range []int{16 * listedShards, 32 * listedShards} {
			b.Run(fmt.Sprintf("%s/cells=%d", name, cells), func(b *testing.B) { newListedTable(b, load(b), cells).compare(b) })
		}
	}
}

func (t *listedTable) compare(b *testing.B) {
	for method, m := range map[string]listedMethod{
		"coverage":          {shares: func(q *listedQuery) []float64 { return q.covered }},
		"without-landmarks": {shares: func(q *listedQuery) []float64 { return q.byCells }},
		"ranked-lists":      {shares: t.sharesByLists, ranksAll: true},
		"oracle":            {shares: t.trueShares, ranksAll: true},
	} {
		b.Run(method, func(b *testing.B) { t.report(b, m, 1) })
		b.Run(method+"-weighted", func(b *testing.B) { t.report(b, m, weightRounds) })
	}
}

func generatedSet(*testing.B) vectordata.Set {
	data, vectors := vectordata.NewEmbeddings(768, 1), make([][]float32, 401_000)
	for i := range vectors {
		vectors[i], _ = data.At(i)
	}
	return vectordata.Set{Rows: vectors[1000:], Queries: vectors[:1000]}
}

func wordSet(b *testing.B) vectordata.Set {
	dir := os.Getenv("HELIOS_DATA")
	if dir == "" {
		b.Skip("HELIOS_DATA is not set")
	}
	words := vectordata.Set{
		Rows:    vectordata.Read(b, filepath.Join(dir, "glove100", "base.fvecs"), 100_000),
		Queries: vectordata.Read(b, filepath.Join(dir, "glove100", "query.fvecs"), 1000),
	}
	for _, v := range slices.Concat(words.Rows, words.Queries) {
		distance.Normalize(v)
	}
	return words
}

// listedMethod is a way to choose shards and lists.
type listedMethod struct {
	shares   func(*listedQuery) []float64 // of the neighbours that it expects on each shard
	ranksAll bool                         // a list's rank is that among the lists of all shards
}

type shardList struct {
	centre      []float32
	shard, rows int
}

// listedTable is a table on several shards, each with its own lists, and queries.
type listedTable struct {
	lists   []shardList
	queries []listedQuery
}

// listedQuery has what the methods know of a query, and its answer. Distances are squared.
type listedQuery struct {
	neighbours []int     // their lists
	last       float64   // the distance of the last one
	lastOn     []float64 // by shard, that among its own rows

	// The distances by which an index stops, by list: that of its centre, times the root of its rank on its shard or on all.
	onShard, onAll []float64

	covered, byCells []float64 // shares by shard: as coverage predicts them, and as its distance rule alone does
}

func newListedTable(b *testing.B, s vectordata.Set, cells int) *listedTable {
	p, _ := placedIn(b, distance.L2, s.Rows, listedShards, cells)
	shardOf := func(cell uint32) int {
		o, _ := p.Owner(cell)
		return int(o.Shard) - 1
	}
	members := make([][]int, listedShards)
	for row, v := range s.Rows {
		cell, _ := p.Place(v)
		members[shardOf(cell)] = append(members[shardOf(cell)], row)
	}
	t, listOf := new(listedTable), make([]int, len(s.Rows))
	for shard, rows := range members {
		t.addLists(b, shard, s.Rows, rows, listOf)
	}
	plain := p.coverage.shape
	plain.distance = 1
	all := newExact(distance.L2, slices.Concat(s.Rows, s.Queries))
	all.eachKeys(len(s.Rows), len(all.rows), func(i int, keys []float64) {
		square := func(row int) float64 { return 2 * (keys[row] + all.halves[i]) }
		var q listedQuery
		for _, row := range smallest(keys[:len(s.Rows)], listedK) {
			q.neighbours, q.last = append(q.neighbours, listOf[row]), square(int(row))
		}
		for _, rows := range members {
			own := make([]float64, len(rows))
			for j, row := range rows {
				own[j] = square(row)
			}
			q.lastOn = append(q.lastOn, own[smallest(own, listedK)[listedK-1]])
		}
		cells, _ := p.set.Ranked(all.rows[i], len(p.set.Cells))
		seen, _ := p.coverage.observe(all.rows[i], cells)
		byShard := func(s shape) []float64 {
			shares := make([]float64, listedShards)
			for _, m := range p.coverage.predict(s, seen) {
				shares[shardOf(p.set.Cells[m.cell].ID)] += float64(m.mass)
			}
			return shares
		}
		q.covered, q.byCells = byShard(p.coverage.shape), byShard(plain)
		q.onShard, q.onAll = t.rank(all.rows[i])
		t.queries = append(t.queries, q)
	})
	return t
}

// addLists clusters the rows of a shard, and enters each one's list in listOf.
func (t *listedTable) addLists(b *testing.B, shard int, vectors [][]float32, rows, listOf []int) {
	own := make([][]float32, len(rows))
	for i, row := range rows {
		own[i] = vectors[row]
	}
	set, err := centroids.Train(own, centroids.Options{K: len(own) / listRows, Metric: distance.L2, Iterations: 8, MaxRatio: 4})
	if err != nil {
		b.Fatal(err)
	}
	first := len(t.lists)
	for _, c := range set.Cells {
		t.lists = append(t.lists, shardList{centre: c.Centroid, shard: shard})
	}
	for _, row := range rows {
		near, _ := set.Nearest(vectors[row])
		listOf[row] = first + indexOf(set, near.Cell)
		t.lists[listOf[row]].rows++
	}
}

func (t *listedTable) rank(query []float32) (onShard, onAll []float64) {
	squares := make([]float64, len(t.lists))
	for i, l := range t.lists {
		squares[i] = distance.L2Squared.Distance(query, l.centre)
	}
	onShard, onAll = make([]float64, len(squares)), make([]float64, len(squares))
	var ranks [listedShards]float64
	for rank, i := range smallest(squares, len(squares)) {
		ranks[t.lists[i].shard]++
		onShard[i] = math.Sqrt(ranks[t.lists[i].shard]) * squares[i]
		onAll[i] = math.Sqrt(float64(rank+1)) * squares[i]
	}
	return onShard, onAll
}

// sharesByLists weighs the rows of each list by a power of its distance. The shards after the first are then chosen with
// the distance of that one's last hit, by a rule that was fitted to both sets.
func (t *listedTable) sharesByLists(q *listedQuery) []float64 {
	shares, total := make([]float64, listedShards), 0.0
	for i, l := range t.lists {
		weight := float64(l.rows) * math.Pow(q.onAll[i], -4)
		shares[l.shard] += weight
		total += weight
	}
	first := slices.Repeat([]float64{math.Inf(1)}, listedShards) // the distance of each shard's nearest centre
	for i, l := range t.lists {
		first[l.shard] = min(first[l.shard], q.onShard[i])
	}
	lead := slices.Index(shares, slices.Max(shares))
	for s := range shares {
		gap := (first[s] - first[lead]) / q.lastOn[lead]
		shares[s] = math.Pow(shares[s]/total, 0.45) * math.Exp(-4*gap) * math.Pow(q.lastOn[lead]/first[lead], 4)
	}
	shares[lead] = math.Inf(1)
	return shares
}

func (t *listedTable) trueShares(q *listedQuery) []float64 {
	shares := make([]float64, listedShards)
	for rank, list := range q.neighbours {
		shares[t.lists[list].shard] += 1 + 1/float64(100+rank) // the fraction breaks ties
	}
	return shares
}

// needs returns the least efforts at which a query asks each shard, and visits each list of a shard that it asks. The shard
// with the greatest share is asked first, and bounds the others.
func (t *listedTable) needs(q *listedQuery, m listedMethod) (shards, lists []float64) {
	shares := m.shares(q)
	lead := slices.Index(shares, slices.Max(shares))
	for _, share := range shares {
		shards = append(shards, 1/share)
	}
	shards[lead] = 0
	if lists = slices.Clone(q.onShard); m.ranksAll {
		copy(lists, q.onAll)
	}
	for i, l := range t.lists {
		if l.shard == lead {
			lists[i] /= q.lastOn[lead]
		} else {
			lists[i] /= (q.lastOn[lead] + q.last) / 2
		}
	}
	return shards, lists
}

// leastEffort returns the effort at which the queries find a share of their neighbours.
func (t *listedTable) leastEffort(recall float64, needed func(query, list int) float64) float64 {
	var all []float64
	for i, q := range t.queries {
		for _, list := range q.neighbours {
			all = append(all, needed(i, list))
		}
	}
	slices.Sort(all)
	return all[int(recall*float64(len(all)))]
}

// report counts the work of a method. Each round but the first has the weights that the one before has corrected.
func (t *listedTable) report(b *testing.B, m listedMethod, rounds int) {
	shards, lists := make([][]float64, len(t.queries)), make([][]float64, len(t.queries))
	for b.Loop() {
		for i := range t.queries {
			shards[i], lists[i] = t.needs(&t.queries[i], m)
		}
	}
	equal := slices.Repeat([]float64{1}, listedShards)
	h := cellLayout{shards: listedShards, weights: equal}
	var asks func(query, shard int) bool
	var requests []float64
	for range rounds {
		weights := h.weights
		need := func(query, shard int) float64 { return shards[query][shard] / weights[shard] }
		effort := t.leastEffort(shardsRecall, func(query, list int) float64 { return need(query, t.lists[list].shard) })
		asks = func(query, shard int) bool { return need(query, shard) <= effort }
		requests = t.requests(asks)
		h.weights = h.corrected(requests, equal)
	}
	onAsked := func(query, list int) float64 {
		if !asks(query, t.lists[list].shard) {
			return math.Inf(1)
		}
		return lists[query][list]
	}
	onOne := func(query, list int) float64 { return t.queries[query].onAll[list] / t.queries[query].last }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(floats.Sum(requests)/float64(len(t.queries)), "shards")
	b.ReportMetric(slices.Max(requests)/float64(len(t.queries)), "on-busiest")
	b.ReportMetric(t.codes(onAsked)/t.codes(onOne), "codes-ratio")
}

// requests returns the number of queries that ask each shard.
func (t *listedTable) requests(asks func(query, shard int) bool) []float64 {
	out := make([]float64, listedShards)
	for query := range t.queries {
		for shard := range out {
			if asks(query, shard) {
				out[shard]++
			}
		}
	}
	return out
}

// codes returns the rows in the lists that all queries visit to reach their recall.
func (t *listedTable) codes(needed func(query, list int) float64) (sum float64) {
	effort := t.leastEffort(wholeRecall, needed)
	for query := range t.queries {
		for i, l := range t.lists {
			if needed(query, i) <= effort {
				sum += float64(l.rows)
			}
		}
	}
	return sum
}
