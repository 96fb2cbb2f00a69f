//go:build !amd64

package distance

func dotRough(q []float32, rough []int8) float32 { return dotRoughPlain(q, rough) }
