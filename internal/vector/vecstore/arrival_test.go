package vecstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"reflect"
	"testing"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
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
	}, newShipment(0))
	if want := []vecindex.Op{{Key: vecindex.ListKey(3), Value: []byte{'n', 3}}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	if want := 2*adoptRowsMin - 1 + 500 + 2; sent != want {
		t.Errorf("the source sent %d versions, want %d", sent, want)
	}
}

// TestShipment finds the newest version of each entry and no other, and keeps to its size.
func TestShipment(t *testing.T) {
	key := func(cell, row byte) []byte { return []byte{0, 0, 0, cell, row} }
	s := newShipment(5 * (5 + 1 + shippedEntryBytes))
	for row := range byte(3) {
		for cell := range byte(2) {
			s.add(key(cell, 2*row), 9, []byte{10*cell + row})
			s.add(key(cell, 2*row), 8, []byte{99})
		}
	}
	for _, c := range []struct {
		key  []byte
		at   hlc.Timestamp
		want []byte
	}{
		{key(0, 0), 9, []byte{0}},
		{key(0, 4), 9, []byte{2}},
		{key(1, 2), 9, []byte{11}},
		{key(1, 2), 8, nil},
		{key(1, 2), 10, nil},
		{key(1, 1), 9, nil},
		{key(2, 0), 9, nil},
		{key(1, 4), 9, nil}, // the sixth
	} {
		if got := s.find(c.key, c.at); !bytes.Equal(got, c.want) {
			t.Errorf("%v at %d: got %v, want %v", c.key, c.at, got, c.want)
		}
	}
}
