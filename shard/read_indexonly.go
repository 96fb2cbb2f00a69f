package shard

import (
	"slices"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
)

// A transaction deletes the index entries of a row that it changes. A move does not: it writes an entry for
// each version that it copies, and a branch does the same when it takes over inherited rows. So an entry in a
// slot that has never moved always matches a current row, and all others must be checked against their rows
// until their index has been vacuumed (move_vacuum.go).

// firstEpoch is the epoch of a unit that has never moved.
const firstEpoch = 1

// entryReader decodes the rows of an index-only scan from index entries.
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
	return &entryReader{t: c.t, index: c.byIndex, need: c.t.ColumnsOf(nil, c.n.Attrs), moved: c.untrustedUnits(c.byIndex)}
}

// untrustedUnits returns the units in which the scan may meet stale entries of an index, ascending.
func (c *scan) untrustedUnits(x *tablecodec.Index) []uint32 {
	if len(c.units.moved) == 0 || c.units.vacuums.clean(c.t.Rel.OID, x.Index, c.s.r.at) {
		return nil
	}
	return c.units.moved
}

// trusts reports whether the index entry for a row key can be used without checking the row, because its unit
// has no stale entries. A nil reader trusts no entry.
func (r *entryReader) trusts(key []byte) bool {
	if r == nil {
		return false
	}
	_, moved := slices.BinarySearch(r.moved, tablecodec.UnitOfRowKey(key))
	return !moved
}

// decode decodes an index entry into the scan's columns of a full-width row.
func (r *entryReader) decode(row types.Row, entry []byte) error {
	return r.t.DecodeEntry(row, r.index, entry, r.need)
}
