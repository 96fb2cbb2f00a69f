//go:build !amd64 && !arm64

package distance

func differences(a, b []float32) (lo, hi float32) { return differencesPlain(a, b) }

func slicePlanes(dst []uint64, a, b []float32, lo, perStep float32) {
	slicePlanesPlain(dst, a, b, lo, perStep)
}

func bounds(dst []float32, codes []uint64, factors []float32, query []uint64, w *weights) {
	boundsPlain(dst, codes, factors, query, w)
}
