package distance

// dotRoughAVX2 is dotRoughPlain for n elements, n a multiple of 32 and not 0.
//
//go:noescape
func dotRoughAVX2(q *float32, rough *int8, n int) float32

func dotRough(q []float32, rough []int8) float32 {
	head := len(q) &^ 31
	if !accelerated || head == 0 {
		return dotRoughPlain(q, rough)
	}
	return dotRoughAVX2(&q[0], &rough[0], head) + dotRoughPlain(q[head:], rough[head:])
}
