package router

import (
	"context"
	"encoding/binary"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// A router moves a row by reading it with its write time, inserting it at its new place, and then
// giving the insert that time. Merges and conflict rules thus do not take the move for a write.

// writeTimeOf returns the expression for the write time of a row of the table t. It is NULL for the
// transaction's own writes.
func writeTimeOf(rel *catalog.Relation) string {
	if _, taken := rel.Column("helios_written"); taken {
		return "NULL::bigint"
	}
	return "t.helios_written"
}

// addWriteTimes adds requests to w that give rows, which the transaction has inserted, their original write
// times. It skips times of 0.
func addWriteTimes(w *writeBatch, rel *catalog.Relation, at []placed, written []hlc.Timestamp) {
	byShard := map[cluster.ShardID][]types.Value{}
	for i, t := range written {
		if t == 0 {
			continue
		}
		element := binary.BigEndian.AppendUint32(shardproto.AppendWriteTime(nil, t), at[i].unit.N)
		element = tablecodec.AppendPrimaryKey(element, rel, at[i].row)
		for _, id := range at[i].shards {
			byShard[id] = append(byShard[id], types.Bytes(element))
		}
	}
	for id, rows := range byShard {
		w.add(id, remote.Statement{SQL: shardproto.KeepWriteTimes, Params: []remote.Param{
			oidParam(rel.OID), param(rowListType, types.NewArray(types.ByteaOID, rows)),
		}}, nil, nil)
	}
}

// keepWriteTimes restores the original write times of rows that the statement has inserted again.
func (s *statement) keepWriteTimes(ctx context.Context, rel *catalog.Relation, rows []types.Row, written []hlc.Timestamp) error {
	at, err := s.place(rel, rows)
	if err != nil {
		return err
	}
	w := s.newBatch()
	addWriteTimes(w, rel, at, written)
	return w.run(ctx, false)
}
