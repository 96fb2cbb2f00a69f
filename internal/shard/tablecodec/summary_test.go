package tablecodec

import (
	"testing"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
)

func TestLayoutFollowsColumnsUpToTheLastLargeVector(t *testing.T) {
	id, text := types.T(types.Int8OID), types.T(types.TextOID)
	large, small := types.Type{OID: types.VectorOID, Mod: 768}, types.Type{OID: types.VectorOID, Mod: 255}
	layout := func(columns ...types.Type) storage.Layout { return layoutOf(summarized(columns)) }
	const stored = 0x1d83d41ecf327c0 // in data directories
	if got := layout(id, large); got != stored || layout(id, large, text, small) != got {
		t.Errorf("the layout is %#x, or depends on later columns", got)
	}
	if layout(text, large) == stored || layout(id, small, large) == layout(id, large, large) || layout(id, small) != 0 {
		t.Error("tables whose summaries differ have the same layout")
	}
}
