//go:build !amd64 && !arm64

package distance

import "unsafe"

func prefetch(unsafe.Pointer, int) {}

func squared(a, b []float32) float32 { return squaredPlain(a, b) }

func dots(dst, q, rows []float32, stride int) { dotsPlain(dst, q, rows, stride) }

func inSteps(dst []int8, v []float32) stepped { return inStepsPlain(dst, v) }

func roughSquares(dst []float32, q, rough []int8, scales, norms []float32, t *roughTerms) {
	roughSquaresPlain(dst, q, rough, scales, norms, t)
}

func within(dst []int32, x []float32, limit float32) int { return withinPlain(dst, x, 0, limit) }

func hadamard(x []float32, scale float32) { hadamardPlain(x, scale) }
