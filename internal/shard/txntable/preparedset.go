package txntable

import (
	"slices"

	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/txn"
)

// preparedSet holds the prepared transactions and parts, with an index for each question that a commit
// asks. Clients can leave thousands prepared, and other commits must not walk them.
type preparedSet struct {
	shard twophase.ShardID

	all     map[string]*preparedTx // by GID, or by that of a part
	byWhole multimap[string]       // the names in all, by the GID of their transaction
	byLocks multimap[txn.ID]       // the same by the owner of their locks
	byName  multimap[string]       // the GIDs that this shard coordinates for clients, by the client's name

	inherited map[string]bool // the parts in all that an earlier term has logged
	partial   map[string]bool // the transactions of which all has nothing but parts

	// Routers' transactions are few and change all the time, and clients' are the opposite.
	routers, clients preparedGroup
}

// multimap maps a key to the names of preparations. It has no empty entries.
type multimap[K comparable] map[K][]string

func (m multimap[K]) add(key K, name string) { m[key] = append(m[key], name) }

func (m multimap[K]) remove(key K, name string) {
	if m[key] = slices.DeleteFunc(m[key], func(n string) bool { return n == name }); len(m[key]) == 0 {
		delete(m, key)
	}
}

func newPreparedSet(shard twophase.ShardID) preparedSet {
	return preparedSet{
		shard: shard, all: map[string]*preparedTx{}, byWhole: multimap[string]{}, byLocks: multimap[txn.ID]{}, byName: multimap[string]{},
		inherited: map[string]bool{}, partial: map[string]bool{},
		routers: preparedGroup{applied: map[string]*preparedTx{}}, clients: preparedGroup{applied: map[string]*preparedTx{}},
	}
}

// put adds or replaces a preparation. A change of p.time or p.locks must go through it.
func (s *preparedSet) put(name string, p *preparedTx) {
	s.remove(name)
	whole := record.WholeGID(name)
	gid, err := twophase.ParseGID(whole)
	if err == nil {
		p.deciders, p.ofClient = gid.Deciders(), gid.Own()
	}
	s.all[name] = p
	s.byWhole.add(whole, name)
	s.notePartial(whole)
	if p.locks != 0 {
		s.byLocks.add(p.locks, name)
	}
	if p.ofClient && gid.Owner == s.shard && name == whole {
		p.clientName = &gid.Name
		s.byName.add(gid.Name, name)
	}
	if p.applied() {
		s.groupOf(p).set(name, p)
	}
}

// remove returns the preparation that it has removed, or nil.
func (s *preparedSet) remove(name string) *preparedTx {
	p := s.all[name]
	if p == nil {
		return nil
	}
	delete(s.all, name)
	delete(s.inherited, name)
	s.byWhole.remove(record.WholeGID(name), name)
	s.notePartial(record.WholeGID(name))
	s.byLocks.remove(p.locks, name)
	if p.clientName != nil {
		s.byName.remove(*p.clientName, name)
	}
	if p.applied() {
		s.groupOf(p).set(name, nil)
	}
	return p
}

func (s *preparedSet) notePartial(gid string) {
	if s.all[gid] == nil && s.has(gid) {
		s.partial[gid] = true
	} else {
		delete(s.partial, gid)
	}
}

func (s *preparedSet) groupOf(p *preparedTx) *preparedGroup {
	if p.ofClient {
		return &s.clients
	}
	return &s.routers
}

// has reports whether a transaction is prepared, wholly or in parts.
func (s *preparedSet) has(gid string) bool { return len(s.byWhole[gid]) > 0 }

// stepDown drops the preparations in flight, and the lock owners of the others.
func (s *preparedSet) stepDown() {
	for name, p := range s.all {
		if !p.applied() {
			s.remove(name)
		}
		p.locks = 0
	}
	clear(s.byLocks)
}
