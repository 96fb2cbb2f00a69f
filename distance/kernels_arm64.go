package distance

import "unsafe"

// Every arm64 processor has NEON, so these kernels need no detection.

// neonBlock is the number of elements that a kernel takes per iteration. Each n below is a positive
// multiple of it.
const neonBlock = 16

//go:noescape
func dotNEON(a, b *float32, n int) float32

//go:noescape
func squaredNEON(a, b *float32, n int) float32

//go:noescape
func manhattanNEON(a, b *float32, n int) float32

//go:noescape
func dotBytesNEON(a, b *int8, n int) int32

// The next three return the same bits as their plain versions.

//go:noescape
func differencesNEON(a, b *float32, n int) (lo, hi float32)

//go:noescape
func slicePlanesNEON(dst *uint64, a, b *float32, words int, lo, perStep float32)

//go:noescape
func boundsNEON(dst *float32, codes *uint64, factors *float32, query *uint64, words, groups int, w *weights)

//go:noescape
func prefetch(p unsafe.Pointer, bytes int)

func dot(a, b []float32) (sum float32) {
	head := len(a) &^ (neonBlock - 1)
	if head > 0 {
		sum = dotNEON(&a[0], &b[0], head)
	}
	return sum + dotPlain(a[head:], b[head:])
}

func squared(a, b []float32) (sum float32) {
	head := len(a) &^ (neonBlock - 1)
	if head > 0 {
		sum = squaredNEON(&a[0], &b[0], head)
	}
	return sum + squaredPlain(a[head:], b[head:])
}

func manhattan(a, b []float32) (sum float32) {
	head := len(a) &^ (neonBlock - 1)
	if head > 0 {
		sum = manhattanNEON(&a[0], &b[0], head)
	}
	return sum + manhattanPlain(a[head:], b[head:])
}

func dots(dst, q, rows []float32, stride int) {
	for i := range dst {
		dst[i] = dot(q, rows[i*stride:i*stride+len(q)])
	}
}

func roughSquares(dst []float32, q, rough []int8, scales, norms []float32, t *roughTerms) {
	for i := range dst {
		dst[i] = t.square(int(dotBytesNEON(&q[0], &rough[i*len(q)], len(q))), scales[i], norms[i])
	}
}

func differences(a, b []float32) (lo, hi float32) { return differencesNEON(&a[0], &b[0], len(a)) }

func slicePlanes(dst []uint64, a, b []float32, lo, perStep float32) {
	slicePlanesNEON(&dst[0], &a[0], &b[0], len(a)/64, lo, perStep)
}

func bounds(dst []float32, codes []uint64, factors []float32, query []uint64, w *weights) {
	boundsNEON(&dst[0], &codes[0], &factors[0], &query[0], len(query)/planes, (len(dst)+CodeGroup-1)/CodeGroup, w)
}

func inSteps(dst []int8, v []float32) stepped { return inStepsPlain(dst, v) }

func within(dst []int32, x []float32, limit float32) int { return withinPlain(dst, x, 0, limit) }

func hadamard(x []float32, scale float32) { hadamardPlain(x, scale) }
