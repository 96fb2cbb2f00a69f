package unitgrid

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// model is a store of sorted keys that counts its seeks.
type model struct {
	keys     [][]byte
	inherits catalog.StorageID
	seeks    int
}

func (m *model) Skim(lo, hi []byte, next func([]byte) []byte) error {
	for lo != nil {
		m.seeks++
		i, _ := slices.BinarySearchFunc(m.keys, lo, bytes.Compare)
		if i == len(m.keys) || bytes.Compare(m.keys[i], hi) >= 0 {
			break
		}
		lo = next(m.keys[i])
	}
	return nil
}

func (m *model) OverlayOf(key []byte) (storage.Overlay, bool) {
	return storage.Overlay{}, bytes.HasPrefix(key, tablecodec.TablePrefix(m.inherits))
}

func TestOccupied(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		table := rapid.SampledFrom([]catalog.StorageID{1, 2, 3, 4, 5, 1<<32 - 1})
		unit := rapid.SampledFrom([]uint32{0, 1, 2, 255, 256, 1<<32 - 1})
		m := &model{inherits: table.Draw(t, "branch")}
		stored := map[Pair]bool{}
		for range rapid.IntRange(0, 20).Draw(t, "rows") {
			p := Pair{tablecodec.RowTag, table.Draw(t, "table"), unit.Draw(t, "unit")}
			stored[p], m.keys = true, append(m.keys, append(p.appendPrefix(nil), rapid.Byte().Draw(t, "key")))
		}
		slices.SortFunc(m.keys, bytes.Compare)
		g := New(tablecodec.RowTag, rapid.SliceOf(table).Draw(t, "tables"), rapid.SliceOf(unit).Draw(t, "units"))
		want := slices.DeleteFunc(g.All(), func(p Pair) bool { return !stored[p] && p.Table != m.inherits })
		if got, err := g.Occupied(m); err != nil || !slices.Equal(got, want) {
			t.Fatalf("got %v, %v; want %v", got, err, want)
		}
		var units []uint32
		for _, part := range g.Split(3) {
			if read, err := Decode(part.Encode()); err != nil || !reflect.DeepEqual(read.All(), part.All()) {
				t.Fatalf("%v is decoded as %v, %v", part, read, err)
			}
			units = append(units, part.Units...)
		}
		if !slices.Equal(units, g.Units) {
			t.Fatalf("the parts of %v have the units %v", g, units)
		}
	})
}

// TestSeeksFollowTheData has a row in every tenth table, and 64 units.
func TestSeeksFollowTheData(t *testing.T) {
	for _, tables := range []int{500, 5000} {
		g, m := Grid{Tag: tablecodec.RowTag}, &model{}
		for i := range tables {
			if g.Tables = append(g.Tables, catalog.StorageID(i+1)); i%10 == 0 {
				m.keys = append(m.keys, append(Pair{g.Tag, g.Tables[i], uint32(i % 128)}.appendPrefix(nil), 1))
			}
		}
		for unit := range uint32(64) {
			g.Units = append(g.Units, unit)
		}
		if _, err := g.Occupied(m); err != nil || m.seeks > len(m.keys)+1 {
			t.Errorf("%d tables with %d rows take %d seeks, %v", tables, len(m.keys), m.seeks, err)
		}
	}
}

// TestSizesFollowTheData has one large pair among the small ones of a number of tables, and of ten times that.
func TestSizesFollowTheData(t *testing.T) {
	const small, large, units = 100, 1 << 30, 8
	for _, tables := range []int{500, 5000} {
		g := Grid{Tag: tablecodec.RowTag, Units: []uint32{0, 1, 2, 3, 4, 5, 6, 7}}
		for i := range tables {
			g.Tables = append(g.Tables, catalog.StorageID(i+1))
		}
		pairs, calls, got := g.All(), 0, map[uint32]uint64{}
		err := Sizes(pairs, func(lo, hi []byte) (sum uint64, _ error) {
			calls++
			for _, p := range pairs {
				if key := p.appendPrefix(nil); bytes.Compare(key, lo) >= 0 && bytes.Compare(key, hi) < 0 {
					if sum += small; p.Table == 77 && p.Unit == 3 {
						sum += large
					}
				}
			}
			return sum, nil
		}, got)
		for unit := range uint32(units) {
			want := uint64(small * tables)
			if unit == 3 {
				want += large
			}
			if err != nil || got[unit] != want || calls > 50 {
				t.Errorf("%d tables: unit %d has %d bytes after %d calls, want %d: %v", tables, unit, got[unit], calls, want, err)
			}
		}
	}
}

func TestDecodeRefusesDamage(t *testing.T) {
	for _, b := range [][]byte{nil, {'r', 0, 0}, {'r', 0, 0, 0, 1}, {'r', 0, 0, 0, 0, 1}} {
		if g, err := Decode(b); err == nil {
			t.Errorf("%v is decoded as %v", b, g)
		}
	}
}
