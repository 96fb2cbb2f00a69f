// Package unitgrid finds which pairs of a table and a unit hold data.
//
// A move concerns every table in each of its units, and with many tables nearly all of these pairs are empty. One
// skip scan finds the others, so a move costs what the tables hold, and not tables times units.
package unitgrid

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// Grid is all pairs of some tables, or vector indexes, and some units of one space. Both lists ascend strictly.
type Grid struct {
	Tag    byte // tablecodec.RowTag, or tablecodec.IndexTag for vector indexes
	Tables []catalog.StorageID
	Units  []uint32
}

// New returns a grid, and sorts the lists for it.
func New(tag byte, tables []catalog.StorageID, units []uint32) Grid {
	slices.Sort(tables)
	slices.Sort(units)
	return Grid{tag, slices.Compact(tables), slices.Compact(units)}
}

// Pair is the part of a table in one unit.
type Pair struct {
	Tag   byte
	Table catalog.StorageID
	Unit  uint32
}

// Range returns the bounds of the pair's keys.
func (p Pair) Range() [2][]byte {
	lo := p.appendPrefix(make([]byte, 0, tablecodec.UnitPrefixBytes))
	return [2][]byte{lo, tablecodec.PrefixEnd(lo)}
}

func (p Pair) appendPrefix(dst []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(append(dst, p.Tag), uint32(p.Table)), p.Unit)
}

// Ranges returns the range of each pair.
func Ranges(pairs []Pair) [][2][]byte {
	out := make([][2][]byte, len(pairs))
	for i, p := range pairs {
		out[i] = p.Range()
	}
	return out
}

// All returns every pair, in key order.
func (g Grid) All() []Pair {
	out := make([]Pair, 0, len(g.Tables)*len(g.Units))
	for _, table := range g.Tables {
		for _, unit := range g.Units {
			out = append(out, Pair{g.Tag, table, unit})
		}
	}
	return out
}

// Store is what Occupied needs of a storage.Store.
type Store interface {
	Skim(lo, hi []byte, next func(key []byte) []byte) error
	OverlayOf(key []byte) (storage.Overlay, bool)
}

// Occupied returns, in key order, the pairs that have versions or intents, and all pairs of the tables that inherit
// rows. It does not see staged batches.
func (g Grid) Occupied(store Store) (found []Pair, err error) {
	own := Grid{Tag: g.Tag, Units: g.Units}
	var key []byte
	for _, table := range g.Tables {
		key = Pair{g.Tag, table, 0}.appendPrefix(key[:0])
		if _, inherits := store.OverlayOf(key); inherits {
			found = append(found, Grid{g.Tag, []catalog.StorageID{table}, g.Units}.All()...)
		} else {
			own.Tables = append(own.Tables, table)
		}
	}
	first, ok := own.ceiling(0, 0)
	if !ok {
		return found, nil
	}
	inherited := len(found)
	err = store.Skim(first.appendPrefix(nil), []byte{g.Tag + 1}, func(met []byte) []byte {
		at := pairOf(met)
		next, ok := own.ceiling(at.Table, uint64(at.Unit))
		if ok && next == at && len(met) >= tablecodec.UnitPrefixBytes {
			found = append(found, at)
			next, ok = own.ceiling(at.Table, uint64(at.Unit)+1)
		}
		if !ok {
			return nil
		}
		key = next.appendPrefix(key[:0])
		return key
	})
	if inherited > 0 {
		slices.SortStableFunc(found, func(a, b Pair) int { return int(int64(a.Table) - int64(b.Table)) })
	}
	return found, err
}

// pairOf returns the pair of a key. The key of another kind of index may be too short for one, and is padded.
func pairOf(key []byte) Pair {
	var padded [tablecodec.UnitPrefixBytes]byte
	copy(padded[:], key)
	return Pair{padded[0], catalog.StorageID(binary.BigEndian.Uint32(padded[1:])), binary.BigEndian.Uint32(padded[tablecodec.IndexPrefixBytes:])}
}

// listedPairsMax is the size up to which a grid's changes are looked for in each pair. One scan over a larger grid also
// passes the other units' keys that are still in memory.
var listedPairsMax = threshold.Of("unitgrid.listedPairsMax", 2048, 1, 64)

