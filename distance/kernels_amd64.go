package distance

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

// wide tells whether the machine has registers of sixteen floats.
var wide = accelerated && cpu.X86.HasAVX512F

// fused tells that it multiplies and adds integers in one step.
var fused = wide && cpu.X86.HasAVX512BW && cpu.X86.HasAVX512VNNI

// lanes is the number of float32 in a YMM register: what the kernels below take
// at once.
const lanes = 8

// squaredAVX2 is the sum of (a[i]-b[i])² over n floats, n a multiple of 8. vek
// has only the rooted distance, in float32, which loses half the digits.
//
//go:noescape
func squaredAVX2(a, b *float32, n int) float32

// dot4AVX2 writes the inner products of q with four rows, stride floats apart,
// over n floats, n a multiple of 8: the query is loaded once for four rows.
//
//go:noescape
func dot4AVX2(q, rows *float32, stride, n int, dst *[4]float32)

// dot8AVX512 does the same for some times eight rows, n a multiple of 16. It adds in the order of
// dot4AVX2, so that both give the same bits.
//
//go:noescape
func dot8AVX512(dst, q, rows *float32, stride, n, eights int)

// inStepsAVX2 is inStepsPlain for n floats, n a multiple of 8 and not 0. s.scale is the least at first.
//
//go:noescape
func inStepsAVX2(dst *int8, v *float32, n int, s *stepped)

// rough4AVX2 is roughSquaresPlain for some times four rough vectors of n bytes, n a multiple of 16.
//
//go:noescape
func rough4AVX2(dst *float32, q, rough *int8, n, fours int, scales, norms *float32, t *roughTerms)

// rough4VNNI gives the same bits, n a multiple of 64.
//
//go:noescape
func rough4VNNI(dst *float32, q, rough *int8, n, fours int, scales, norms *float32, t *roughTerms)

// withinAVX512 is withinPlain for some times sixteen floats.
//
//go:noescape
func withinAVX512(dst *int32, x *float32, sixteens int, limit float32) int

// hadamardAVX2 gives the same bits as hadamardPlain.
//
//go:noescape
func hadamardAVX2(x *float32, n int, scale float32)

//go:noescape
func prefetch(p unsafe.Pointer, bytes int)

func squared(a, b []float32) float32 {
	head := len(a) &^ (lanes - 1)
	if !accelerated || head == 0 {
		return squaredPlain(a, b)
	}
	sum := squaredAVX2(&a[0], &b[0], head)
	if head == len(a) {
		return sum
	}
	return sum + squaredPlain(a[head:], b[head:])
}

func dots(dst, q, rows []float32, stride int) {
	head := len(q) &^ (lanes - 1)
	if !accelerated || head == 0 {
		dotsPlain(dst, q, rows, stride)
		return
	}
	if done := len(dst) &^ 7; wide && done > 0 && len(q)%(2*lanes) == 0 {
		dot8AVX512(&dst[0], &q[0], &rows[0], stride, len(q), done/8)
		dst, rows = dst[done:], rows[min(done*stride, len(rows)):]
	}
	for len(dst) >= 4 {
		dot4AVX2(&q[0], &rows[0], stride, head, (*[4]float32)(dst))
		for i := 0; i < 4 && head < len(q); i++ {
			dst[i] += dotPlain(q[head:], rows[i*stride+head:i*stride+len(q)])
		}
		dst = dst[4:]
		rows = rows[min(4*stride, len(rows)):]
	}
	for i := range dst {
		dst[i] = dot(q, rows[i*stride:i*stride+len(q)])
	}
}

func inSteps(dst []int8, v []float32) stepped {
	if !accelerated || len(v) == 0 || len(v)%8 != 0 {
		return inStepsPlain(dst, v)
	}
	s := stepped{scale: leastStep}
	inStepsAVX2(&dst[0], &v[0], len(v), &s)
	return s
}

func roughSquares(dst []float32, q, rough []int8, scales, norms []float32, t *roughTerms) {
	if done := len(dst) &^ 3; accelerated && done > 0 {
		if fused {
			rough4VNNI(&dst[0], &q[0], &rough[0], len(q), done/4, &scales[0], &norms[0], t)
		} else {
			rough4AVX2(&dst[0], &q[0], &rough[0], len(q), done/4, &scales[0], &norms[0], t)
		}
		dst, rough, scales, norms = dst[done:], rough[done*len(q):], scales[done:], norms[done:]
	}
	roughSquaresPlain(dst, q, rough, scales, norms, t)
}

func within(dst []int32, x []float32, limit float32) (n int) {
	done := 0
	if wide && len(x) >= 16 {
		done = len(x) &^ 15
		n = withinAVX512(&dst[0], &x[0], done/16, limit)
	}
	return n + withinPlain(dst[n:], x, done, limit)
}

func hadamard(x []float32, scale float32) {
	if accelerated {
		hadamardAVX2(&x[0], len(x), scale)
	} else {
		hadamardPlain(x, scale)
	}
}
