package types

import (
	"runtime"
	"strings"
	"testing"
	"unsafe"
)

// TestTSVectorGarbage bounds what parsing allocates, because the heap holds all of it if the collector is late.
func TestTSVectorGarbage(t *testing.T) {
	const words = 100_000
	text := strings.Repeat("a ", words)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, err := parseTSVector(text); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if got, limit := (after.TotalAlloc-before.TotalAlloc)/words, 2*uint64(unsafe.Sizeof(Lexeme{})); got > limit {
		t.Errorf("%d bytes for each word, want at most %d", got, limit)
	}
}
