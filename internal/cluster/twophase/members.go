package twophase

import (
	"slices"
	"strconv"
	"strings"
)

// Members lists the shards of a staged commit in ascending order, followed by zeros. It is an array
// so that a GID is comparable, and its length bounds the shards that a reader may have to ask.
type Members [8]ShardID

// MembersOf returns the members of a transaction that has written these shards. ok is false if they
// are too few or too many for a staged commit.
func MembersOf(shards []ShardID) (m Members, ok bool) {
	if len(shards) < 2 || len(shards) > len(m) {
		return m, false
	}
	slices.Sort(m[:copy(m[:], shards)])
	return m, true
}

// List returns the members.
func (m Members) List() []ShardID {
	if end := slices.Index(m[:], 0); end >= 0 {
		return m[:end]
	}
	return m[:]
}

func (m Members) append(b []byte) []byte {
	for i, id := range m.List() {
		if i > 0 {
			b = append(b, '.')
		}
		b = strconv.AppendUint(b, uint64(id), 10)
	}
	return b
}

// parseMembers reads what append writes.
func parseMembers(text string) (m Members, ok bool) {
	n := 0
	for field := range strings.SplitSeq(text, ".") {
		id, err := strconv.ParseUint(field, 10, 16)
		if err != nil || id == 0 || n == len(m) || n > 0 && ShardID(id) <= m[n-1] {
			return Members{}, false
		}
		m[n] = ShardID(id)
		n++
	}
	return m, n >= 2
}
