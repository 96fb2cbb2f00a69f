package shard

import (
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// roster answers questions about the set of shards from the map that a shard adopted last. It
// enforces the rules under which a shard leaves the cluster (T26). Without a map it permits everything.
type roster struct{ m *cluster.Map }

// joined reports whether a shard is in the map and has received the catalog and reference tables.
func (r roster) joined(id cluster.ShardID) bool {
	if r.m == nil {
		return false
	}
	s, ok := r.m.Shard(id)
	return ok && s.State != cluster.Joining && !s.Closed()
}

// closed reports whether a shard is being restored, and so lacks rows that it owns.
func (r roster) closed(id cluster.ShardID) bool {
	if r.m == nil {
		return false
	}
	s, _ := r.m.Shard(id)
	return s.Closed()
}

// isInZone reports whether a shard is known to be in a zone.
func (r roster) isInZone(id cluster.ShardID, zone string) bool {
	if r.m == nil {
		return false
	}
	s, _ := r.m.Shard(id)
	return s.Zone == zone
}

// lacks reports whether a shard is known not to be in the map.
func (r roster) lacks(id cluster.ShardID) bool {
	if r.m == nil {
		return false
	}
	_, ok := r.m.Shard(id)
	return !ok
}

// left reports whether a shard is leaving the map, or is not in it.
func (r roster) left(id cluster.ShardID) bool {
	if r.m == nil {
		return false
	}
	s, ok := r.m.Shard(id)
	return !ok || s.State == cluster.Dead
}

// admitting reports whether any shard in the map is still joining, but already has its final copy of the catalog
// and the reference tables. No shard may commit a change of those meanwhile.
func (r roster) admitting() bool {
	return r.m != nil && slices.ContainsFunc(r.m.Shards, func(s cluster.Shard) bool { return s.State == cluster.Joining && s.Yielding })
}

// hasDuties reports whether a shard accepts new advisory locks and clients' prepared transactions: it is the
// lowest shard, and is not handing these duties over.
func (r roster) hasDuties(id cluster.ShardID) bool {
	if r.m == nil {
		return true
	}
	lowest := r.m.Lowest()
	return lowest.ID == id && !lowest.Yielding
}

// mayCommit refuses a commit or a prepare on a shard that has left. Such a shard owns no rows, but it
// could still coordinate a transaction whose first statement changed nothing.
func (r roster) mayCommit(self cluster.ShardID) error {
	if r.left(self) {
		return errShardLeft(self)
	}
	return nil
}

// mayPrepare refuses to prepare a transaction if a shard that must decide it has left. own means that a
// client prepares it and this shard coordinates it, which also requires hasDuties.
func (r roster) mayPrepare(gid string, own bool) error {
	for _, id := range txntable.Deciders(gid) {
		switch {
		case id != 0 && r.left(id):
			return errShardLeft(id)
		case own && !r.hasDuties(id):
			return types.Errorf("40001", "could not prepare: prepared transactions are moving to another shard").WithHint("Run the transaction again.")
		}
	}
	return nil
}

func errShardLeft(id cluster.ShardID) error {
	return types.Errorf("40001", "could not commit: shard %d has left the cluster", id).WithHint("Run the transaction again.")
}

// admitAdvisory admits a router's request for an advisory lock, and counts it until done is called.
// A shard that has yielded its duties admits only sessions that hold a lock, so that they can finish.
// Other sessions get 57P03, on which their router retries with a newer map.
func admitAdvisory(e *Engine, c *conn) (done func(), err error) {
	c.mu.Lock()
	holds := len(c.mu.locks.keys) > 0
	c.mu.Unlock()
	e.mu.Lock()
	defer e.mu.Unlock()
	if !holds && isRouter(c.info) && !e.mu.roster.hasDuties(e.opts.ID) {
		return nil, types.Errorf("57P03", "advisory locks are moving to another shard")
	}
	e.lockers.Add(1)
	return func() { e.lockers.Add(-1) }, nil
}

// duties returns the version of the adopted map, the number of advisory locks held or requested, and the number of
// transactions that clients have prepared here. The lowest-numbered shard serves both for the cluster. If the
// adopted map makes this shard hand that role over and both counts are 0, they stay 0.
func duties(e *Engine) (version uint64, locks, prepared int) {
	e.mu.Lock()
	if m := e.mu.roster.m; m != nil {
		version = m.Version
	}
	prepared = e.txns.CountNamedLocked()
	e.mu.Unlock()
	requests := int(e.lockers.Load()) // read first: a request enters the lock table before it ends
	for _, h := range e.locks.List() {
		if h.Key[0] == 'a' {
			locks++
		}
	}
	return version, max(locks, requests), prepared
}

// rosterFunctions returns the SQL functions from which the reshard driver learns when a shard may join or
// leave.
func rosterFunctions(e *Engine) []*builtin.Func {
	return []*builtin.Func{
		primaryQuery("duties", types.TextOID, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
			version, locks, prepared := duties(e)
			return types.Text(fmt.Sprint(version, locks, prepared)), nil
		}),
		primaryQuery("involving", types.Int4OID, []types.OID{types.Int4OID}, func(_ context.Context, _ *conn, a []types.Value) (types.Value, error) {
			id := cluster.ShardID(a[0].AsInt())
			n := e.txns.Involving(id)
			if id == e.opts.ID && (notificationLog{e}).hasReaders() {
				n++
			}
			return types.Int(int64(n)), nil
		}),
	}
}
