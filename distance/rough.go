package distance

import "math"

// A rough vector has a byte for each dimension, and a scale. Many of them are read in a quarter of the
// time, and tell which few are worth a look.
const roughSteps = 127

// Roughen writes v in steps to dst, and gives the size of a step.
func Roughen(dst []int8, v []float32) (scale float32) { return inSteps(dst[:len(v)], v).scale }

// stepped is what became of a vector in steps; the kernel writes it in this order.
type stepped struct {
	scale      float32
	lost       float32 // sum of the squares of what was rounded off, in steps
	sum, sizes int32   // of the steps, with their signs and without
}

// leastStep keeps the number of steps in a unit finite.
const leastStep = 1e-37

func inStepsPlain(dst []int8, v []float32) (s stepped) {
	most := uint32(0)
	for _, x := range v {
		most = max(most, math.Float32bits(x)&^(1<<31)) // they are ordered as the sizes are
	}
	s.scale = max(math.Float32frombits(most)/roughSteps, leastStep)
	per := 1 / s.scale
	for i, x := range v {
		exact := float32(x * per)
		n := int32(math.RoundToEven(float64(exact)))
		off := exact - float32(n)
		dst[i], s.lost, s.sum, s.sizes = int8(n), s.lost+off*off, s.sum+n, s.sizes+max(n, -n)
	}
	return s
}

// SquaresAtLeast writes for each of len(dst) rough vectors, which lie behind each other, a squared
// distance that what it was made of has at least from q, and gives the least of them. Beside its scale
// each has that vector's squared length; where this is NaN so is the distance, which then does not
// count. All else is finite, and the length of q is a multiple of 64.
func SquaresAtLeast(dst, q []float32, rough []int8, scales, norms []float32) (least float32) {
	var room [1536]int8 // most vectors then need no allocation
	steps := append(room[:0], make([]int8, len(q))...)
	s, length := inSteps(steps, q), Dot(q, q)
	// What q has lost, e, changes the square by 2e·v at most, and that is within |e|/|q| of |q|² + |v|².
	// Where the length of q underflows, its longest element tells.
	share := math.Sqrt(float64(s.lost) / max(float64(length)/float64(s.scale)/float64(s.scale), roughSteps*roughSteps))
	share += float64(len(q)) * 0x1p-26 // the rounding of length, whose kernels keep four sums at least
	t := roughTerms{
		slack:   float32(s.sizes) * 0.5001, // each element of v is half a step off at most, and rounded
		product: 2 * s.scale, length: length, short: 1 - 1e-5 - float32(share), least: math.MaxFloat32, sum: s.sum,
	}
	roughSquares(dst, steps, rough[:len(dst)*len(q)], scales[:len(dst)], norms[:len(dst)], &t)
	return t.least
}

// roughTerms make a squared distance of an inner product in steps; the kernel reads them in this order.
type roughTerms struct {
	slack, product, length float32
	short                  float32 // for rounding, that of q among it
	least                  float32 // so far
	sum                    int32   // of the steps of q
}

func roughSquaresPlain(dst []float32, q, rough []int8, scales, norms []float32, t *roughTerms) {
	for i := range dst {
		sum := 0
		for j, x := range rough[i*len(q):][:len(q)] {
			sum += int(x) * int(q[j])
		}
		dst[i] = t.square(sum, scales[i], norms[i])
	}
}

// square returns the bound for an inner product in steps, and keeps the least one.
func (t *roughTerms) square(sum int, scale, norm float32) float32 {
	bound := (t.length+norm)*t.short - (float32(sum)+t.slack)*t.product*scale
	if bound < t.least {
		t.least = bound
	}
	return bound
}
