package maxsim

import (
	"math"
	"math/bits"
)

// A sketch has 18 bytes for each vector of a document: the signs of 128 projections, and the length.
// It is part of an index key (docs/format/vectors.md), so every processor must compute the same one,
// and it has no zero byte, which a key would escape.
const (
	signBytes   = 16
	vectorBytes = signBytes + 2
)

// Sketcher makes and reads the sketches of vectors of one length. It is safe for concurrent use.
type Sketcher struct {
	dims  int
	signs [2][]float32 // of the rotation's rounds, as long as the padded vector
}

// NewSketcher returns the sketcher for vectors of a length.
func NewSketcher(dims int) *Sketcher {
	s, state := &Sketcher{dims: dims}, uint64(0x4d617853696d)
	for round := range s.signs {
		s.signs[round] = make([]float32, max(8*signBytes, 1<<bits.Len(uint(dims-1))))
		for i := range s.signs[round] { // splitmix64
			state += 0x9e3779b97f4a7c15
			z := (state ^ state>>30) * 0xbf58476d1ce4e5b9
			z = (z ^ z>>27) * 0x94d049bb133111eb
			s.signs[round][i] = 1 - 2*float32((z^z>>31)>>63)
		}
	}
	return s
}

// Dims is the length of its vectors.
func (s *Sketcher) Dims() int { return s.dims }

// rotate writes v, rotated and scaled by len(out), to out. It only adds and changes signs, in float64,
// which neither overflows nor rounds differently anywhere.
func (s *Sketcher) rotate(out []float64, v []float32) {
	clear(out[len(v):])
	for i, x := range v {
		out[i] = float64(x)
	}
	for _, signs := range s.signs {
		for i, sign := range signs {
			out[i] *= float64(sign)
		}
		for step := 1; step < len(out); step *= 2 {
			for from := 0; from < len(out); from += 2 * step {
				low, high := out[from:from+step], out[from+step:from+2*step]
				for i, x := range low {
					low[i], high[i] = x+high[i], x-high[i]
				}
			}
		}
	}
}

// Sketch returns the sketch of vectors that Fit.
func (s *Sketcher) Sketch(vectors [][]float32) []byte {
	out, rotated := make([]byte, 0, vectorBytes*len(vectors)), make([]float64, len(s.signs[0]))
	for _, v := range vectors {
		s.rotate(rotated, v)
		for at := range signBytes {
			signs := byte(0)
			for i, x := range rotated[8*at : 8*at+8] {
				if x > 0 {
					signs |= 1 << i
				}
			}
			out = append(out, max(signs, 1))
		}
		square := 0.0
		for _, x := range v {
			square += float64(float64(x) * float64(x))
		}
		length := (math.Float32bits(float32(min(math.Sqrt(square), 1e38))) + 1<<16) >> 17 // rounded to 14 bits
		out = append(out, 0x80|byte(length>>7), 0x80|byte(length))
	}
	return out
}

func lengthOf(high, low byte) float32 {
	return math.Float32frombits((uint32(high&0x7f)<<7 | uint32(low&0x7f)) << 17)
}

// An estimate looks up what each byte of signs contributes to the products with 16 of the query's
// vectors, and adds these as the bytes of two words. A contribution has 3 bits, so that a sum leaves
// the top bit of its byte free for comparisons.
const (
	lanes    = 16
	levelMax = 7
	tops     = 0x8080808080808080
)

type group struct {
	levels [signBytes][256][2]uint64
	units  [lanes]float32 // the product, with a vector of length 1, that one level stands for
}

// Estimator estimates the distances of a query from sketches.
type Estimator struct{ groups []group }

// Estimator prepares a query whose vectors Fit.
func (s *Sketcher) Estimator(query [][]float32) Estimator {
	e, rotated := Estimator{make([]group, (len(query)+lanes-1)/lanes)}, make([]float64, len(s.signs[0]))
	for n, v := range query {
		s.rotate(rotated, v)
		g, lane, square := &e.groups[n/lanes], n%lanes, 0.0
		for _, x := range rotated[:8*signBytes] {
			square += x * x
		}
		step := 4.4 * math.Sqrt(square/signBytes) / levelMax // the levels span ±2.2 standard deviations
		if step == 0 {
			continue
		}
		g.units[lane] = float32(step * math.Sqrt(math.Pi/2/float64(len(rotated))) / (8 * signBytes))
		for at := range signBytes {
			var sums [256]float32 // in levels, and offset for rounding
			sums[0] = levelMax/2.0 + 0.5
			for bit, x := range rotated[8*at : 8*at+8] {
				x := float32(x / step)
				for signs, sum := range sums[:1<<bit] {
					sums[signs], sums[signs+1<<bit] = sum-x, sum+x
				}
			}
			for signs, sum := range &sums {
				g.levels[at][signs][lane/8] |= uint64(min(max(int(sum), 0), levelMax)) << (lane % 8 * 8)
			}
		}
	}
	return e
}

// Distance estimates Query.Distance from a sketch of at least one vector.
func (e Estimator) Distance(sketch []byte) (sum float32) {
	for i := range e.groups {
		sum -= e.groups[i].similarity(sketch)
	}
	return sum
}

// similarity takes the maxima of runs of equally long vectors in whole words. Usually all have length 1.
func (g *group) similarity(sketch []byte) (sum float32) {
	var best [lanes]float32
	for first := true; len(sketch) >= vectorBytes; first = false {
		high, low := sketch[signBytes], sketch[signBytes+1]
		var most0, most1 uint64
		for ; len(sketch) >= vectorBytes && sketch[signBytes] == high && sketch[signBytes+1] == low; sketch = sketch[vectorBytes:] {
			var sum0, sum1 uint64
			for at, signs := 0, (*[signBytes]byte)(sketch); at < signBytes-3; at += 4 {
				a, b := &g.levels[at][signs[at]], &g.levels[at+1][signs[at+1]]
				c, d := &g.levels[at+2][signs[at+2]], &g.levels[at+3][signs[at+3]]
				sum0, sum1 = sum0+(a[0]+b[0])+(c[0]+d[0]), sum1+(a[1]+b[1])+(c[1]+d[1])
			}
			most0, most1 = maxBytes(most0, sum0), maxBytes(most1, sum1)
		}
		most, length := [2]uint64{most0, most1}, lengthOf(high, low)
		for lane := range best {
			if x := length * float32(int(byte(most[lane/8]>>(lane%8*8)))-signBytes*levelMax/2); first || x > best[lane] {
				best[lane] = x
			}
		}
	}
	for lane, x := range best {
		sum += x * g.units[lane]
	}
	return sum
}

// maxBytes returns the greater of each pair of bytes, which are below 128.
func maxBytes(a, b uint64) uint64 {
	greater := ((a | tops) - b) & tops >> 7 * 0xff
	return a&greater | b&^greater
}
