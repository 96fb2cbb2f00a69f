package distance

import "golang.org/x/sys/cpu"

// counts tells whether the machine counts the ones of eight words at once.
var counts = cpu.X86.HasAVX512F && cpu.X86.HasAVX512DQ && cpu.X86.HasAVX512VPOPCNTDQ

//go:noescape
func differencesAVX512(a, b *float32, n int) (lo, hi float32)

//go:noescape
func slicePlanesAVX512(dst *uint64, a, b *float32, n int, lo, perStep float32)

//go:noescape
func boundsAVX512(dst *float32, codes *uint64, factors *float32, query *uint64, words, groups int, w *weights)

// The same with AVX2, where ones are counted by a table.

//go:noescape
func differencesAVX2(a, b *float32, n int) (lo, hi float32)

//go:noescape
func slicePlanesAVX2(dst *uint64, a, b *float32, n int, lo, perStep float32)

//go:noescape
func boundsAVX2(dst *float32, codes *uint64, factors *float32, query *uint64, words, groups int, w *weights)

func differences(a, b []float32) (lo, hi float32) {
	switch {
	case counts:
		return differencesAVX512(&a[0], &b[0], len(a))
	case accelerated:
		return differencesAVX2(&a[0], &b[0], len(a))
	}
	return differencesPlain(a, b)
}

func slicePlanes(dst []uint64, a, b []float32, lo, perStep float32) {
	switch {
	case counts:
		slicePlanesAVX512(&dst[0], &a[0], &b[0], len(a), lo, perStep)
	case accelerated:
		slicePlanesAVX2(&dst[0], &a[0], &b[0], len(a), lo, perStep)
	default:
		slicePlanesPlain(dst, a, b, lo, perStep)
	}
}

func bounds(dst []float32, codes []uint64, factors []float32, query []uint64, w *weights) {
	words, groups := len(query)/planes, (len(dst)+CodeGroup-1)/CodeGroup
	switch {
	case counts:
		boundsAVX512(&dst[0], &codes[0], &factors[0], &query[0], words, groups, w)
	case accelerated:
		boundsAVX2(&dst[0], &codes[0], &factors[0], &query[0], words, groups, w)
	default:
		boundsPlain(dst, codes, factors, query, w)
	}
}
