package tsearch

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/heliosdb/helios/types"
)

// Weights are the factors of the weights D, C, B and A in a rank.
type Weights [4]float32

// DefaultWeights are PostgreSQL's.
var DefaultWeights = Weights{0.1, 0.2, 0.4, 1}

// The bits of a rank's normalization argument.
const (
	byLogLength = 1 << iota
	byLength
	byCoverDistance
	byLexemes
	byLogLexemes
	byRankPlusOne
)

// UsesLength reports whether a normalization depends on lexemes that are not in the query.
func UsesLength(normalization int) bool {
	return normalization&(byLogLength|byLength|byLexemes|byLogLexemes) != 0
}

// Length returns the number of occurrences in a tsvector. A stripped lexeme counts once.
func Length(v types.TSVector) (n int) {
	for i := range v.Len() {
		_, positions := v.At(i)
		n += max(1, positions.Len())
	}
	return n
}

// Rank implements ts_rank. It rounds to float32 at the same steps as PostgreSQL, so that the
// results are equal to the last digit.
func (q *Query) Rank(ctx context.Context, v types.TSVector, w *Weights, normalization int) (float32, error) {
	if v.Len() == 0 || q.Root == nil {
		return 0, nil
	}
	var rank float32
	if op := q.Root.Op; (op == types.TSAnd || op == types.TSPhrase) && len(q.Terms) > 1 {
		if rank = q.rankByProximity(ctx, vector(v), w); ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
	} else {
		rank = q.rankByFrequency(vector(v), w)
	}
	if rank < 0 {
		rank = 1e-20
	}
	if normalization&byLogLength != 0 {
		rank = float32(float64(rank) / (math.Log(float64(Length(v)+1)) / math.Ln2))
	}
	if normalization&byLength != 0 {
		rank /= float32(Length(v))
	}
	if normalization&byLexemes != 0 {
		rank /= float32(v.Len())
	}
	if normalization&byLogLexemes != 0 {
		rank = float32(float64(rank) / (math.Log(float64(v.Len()+1)) / math.Ln2))
	}
	if normalization&byRankPlusOne != 0 {
		rank /= rank + 1
	}
	return rank, nil
}

// occurrence returns position number i. A stripped lexeme has one, the last possible, of weight D.
func occurrence(positions types.TSPositions, i int) types.TSPosition {
	if positions == "" {
		return types.NewTSPosition(types.MaxTSPosition, 0)
	}
	return positions.At(i)
}

// rankByFrequency sums the weights of each term's occurrences, the nth divided by n², with the
// heaviest counted in full.
func (q *Query) rankByFrequency(v vector, w *Weights) (rank float32) {
	const seriesLimit = 1.64493406685 // the sum of 1/n²
	for _, term := range q.Terms {
		v.each(term, func(_ int, positions types.TSPositions) {
			sum, heaviest, divisor := float32(0), float32(-1), float32(1)
			for i := range max(1, positions.Len()) {
				weight, square := w[occurrence(positions, i).Weight()], float32((i+1)*(i+1))
				if sum += weight / square; weight > heaviest {
					heaviest, divisor = weight, square
				}
			}
			rank = float32(float64(rank) + float64(heaviest+sum-heaviest/divisor)/seriesLimit)
		})
	}
	return rank / float32(len(q.Terms))
}

// proximity is the factor for two occurrences by their distance. The last one is for all larger distances.
var proximity = func() (table [102]float32) {
	for distance := range table {
		table[distance] = float32(1 / (1.005 + 0.05*math.Exp(float64(distance)/1.5-2)))
	}
	table[len(table)-1] = 1e-30
	return table
}()

// rankByProximity combines all pairs of occurrences of different terms like independent
// probabilities. It returns -1 if there is no pair, and stops early when ctx is done.
func (q *Query) rankByProximity(ctx context.Context, v vector, w *Weights) float32 {
	rank, found := float32(-1), make([]types.TSPositions, 0, 8)
	for _, term := range q.Terms {
		earlier := len(found)
		v.each(term, func(_ int, positions types.TSPositions) {
			if earlier > 16 && ctx.Err() != nil {
				return
			}
			found = append(found[:earlier], positions) // later terms pair with the last lexeme of a prefix
			for _, other := range found[:earlier] {
				rank = addPairs(rank, positions, other, w)
			}
		})
	}
	return rank
}

func addPairs(rank float32, a, b types.TSPositions, w *Weights) float32 {
	for i := range max(1, a.Len()) {
		for j := range max(1, b.Len()) {
			x, y := occurrence(a, i), occurrence(b, j)
			distance := max(x.Position()-y.Position(), y.Position()-x.Position())
			if distance == 0 && a != "" && b != "" {
				continue
			}
			distance = min(cmp.Or(distance, math.MaxInt), len(proximity)-1)
			pair := float32(math.Sqrt(float64(float32(w[x.Weight()]*w[y.Weight()]) * proximity[distance])))
			if rank < 0 {
				rank = pair
			} else {
				rank = float32(1 - float64((1-float64(rank))*(1-float64(pair))))
			}
		}
	}
	return rank
}

// covers finds the minimal stretches of a document that satisfy a query.
type covers struct {
	root   *types.TSQuery
	hits   excerpt
	words  []types.TSPosition // the occurrences that match an operand
	starts []int              // where the hits of each word begin, then len(hits)
}

