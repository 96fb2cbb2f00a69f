package vecstore

import (
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// An index caches a row as a payload: its write time, then the stored row with NULL in place of the
// indexed column. Payloads exist only in memory.
const payloadHeader = 8

var payloadBytesMax = threshold.Of("vecstore.payloadBytesMax", 4<<10, 16, 256)

// Payload encodes a row for the cache of an index. It returns nil for one that is too large or damaged.
func Payload(t *tablecodec.Table, x *tablecodec.Index, row txn.Row) []byte {
	if len(row.Value) > payloadBytesMax+4*x.Shape.Dims {
		return nil
	}
	values := make(types.Row, len(t.Types))
	stored, err := types.DecodeRow(values, row.Value, t.Types, x.WithoutVector(slices.Repeat([]bool{true}, len(values))))
	if err != nil || stored > len(values) { // a newer catalog has more columns
		return nil
	}
	payload := types.AppendRow(binary.LittleEndian.AppendUint64(make([]byte, 0, 512), uint64(row.Written)), t.Types, values[:stored])
	if len(payload) > payloadBytesMax {
		return nil
	}
	return slices.Clone(payload) // without spare capacity, which the cache would not count
}

// PayloadRow returns the row that Payload has encoded.
func PayloadRow(payload []byte) txn.Row {
	return txn.Row{Value: payload[payloadHeader:], Written: hlc.Timestamp(binary.LittleEndian.Uint64(payload))}
}

// sameTypes reports whether two definitions of a table store their rows alike. A backfill reads the
// newest rows with the definition that it started with.
func sameTypes(a, b *catalog.Relation) bool {
	return slices.EqualFunc(a.Columns, b.Columns, func(x, y catalog.Column) bool { return x.Type == y.Type })
}