// Changes returns the digest of the grid's versions that were committed in (since, at]. Writers wait for it at the end of
// a move, so its cost follows the changes and not the pairs.
func (g Grid) Changes(store *storage.Store, since, at hlc.Timestamp) (storage.Digest, error) {
	if len(g.Tables)*len(g.Units) <= listedPairsMax {
		return store.Changes(Ranges(g.All()), since, at)
	}
	lo, hi := Pair{g.Tag, g.Tables[0], g.Units[0]}.Range()[0], Pair{g.Tag, g.Tables[len(g.Tables)-1], g.Units[len(g.Units)-1]}.Range()[1]
	var prefix []byte
	return store.ChangesAmong(lo, hi, func(key []byte) []byte {
		met := pairOf(key)
		next, ok := g.ceiling(met.Table, uint64(met.Unit))
		if !ok {
			return nil
		} else if next == met && len(key) >= tablecodec.UnitPrefixBytes {
			return key
		}
		prefix = next.appendPrefix(prefix[:0])
		return prefix
	}, since, at)
}

// sharedSizeMax is the size on disk up to which neighbouring tables are measured together.
var sharedSizeMax = threshold.Of[uint64]("unitgrid.sharedSizeMax", 1<<20, 1<<10, 64<<10)

// Sizes adds the size on disk of each pair, which must be in key order, to that of its unit. size measures a key range, at
// a cost far above that of reading a small pair. The pairs of small neighbouring tables therefore get equal parts of their sum.
func Sizes(pairs []Pair, size func(lo, hi []byte) (uint64, error), byUnit map[uint32]uint64) error {
	if len(pairs) == 0 {
		return nil
	}
	first, last := pairs[0], pairs[len(pairs)-1]
	if len(pairs) == 1 || first.Table != last.Table {
		sum, err := size(first.Range()[0], last.Range()[1])
		if err != nil {
			return err
		}
		if count := uint64(len(pairs)); count == 1 || sum <= sharedSizeMax {
			for i, p := range pairs {
				byUnit[p.Unit] += (sum + uint64(i)) / count
			}
			return nil
		}
	}
	if err := Sizes(pairs[:len(pairs)/2], size, byUnit); err != nil {
		return err
	}
	return Sizes(pairs[len(pairs)/2:], size, byUnit)
}

// ceiling returns the first pair at or after a position.
func (g Grid) ceiling(table catalog.StorageID, unit uint64) (_ Pair, ok bool) {
	t, same := slices.BinarySearch(g.Tables, table)
	u := 0
	if same {
		u, _ = slices.BinarySearchFunc(g.Units, unit, func(n uint32, unit uint64) int { return int(int64(n) - int64(unit)) })
		if u == len(g.Units) {
			t, u = t+1, 0
		}
	}
	if t == len(g.Tables) || len(g.Units) == 0 {
		return Pair{}, false
	}
	return Pair{g.Tag, g.Tables[t], g.Units[u]}, true
}

// Split divides the units among at most n grids. It does not divide the tables, because one may have nearly all rows.
func (g Grid) Split(n int) (parts []Grid) {
	for units := range slices.Chunk(g.Units, max(1, (len(g.Units)+n-1)/n)) {
		parts = append(parts, Grid{g.Tag, g.Tables, units})
	}
	return parts
}

// Encode returns the wire form: the tag, the number of tables, the tables and the units, as big-endian 32-bit integers.
func (g Grid) Encode() []byte {
	out := binary.BigEndian.AppendUint32([]byte{g.Tag}, uint32(len(g.Tables)))
	for _, table := range g.Tables {
		out = binary.BigEndian.AppendUint32(out, uint32(table))
	}
	for _, unit := range g.Units {
		out = binary.BigEndian.AppendUint32(out, unit)
	}
	return out
}

var errMalformed = errors.New("malformed list of tables and units")

// Decode reads the output of Encode.
func Decode(b []byte) (Grid, error) {
	if len(b) < 5 || len(b)%4 != 1 {
		return Grid{}, errMalformed
	}
	var numbers []uint32
	for word := range slices.Chunk(b[1:], 4) {
		numbers = append(numbers, binary.BigEndian.Uint32(word))
	}
	count := int(numbers[0])
	if count >= len(numbers) {
		return Grid{}, errMalformed
	}
	tables := make([]catalog.StorageID, count)
	for i := range tables {
		tables[i] = catalog.StorageID(numbers[1+i])
	}
	return New(b[0], tables, numbers[1+count:]), nil
}
