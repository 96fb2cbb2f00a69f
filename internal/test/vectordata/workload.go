package vectordata

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// Workload describes rows and queries that differ from the usual ones in the ways that applications' do.
type Workload struct {
	Seed    uint64
	Dims    int
	Copies  int     // of each vector
	Jitter  float32 // of the copies, relative to the spread of a topic; 0 makes them equal
	Lengths float64 // standard deviation of the logarithm of the rows' lengths
	Queries QueryKind
}

// QueryKind is how queries relate to the rows.
type QueryKind string

// The kinds of queries.
const (
	LikeRows QueryKind = "like the rows"
	Between  QueryKind = "between two rows"
	Anywhere QueryKind = "in any direction"
)

func (w Workload) String() string {
	return fmt.Sprintf("seed %d, %d dimensions, %d copies with jitter %v, lengths %v, queries %s", w.Seed, w.Dims, w.Copies, w.Jitter, w.Lengths, w.Queries)
}

// RandomWorkload returns the workload of a seed.
func RandomWorkload(seed uint64) Workload {
	r := rand.New(rand.NewPCG(seed, 7))
	return Workload{
		Seed: seed, Dims: []int{16, 32, 64}[r.IntN(3)], Copies: []int{1, 1, 12}[r.IntN(3)], Jitter: []float32{0, 0.01}[r.IntN(2)],
		Lengths: []float64{0, 0.7}[r.IntN(2)], Queries: []QueryKind{LikeRows, Between, Anywhere}[r.IntN(3)],
	}
}

// Generate returns rows of overlapping topics with a common offset, and queries.
func (w Workload) Generate(rows, queries int) Set {
	r := rand.New(rand.NewPCG(w.Seed, 8))
	around := func(centre []float32, sigma float32) []float32 {
		v := slices.Clone(centre)
		for i := range v {
			v[i] += sigma * float32(r.NormFloat64())
		}
		return v
	}
	zero := make([]float32, w.Dims)
	offset, topics := around(zero, 0.5), make([][]float32, 40)
	for i := range topics {
		topics[i] = around(offset, 1)
	}
	draw := func() []float32 {
		v, length := around(topics[r.IntN(len(topics))], 0.7), float32(math.Exp(w.Lengths*r.NormFloat64()))
		for i := range v {
			v[i] *= length
		}
		return v
	}
	s := Set{Name: w.String()}
	for len(s.Rows) < rows {
		for v, n := draw(), w.Copies; n > 0; n-- {
			s.Rows = append(s.Rows, around(v, w.Jitter))
		}
	}
	r.Shuffle(len(s.Rows), func(i, j int) { s.Rows[i], s.Rows[j] = s.Rows[j], s.Rows[i] })
	for range queries {
		q := draw()
		switch w.Queries {
		case Between:
			for i, x := range draw() {
				q[i] = (q[i] + x) / 2
			}
		case Anywhere:
			q = around(zero, 1)
		}
		s.Queries = append(s.Queries, q)
	}
	return s
}

// Passages returns sets of about so many vectors of length 1, as a late-interaction model gives for texts:
// half of the tokens are of the text's topic, the others of a vocabulary with a few frequent words.
func Passages(vocabulary [][]float32, n, tokens int, seed uint64) [][][]float32 {
	r, out := rand.New(rand.NewPCG(seed, 9)), make([][][]float32, n)
	for i := range out {
		topic := r.IntN(100)
		for range tokens/2 + r.IntN(tokens) + 1 {
			word := int(float64(len(vocabulary)) * r.Float64() * r.Float64() * r.Float64())
			if r.IntN(2) == 0 {
				word = (topic*97 + r.IntN(80)*131) % len(vocabulary)
			}
			v := slices.Clone(vocabulary[word])
			distance.Normalize(v)
			for j := range v {
				v[j] += 0.03 * float32(r.NormFloat64())
			}
			distance.Normalize(v)
			out[i] = append(out[i], v)
		}
	}
	return out
}
