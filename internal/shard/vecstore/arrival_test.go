package vecstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/vecindex"
)

// TestListsOfCells checks that a target asks only for the lists that many of the moving rows lie in,
// and takes the newest version of each.
func TestListsOfCells(t *testing.T) {
	x := &tablecodec.Index{Index: &catalog.Index{OID: 20000}}
	key := func(suffix []byte) []byte { return append(tablecodec.IndexPrefix(x.StorageID()), suffix...) }
	var source []storage.Version
	for _, c := range []struct{ cell, list, rows uint32 }{
		{16, 2, adoptRowsMin - 1}, {16, 3, adoptRowsMin / 2}, {17, 3, adoptRowsMin / 2}, {17, vecindex.Plain, 500}, {18, 4, 500},
	} {
		for row := range c.rows {
			suffix := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, c.cell), c.list<<16|row)
			source = append(source, storage.Version{Key: key(suffix), Value: []byte{byte(c.list)}})
		}
	}
	for list := range uint32(5) {
		source = append(source, storage.Version{Key: key(vecindex.ListKey(list)), Value: []byte{'n', byte(list)}},
			storage.Version{Key: key(vecindex.ListKey(list)), Value: []byte{'o', byte(list)}})
	}
	sent := 0
	got, _, err := listsOfCells(t.Context(), x, []uint32{16, 17}, func(_ context.Context, ranges [][2][]byte, each func(storage.Version)) error {
		for _, r := range ranges {
			for _, v := range source {
				if bytes.Compare(r[0], v.Key) <= 0 && bytes.Compare(v.Key, r[1]) < 0 {
					each(v)
					sent++
				}
			}
		}
		return nil
	})
	if want := [][]byte{{'n', 3}}; err != nil || !slices.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	if want := 2*adoptRowsMin - 1 + 500 + 2; sent != want {
		t.Errorf("the source sent %d versions, want %d", sent, want)
	}
}
