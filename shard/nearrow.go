package shard

import (
	"github.com/heliosdb/helios/internal/vecstore"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/vecindex"
)

// stored returns the row of a hit, valid until the next call, and caches it in the index. If the
// hit has its vector, the row may lack it.
func (n *near) stored(h vecindex.Hit) (txn.Row, bool, error) {
	if p := h.Payload(); p != nil && h.Vector != nil {
		return vecstore.PayloadRow(p), true, nil
	}
	row, ok, err := n.fetch(h.Key)
	if ok && err == nil {
		n.view.KeepPayload(h, func() []byte { return vecstore.Payload(n.t.Table, n.x, row) })
	}
	return row, ok, err
}
