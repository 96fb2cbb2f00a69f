package shard

import (
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vecindex"
)

// A search caches the rows that it reads as payloads of the vector index: the write time, then the
// stored row with NULL in place of the indexed column.
const (
	payloadHeader   = 8
	payloadBytesMax = 4 << 10
)

// stored returns the row of a hit, valid until the next call. If the hit has its vector, the row
// may lack it.
func (n *near) stored(h vecindex.Hit) (txn.Row, bool, error) {
	if p := h.Payload(); p != nil && h.Vector != nil {
		return txn.Row{Value: p[payloadHeader:], Written: hlc.Timestamp(binary.LittleEndian.Uint64(p))}, true, nil
	}
	row, ok, err := n.fetch(h.Key)
	if ok && err == nil && len(row.Value) <= payloadBytesMax+4*len(h.Vector) {
		n.view.KeepPayload(h, func() []byte { return n.payloadOf(row) })
	}
	return row, ok, err
}

// payloadOf encodes a row for the cache. It returns nil for one that is too large, or damaged.
func (n *near) payloadOf(row txn.Row) []byte {
	values := make(types.Row, len(n.t.Types))
	stored, err := types.DecodeRow(values, row.Value, n.t.Types, n.x.WithoutVector(slices.Repeat([]bool{true}, len(values))))
	if err != nil || stored > len(values) { // a newer catalog has more columns
		return nil
	}
	n.payload = types.AppendRow(binary.LittleEndian.AppendUint64(n.payload[:0], uint64(row.Written)), n.t.Types, values[:stored])
	if len(n.payload) > payloadBytesMax {
		return nil
	}
	return slices.Clone(n.payload)
}
