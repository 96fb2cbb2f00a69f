package distance

// DotRough returns the inner product of q with the steps of a rough vector, which must be at least as long.
func DotRough(q []float32, rough []int8) float32 { return dotRough(q, rough[:len(q)]) }

func dotRoughPlain(q []float32, rough []int8) float32 {
	var sums [4]float32
	for i, x := range q {
		sums[i%4] += x * float32(rough[i])
	}
	return sums[0] + sums[1] + (sums[2] + sums[3])
}
