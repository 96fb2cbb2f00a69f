package vecindex

import (
	"iter"
	"slices"
)

// KeySet is a set of rows' keys that is not empty. It either lists them, or is a span, which has every key between its
// bounds and so takes no memory for them. It is immutable.
type KeySet struct {
	First, Last string
	Listed      []string // ascending; nil in a span
	Count       int      // of the keys from which it was made
}

// KeysOf returns the set that lists some keys, which it sorts. There must be at least one.
func KeysOf(keys []string) KeySet {
	slices.Sort(keys)
	return SortedKeys(slices.Compact(keys))
}

// SortedKeys is KeysOf for ascending keys, which it does not modify.
func SortedKeys(keys []string) KeySet {
	return KeySet{First: keys[0], Last: keys[len(keys)-1], Listed: keys, Count: len(keys)}
}

// Span returns the least span that includes s.
func (s KeySet) Span() KeySet {
	s.Listed = nil
	return s
}

// IsSpan reports whether s has all keys between its bounds.
func (s KeySet) IsSpan() bool { return s.Listed == nil }

// Has reports whether s has a key.
func (s KeySet) Has(key string) bool {
	if key < s.First || key > s.Last {
		return false
	}
	_, found := slices.BinarySearch(s.Listed, key)
	return found || s.IsSpan()
}

// undecided includes the keys of the entries that a prepared transaction has written.
type undecided struct {
	gid  string
	keys KeySet
}

// Hold records that a prepared transaction may have undecided versions of some entries. Until Release, views list
// them, so that callers read those rows from the store.
func (x *Index) Hold(gid string, keys KeySet) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	c.v.undecided = append(slices.Clip(c.v.undecided), undecided{gid, keys})
	c.publish()
}

// Release forgets the keys that Hold has recorded for gid. Call it after the transaction's outcome is
// applied.
func (x *Index) Release(gid string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := x.change()
	c.v.undecided = slices.DeleteFunc(slices.Clone(c.v.undecided), func(u undecided) bool { return u.gid == gid })
	c.publish()
}

// IsUndecided reports whether a prepared transaction may have written a key. The caller must read such a row from the
// store.
func (v *View) IsUndecided(key string) bool {
	return slices.ContainsFunc(v.undecided, func(u undecided) bool { return u.keys.Has(key) })
}

// Prepared yields each prepared transaction with its undecided keys.
func (v *View) Prepared() iter.Seq2[string, KeySet] {
	return func(yield func(string, KeySet) bool) {
		for _, u := range v.undecided {
			if !yield(u.gid, u.keys) {
				return
			}
		}
	}
}
