package txntable

import (
	"slices"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/twophase"
)

// inDoubt is what every read asks of the prepared transactions. It is immutable and kept until they change,
// so that a read does not walk the parts of a large one. While others commit beside it, those are few.
type inDoubt struct {
	list     []Preparation
	deciders []twophase.ShardID
}

// InDoubt lists the preparations whose clients may already have been acknowledged elsewhere. It omits
// the parts of local transactions, whose decisions are visible here before they are acknowledged. The
// caller must not modify the list.
func (t *Table) InDoubt() []Preparation {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	return t.inDoubtLocked().list
}

// Coordinators lists the other shards that decide what is in doubt here. The caller must not modify the list.
func (t *Table) Coordinators() []twophase.ShardID {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	return t.inDoubtLocked().deciders
}

func (t *Table) inDoubtLocked() *inDoubt {
	if t.inDoubt != nil {
		return t.inDoubt
	}
	d := &inDoubt{}
	for gid, p := range t.prepared {
		if !p.applied() || IsLocal(gid) && record.WholeGID(gid) != gid {
			continue
		}
		d.list = append(d.list, Preparation{gid, p.time})
		for _, id := range p.deciders {
			if id != 0 && id != t.o.ID && !slices.Contains(d.deciders, id) {
				d.deciders = append(d.deciders, id)
			}
		}
	}
	t.inDoubt = d
	return d
}

// setPreparedLocked notes an applied PREPARE record.
func (t *Table) setPreparedLocked(gid string, p *preparedTx) {
	p.deciders = Deciders(gid)
	t.prepared[gid], t.inDoubt = p, nil
}
