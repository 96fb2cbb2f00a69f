package txn

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// TestKeyIndex compares a buffer with a map while its index grows, and loses keys to rollbacks.
func TestKeyIndex(t *testing.T) {
	const keys = 3000
	r := rand.New(rand.NewPCG(1, 2))
	var b buffer
	var log []string
	for range 40 {
		for range r.IntN(500) {
			log = append(log, fmt.Sprint(r.IntN(keys)))
			b.set(log[len(log)-1], write{})
		}
		log = log[:len(log)-r.IntN(min(len(log), 300)+1)]
		b.rollback(len(log))
		newest := map[string]int32{}
		for i, key := range log {
			newest[key] = int32(i)
		}
		for i := range keys {
			want, ok := newest[fmt.Sprint(i)]
			if got := b.find(fmt.Append(nil, i)); ok && got != want || !ok && got != none {
				t.Fatalf("key %d is at %d, want %d, %v", i, got, want, ok)
			}
		}
		if b.len() != len(newest) {
			t.Fatalf("%d keys, want %d", b.len(), len(newest))
		}
	}
}
