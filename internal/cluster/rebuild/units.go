package rebuild

import (
	"cmp"
	"maps"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/record"
)

// claim is the evidence about one unit at the highest epoch that anybody knows of.
type claim struct {
	epoch  uint32
	owners []cluster.ShardID // none: a shard gave the unit up at this epoch, and nobody says to whom
	moving bool              // a move was in progress
}

type claims map[placement.Unit]claim

func (c claims) add(u placement.Unit, epoch uint32, owner cluster.ShardID, moving bool) {
	have := c[u]
	if epoch < have.epoch {
		return
	}
	if epoch > have.epoch {
		have = claim{epoch: epoch}
	}
	if owner != cluster.None && !slices.Contains(have.owners, owner) {
		have.owners = append(have.owners, owner)
	}
	have.moving = have.moving || moving
	c[u] = have
}

// gather collects the claims of the shards' logs and of the remembered map. The map counts because
// the store may have committed a cutover that the target has not logged yet.
func (p *planner) gather() claims {
	c := claims{}
	if m := p.remembered; m != nil {
		for slot, o := range m.Slots {
			c.add(placement.Unit{N: uint32(slot)}, o.Epoch, o.Shard, o.State != cluster.Owned)
		}
		for table, set := range m.CellSets {
			for _, cell := range set.Cells {
				c.add(placement.Unit{Space: table, N: cell.Cell}, cell.Epoch, cell.Shard, cell.State != cluster.Owned)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(p.leaders)) {
		for _, x := range p.leaders[id].Owned.Units {
			if _, listed := c[x.Unit]; p.remembered != nil && !listed {
				continue // shards keep their record of cells that have left the map
			}
			owner := id
			if x.State == record.UnitGone {
				owner = cluster.None
			}
			c.add(x.Unit, x.Epoch, owner, x.State == record.UnitSealed || x.State == record.UnitReadsOff)
		}
	}
	return c
}

// assignUnits fills in the owners of all slots and cells. A unit that was moving stays with its source
// under a new epoch, which makes that shard accept writes again.
func (p *planner) assignUnits(m *cluster.Map) {
	slots, generations := p.layout()
	if _, ok := p.leaders[p.AssignUnowned]; !ok && p.AssignUnowned != cluster.None {
		p.conflict("shard %d cannot take the unowned units: none of its nodes answers", p.AssignUnowned)
		return
	}
	c := p.gather()
	for slot := range slots {
		c.add(placement.Unit{N: uint32(slot)}, 0, cluster.None, false)
	}
	m.Slots, m.CellSets = make([]cluster.Owner, slots), map[uint32]cluster.CellSet{}
	var unowned, contested []placement.Unit
	for _, u := range slices.SortedFunc(maps.Keys(c), func(a, b placement.Unit) int { return cmp.Or(cmp.Compare(a.Space, b.Space), cmp.Compare(a.N, b.N)) }) {
		x := c[u]
		x.owners = slices.DeleteFunc(x.owners, func(id cluster.ShardID) bool { _, ok := p.leaders[id]; return !ok })
		_, tableExists := generations[u.Space]
		switch {
		case len(x.owners) > 1:
			contested = append(contested, u)
			continue
		case len(x.owners) == 1:
		case u.Space != 0 && !tableExists:
			continue
		case p.AssignUnowned == cluster.None:
			unowned = append(unowned, u)
			continue
		default:
			x.owners, x.moving = []cluster.ShardID{p.AssignUnowned}, true
		}
		owner := cluster.Owner{Shard: x.owners[0], Epoch: x.epoch}
		if x.moving {
			owner.Epoch += epochStep
		}
		if u.Space == 0 && int(u.N) < slots {
			m.Slots[u.N] = owner
		} else if u.Space != 0 {
			m.CellSets[u.Space] = cluster.CellSet{Generation: generations[u.Space], Cells: append(m.CellSets[u.Space].Cells, cluster.CellOwner{Cell: u.N, Owner: owner})}
		}
	}
	for _, u := range contested[:min(len(contested), listedMax)] {
		p.conflict("shards %v all claim %s at epoch %d", c[u].owners, u, c[u].epoch)
	}
	if len(contested) > listedMax {
		p.conflict("%d more units are claimed by several shards", len(contested)-listedMax)
	}
	if len(unowned) > 0 {
		p.conflict("no shard that answers owns %s (%d units in all)", unowned[0], len(unowned))
	}
	for _, r := range p.leaders {
		m.Floor = max(m.Floor, uint64(r.Owned.Floor))
	}
	if p.remembered != nil {
		m.Floor = max(m.Floor, p.remembered.Floor)
	}
}

const (
	// epochStep exceeds what the lost store can have added to an epoch unseen: a cutover and its undoing.
	epochStep = 4
	// listedMax is how many conflicts of one kind are listed singly.
	listedMax = 5
)

// layout returns the cluster's number of slots, and the generation of the cells of each table.
func (p *planner) layout() (slots int, generations map[uint32]uint64) {
	generations = map[uint32]uint64{}
	if m := p.remembered; m != nil {
		slots = m.SlotCount()
		for table, set := range m.CellSets {
			generations[table] = set.Generation
		}
	}
	for _, id := range slices.Sorted(maps.Keys(p.leaders)) {
		r := p.leaders[id]
		if len(r.Owned.Units) == 0 {
			continue // a shard that has not joined only assumes a number of slots
		}
		if slots = cmp.Or(slots, r.Slots); slots != r.Slots {
			p.conflict("node %s has %d slots, others have %d", r.Node.ID, r.Slots, slots)
		}
		for table, generation := range r.Tables {
			generations[table] = max(generations[table], generation)
		}
	}
	if slots == 0 {
		p.conflict("no node that answers has ever owned a slot")
	}
	return slots, generations
}
