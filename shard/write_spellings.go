package shard

import (
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/types"
)

// storable returns a row in a form that every process of the cluster can read.
func (e *Engine) storable(t *table, row types.Row) types.Row {
	if t.StoresSpellings() && e.o.protocol() < protocol.Spellings {
		return t.WithoutSpellings(row)
	}
	return row
}
