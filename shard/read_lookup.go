package shard

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/types"
)

// indexLookup is a batched index lookup: it fetches the rows that index entries point to, many at a time. It
// collects a batch of entries and reads their rows in storage order, so that each read is close to the
// previous one or in a block that was just loaded. It returns the rows in the order of the entries.
type indexLookup struct {
	reader *txn.Reader  // nil before the first row
	at     int          // the first entry whose row has not been returned
	fit    int          // rows that fit in a batch; 0 as long as all have fitted
	sorted bool         // the entries are already in row key order
	only   *entryReader // nil unless the entries have all columns
	*lookupBuffers
}

// lookupBuffers holds the memory for a batch of index entries. Scans reuse it through a pool.
type lookupBuffers struct {
	entries storage.Values
	keys    storage.Values // the row key of each entry
	order   []int          // positions of entries in row key order, unless they are sorted
	key     []byte         // scratch space for the current row's key, then for its columns
	out     []types.Row    // the scan's output
}

// roomMax is the most bytes of keys that lookup buffers may hold and still be reused by another scan.
var roomMax = threshold.Of("shard.roomMax", 64<<10, 64, 1<<10)

var lookupPool = sync.Pool{New: func() any { return new(lookupBuffers) }}

// openLookup takes buffers from the pool for the scan's batched index lookup. only is from its last run, or nil.
func (c *scan) openLookup(only *entryReader) {
	c.lookup.lookupBuffers = lookupPool.Get().(*lookupBuffers)
	c.lookup.entries.Reset()
	c.lookup.keys.Reset()
	c.out = c.lookup.out
	if !c.indexOnly() {
		return
	}
	if c.lookup.only = only; only == nil {
		c.lookup.only = newEntryReader(c)
	}
}

// closeLookup returns the lookup's buffers to the pool, and forgets its readers.
func (c *scan) closeLookup() {
	b := c.lookup.lookupBuffers
	if b == nil {
		return
	}
	if b.out = c.out[:0]; cap(b.entries.Bytes)+cap(b.keys.Bytes) <= roomMax {
		clear(b.out[:cap(b.out)]) // keeps no row alive
		lookupPool.Put(b)
	}
	c.lookup, c.out = indexLookup{}, nil
}

// nextByLookup fills c.out with the next rows that the scan's index entries point to and that pass its filter.
func (c *scan) nextByLookup(ctx context.Context) error {
	b := &c.lookup
	for c.out = c.out[:0]; len(c.out) == 0; {
		if b.at == len(b.keys.Ends) {
			if len(c.ranges) == 0 {
				return nil
			}
			if err := b.readEntries(ctx, c); err != nil {
				return err
			}
		}
		n := len(b.keys.Ends) - b.at
		if b.fit > 0 {
			n = min(n, b.fit)
		}
		most := c.part.BatchBytes(batchBytes, 1)
		size, err := b.fetchRows(c, n, most)
		for ; err == nil && size > most && n > 1; size, err = b.fetchRows(c, n, most) {
			n /= 2
			b.fit = n
		}
		if err != nil {
			return err
		}
		if c.part.Note(size, 1); size < most/4 {
			b.fit *= 2
		}
		b.at += n
		if c.out = slices.DeleteFunc(c.out, func(row types.Row) bool { return row == nil }); len(c.out) == 0 {
			c.growBatch()
		}
	}
	return nil
}

// fetchRows fills c.out with the rows of the next n entries, with nil for those that are filtered out, and
// returns their stored size. If n > 1, it stops early once the size exceeds most.
func (b *indexLookup) fetchRows(c *scan, n, most int) (size int, err error) {
	b.order = b.order[:0]
	if !b.sorted {
		for i := range n {
			b.order = append(b.order, i)
		}
		slices.SortFunc(b.order, func(x, y int) int { return bytes.Compare(b.keys.At(b.at+x), b.keys.At(b.at+y)) })
	}
	c.rows.reserve(n)
	c.out = slices.Grow(c.out[:0], n)[:n]
	clear(c.out)
	for i := range n {
		if !b.sorted {
			i = b.order[i]
		}
		key := b.keys.At(b.at + i)
		if len(key) == 0 {
			continue
		}
		value, err := b.get(c, key, b.entries.At(b.at+i))
		if err == nil && value != nil {
			c.out[i], err = c.filterRow(key)
		}
		if err != nil {
			return 0, err
		}
		if c.out[i] == nil {
			continue
		}
		if size += len(value); size > most && n > 1 {
			break
		}
	}
	return size, nil
}

// gatherEntries reads the index entries for the next batch.
func (b *indexLookup) gatherEntries(ctx context.Context, c *scan) error {
	b.entries.Reset()
	b.at = 0
	for len(b.entries.Ends) < c.batchSize && !b.entries.Full() && len(c.ranges) > 0 {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !c.iterator(ctx).GatherKeys(&b.entries, c.batchSize-len(b.entries.Ends)) {
			if err := c.nextRange(); err != nil {
				return err
			}
		}
	}
	return nil
}

// readEntries reads the index entries for the next batch, derives their row keys, and notes whether those are
// already sorted. Entries of units that the scan does not read get an empty key.
func (b *indexLookup) readEntries(ctx context.Context, c *scan) error {
	b.keys.Reset()
	if err := b.gatherEntries(ctx, c); err != nil {
		return err
	}
	ascending, last := true, []byte(nil)
	for i := range b.entries.Ends {
		key, owned, err := b.rowKey(c, b.entries.At(i))
		if err != nil {
			return err
		}
		if !owned {
			key = nil
		}
		b.keys.Append(key)
		if owned {
			ascending = ascending && bytes.Compare(last, key) < 0
			last = b.keys.At(i)
		}
	}
	b.sorted = ascending || b.only != nil && len(b.only.moved) == 0
	return nil
}

// rowKey returns the key of the row that an index entry points to, valid until the next call, and whether the
// scan reads that row's unit.
func (b *indexLookup) rowKey(c *scan, entry []byte) (key []byte, owned bool, err error) {
	var unit uint32
	b.key, unit, err = c.byIndex.AppendRowKeyOf(b.key[:0], c.t.Rel.StorageID(), entry)
	return b.key, err == nil && c.units.has(unit), err
}

// get decodes the row of an index entry and returns its stored form, valid until the next call. It returns
// nil if the row is gone or no longer matches the entry. An index-only scan uses the entry instead of the row
// where it can.
func (b *indexLookup) get(c *scan, key, entry []byte) ([]byte, error) {
	if b.only.trusts(key) {
		return entry, b.only.decode(c.rows.full, entry)
	}
	if b.reader == nil {
		b.reader = c.view().Reader()
	}
	found, ok, err := b.reader.Get(key)
	if err != nil || !ok {
		return nil, err
	}
	row, err := c.rows.decode(found)
	if err != nil {
		return nil, err
	}
	same, err := c.byIndex.Matches(row, entry, b.key[:0])
	if err != nil || !same {
		return nil, err
	}
	return found.Value, nil
}
