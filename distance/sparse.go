package distance

import "math"

// Sparse returns the distance of two sparse vectors, each given by the ascending indexes of
// its elements that are not zero and by their values. Sums run in float32 in the order of
// the indexes, as in pgvector; NaN when the metric is none.
func (m Metric) Sparse(aIndexes []int32, a []float32, bIndexes []int32, b []float32) float64 {
	sum := func(term func(x, y float32) float32) float32 { return sumSparse(aIndexes, a, bIndexes, b, term) }
	switch m {
	case L2:
		return math.Sqrt(float64(sum(squareTerm)))
	case InnerProduct:
		return -float64(sum(dotTerm))
	case Cosine:
		return cosine(sum(dotTerm), sumSparse(aIndexes, a, aIndexes, a, dotTerm), sumSparse(bIndexes, b, bIndexes, b, dotTerm))
	case L1:
		return float64(sum(absTerm))
	case L2Squared:
		return float64(sum(squareTerm))
	}
	return math.NaN()
}

func dotTerm(x, y float32) float32 { return float32(x * y) } // rounded: no fused add

func squareTerm(x, y float32) float32 { return float32((x - y) * (x - y)) }

func absTerm(x, y float32) float32 { return abs(x - y) }

// sumSparse adds up a term for each index at which a or b has an element.
func sumSparse(aIndexes []int32, a []float32, bIndexes []int32, b []float32, term func(x, y float32) float32) float32 {
	sum := float32(0)
	i, j := 0, 0
	for i < len(a) && j < len(b) {
		switch at, other := aIndexes[i], bIndexes[j]; {
		case at == other:
			sum += term(a[i], b[j])
			i, j = i+1, j+1
		case at < other:
			sum += term(a[i], 0)
			i++
		default:
			sum += term(0, b[j])
			j++
		}
	}
	for ; i < len(a); i++ {
		sum += term(a[i], 0)
	}
	for ; j < len(b); j++ {
		sum += term(0, b[j])
	}
	return sum
}
