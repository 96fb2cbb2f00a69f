package vecindex

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// FuzzEntry holds entries equal to the bit to those that the plainest code gives: they are a format.
func FuzzEntry(f *testing.F) {
	for i, dims := range []uint16{1, 2, 63, 64, 65, 100, 128, 192, 768, 1000, 1536} {
		f.Add(uint64(i), dims, i%3 == 0)
	}
	f.Fuzz(func(t *testing.T, seed uint64, dims uint16, even bool) {
		random := rand.New(rand.NewPCG(seed, 1))
		draw := func(n int) []float32 {
			v := make([]float32, n)
			for i := range v {
				if v[i] = float32(random.NormFloat64()); even { // many of them equal
					v[i] = float32(int(2 * v[i]))
				}
			}
			return v
		}
		c := newCoder(Shape{Metric: distance.L2, Dims: 1 + int(dims)%2000})
		vector, centre := draw(c.Dims), draw(c.size)
		rotated, want := make([]float32, c.size), make([]float32, c.size)
		c.rotate(rotated, vector)
		rotatePlain(c, want, vector)
		for i, x := range want {
			if math.Float32bits(x) != math.Float32bits(rotated[i]) {
				t.Fatalf("%d dimensions: number %d is %v, want %v", c.Dims, i, rotated[i], x)
			}
		}
		for _, from := range [][]float32{centre, rotated} {
			got, want := appendEntry(nil, 7, c.encode(rotated, from)), appendEntry(nil, 7, encodePlain(c, rotated, from))
			if !bytes.Equal(got, want) {
				t.Fatalf("%d dimensions: the entry is %x, want %x", c.Dims, got, want)
			}
		}
	})
}

func rotatePlain(c *coder, dst, v []float32) {
	copy(dst, v)
	scale := float32(1 / math.Sqrt(float64(c.block)))
	for r := range rounds {
		for i, s := range c.signs[r*c.size : (r+1)*c.size] {
			dst[i] *= s
		}
		hadamardPlain(dst[:c.block], scale)
		if c.block < c.size {
			hadamardPlain(dst[c.size-c.block:], scale)
		}
	}
}

func hadamardPlain(x []float32, scale float32) {
	for half := 1; half < len(x); half *= 2 {
		for i := range x {
			if i&half == 0 {
				x[i], x[i+half] = x[i]+x[i+half], x[i]-x[i+half]
			}
		}
	}
	for i := range x {
		x[i] *= scale
	}
}

func encodePlain(c *coder, v, centre []float32) code {
	out := code{bits: make([]uint64, c.size/64)}
	square, sum := 0.0, 0.0
	for i, x := range v {
		d := x - centre[i]
		if d > 0 {
			out.bits[i/64] |= 1 << (i % 64)
		}
		square += float64(d) * float64(d)
		sum += math.Abs(float64(d))
	}
	out.square = float32(square)
	if sum > 0 {
		out.scale = float32(square / sum)
	}
	return out
}

func TestUnrotate(t *testing.T) {
	for _, dims := range []int{3, 64, 100, 150, 768} {
		c, v := newCoder(Shape{Metric: distance.L2, Dims: dims}), make([]float32, dims)
		for i := range v {
			v[i] = float32(i%7 - 2)
		}
		rotated := make([]float32, c.size)
		c.rotate(rotated, v)
		if off := distance.L2.Distance(c.unrotate(rotated), v); !(off < 1e-5*distance.Norm(v)) {
			t.Errorf("%d dimensions come back %v away", dims, off)
		}
	}
}

// BenchmarkEntry places a row among 500 lists.
func BenchmarkEntry(b *testing.B) {
	for _, dims := range []int{100, 768} {
		b.Run(map[int]string{100: "dims=100", 768: "dims=768"}[dims], func(b *testing.B) {
			random := rand.New(rand.NewPCG(1, 1))
			x := New(Shape{Metric: distance.L2, Dims: dims}, NewRoom(1<<30), nil)
			var ops []Op
			rows := make([][]float32, 500)
			for i := range rows {
				rows[i] = make([]float32, dims)
				for j := range rows[i] {
					rows[i][j] = float32(random.NormFloat64())
				}
				rotated := make([]float32, x.c.size)
				x.c.rotate(rotated, rows[i])
				ops = append(ops, Op{Key: ListKey(FirstList + uint32(i)), Value: appendCentre(nil, rotated, true)})
			}
			write(b, x, ops, nil)
			v, n := x.View(), 0
			b.ReportAllocs()
			before := cpu()
			for b.Loop() {
				v.Entry(rows[n%len(rows)])
				n++
			}
			b.ReportMetric(float64((cpu()-before).Nanoseconds())/float64(n), "cpu-ns/op")
		})
	}
}
