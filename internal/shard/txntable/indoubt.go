package txntable

import (
	"iter"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/serial"
)

// InDoubt is an immutable list of the preparations whose clients may already have been acknowledged
// elsewhere. It omits the parts of local transactions, whose decisions are visible here before they are
// acknowledged. The zero value is empty.
type InDoubt struct{ routers, clients []Preparation }

// All yields the preparations in no particular order.
func (d InDoubt) All() iter.Seq[Preparation] {
	return func(yield func(Preparation) bool) {
		for _, list := range [...][]Preparation{d.routers, d.clients} {
			for _, p := range list {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// Contains reports whether p is on the list.
func (d InDoubt) Contains(p Preparation) bool {
	return slices.Contains(d.routers, p) || slices.Contains(d.clients, p)
}

// InDoubt returns what is in doubt now. Every read calls it, so it shares the list until that changes.
func (t *Table) InDoubt() InDoubt {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	return InDoubt{t.prepared.routers.summarize().list, t.prepared.clients.summarize().list}
}

// Coordinators lists the other shards that decide what is in doubt here.
func (t *Table) Coordinators() (ids []twophase.ShardID) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	for _, group := range [...]*preparedGroup{&t.prepared.routers, &t.prepared.clients} {
		for _, id := range group.summarize().deciders {
			if id != 0 && id != t.o.ID && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// MayWrite lists the transactions in doubt that may have written one of the keys. It omits those in
// parts, and leaves it to the caller to look at the keys of the others.
func (t *Table) MayWrite(keys serial.Spans) (out []Preparation) {
	t.o.Mu.Lock()
	routers, clients := t.prepared.routers.summarize(), t.prepared.clients.summarize()
	t.o.Mu.Unlock()
	for _, p := range routers.list {
		if record.WholeGID(p.GID) == p.GID {
			out = append(out, p)
		}
	}
	for table, writers := range clients.writers {
		if !keys.Overlaps(serial.Prefix(table)) {
			continue
		}
		for _, w := range writers {
			if keys.Overlaps(w.span) {
				out = append(out, w.Preparation)
			}
		}
	}
	return out
}

// preparedGroup is a set of applied preparations, with a summary that is kept until they change.
type preparedGroup struct {
	applied map[string]*preparedTx
	summary *groupSummary // nil after a change
}

// groupSummary is immutable.
type groupSummary struct {
	list     []Preparation
	deciders []twophase.ShardID
	writers  map[string][]writer // by the prefix of a table or an index
}

// writer is a preparation with the bounds of its writes in one table or index.
type writer struct {
	Preparation
	span serial.Span
}

// set adds a preparation, or removes it if p is nil.
func (g *preparedGroup) set(name string, p *preparedTx) {
	if g.summary = nil; p == nil {
		delete(g.applied, name)
	} else {
		g.applied[name] = p
	}
}

func (g *preparedGroup) summarize() *groupSummary {
	if g.summary != nil {
		return g.summary
	}
	s := &groupSummary{}
	for name, p := range g.applied {
		if IsLocal(name) && record.WholeGID(name) != name {
			continue
		}
		s.list = append(s.list, Preparation{name, p.time})
		for _, id := range p.deciders {
			if !slices.Contains(s.deciders, id) {
				s.deciders = append(s.deciders, id)
			}
		}
		for table, span := range p.written {
			if s.writers == nil {
				s.writers = map[string][]writer{}
			}
			s.writers[table] = append(s.writers[table], writer{Preparation{name, p.time}, span})
		}
	}
	g.summary = s
	return s
}
