package exec

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/heliosdb/helios/types"
)

// abbreviatedFrom is from how many rows on a sort uses abbreviated keys.
const abbreviatedFrom = 512

// abbreviated stands for a row in a sort. Rows whose leads differ are in the order of these.
type abbreviated struct {
	lead uint64
	at   int
}

// sortAbbreviated sorts many rows by 64 bits of their first key, and looks at the rows only to break ties.
// It returns false, and leaves the rows, if the key has no abbreviation.
func (s *sorter) sortAbbreviated(rows []keyed) bool {
	if len(rows) < abbreviatedFrom || s.empty() {
		return false
	}
	order, kind := make([]abbreviated, len(rows)), types.KindNull
	for i := range rows {
		v := rows[i].keys[0]
		if kind == types.KindNull {
			kind = v.Kind()
		}
		lead, ok := abbreviate(v, s.order[0].Desc, s.order[0].NullsFirst)
		if !ok || !v.IsNull() && v.Kind() != kind {
			return false
		}
		order[i] = abbreviated{lead, i}
	}
	slices.SortFunc(order, func(a, b abbreviated) int {
		if a.lead != b.lead {
			return cmp.Compare(a.lead, b.lead)
		}
		return s.stable(rows[a.at], rows[b.at])
	})
	for i := range order { // each cycle of the permutation, in place
		first, to := rows[i], i
		for order[to].at != i {
			from := order[to].at
			rows[to], order[to].at, to = rows[from], to, from
		}
		rows[to], order[to].at = first, to
	}
	return true
}

func abbreviate(v types.Value, desc, nullsFirst bool) (lead uint64, ok bool) {
	switch v.Kind() {
	case types.KindNull:
		if nullsFirst {
			return 0, true
		}
		return math.MaxUint64, true
	case types.KindInt, types.KindDate, types.KindTimestamp:
		lead = uint64(v.AsInt()) ^ 1<<63
	case types.KindText, types.KindBytes:
		var prefix [8]byte
		copy(prefix[:], v.AsBytes())
		lead = binary.BigEndian.Uint64(prefix[:])
	default:
		return 0, false
	}
	if desc {
		return ^lead, true
	}
	return lead, true
}
