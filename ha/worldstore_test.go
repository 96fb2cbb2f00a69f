package ha

import (
	"errors"
	"slices"
)

// The control store of the simulated world.

// serveStore carries out the oldest call that is not done.
func (w *world) serveStore(c *storeCall) {
	c.done = true
	if c.swap == nil {
		c.reply = leaseLoaded{lease: w.store.lease, rev: w.store.rev}
		return
	}
	if c.swap.prev != w.store.rev {
		c.reply = leaseSwapped{}
		return
	}
	w.assert(c.swap.lease.Term >= w.store.lease.Term, "I1: term %d after %d", c.swap.lease.Term, w.store.lease.Term)
	if c.swap.lease.Term > w.store.lease.Term {
		w.claims[c.swap.lease.Term], w.store.sent = c.swap.lease.Holder, 0
	}
	w.store.sent = max(w.store.sent, c.sent)
	w.store.rev++
	w.store.lease = c.swap.lease
	w.store.lease.Members = slices.Clone(c.swap.lease.Members)
	w.checkMembers()
	c.reply = leaseSwapped{rev: w.store.rev, swapped: true}
}

// answer delivers a store call's reply; lost: as an error of unknown outcome.
func (w *world) answer(c *storeCall, lost bool) {
	reply := c.reply
	if lost {
		reply = leaseLoaded{err: errors.New("no answer")}
		if c.swap != nil {
			reply = leaseSwapped{err: errors.New("no answer")}
		}
	}
	if n := w.nodes[c.node]; n.boot == c.boot {
		w.step(c.node, reply)
	}
}

// watch tells a node of the newest lease.
func (w *world) watch(n *testNode) bool {
	if n.seen == w.store.rev || w.store.down || n.noStore {
		return false
	}
	n.seen = w.store.rev
	w.step(n.id, leaseSeen{w.store.lease, w.store.rev})
	return true
}

// write appends a client's write at a primary that serves, and returns its id.
func (w *world) write(n *testNode) (uint64, bool) {
	if !n.live() || !n.serving || n.draining {
		return 0, false
	}
	w.lastID++
	w.append(n, entry{term: n.core.primary.term, id: w.lastID})
	return w.lastID, true
}

// failStore answers every call with an error; none was carried out.
func (w *world) failStore() {
	ops := w.store.ops
	w.store.ops = nil
	for _, c := range ops {
		w.answer(c, true)
	}
}
