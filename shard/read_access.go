package shard

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// openAccess sets up the scan to read the key ranges of an access path, in the path's direction and up to its
// limit.
func (c *scan) openAccess(ctx context.Context, env *exec.Env, a *ir.Access) (err error) {
	if a.First != nil && a.Index.OID == c.t.Rel.PrimaryKey.OID {
		if c.top, err = newTopRows(ctx, env, a); err != nil {
			return err
		}
	}
	if c.ranges, c.byIndex, err = c.accessRanges(ctx, env, a); a.Backward {
		slices.Reverse(c.ranges)
	}
	c.wholeKeys = c.byIndex == nil && len(a.Prefix) == len(c.t.Rel.PrimaryKey.Keys) && c.top == nil && !c.repeats
	if c.top != nil && c.byIndex != nil { // entries come in order
		c.first, c.top = c.top.wanted, nil
	}
	return err
}

// accessRanges converts an access path into key ranges. They cover entries of the index by, or table rows if
// by is nil. Each value of an IN list yields one range; NULL matches nothing.
func (c *scan) accessRanges(ctx context.Context, env *exec.Env, a *ir.Access) (ranges []keyRange, by *tablecodec.Index, err error) {
	prefixes, err := exec.KeyPrefixes(ctx, env, a)
	if err != nil {
		return nil, nil, err
	}
	primary, x := a.Index.OID == c.t.Rel.PrimaryKey.OID, c.t.Index(a.Index.OID)
	if x == nil && !primary {
		return nil, nil, types.Errorf("XX000", "the plan uses an index that table %q does not have", c.t.Rel.Name)
	}
	var units [][]uint32 // the units to search for each prefix
	seeks := 0
	for i := 0; primary && i < len(prefixes); i++ {
		units = append(units, c.t.unitsOf(prefixes[i].Values, c.units))
		seeks += len(units[i])
	}
	if x != nil && (!primary || seeks > fewUnits*len(prefixes)) {
		ranges, err = entryRanges(ctx, env, a, prefixes)
		cheap := a.Few || c.top != nil && c.top.wanted > 0 || c.indexOnly() && len(c.untrustedUnits(x)) == 0
		if err != nil || !primary || cheap || c.fewerEntries(ctx, ranges, seeks) {
			return ranges, x, err
		}
	}
	ranges, err = c.t.rowRanges(ctx, env, a, prefixes, units)
	return ranges, nil, err
}

// nextByKey is nextStored for ranges that are each one complete primary key. It uses point reads, which
// consult the store's Bloom filters, whereas a seek would load a block from every level.
func (c *scan) nextByKey(ctx context.Context) (txn.Row, bool, error) {
	if c.byKey == nil && len(c.units.list) > 1 {
		c.byKey = c.view().ScatteredReader()
	} else if c.byKey == nil {
		c.byKey = c.view().Reader()
	}
	for len(c.ranges) > 0 {
		c.steps++
		if err := checkScan(ctx, c.steps); err != nil {
			return txn.Row{}, false, err
		}
		key := c.ranges[0].lo
		c.ranges = c.ranges[1:]
		if row, ok, err := c.byKey.Get(key); ok || err != nil {
			return row, ok, err
		}
	}
	return txn.Row{}, false, nil
}

// fewUnits is the number of units up to which a scan of a primary key range always seeks the range in each unit's
// rows. With more, it may use the primary key's index entries, if the table has them.
var fewUnits = threshold.Of("shard.fewUnits", 4, 1, 2)

// fewerEntries reports whether the index ranges contain fewer than limit entries. It chooses between the
// index and a seek in each unit: fetching an entry's row costs about one seek, as does finding a range in a
// unit, whose rows are then consecutive.
func (c *scan) fewerEntries(ctx context.Context, ranges []keyRange, limit int) bool {
	if len(ranges) == 0 {
		return true
	}
	it := c.s.r.snap.Scan(ranges[0].lo, ranges[0].hi, false)
	it.Heed(ctx)
	for i := 0; i < len(ranges) && limit > 0; i++ {
		if i > 0 {
			it.Reach(ranges[i].lo, ranges[i].hi)
		}
		for limit > 0 && it.Next() {
			limit--
		}
	}
	return it.Close() == nil && limit > 0 // the scan itself reports any error that matters
}

// entryRanges returns the key ranges of an access path in its index's entries, one for each prefix.
func entryRanges(ctx context.Context, env *exec.Env, a *ir.Access, prefixes []exec.KeyPrefix) (out []keyRange, err error) {
	out = make([]keyRange, 0, len(prefixes))
	index := tablecodec.IndexPrefix(a.Index.StorageID())
	for _, p := range prefixes {
		r, ok, err := exec.Bounded(ctx, env, a, slices.Concat(index, p.Key))
		if err != nil {
			return nil, err
		}
		switch last := len(out) - 1; {
		case !ok:
		case last >= 0 && a.First == nil && bytes.Equal(out[last].hi, r.Lo): // merge adjacent ranges, such as consecutive integers, into one seek
			out[last].hi = r.Hi
		default:
			out = append(out, keyRange{lo: r.Lo, hi: r.Hi})
		}
	}
	return out, nil
}

// rowRanges returns the key ranges of a primary key access path in the table's rows, one for each prefix and
// each of its units.
func (t *table) rowRanges(ctx context.Context, env *exec.Env, a *ir.Access, prefixes []exec.KeyPrefix, units [][]uint32) (out []keyRange, err error) {
	out = make([]keyRange, 0, len(prefixes))
	for i, p := range prefixes {
		first := uint32(0)
		if len(units[i]) == 1 { // its bounds need no translation
			first = units[i][0]
		}
		key := append(make([]byte, tablecodec.UnitPrefixBytes, tablecodec.UnitPrefixBytes+len(p.Key)), p.Key...)
		tablecodec.PutUnitPrefix(key, t.Rel.StorageID(), first)
		switch r, ok, err := exec.Bounded(ctx, env, a, key); {
		case err != nil:
			return nil, err
		case ok && len(units[i]) == 1:
			out = append(out, keyRange{lo: r.Lo, hi: r.Hi})
		case ok:
			for _, u := range units[i] {
				out = append(out, keyRange{lo: t.inUnit(r.Lo, u), hi: t.inUnit(r.Hi, u)})
			}
		}
	}
	return out, nil
}
