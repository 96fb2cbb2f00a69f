package autoplace

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Group is the tables of one database that share a slot through helios.group_by.
type Group struct {
	Database string
	Schema   string // "" for the group of the database
	Slot     uint32
	Shard    cluster.ShardID // None without a map
	Tables   []*catalog.Relation
	Bytes    int64 // of their rows, by their statistics
}

// Groups returns the groups of all databases. m is nil on a standalone server.
func Groups(cat *catalog.Catalog, m *cluster.Map) []*Group {
	type identity struct {
		database, home types.OID
		schema         string
	}
	var list []*Group
	known := map[identity]*Group{}
	for rel := range cat.Grouped() {
		id := identity{database: rel.Database, home: rel.Home()}
		if rel.Placement.Group == catalog.SchemaGroup {
			id.schema = rel.Schema
		}
		g := known[id]
		if g == nil {
			g = &Group{Database: cat.In(rel.Database).Database().Name, Schema: id.schema}
			if m != nil {
				if !rel.Placement.OneSlot {
					g.Slot = placement.SingleUnit(rel.Home(), m.SlotCount()).N
				}
				g.Shard = m.Slots[g.Slot].Shard
			}
			known[id], list = g, append(list, g)
		}
		g.Tables = append(g.Tables, rel)
		if s := cat.Statistics(rel.OID); s != nil {
			g.Bytes += s.Bytes
		}
	}
	return list
}

// groupReserveBytes is what a group counts beside its rows, so that empty groups are dealt out evenly.
const groupReserveBytes = 64 << 20

// triesPerSlot bounds the search for a number whose hash is a wanted slot. It misses a given slot
// with probability e^-32.
const triesPerSlot = 32

// PlaceGroup returns the first number from proposed on that puts a new group on the shard with the most
// room: the active one whose groups take the fewest bytes for its weight. Spread tables already follow
// the weights. Of that shard's slots it takes one with the fewest groups, so that groups can move apart.
func PlaceGroup(cat *catalog.Catalog, m *cluster.Map, proposed types.OID) types.OID {
	taken, groupsIn := map[cluster.ShardID]int64{}, make([]int, m.SlotCount())
	for _, g := range Groups(cat, m) {
		taken[g.Shard] += g.Bytes + groupReserveBytes
		groupsIn[g.Slot]++
	}
	fewest := map[cluster.ShardID]int{} // groups in a slot, for the shards that own one
	for slot, o := range m.Slots {
		if n, ok := fewest[o.Shard]; !ok || groupsIn[slot] < n {
			fewest[o.Shard] = groupsIn[slot]
		}
	}
	open := slices.DeleteFunc(slices.Clone(m.Shards), func(s cluster.Shard) bool {
		_, owns := fewest[s.ID]
		return !owns || s.State != cluster.Active || s.Weight == 0
	})
	if len(open) == 0 {
		return proposed
	}
	level := func(s cluster.Shard) float64 { return float64(taken[s.ID]+groupReserveBytes) / float64(s.Weight) }
	target := slices.MinFunc(open, func(a, b cluster.Shard) int { return cmp.Compare(level(a), level(b)) }).ID
	for n := proposed; n < proposed+types.OID(triesPerSlot*m.SlotCount()); n++ {
		if slot := placement.SingleUnit(n, m.SlotCount()).N; m.Slots[slot].Shard == target && groupsIn[slot] == fewest[target] {
			return n
		}
	}
	return proposed
}
