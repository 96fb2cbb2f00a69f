package distance

import "math"

// A rough vector has a byte for each dimension, and a scale. Many of them are read in a quarter of the
// time, and tell which few are worth a look.
const (
	roughSteps = 127
	querySteps = 4095 // of what they are compared with: eight sums of products do not overflow
)

// Roughen writes v in steps to dst, and gives the size of a step.
func Roughen(dst []int8, v []float32) (scale float32) { return inSteps(dst, v, roughSteps) }

func inSteps[T int8 | int16](dst []T, v []float32, steps float64) (scale float32) {
	most := uint32(0)
	for _, x := range v {
		most = max(most, math.Float32bits(x)&^(1<<31)) // they are ordered as the sizes are
	}
	size := max(float64(math.Float32frombits(most))/steps, 1e-37)
	dst, per := dst[:len(v)], 1/size
	for i, x := range v {
		dst[i] = T(int32(float64(x)*per+steps+0.5) - int32(steps))
	}
	return float32(size)
}

// SquaresAtLeast writes for each of len(dst) rough vectors, which lie behind each other, a squared
// distance that what it was made of has at least from q, and gives the least of them. Beside its scale
// each has that vector's squared length; where this is NaN so is the distance, which then does not
// count. All else is finite, and the length of q is a multiple of 64.
func SquaresAtLeast(dst, q []float32, rough []int8, scales, norms []float32) (least float32) {
	var room [256]int16
	steps := append(room[:0], make([]int16, len(q))...)
	scale := inSteps(steps, q, querySteps)
	sum := 0
	for _, x := range steps {
		sum += int(max(x, -x))
	}
	t := roughTerms{
		slack:   float32(sum+(roughSteps+1)*len(q)) / 2, // each element of either is half a step off at most
		product: 2 * scale, length: Dot(q, q), short: 1 - 1e-5, least: math.MaxFloat32,
	}
	roughSquares(dst, steps, rough[:len(dst)*len(q)], scales[:len(dst)], norms[:len(dst)], &t)
	return t.least
}

// roughTerms make a squared distance of an inner product in steps; the kernel reads them in this order.
type roughTerms struct {
	slack, product, length float32
	short                  float32 // for rounding
	least                  float32 // so far
}

func roughSquaresPlain(dst []float32, q []int16, rough []int8, scales, norms []float32, t *roughTerms) {
	for i := range dst {
		sum := 0
		for j, x := range rough[i*len(q):][:len(q)] {
			sum += int(x) * int(q[j])
		}
		dst[i] = (t.length+norms[i])*t.short - (float32(sum)+t.slack)*t.product*scales[i]
		if dst[i] < t.least {
			t.least = dst[i]
		}
	}
}
