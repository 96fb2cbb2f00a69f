package shard

import (
	"slices"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
)

// A transaction deletes the index entries of a row that it changes. A move does not: it writes an entry
// for each version that it copies, and a branch does the same when it takes over inherited rows. So an
// entry of a slot that has never moved stands for a current row, and all others have to be checked.

// firstEpoch is the epoch of a unit that has never moved.
const firstEpoch = 1

// entryReader makes the rows of an index-only scan out of index entries.
type entryReader struct {
	t     *table
	index *tablecodec.Index
	need  []bool
	moved []uint32 // ascending
}

// indexOnly reports whether the scan may answer from the entries of its index.
func (c *scan) indexOnly() bool {
	return c.n.IndexOnly() && c.s.t.Catalog().BranchOf(c.t.Rel) == nil
}

func newEntryReader(c *scan) *entryReader {
	return &entryReader{t: c.t, index: c.byIndex, need: c.t.ColumnsOf(nil, c.n.Attrs), moved: c.units.moved}
}

// trusts reports whether the entry that leads to a row key is current. A nil reader trusts none.
func (r *entryReader) trusts(key []byte) bool {
	if r == nil {
		return false
	}
	_, moved := slices.BinarySearch(r.moved, tablecodec.UnitOfRowKey(key))
	return !moved
}

// decode sets the scan's columns in a whole row.
func (r *entryReader) decode(row types.Row, entry []byte) error {
	return r.t.DecodeEntry(row, r.index, entry, r.need)
}
