package vecstore

import (
	"bytes"
	"encoding/binary"
	"sort"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// shipment holds the index entries that the source of a move has sent ahead of their rows. It keeps the
// newest version of each key, up to a size; the target computes the others. It is read-only once filled.
type shipment struct {
	adoption *vecindex.Adoption
	cells    map[uint32]*shippedCell
	bytes    int64
	limit    int64
}

// shippedCell has the entries of one cell in key order. It holds no pointers, for the garbage collector's sake.
type shippedCell struct {
	data    []byte
	entries []shippedEntry
}

// shippedEntry is an entry whose key is data[key:value], and whose value is data[value:end].
type shippedEntry struct {
	time            hlc.Timestamp
	key, value, end uint32
}

// shippedEntryBytes is the size of a shippedEntry.
const shippedEntryBytes = 24

// shipmentBytesMax bounds a shipment, whatever the size of the cache.
var shipmentBytesMax = threshold.Of[int64]("vecstore.shipmentBytesMax", 256<<20, 4<<10, 64<<10)

func newShipment(limit int64) *shipment {
	return &shipment{cells: map[uint32]*shippedCell{}, limit: min(limit, shipmentBytesMax)}
}

// add takes an entry, whose key lacks the index's prefix. It ignores one that does not follow the cell's
// last key, such as an older version.
func (s *shipment) add(key []byte, at hlc.Timestamp, value []byte) {
	size := int64(len(key) + len(value) + shippedEntryBytes)
	if s.bytes+size > s.limit {
		return
	}
	cell := binary.BigEndian.Uint32(key)
	c := s.cells[cell]
	if c == nil {
		c = new(shippedCell)
		s.cells[cell] = c
	} else if bytes.Compare(key, c.key(len(c.entries)-1)) <= 0 {
		return
	}
	first := uint32(len(c.data))
	c.data = append(append(c.data, key...), value...)
	c.entries = append(c.entries, shippedEntry{at, first, first + uint32(len(key)), uint32(len(c.data))})
	s.bytes += size
}

func (c *shippedCell) key(i int) []byte { return c.data[c.entries[i].key:c.entries[i].value] }

// find returns the source's value of an entry's version, or nil.
func (s *shipment) find(key []byte, at hlc.Timestamp) []byte {
	c := s.cells[binary.BigEndian.Uint32(key)]
	if c == nil {
		return nil
	}
	i, ok := sort.Find(len(c.entries), func(i int) int { return bytes.Compare(key, c.key(i)) })
	if !ok || c.entries[i].time != at {
		return nil
	}
	return c.data[c.entries[i].value:c.entries[i].end]
}

// entry returns the value of a copied row's entry for the target, or nil if the row must be placed. s may be nil.
func (s *shipment) entry(key []byte, at hlc.Timestamp, vector []float32) []byte {
	if s == nil {
		return nil
	}
	if source := s.find(key, at); source != nil {
		return s.adoption.Entry(source, vector)
	}
	return nil
}
