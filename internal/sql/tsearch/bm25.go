package tsearch

import (
	"math"

	"github.com/heliosdb/helios/types"
)

// The parameters of BM25 have the usual values.
const (
	saturation   = 1.2  // k1: how fast further occurrences of a term stop counting
	lengthEffect = 0.75 // b: how much a long document is penalized
)

// Statistics describe a collection of documents for one query: the number of documents, their
// total length, and then for each of the query's Terms the number of documents that have it.
// Statistics of disjoint collections add up element by element.
type Statistics []int64

// statisticsHead is the number of elements before those of the terms.
const statisticsHead = 2

// NewStatistics returns the statistics of no documents.
func (q *Query) NewStatistics() Statistics { return make(Statistics, statisticsHead+len(q.Terms)) }

// Terms returns the document frequencies, which share the memory of s.
func (s Statistics) Terms() []int64 { return s[statisticsHead:] }

// AddDocuments counts documents with a total length, but not their terms.
func (s Statistics) AddDocuments(n, length int64) { s[0], s[1] = s[0]+n, s[1]+length }

// Add counts a document.
func (s Statistics) Add(q *Query, v types.TSVector) {
	s.AddDocuments(1, int64(Length(v)))
	for i, term := range q.Terms {
		if frequency(vector(v), term) > 0 {
			s.Terms()[i]++
		}
	}
}

// Value returns the statistics as a bigint[].
func (s Statistics) Value() types.Value {
	elems := make([]types.Value, len(s))
	for i, n := range s {
		elems[i] = types.Int(n)
	}
	return types.NewArray(types.Int8OID, elems)
}

// frequency returns how often a term occurs, with any weight.
func frequency(v vector, term *types.TSQuery) (n int) {
	v.each(term, func(_ int, positions types.TSPositions) { n += max(1, positions.Len()) })
	return n
}

// BM25 scores documents for a query by Okapi BM25, with Lucene's inverse document frequency,
// which is never negative.
type BM25 struct {
	query         *Query
	idf           []float64 // of each term; 0 for one that the query only excludes
	averageLength float64
}

// NewBM25 returns the scorer for a query. statistics is the bigint[] of its Statistics; NULL stands
// for an empty collection.
func NewBM25(q *Query, statistics types.Value) (*BM25, error) {
	s := q.NewStatistics()
	if !statistics.IsNull() {
		elems := statistics.AsArray().Elems
		if len(elems) != len(s) {
			return nil, types.Errorf("22023", "BM25 statistics have %d elements, but the query needs %d", len(elems), len(s))
		}
		for i, e := range elems {
			s[i] = max(0, e.AsInt())
		}
	}
	sought := map[string]bool{}
	markSought(q.Root, true, sought)
	b := &BM25{query: q, idf: make([]float64, len(q.Terms)), averageLength: float64(max(s[1], 1)) / float64(max(s[0], 1))}
	for i, n := range s.Terms() {
		if sought[q.Terms[i].Word] {
			b.idf[i] = math.Log1p((float64(max(s[0]-n, 0)) + 0.5) / (float64(n) + 0.5))
		}
	}
	return b, nil
}

// markSought adds the words that are under an even number of negations.
func markSought(q *types.TSQuery, positive bool, words map[string]bool) {
	if q == nil {
		return
	}
	if q.Op == types.TSLexeme && positive {
		words[q.Word] = true
	}
	markSought(q.Left, positive, words)
	markSought(q.Right, positive != (q.Op == types.TSNot), words)
}

// Term returns what term number i adds to the score of a document of some length.
func (b *BM25) Term(i, frequency, length int) float64 {
	f := float64(frequency)
	return b.Bound(i) * f / (f + float64(saturation*(1-lengthEffect+lengthEffect*float64(length)/b.averageLength)))
}

// Bound returns an upper bound of Term for term number i.
func (b *BM25) Bound(i int) float64 { return b.idf[i] * (saturation + 1) }

// Score returns the score of a document.
func (b *BM25) Score(v types.TSVector) (score float64) {
	length := Length(v)
	for i, term := range b.query.Terms {
		score += b.Term(i, frequency(vector(v), term), length)
	}
	return score
}
