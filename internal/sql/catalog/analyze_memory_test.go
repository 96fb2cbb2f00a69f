package catalog

import (
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestSampleKeepsNoStoredRows adds rows whose values, also the short ones, point into one large stored row each.
func TestSampleKeepsNoStoredRows(t *testing.T) {
	const rows, rowBytes = 200, 100 << 10
	rel := &Relation{}
	for _, oid := range []types.OID{types.TextOID, types.TextOID, types.CITextOID, types.ByteaOID, types.ArrayOf(types.TextOID)} {
		rel.Columns = append(rel.Columns, Column{Type: types.T(oid)})
	}
	live := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	s, before := &Sample{}, live()
	for i := range rows {
		stored := strings.Repeat("é", rowBytes/2)
		title := types.Text(stored[:10])
		list := types.NewArray(types.TextOID, slices.Repeat([]types.Value{title}, 1000))
		s.Add(rel, types.Row{title, types.Text(stored), types.CIText(stored), types.Bytes(title.AsBytes()), list}, i)
	}
	if each := (live() - before) / rows; each > rowBytes/20 {
		t.Errorf("the sample keeps %d bytes for each row", each)
	}
	if _, err := DecodeSample(rel, s.Encode(rel)); err != nil || s.Widths[1] != rowBytes {
		t.Errorf("widths %v, error %v", s.Widths, err)
	}
}
