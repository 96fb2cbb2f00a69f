//go:build !amd64

package distance

import "unsafe"

func prefetch(unsafe.Pointer, int) {}

func squared(a, b []float32) float32 { return squaredPlain(a, b) }

func dots(dst, q, rows []float32, stride int) { dotsPlain(dst, q, rows, stride) }

func roughDots(dst []float32, q []int16, rough []int8) { roughDotsPlain(dst, q, rough) }

func hadamard(x []float32, scale float32) { hadamardPlain(x, scale) }
