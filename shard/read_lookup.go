package shard

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// indexLookup gets the rows that index entries lead to, many at once: a scan walks over the entries
// first and then reads their rows in the order in which they are stored, so that each is a few
// steps from the one before, or in a block that was just read. It gives them in the order of
// the entries.
type indexLookup struct {
	reader *txn.Reader  // nil before the first row
	at     int          // the first entry whose row is still to be given
	fit    int          // how many rows fit into a batch, 0 while all did
	sorted bool         // the entries come in the order of their rows
	only   *entryReader // nil unless the entries have all columns
	*lookupBuffers
}

// lookupBuffers is the memory of a batch of index entries. One scan has it after the other.
type lookupBuffers struct {
	entries storage.Values
	keys    storage.Values // of their rows
	order   []int          // of some entries by keys, if that is another
	key     []byte         // of the row at hand, then columns of it
	out     []types.Row    // of the scan
}

// roomMax is how many bytes of keys are kept for the next scan.
var roomMax = threshold.Of("shard.roomMax", 64<<10, 64, 1<<10)

var lookupPool = sync.Pool{New: func() any { return new(lookupBuffers) }}

// openLookup gets memory for the rows behind entries.
func (c *scan) openLookup() {
	c.lookup.lookupBuffers = lookupPool.Get().(*lookupBuffers)
	c.lookup.entries.Reset()
	c.lookup.keys.Reset()
	c.out = c.lookup.out
	if c.indexOnly() {
		c.lookup.only = newEntryReader(c)
	}
}

// closeLookup gives it back.
func (c *scan) closeLookup() error {
	b := &c.lookup
	if b.lookupBuffers == nil {
		return nil
	}
	if b.out = c.out[:0]; cap(b.entries.Bytes)+cap(b.keys.Bytes) <= roomMax {
		clear(b.out[:cap(b.out)]) // keeps no row alive
		lookupPool.Put(b.lookupBuffers)
	}
	b.lookupBuffers, c.out = nil, nil
	if b.reader == nil {
		return nil
	}
	return b.reader.Close()
}

// nextByLookup fills out with rows behind entries.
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
		size, err := b.fetchRows(c, n)
		for ; err == nil && size > batchBytes && n > 1; size, err = b.fetchRows(c, n) {
			n /= 2
			b.fit = n
		}
		if err != nil {
			return err
		}
		if size < batchBytes/4 {
			b.fit *= 2
		}
		b.at += n
		if c.out = slices.DeleteFunc(c.out, func(row types.Row) bool { return row == nil }); len(c.out) == 0 {
			c.growBatch()
		}
	}
	return nil
}

// fetchRows fills out with the rows of the next n entries, nil for those that do not pass, and gives
// their stored size. It stops amid several that take more than a batch may.
func (b *indexLookup) fetchRows(c *scan, n int) (size int, err error) {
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
		if size += len(value); size > batchBytes && n > 1 {
			break
		}
	}
	return size, nil
}

// readEntries collects entries, as many as rows are to be given next, and sorts them by their rows.
// Those of units that the scan does not read have no key.
func (b *indexLookup) readEntries(ctx context.Context, c *scan) error {
	b.entries.Reset()
	b.keys.Reset()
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

// rowKey gives the key of the row that an entry stands for, valid until the next call, and
// tells whether it is of a unit that the scan reads.
func (b *indexLookup) rowKey(c *scan, entry []byte) (key []byte, owned bool, err error) {
	var unit uint32
	b.key, unit, err = c.byIndex.AppendRowKeyOf(b.key[:0], c.t.Rel.StorageID(), entry)
	return b.key, err == nil && c.units.has(unit), err
}

// get decodes the row of an entry and gives its stored form, valid until the next call; nil if
// it is gone or has changed since. An entry that is all the scan needs stands for its row.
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
