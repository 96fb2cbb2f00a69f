package router

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/types"
)

// relocate moves locked rows to the cells where they belong. They keep their write times, also in the
// table's shadow. A shard moves those that stay on it by itself; the others are deleted and inserted.
func relocate(ctx context.Context, s *statement, rel *catalog.Relation, changes []exec.Change, written []hlc.Timestamp) error {
	c, err := newChanging(ctx, s, rel, changes, nil)
	if err != nil {
		return err
	}
	w, inserted := s.newLocking(), slices.Clone(written)
	if s.r.o.reached(protocol.Serializable) {
		c.addRehomed(w, written)
	}
	if _, err := c.apply(ctx, w); err != nil {
		return err
	}
	for i := range inserted {
		if c.isRehomed(i) {
			inserted[i] = 0
		}
	}
	w = s.newWork()
	addWriteTimes(w, rel, c.fresh, inserted)
	if err := w.run(ctx, false); err != nil || rel.Placement.Shadow == 0 {
		return err
	}
	return s.writeShadow(ctx, rel, nil, placedRows(c.fresh), written...)
}

// addRehomed adds the moves of unchanged rows between the cells of one shard.
func (c *changing) addRehomed(w *work, written []hlc.Timestamp) {
	c.rehomed = make([]bool, len(c.changes))
	byShard := map[cluster.ShardID][]types.Value{}
	for i, old := range c.old {
		if id := old.shards[0]; c.moves[i] && id == c.fresh[i].shards[0] {
			move := shardproto.RowMove{Written: written[i], From: old.unit.N, To: c.fresh[i].unit.N, Key: tablecodec.AppendPrimaryKey(nil, c.t.rel, old.row)}
			byShard[id], c.rehomed[i], c.done[i] = append(byShard[id], types.Bytes(move.Append(nil))), true, true
		}
	}
	for id, moves := range byShard {
		w.add(id, remote.Statement{SQL: shardproto.RehomeRows, Params: []remote.Param{
			oidParam(c.t.rel.OID), param(rowListType, types.NewArray(types.ByteaOID, moves)),
		}}, nil, nil)
	}
}
