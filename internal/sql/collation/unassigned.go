package collation

import (
	"encoding/binary"
	"strings"

	"github.com/heliosdb/helios/internal/base/unicode15"
)

// The library gives an unassigned code point the primary weight unassignedBase plus its number. It weighs
// ideographs and combining marks differently, and knows them from the toolchain. So that keys do not change with
// that, a code point that Unicode 15 lacks is weighed as standIn, and then gets its own weight back.
const (
	standIn        = 0x10fffe // never to be assigned
	unassignedBase = 0x50000
	longWeight     = 0x80 // in the first byte of a primary weight of three bytes, not two
)

// hideUnassigned replaces the code points that Unicode 15 lacks by standIn, and returns them in order.
func hideUnassigned(s string) (text string, hidden []rune) {
	text = strings.Map(func(r rune) rune {
		if unicode15.Assigned(r) || r == 0xfffe || r == 0xffff { // these two are in the library's table
			return r
		}
		hidden = append(hidden, r)
		return standIn
	}, s)
	return text, hidden
}

// restoreUnassigned overwrites the weights of standIn, among the primary weights with which levels begins.
func restoreUnassigned(levels []byte, hidden []rune) {
	for len(hidden) > 0 {
		if levels[0]&longWeight == 0 {
			levels = levels[2:]
			continue
		}
		if weight := (*[3]byte)(levels); *weight == unassignedWeight(standIn) {
			*weight = unassignedWeight(hidden[0])
			hidden = hidden[1:]
		}
		levels = levels[3:]
	}
}

func unassignedWeight(r rune) [3]byte {
	var weight [4]byte
	binary.BigEndian.PutUint32(weight[:], uint32(unassignedBase+r))
	weight[1] |= longWeight
	return [3]byte(weight[1:])
}
