package tsearch

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// document is what a query is evaluated against.
type document interface {
	has(operand *types.TSQuery) bool
	// positions returns the ascending positions of an operand; known is false if it occurs, but
	// the document does not record where.
	positions(operand *types.TSQuery) (list []int, known bool)
}

// Matches reports whether a tsvector satisfies the query.
func (q *Query) Matches(v types.TSVector) bool { return q.Root != nil && satisfies(vector(v), q.Root) }

func satisfies[D document](d D, q *types.TSQuery) bool {
	switch q.Op {
	case types.TSLexeme:
		return d.has(q)
	case types.TSNot:
		return !satisfies(d, q.Right)
	case types.TSAnd:
		return satisfies(d, q.Left) && satisfies(d, q.Right)
	case types.TSOr:
		return satisfies(d, q.Left) || satisfies(d, q.Right)
	}
	s := locate(d, q)
	return !s.unknown && !s.empty()
}

// spans is the set of places at which a part of a phrase matches.
type spans struct {
	ends     []int // the last position of each match
	width    int   // the distance from the first position of a match to its last
	inverted bool  // it matches everywhere except at ends
	unknown  bool  // positions are missing, so the phrase cannot match
}

func (s spans) empty() bool { return len(s.ends) == 0 && !s.inverted && !s.unknown }

func (s spans) complement() spans {
	s.inverted = !s.inverted
	return s
}

// locate evaluates a query within a phrase, where operators combine positions.
func locate[D document](d D, q *types.TSQuery) spans {
	switch q.Op {
	case types.TSLexeme:
		list, known := d.positions(q)
		return spans{ends: list, unknown: !known}
	case types.TSNot:
		return locate(d, q.Right).complement()
	}
	l := locate(d, q.Left)
	if l.empty() && q.Op != types.TSOr {
		return spans{}
	}
	r := locate(d, q.Right)
	switch {
	case r.empty() && (l.empty() || q.Op != types.TSOr):
		return spans{}
	case l.unknown || r.unknown:
		return spans{unknown: true}
	case q.Op == types.TSPhrase:
		return intersect(l, r, q.Distance+r.width, 0, q.Distance+l.width+r.width)
	case l.empty():
		l.width = 0
	case r.empty():
		r.width = 0
	}
	width := max(l.width, r.width) // the narrower operand is aligned at its beginning
	if q.Op == types.TSAnd {
		return intersect(l, r, width-l.width, width-r.width, width)
	}
	return intersect(l.complement(), r.complement(), width-l.width, width-r.width, width).complement()
}

// intersect returns the places that two sets share after each has been shifted.
func intersect(l, r spans, shiftL, shiftR, width int) spans {
	out := spans{width: width, inverted: l.inverted && r.inverted}
	for a, b := l.ends, r.ends; len(a) > 0 || len(b) > 0; {
		inL := len(b) == 0 || len(a) > 0 && a[0]+shiftL <= b[0]+shiftR
		inR := len(a) == 0 || len(b) > 0 && b[0]+shiftR <= a[0]+shiftL
		var end int
		if inL {
			end, a = a[0]+shiftL, a[1:]
		}
		if inR {
			end, b = b[0]+shiftR, b[1:]
		}
		if (inL != l.inverted && inR != r.inverted) != out.inverted {
			out.ends = append(out.ends, end)
		}
	}
	return out
}

// vector is a tsvector as a document.
type vector types.TSVector

func matchesWord(operand *types.TSQuery, lexeme string) bool {
	return lexeme == operand.Word || operand.Prefix && strings.HasPrefix(lexeme, operand.Word)
}

func matchesWeight(operand *types.TSQuery, p types.TSPosition) bool {
	return operand.Weights == 0 || operand.Weights>>p.Weight()&1 != 0
}

// each calls f with the number and positions of each lexeme that has an operand's word.
func (v vector) each(operand *types.TSQuery, f func(i int, positions types.TSPositions)) {
	tv := types.TSVector(v)
	for i := tv.Search(operand.Word); i < tv.Len(); i++ {
		lexeme, positions := tv.At(i)
		if !matchesWord(operand, lexeme) {
			return
		}
		if f(i, positions); !operand.Prefix {
			return
		}
	}
}

func (v vector) has(operand *types.TSQuery) (found bool) {
	v.each(operand, func(_ int, positions types.TSPositions) {
		found = found || positions == "" // a stripped lexeme has every weight
		for i := 0; i < positions.Len() && !found; i++ {
			found = matchesWeight(operand, positions.At(i))
		}
	})
	return found
}

func (v vector) positions(operand *types.TSQuery) (list []int, known bool) {
	known = true
	v.each(operand, func(_ int, positions types.TSPositions) {
		known = known && positions != ""
		for i := range positions.Len() {
			if p := positions.At(i); matchesWeight(operand, p) {
				list = append(list, p.Position())
			}
		}
	})
	slices.Sort(list)
	return slices.Compact(list), known
}

// hit is an occurrence of an operand.
type hit struct {
	operand  *types.TSQuery
	position int
}

// excerpt is a stretch of a document, given by its hits in the order of their positions.
type excerpt []hit

func (e excerpt) has(operand *types.TSQuery) bool {
	return slices.ContainsFunc(e, func(h hit) bool { return h.operand == operand })
}

func (e excerpt) positions(operand *types.TSQuery) (list []int, known bool) {
	for _, h := range e {
		if h.operand == operand {
			list = append(list, h.position)
		}
	}
	return slices.Compact(list), true
}
