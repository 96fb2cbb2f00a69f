package txn

import (
	"hash/maphash"
	"sync/atomic"
)

// keyFilter is a Bloom filter over the keys that a transaction has spilled. A load asks for each new key, and nearly
// none is there. A filter that began short of memory gains larger stages later. Its size is bounded, so beyond some
// million keys it saves less. Other goroutines may call mayHave during add, but not during grow.
type keyFilter struct {
	stages [][]atomic.Uint64 // ascending in size; new keys go to the last
	keys   int64             // in the last stage
}

var keyFilterSeed = maphash.MakeSeed()

// grow prepares for more keys. It adds a stage of a size if there is none, or if the last is loaded and much smaller.
func (f *keyFilter) grow(bytes int64) {
	const keysPerWord, factor = 4, 4
	words := max(1, bytes/8)
	if n := len(f.stages); n > 0 {
		if last := int64(len(f.stages[n-1])); f.keys < keysPerWord*last || words < factor*last {
			return
		}
	}
	f.stages, f.keys = append(f.stages, make([]atomic.Uint64, words)), 0
}

func (f *keyFilter) add(hash uint64) {
	word, bits := filterBits(hash, f.stages[len(f.stages)-1])
	word.Or(bits)
	f.keys++
}

func (f *keyFilter) mayHave(hash uint64) bool {
	for _, stage := range f.stages {
		if word, bits := filterBits(hash, stage); word.Load()&bits == bits {
			return true
		}
	}
	return false
}

func (f *keyFilter) bytes() (sum int64) {
	for _, stage := range f.stages {
		sum += 8 * int64(len(stage))
	}
	return sum
}

// filterBits returns the bits that stand for a hash in a stage.
func filterBits(hash uint64, stage []atomic.Uint64) (word *atomic.Uint64, bits uint64) {
	return &stage[hash>>32%uint64(len(stage))], 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63)
}
