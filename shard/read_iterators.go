package shard

import (
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
)

// parkedMax bounds the iterators that a statement keeps between scans, and likewise the sets of decoders.
var parkedMax = threshold.Of("shard.parkedMax", 4, 1, 2)

// iteratorCache keeps the iterators and decoders of a statement's finished scans. A subquery or lookup scans one index
// again for each outer row, and moving an iterator costs much less than opening one.
type iteratorCache struct {
	mu struct {
		syncutil.Mutex
		iters    []parkedIterator
		decoders []parkedDecoders
		closed   bool
	}
}

type parkedIterator struct {
	iteratorKey
	it *txn.Iterator
}

// iteratorKey identifies the scans that may share an iterator. It includes the set of units, because an older
// iterator could lack the rows of a unit that has arrived since.
type iteratorKey struct {
	prefix   [tablecodec.IndexPrefixBytes]byte // of the table or index
	units    *ownedSet
	backward bool
}

// parkedDecoders is what turns a scan's stored rows or index entries into its output. It serves scans of the same
// columns through the same index. The set of units must be the same too, as for an iterator.
type parkedDecoders struct {
	index *tablecodec.Index // nil for the primary key
	units *ownedSet

	rows   *rowDecoder
	only   *entryReader // may be nil
	reader *txn.Reader  // of the rows that entries point to; may be nil
}

func (d parkedDecoders) serves(c *scan) bool {
	return d.rows.t == c.t && d.index == c.byIndex && d.units == c.units && slices.Equal(d.rows.attrs, c.n.Attrs)
}

func (d parkedDecoders) close() error {
	if d.reader == nil {
		return nil
	}
	return d.reader.Close()
}

// take returns a parked iterator, or nil.
func (p *iteratorCache) take(key iteratorKey) *txn.Iterator {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.mu.iters, func(w parkedIterator) bool { return w.iteratorKey == key })
	if i < 0 {
		return nil
	}
	it := p.mu.iters[i].it
	p.mu.iters = slices.Delete(p.mu.iters, i, i+1)
	return it
}

// park keeps an iterator for reuse, or closes it if the cache is full or closed.
func (p *iteratorCache) park(key iteratorKey, it *txn.Iterator) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed || len(p.mu.iters) == parkedMax || it.Err() != nil {
		return it.Close()
	}
	p.mu.iters = append(p.mu.iters, parkedIterator{key, it})
	return it.Park()
}

// takeDecoders returns parked decoders that serve a scan, or the zero value.
func (p *iteratorCache) takeDecoders(c *scan) parkedDecoders {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.mu.decoders, func(d parkedDecoders) bool { return d.serves(c) })
	if i < 0 {
		return parkedDecoders{}
	}
	d := p.mu.decoders[i]
	p.mu.decoders = slices.Delete(p.mu.decoders, i, i+1)
	return d
}

// parkDecoders keeps decoders for reuse. It closes them if the cache is full or closed, or if they hold a large row.
func (p *iteratorCache) parkDecoders(d parkedDecoders) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed || len(p.mu.decoders) == parkedMax || max(d.rows.size, cap(d.rows.stored)) > roomMax {
		return d.close()
	}
	p.mu.decoders = append(p.mu.decoders, d)
	return nil
}

// close closes all that is parked, and makes park and parkDecoders close anything later.
func (p *iteratorCache) close() (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.mu.iters {
		err = errors.Join(err, w.it.Close())
	}
	for _, d := range p.mu.decoders {
		err = errors.Join(err, d.close())
	}
	p.mu.iters, p.mu.decoders, p.mu.closed = nil, nil, true
	return err
}

// openDecoders gives the scan its row decoder and, if it reads an index, its lookup. A repeated scan takes over those
// of its last run.
func (c *scan) openDecoders() {
	var last parkedDecoders
	if c.repeats {
		last = c.s.r.parked.takeDecoders(c)
	}
	if c.rows = last.rows; c.rows == nil {
		c.rows = newRowDecoder(c.t, c.n.Attrs, c.t.ColumnsOf(c.byIndex, c.n.Attrs))
	}
	if c.byIndex != nil {
		c.openLookup(last.only)
	}
	if c.lookup.reader = last.reader; last.reader != nil {
		c.view().ResumeReader(last.reader)
	}
}

// releaseDecoders closes the scan's decoders, or parks them if the scan will be repeated. It may be called again.
func (c *scan) releaseDecoders() error {
	d := parkedDecoders{index: c.byIndex, units: c.units, rows: c.rows, only: c.lookup.only, reader: c.lookup.reader}
	c.closeLookup()
	if !c.repeats || d.rows == nil {
		return d.close()
	}
	c.rows = nil
	return c.s.r.parked.parkDecoders(d)
}
