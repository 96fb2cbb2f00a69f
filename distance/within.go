package distance

import "slices"

// Within gives the places of those elements of x that are not above a limit, ascending; NaN is not. They
// are written over dst.
func Within(dst []int32, x []float32, limit float32) []int32 {
	dst = slices.Grow(dst[:0], len(x))[:len(x)]
	return dst[:within(dst, x, limit)]
}

// withinPlain goes through x from a place on, and tells how many it has written.
func withinPlain(dst []int32, x []float32, from int, limit float32) (n int) {
	for i := from; i < len(x); i++ { // without a branch, which would often go the wrong way
		dst[n] = int32(i)
		if !(x[i] > limit) {
			n++
		}
	}
	return n
}
