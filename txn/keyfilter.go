package txn

import "hash/maphash"

// keyFilter is a Bloom filter over the keys that a transaction has spilled. A load asks for each new
// key, and nearly none is there. Its size is fixed, so beyond some million keys it saves less.
type keyFilter [1 << 18]uint64

var keyFilterSeed = maphash.MakeSeed()

func (f *keyFilter) add(key string) {
	word, bits := f.place(maphash.String(keyFilterSeed, key))
	*word |= bits
}

func (f *keyFilter) mayHave(key []byte) bool {
	word, bits := f.place(maphash.Bytes(keyFilterSeed, key))
	return *word&bits == bits
}

func (f *keyFilter) place(hash uint64) (word *uint64, bits uint64) {
	i, bits := filterBits(hash, len(f))
	return &f[i], bits
}

// filterBits returns the bits that stand for a hash in a Bloom filter of so many words.
func filterBits(hash uint64, words int) (word int, bits uint64) {
	return int(hash >> 32 % uint64(words)), 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63)
}
