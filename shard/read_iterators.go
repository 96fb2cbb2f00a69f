package shard

import (
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/txn"
)

// parkedMax bounds the iterators that a statement keeps between scans.
var parkedMax = threshold.Of("shard.parkedMax", 4, 1, 2)

// parkedWalks keeps the iterators of a statement's finished scans. A subquery or lookup scans one index
// again for each outer row, and moving an iterator costs much less than opening one.
type parkedWalks struct {
	mu struct {
		syncutil.Mutex
		walks  []parkedWalk
		closed bool
	}
}

type parkedWalk struct {
	walkKey
	it *txn.Iterator
}

// walkKey says which scans may share an iterator. One that is older than a set of units could lack the
// rows of a unit that has arrived.
type walkKey struct {
	prefix [tablecodec.IndexPrefixBytes]byte // of the table or index
	units  *ownedSet
}

// take returns a parked iterator, or nil.
func (p *parkedWalks) take(key walkKey) *txn.Iterator {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.mu.walks, func(w parkedWalk) bool { return w.walkKey == key })
	if i < 0 {
		return nil
	}
	it := p.mu.walks[i].it
	p.mu.walks = slices.Delete(p.mu.walks, i, i+1)
	return it
}

// park keeps a forward iterator, or closes it.
func (p *parkedWalks) park(key walkKey, it *txn.Iterator) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed || len(p.mu.walks) == parkedMax || it.Err() != nil {
		return it.Close()
	}
	p.mu.walks = append(p.mu.walks, parkedWalk{key, it})
	return it.Park()
}

// close closes the parked iterators, and those that come later.
func (p *parkedWalks) close() (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.mu.walks {
		err = errors.Join(err, w.it.Close())
	}
	p.mu.walks, p.mu.closed = nil, true
	return err
}
