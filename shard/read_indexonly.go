package shard

import (
	"context"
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
	need  []bool   // nil if the scan has no column of the table
	moved []uint32 // ascending
}

// indexOnly reports whether the scan may answer from the entries of its index.
func (c *scan) indexOnly() bool {
	return c.n.IndexOnly() && c.s.t.Catalog().BranchOf(c.t.Rel) == nil
}

func newEntryReader(c *scan) *entryReader {
	r := &entryReader{t: c.t, index: c.byIndex, moved: c.untrustedUnits(c.byIndex)}
	if slices.ContainsFunc(c.n.Attrs, func(a int) bool { return a >= 0 }) {
		r.need = c.t.ColumnsOf(nil, c.n.Attrs)
	}
	return r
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
	if r.need == nil {
		return nil
	}
	return r.t.DecodeEntry(row, r.index, entry, r.need)
}

// needsOnlyEntries reports whether the scan needs not even the keys of its rows: it trusts all entries, and looks for
// no row locks.
func (c *scan) needsOnlyEntries() bool {
	only := c.lookup.only
	return only != nil && len(only.moved) == 0 && c.s.m.SkipLocked != c.t.Rel.OID
}

// nextByEntries is nextByLookup for a scan that needsOnlyEntries.
func (c *scan) nextByEntries(ctx context.Context) error {
	b := &c.lookup
	for c.out = c.out[:0]; len(c.out) == 0; {
		if b.at == len(b.entries.Ends) {
			if len(c.ranges) == 0 {
				return nil
			}
			if err := b.gatherEntries(ctx, c); err != nil {
				return err
			}
		}
		c.rows.reserve(len(b.entries.Ends) - b.at)
		for size := 0; b.at < len(b.entries.Ends) && !c.part.IsFull(size, batchBytes, 1); b.at++ {
			entry := b.entries.At(b.at)
			row, err := c.rowOfEntry(entry)
			if err != nil {
				return err
			}
			if row != nil {
				c.out = append(c.out, row)
				size += len(entry)
			}
		}
		if len(c.out) == 0 {
			c.growBatch()
		}
	}
	return nil
}

// rowOfEntry returns the scan's output for an index entry, or nil if its unit or the filter excludes it.
func (c *scan) rowOfEntry(entry []byte) (types.Row, error) {
	unit, err := c.byIndex.UnitOf(entry)
	if err != nil || !c.units.has(unit) {
		return nil, err
	}
	if err := c.lookup.only.decode(c.rows.full, entry); err != nil {
		return nil, err
	}
	c.read++
	row := c.rows.project(unit)
	if pass, err := c.filter(row); err != nil || !pass {
		return nil, err
	}
	c.rows.keep()
	return row, nil
}
