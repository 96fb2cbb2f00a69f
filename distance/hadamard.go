package distance

import "github.com/viterin/vek/vek32"

// Multiply multiplies each element of x by its like of by, which is as long; they are not empty.
func Multiply(x, by []float32) { vek32.Mul_Inplace(x, by) }

// Hadamard is the Walsh-Hadamard transform of x, scaled, with the same bits on all machines. The length
// of x is a power of two from 8 on.
func Hadamard(x []float32, scale float32) {
	if len(x) < 8 || len(x)&(len(x)-1) != 0 {
		panic("distance: a Hadamard transform of a length that has none")
	}
	hadamard(x, scale)
}

// hadamardPlain does several stages at once, on numbers that stay in registers.
func hadamardPlain(x []float32, scale float32) {
	for i := 0; i < len(x); i += 8 {
		eight(x[i : i+8])
	}
	half := 8
	for ; 2*half < len(x); half *= 4 {
		for i := 0; i < len(x); i += 4 * half {
			fours(x[i:i+4*half], half)
		}
	}
	if half < len(x) {
		a, b := x[:half], x[half:]
		b = b[:len(a)]
		for j, p := range a {
			q := b[j]
			a[j], b[j] = p+q, p-q
		}
	}
	for i := range x {
		x[i] *= scale
	}
}

// eight does the first three stages on eight numbers.
func eight(x []float32) {
	_ = x[7]
	a, b, c, d := x[0]+x[1], x[0]-x[1], x[2]+x[3], x[2]-x[3]
	e, f, g, h := x[4]+x[5], x[4]-x[5], x[6]+x[7], x[6]-x[7]
	a, b, c, d = a+c, b+d, a-c, b-d
	e, f, g, h = e+g, f+h, e-g, f-h
	x[0], x[1], x[2], x[3] = a+e, b+f, c+g, d+h
	x[4], x[5], x[6], x[7] = a-e, b-f, c-g, d-h
}

// fours does two stages, the first between numbers half apart.
func fours(x []float32, half int) {
	a, b, c, d := x[:half], x[half:2*half], x[2*half:3*half], x[3*half:]
	b, c, d = b[:len(a)], c[:len(a)], d[:len(a)]
	for j, p := range a {
		q, r, s := b[j], c[j], d[j]
		p, q, r, s = p+q, p-q, r+s, r-s
		a[j], b[j], c[j], d[j] = p+r, q+s, p-r, q-s
	}
}
