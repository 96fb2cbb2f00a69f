package postings

import (
	"math"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// sparseRanking finds the exact nearest neighbours of a sparse vector. Its first pass visits the
// rows that share a dimension with the query. A second pass visits the others, by their markers,
// unless none of them can be near enough. Its score is the negated distance.
type sparseRanking struct {
	r     *Reader
	rank  *ir.Ranking
	best  *best
	query *types.Sparse
	norms inverted.SparseEntry

	dimensions []*termCursor
	marker     *termCursor // nil in the first pass
	candidates cursor
	target     []byte
}

// dimensionsMax bounds the iterators of a search.
var dimensionsMax = threshold.Of("postings.dimensionsMax", 1024, 2, 16)

func (r *Reader) sparseRanking(rank *ir.Ranking, b *best, query *types.Sparse) cursor {
	if len(query.Indexes) > dimensionsMax || int(query.Dims) != rank.Dims {
		return nil
	}
	s := &sparseRanking{r: r, rank: rank, best: b, query: query, norms: inverted.Norms(query)}
	b.ties = true // scores are estimates
	s.begin()
	return s
}

// begin starts a pass.
func (s *sparseRanking) begin() {
	s.dimensions, s.target = nil, s.target[:0]
	required := []cursor{nil, nil}
	if s.rank.Rest != nil {
		required[1] = s.r.condition(s.rank.Rest)
	}
	var cursors []cursor
	for _, index := range s.query.Indexes {
		c := s.r.term(s.rank.Key, inverted.DimensionTerm(int(index)))
		s.dimensions, cursors = append(s.dimensions, c), append(cursors, c)
	}
	if required[0] = combine(1, cursors); s.marker != nil {
		required[0] = s.marker
	}
	s.candidates = combine(2, required)
}

// seek returns the next candidate. It keeps its own position, because the second pass starts over.
func (s *sparseRanking) seek([]byte) []byte {
	for {
		row := s.candidates.seek(s.target)
		if row == nil {
			if s.marker != nil || !s.best.admits(-s.disjointDistance()) {
				return nil
			}
			s.marker = s.r.term(s.rank.Key, inverted.Marker)
			s.begin()
			continue
		}
		s.target = append(append(s.target[:0], row...), 0)
		distance, slack, shared := s.distance(row)
		if s.best.pending = -distance - slack; shared == (s.marker == nil) && s.best.admits(slack-distance) {
			return row
		}
	}
}

// tolerance bounds the relative difference between an estimate and the distance that the operator
// computes in float32.
const tolerance = 1e-3

// disjointDistance returns a lower bound for rows that share no dimension with the query.
func (s *sparseRanking) disjointDistance() float64 {
	return (1 - tolerance) * map[string]float64{"<#>": 0, "<=>": 1, "<->": s.norms.L2 * s.norms.L2, "<+>": s.norms.L1}[s.rank.Op]
}

// distance estimates a row's distance, squared for L2, to within slack.
func (s *sparseRanking) distance(row []byte) (distance, slack float64, shared bool) {
	var e inverted.SparseEntry
	var dot, magnitude, saved float64
	for i, c := range s.dimensions {
		if c.at(row) {
			e, shared = inverted.SparsePayload(c.payload), true
			x := float64(s.query.Values[i])
			dot, magnitude = dot+x*e.Element, magnitude+math.Abs(x*e.Element)
			saved += math.Abs(x) + math.Abs(e.Element) - math.Abs(x-e.Element)
		}
	}
	if !shared {
		e = inverted.SparsePayload(s.marker.payload)
	}
	const underflow = 1e-35
	switch squares := s.norms.L2*s.norms.L2 + e.L2*e.L2; {
	case math.IsNaN(e.L2), s.rank.Op == "<=>" && e.L2 == 0: // NULL and NaN sort last
		return math.Inf(1), 0, shared
	case squares > math.MaxFloat32/4 || s.rank.Op == "<=>" && min(e.L2, s.norms.L2) < 1e-15: // float32 fails
		return math.NaN(), 0, shared
	case s.rank.Op == "<#>":
		return -dot, tolerance*magnitude + underflow, shared
	case s.rank.Op == "<=>":
		return 1 - dot/(s.norms.L2*e.L2), tolerance, shared
	case s.rank.Op == "<->":
		return squares - 2*dot, tolerance*squares + underflow, shared
	}
	return s.norms.L1 + e.L1 - saved, tolerance * (s.norms.L1 + e.L1), shared
}
