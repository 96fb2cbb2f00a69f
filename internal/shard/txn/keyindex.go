package txn

import "hash/maphash"

// keyIndex finds the newest change of each key in a log. It is a hash table with linear probing that holds
// neither keys nor pointers: a load misses the processor's cache once for each key, the table grows
// without reading keys, and Go's collector does not scan it.
type keyIndex struct {
	slots []keySlot // a power of two of them, at most half in use; nil for no index
	keys  int
}

type keySlot struct {
	hash uint32 // never 0, except in a free slot
	at   int32  // in the log
}

var keyIndexSeed = maphash.MakeSeed()

func newKeyIndex(keys int) keyIndex {
	size := 16
	for size < 4*keys {
		size *= 2
	}
	return keyIndex{slots: make([]keySlot, size)}
}

// probe returns the place of a key's slot, or of the free one that it would get, and the key's hash.
func probe[K string | []byte](x *keyIndex, log *changes, key K, sum uint64) (place int, hash uint32) {
	hash = uint32(sum) | 1<<31
	mask := len(x.slots) - 1
	for place = int(hash) & mask; ; place = (place + 1) & mask {
		if s := x.slots[place]; s.hash == 0 || s.hash == hash && log.at(int(s.at)).key == string(key) {
			return place, hash
		}
	}
}

// find returns a key's newest change, or none.
func (x *keyIndex) find(log *changes, key []byte) int32 {
	place, _ := probe(x, log, key, maphash.Bytes(keyIndexSeed, key))
	if s := x.slots[place]; s.hash != 0 {
		return s.at
	}
	return none
}

// set makes a change the newest of its key, and returns the one that was, or none. It need not be in the log yet.
func (x *keyIndex) set(log *changes, key string, at int32) (before int32) {
	if 2*x.keys >= len(x.slots) {
		x.grow()
	}
	place, hash := probe(x, log, key, maphash.String(keyIndexSeed, key))
	s := &x.slots[place]
	if before = s.at; s.hash == 0 {
		before = none
		x.keys++
	}
	*s = keySlot{hash, at}
	return before
}

func (x *keyIndex) grow() {
	old := x.slots
	x.slots = make([]keySlot, 2*len(old))
	mask := len(x.slots) - 1
	for _, s := range old {
		if s.hash == 0 {
			continue
		}
		place := int(s.hash) & mask
		for x.slots[place].hash != 0 {
			place = (place + 1) & mask
		}
		x.slots[place] = s
	}
}

// remove takes out a key that the index has. Later slots of its cluster move up, unless that would put
// them before their first probe.
func (x *keyIndex) remove(log *changes, key string) {
	free, _ := probe(x, log, key, maphash.String(keyIndexSeed, key))
	mask := len(x.slots) - 1
	for next := (free + 1) & mask; x.slots[next].hash != 0; next = (next + 1) & mask {
		if s := x.slots[next]; (next-int(s.hash))&mask >= (next-free)&mask {
			x.slots[free], free = s, next
		}
	}
	x.slots[free] = keySlot{}
	x.keys--
}
