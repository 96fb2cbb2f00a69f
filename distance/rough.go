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

// DotsAtMost writes for each of len(dst) rough vectors, which lie behind each other, a number that its
// inner product with q does not exceed but by rounding. All are finite, and their length is a multiple
// of 64.
func DotsAtMost(dst, q []float32, rough []int8, scales []float32) {
	if len(dst) == 0 {
		return
	}
	var room [256]int16
	steps := append(room[:0], make([]int16, len(q))...)
	scale := inSteps(steps, q, querySteps)
	sum := 0
	for _, x := range steps {
		sum += int(max(x, -x))
	}
	slack := float32(sum+(roughSteps+1)*len(q)) / 2 // each element of either is half a step off at most
	roughDots(dst, steps, rough[:len(dst)*len(q)])
	for i, s := range scales[:len(dst)] {
		dst[i] = (dst[i] + slack) * scale * s
	}
}

func roughDotsPlain(dst []float32, q []int16, rough []int8) {
	for i := range dst {
		sum := 0
		for j, x := range rough[i*len(q):][:len(q)] {
			sum += int(x) * int(q[j])
		}
		dst[i] = float32(sum)
	}
}
