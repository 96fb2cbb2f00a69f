package shard

import (
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
)

// parkedMax bounds the iterators that a statement keeps between scans.
var parkedMax = threshold.Of("shard.parkedMax", 4, 1, 2)

// iteratorCache keeps the iterators of a statement's finished scans. A subquery or lookup scans one index
// again for each outer row, and moving an iterator costs much less than opening one.
type iteratorCache struct {
	mu struct {
		syncutil.Mutex
		iters  []parkedIterator
		closed bool
	}
}

type parkedIterator struct {
	iteratorKey
	it *txn.Iterator
}

// iteratorKey identifies the scans that may share an iterator. It includes the set of units, because an older
// iterator could lack the rows of a unit that has arrived since.
type iteratorKey struct {
	prefix [tablecodec.IndexPrefixBytes]byte // of the table or index
	units  *ownedSet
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

// park keeps a forward iterator for reuse, or closes it if the cache is full or closed.
func (p *iteratorCache) park(key iteratorKey, it *txn.Iterator) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed || len(p.mu.iters) == parkedMax || it.Err() != nil {
		return it.Close()
	}
	p.mu.iters = append(p.mu.iters, parkedIterator{key, it})
	return it.Park()
}

// close closes the parked iterators, and makes park close any later ones.
func (p *iteratorCache) close() (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.mu.iters {
		err = errors.Join(err, w.it.Close())
	}
	p.mu.iters, p.mu.closed = nil, true
	return err
}