// hitsMax bounds the pairs of an operand and an occurrence that it matches, and so the memory of a rank.
const hitsMax = 1 << 24

// match is a lexeme of the document that an operand matches.
type match struct {
	lexeme    int
	positions types.TSPositions
	operand   *types.TSQuery
}

// findMatches appends the matches of a query in the order of their lexemes, and counts their positions.
func findMatches(matches []match, q *Query, v vector) (_ []match, hits int, err error) {
	for _, operand := range q.operands {
		v.each(operand, func(lexeme int, positions types.TSPositions) {
			if positions.Len() > 0 {
				matches, hits = append(matches, match{lexeme, positions, operand}), hits+positions.Len()
			}
		})
		if hits > hitsMax || len(matches) > hitsMax/16 {
			return nil, 0, types.Errorf("54000", "the query has too many matches in the document to rank them")
		}
	}
	slices.SortFunc(matches, func(a, b match) int { return cmp.Compare(a.lexeme, b.lexeme) })
	return matches, hits, nil
}

// newCovers sorts each occurrence once, however many operands match it.
func newCovers(q *Query, v vector) (*covers, error) {
	matches, hits, err := findMatches(make([]match, 0, 8), q, v)
	if err != nil {
		return nil, err
	}
	type word struct {
		at    types.TSPosition
		first int // among the matches of its lexeme
	}
	words := make([]word, 0, 16) // on the stack
	for first, m := range matches {
		for i := 0; i < m.positions.Len() && (first == 0 || matches[first-1].lexeme != m.lexeme); i++ {
			words = append(words, word{m.positions.At(i), first})
		}
	}
	slices.SortFunc(words, func(a, b word) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.first, b.first)) })
	c := &covers{root: q.Root, hits: make(excerpt, 0, hits)}
	c.words, c.starts = make([]types.TSPosition, 0, len(words)), make([]int, 0, len(words)+1)
	for _, w := range words {
		start := len(c.hits)
		for i := w.first; i < len(matches) && matches[i].lexeme == matches[w.first].lexeme; i++ {
			if matchesWeight(matches[i].operand, w.at) {
				c.hits = append(c.hits, hit{matches[i].operand, w.at.Position()})
			}
		}
		if len(c.hits) > start {
			c.words, c.starts = append(c.words, w.at), append(c.starts, start)
		}
	}
	c.starts = append(c.starts, len(c.hits))
	return c, nil
}

// watched is an excerpt that looks empty once ctx is done, which ends the evaluation of a large query.
type watched struct {
	excerpt
	ctx context.Context
}

func (w watched) has(operand *types.TSQuery) bool {
	return w.ctx.Err() == nil && w.excerpt.has(operand)
}

func (w watched) positions(operand *types.TSQuery) (list []int, known bool) {
	if w.ctx.Err() != nil {
		return nil, true
	}
	return w.excerpt.positions(operand)
}

// next returns the first cover that begins at word from or later; ok is false if there is none, or
// if ctx is done.
func (c *covers) next(ctx context.Context, from int) (first, last int, ok bool) {
	const unwatchedMax = 64
	ends := func(first, last int) bool { // the search: the words satisfy the query, or ctx is done
		hits := c.hits[c.starts[first]:c.starts[last+1]]
		if len(hits) <= unwatchedMax {
			return satisfies(hits, c.root)
		}
		return satisfies(watched{hits, ctx}, c.root) || ctx.Err() != nil
	}
	for last = from; last < len(c.words) && !ends(from, last); last++ {
	}
	if last == len(c.words) {
		return 0, 0, false
	}
	for first = last; !ends(first, last); first-- {
	}
	return first, last, ctx.Err() == nil
}

// RankCoverDensity implements ts_rank_cd: each cover counts by its weights, divided by the number of
// other words in it.
func (q *Query) RankCoverDensity(ctx context.Context, v types.TSVector, w *Weights, normalization int) (float32, error) {
	c, err := newCovers(q, vector(v))
	if err != nil || len(c.words) == 0 {
		return 0, err
	}
	var rank, count, closeness, previous float64
	for first, last, ok := c.next(ctx, 0); ok; first, last, ok = c.next(ctx, first+1) {
		inverse := 0.0
		for _, p := range c.words[first : last+1] {
			inverse += 1 / float64(w[p.Weight()])
		}
		from, to := c.words[first].Position(), c.words[last].Position()
		noise := to - from - (last - first)
		if noise < 0 { // several words share a position
			noise = (last - first) / 2
		}
		rank += float64(last-first+1) / inverse / float64(1+noise)
		center := float64(from+to) / 2
		if count > 0 && center > previous {
			closeness += 1 / (center - previous)
		}
		count, previous = count+1, center
	}
	if normalization&byLogLength != 0 {
		rank /= math.Log(float64(Length(v) + 1))
	}
	if normalization&byLength != 0 {
		rank /= float64(Length(v))
	}
	if normalization&byCoverDistance != 0 && closeness > 0 {
		rank /= count / closeness
	}
	if normalization&byLexemes != 0 {
		rank /= float64(v.Len())
	}
	if normalization&byLogLexemes != 0 {
		rank /= math.Log(float64(v.Len()+1)) / math.Ln2
	}
	if normalization&byRankPlusOne != 0 {
		rank /= rank + 1
	}
	return float32(rank), context.Cause(ctx)
}
