package purge

import (
	"bytes"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
)

// Live is a frozen store without the markers, the prefixes that they retire, and events. Nodes remove those at
// different times, so a comparison of nodes must leave them out.
type Live struct {
	state   *storage.Frozen
	skipped [][]byte // prefixes, ascending
}

// LivePart reads the markers of a frozen store.
func LivePart(state *storage.Frozen) (Live, error) {
	markers, err := state.Keys(markersLo, markersHi)
	l := Live{state, [][]byte{markersLo, []byte(tablecodec.EventPrefix)}} // they sort before all rows and index entries
	for _, key := range markers {
		l.skipped = append(l.skipped, key[len(markerPrefix):])
	}
	return l, err
}

// Rows is storage.Frozen.Rows for the live keys. The limit applies to each run between two retired
// prefixes.
func (l Live) Rows(lo, hi []byte, limit uint64) (sum storage.Digest, next []byte, err error) {
	for _, prefix := range l.skipped {
		end := tablecodec.PrefixEnd(prefix)
		if len(hi) > 0 && bytes.Compare(prefix, hi) >= 0 {
			break
		}
		if bytes.Compare(end, lo) <= 0 {
			continue
		}
		if bytes.Compare(lo, prefix) < 0 {
			run, next, err := l.state.Rows(lo, prefix, limit)
			if sum = sum.Add(run); next != nil || err != nil {
				return sum, next, err
			}
		}
		if lo = end; len(hi) > 0 && bytes.Compare(lo, hi) >= 0 {
			return sum, nil, nil
		}
	}
	run, next, err := l.state.Rows(lo, hi, limit)
	return sum.Add(run), next, err
}
