// Package vectordata has vectors of several kinds for tests and benchmarks: what is good for one
// may be bad for another.
package vectordata

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// Set is rows to search among, and queries that are like them.
type Set struct {
	Name          string
	Rows, Queries [][]float32
}

// Sets are the made-up ones with so many rows and, when HELIOS_DATA names the folder of test
// data, as many real word vectors or all there are.
func Sets(tb testing.TB, rows, queries int) []Set {
	out := []Set{Clustered(rows, queries), Images(rows, queries)}
	if dir := os.Getenv("HELIOS_DATA"); dir != "" {
		glove := filepath.Join(dir, "glove100")
		out = append(out, Set{
			"glove100", Read(tb, filepath.Join(glove, "base.fvecs"), rows), Read(tb, filepath.Join(glove, "query.fvecs"), queries),
		})
	}
	return out
}

// Read is ReadFile for a test, which fails if it does.
func Read(tb testing.TB, path string, limit int) [][]float32 {
	tb.Helper()
	vectors, err := ReadFile(path, limit)
	if err != nil {
		tb.Fatal(err)
	}
	return vectors
}

// ReadFile reads up to limit rows of a .fvecs file: each a little-endian int32 length and as many
// float32.
func ReadFile(path string, limit int) (vectors [][]float32, err error) {
	raw, err := os.ReadFile(path)
	for len(raw) >= 4 && len(vectors) < limit {
		dims := int(binary.LittleEndian.Uint32(raw))
		if len(raw) < 4+4*dims {
			return nil, fmt.Errorf("%s is cut short", path)
		}
		v := make([]float32, dims)
		for i := range v {
			v[i] = math.Float32frombits(binary.LittleEndian.Uint32(raw[4+4*i:]))
		}
		vectors, raw = append(vectors, v), raw[4+4*dims:]
	}
	return vectors, err
}

// Clustered makes 768 dimensions as a text encoder gives them: topics within topics, of
// length 1, with a few strong directions.
func Clustered(rows, queries int) Set {
	const dims = 768
	random := rand.New(rand.NewPCG(1, 768))
	strength := make([]float32, dims)
	for i := range strength {
		strength[i] = float32(math.Pow(float64(i+1), -0.4))
	}
	around := func(centre []float32, spread float32) []float32 {
		v := make([]float32, dims)
		for i := range v {
			v[i] = centre[i] + spread*strength[i]*float32(random.NormFloat64())
		}
		return v
	}
	var topics [][]float32
	for range 50 {
		broad := around(make([]float32, dims), 1)
		for range 20 {
			topics = append(topics, around(broad, 0.6))
		}
	}
	draw := func(n int) [][]float32 {
		out := make([][]float32, n)
		for i := range out {
			out[i] = around(topics[random.IntN(len(topics))], 0.5)
			distance.Normalize(out[i])
		}
		return out
	}
	return Set{"clustered768", draw(rows), draw(queries)}
}

// Images makes pictures of 16 by 16 points: strokes, a little moved and turned.
func Images(rows, queries int) Set {
	const side = 16
	random := rand.New(rand.NewPCG(2, 256))
	type stroke struct{ x, y, dx, dy float64 }
	var signs [][]stroke
	for range 40 {
		var s []stroke
		for range 4 {
			s = append(s, stroke{random.Float64(), random.Float64(), random.Float64() - 0.5, random.Float64() - 0.5})
		}
		signs = append(signs, s)
	}
	draw := func(n int) [][]float32 {
		out := make([][]float32, n)
		for i := range out {
			v := make([]float32, side*side)
			mx, my, turn := 0.08*random.NormFloat64(), 0.08*random.NormFloat64(), 0.15*random.NormFloat64()
			for _, s := range signs[random.IntN(len(signs))] {
				for t := 0.0; t <= 1; t += 0.08 {
					x, y := s.x+t*s.dx-0.5, s.y+t*s.dy-0.5
					x, y = x*math.Cos(turn)-y*math.Sin(turn)+mx+0.5, x*math.Sin(turn)+y*math.Cos(turn)+my+0.5
					px, py := int(x*side), int(y*side)
					if px >= 0 && px < side && py >= 0 && py < side {
						v[py*side+px] += 60 + float32(random.Float64()*10)
					}
				}
			}
			out[i] = v
		}
		return out
	}
	return Set{"images256", draw(rows), draw(queries)}
}

// Shifted gives a vector that lies elsewhere: turned upside down, and fainter.
func Shifted(v []float32) []float32 {
	v = slices.Clone(v)
	slices.Reverse(v)
	for i := range v {
		v[i] /= 2
	}
	return v
}

// Topics returns vectors around random centres; vector i belongs to centre i % centres.
func Topics(n, dims, centres int, noise float32) [][]float32 {
	rng := rand.New(rand.NewPCG(1, 1))
	out := make([][]float32, centres+n)
	for i := range out {
		out[i] = make([]float32, dims)
		for j := range out[i] {
			if out[i][j] = 2*rng.Float32() - 1; i >= centres {
				out[i][j] = out[i%centres][j] + noise*out[i][j]
			}
		}
	}
	return out[centres:]
}
