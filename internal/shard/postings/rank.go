package postings

import (
	"cmp"
	"container/heap"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// best tracks the k highest scores of the rows accepted so far. A ranking computes scores from
// postings and returns only rows that can displace one of those, so few rows are read. The sort
// above the scan orders them.
type best struct {
	k       int
	ties    bool // further sort keys decide between equal scores
	scores  scoreHeap
	pending float64 // the score of the row returned last
}

type scoreHeap []float64

func (h scoreHeap) Len() int           { return len(h) }
func (h scoreHeap) Less(i, j int) bool { return h[i] < h[j] }
func (h scoreHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *scoreHeap) Push(x any)        { *h = append(*h, x.(float64)) }
func (h *scoreHeap) Pop() any          { panic("postings: scores are only replaced") }

// admits reports whether a row with a score can be among the best. NaN, for unknown, can.
func (b *best) admits(score float64) bool {
	return len(b.scores) < b.k || !(score < b.scores[0] || score == b.scores[0] && !b.ties)
}

func (b *best) accept() {
	switch {
	case math.IsNaN(b.pending):
	case len(b.scores) < b.k:
		heap.Push(&b.scores, b.pending)
	case b.pending > b.scores[0]:
		b.scores[0] = b.pending
		heap.Fix(&b.scores, 0)
	}
}

// rankedRowsMax is the largest limit for which a ranking is used.
var rankedRowsMax = threshold.Of[int64]("postings.rankedRowsMax", 1<<20, 2, 32)

// ranked returns the cursor of a ranking, or nil if postings cannot compute its scores.
func (r *Reader) ranked(rank *ir.Ranking) cursor {
	var values []types.Value
	for _, e := range append([]ir.Expr{rank.K, rank.Query}, rank.Args...) {
		v, ok := r.value(e)
		if !ok || v.IsNull() {
			return nil
		}
		values = append(values, v)
	}
	k := values[0].AsInt()
	if k < 1 || k > rankedRowsMax {
		return nil
	}
	b := &best{k: int(k), ties: rank.Ties}
	var c cursor
	if rank.Key.Kind == inverted.Sparse {
		c = r.sparseRanking(rank, b, values[1].AsSparse())
	} else {
		c = r.shortlisted(b, func(b *best) cursor { return r.textRanking(rank, b, values[1], values[2:]) })
	}
	if c != nil {
		r.best = b
	}
	return c
}

// textRanking ranks the matches of a tsquery.
type textRanking struct {
	r     *Reader
	best  *best
	terms []*termCursor // for each of the query's Terms
	score func(row []byte) float64

	candidates cursor
	either     *quorum   // the terms of which a candidate must have one; nil if some are required
	bounds     []float64 // for BM25, the most that each cursor of either adds to a score; ascending
	skipped    float64   // the sum of the bounds of the terms that were removed from either
	target     []byte
}

func (r *Reader) textRanking(rank *ir.Ranking, b *best, query types.Value, args []types.Value) cursor {
	q := tsearch.Prepare(query.AsTSQuery())
	indexable := tsearch.Indexable(q.Root)
	if indexable == nil || q.Prefixes || len(q.Terms) > termsMax/2 {
		return nil
	}
	t := &textRanking{r: r, best: b}
	var bm25 *tsearch.BM25
	if rank.Func.Name == "bm25" {
		var err error
		if bm25, err = tsearch.NewBM25(q, args[0]); err != nil {
			return nil
		}
		t.score = func(row []byte) float64 { return t.bm25(bm25, row) }
	} else if t.score = t.byPositions(rank, q, query, args); t.score == nil {
		return nil
	}
	var required []cursor
	var order []int
	for i, term := range q.Terms {
		if t.terms = append(t.terms, r.term(rank.Key, term.Word)); requires(indexable, term.Word) {
			required = append(required, t.terms[i])
		}
		order = append(order, i)
	}
	if required == nil {
		t.either = &quorum{least: 1}
		if bm25 != nil {
			slices.SortFunc(order, func(i, j int) int { return cmp.Compare(bm25.Bound(i), bm25.Bound(j)) })
		}
		for _, i := range order {
			if t.either.cursors = append(t.either.cursors, t.terms[i]); bm25 != nil {
				t.bounds = append(t.bounds, bm25.Bound(i))
			}
		}
		required = []cursor{t.either}
	}
	if rank.Rest != nil {
		required = append(required, r.condition(rank.Rest))
	}
	required = append(required, r.restriction())
	t.candidates = combine(len(required), required)
	return t
}

// requires reports whether every match of a query without negations has a word.
func requires(q *types.TSQuery, word string) bool {
	switch q.Op {
	case types.TSLexeme:
		return q.Word == word
	case types.TSOr:
		return requires(q.Left, word) && requires(q.Right, word)
	}
	return requires(q.Left, word) || requires(q.Right, word)
}

func (t *textRanking) seek(target []byte) []byte {
	// MaxScore: a row that has only terms whose bounds add up to less than the kth score cannot win.
	// Those terms stop proposing candidates, and are merely looked up for the candidates of others.
	const roundingError = 1 + 1e-9
	for len(t.bounds) > 0 && !t.best.admits((t.skipped+t.bounds[0])*roundingError) {
		t.skipped, t.bounds, t.either.cursors = t.skipped+t.bounds[0], t.bounds[1:], t.either.cursors[1:]
	}
	for {
		row := t.candidates.seek(target)
		if row == nil {
			return nil
		}
		if t.best.pending = t.score(row); t.best.admits(t.best.pending) {
			return row
		}
		t.target = append(append(t.target[:0], row...), 0)
		target = t.target
	}
}

func (t *textRanking) bm25(scorer *tsearch.BM25, row []byte) (score float64) {
	for i, c := range t.terms {
		if c.at(row) {
			length, positions := inverted.TextPayload(c.payload)
			score += scorer.Term(i, max(1, positions.Len()), length)
		}
	}
	return score
}

// byPositions returns a function that applies ts_rank or ts_rank_cd to a vector of just the query's
// lexemes. It returns nil for a normalization that needs the others.
func (t *textRanking) byPositions(rank *ir.Ranking, q *tsearch.Query, query types.Value, args []types.Value) func([]byte) float64 {
	at := slices.Index(rank.Func.Args, types.TSVectorOID)
	if len(args) > at && tsearch.UsesLength(int(args[at].AsInt())) {
		return nil
	}
	args = slices.Insert(slices.Clone(args), at, types.Null, query)
	var vector types.TSVectorBuilder
	compute := func(row []byte) float64 {
		for i, c := range t.terms {
			if c.at(row) {
				_, positions := inverted.TextPayload(c.payload)
				vector.Add(q.Terms[i].Word, positions)
			}
		}
		args[at] = vector.Finish()
		score, err := rank.Func.Eval(t.r.env.Builtin, args)
		if err != nil {
			return math.NaN() // the sort reports the error, if the row passes the filter
		}
		return score.AsFloat()
	}
	// Most candidates have one occurrence of one term. Their score depends only on its weight.
	known := make([][len(tsearch.DefaultWeights)]float64, len(q.Terms))
	return func(row []byte) float64 {
		var score *float64
		for i, c := range t.terms {
			if !c.at(row) {
				continue
			}
			_, positions := inverted.TextPayload(c.payload)
			if score != nil || positions.Len() != 1 {
				return compute(row)
			}
			score = &known[i][positions.At(0).Weight()]
		}
		if *score == 0 {
			*score = compute(row)
		}
		return *score
	}
}
