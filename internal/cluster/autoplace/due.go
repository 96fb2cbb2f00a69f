package autoplace

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// candidate is a table that may leave its group. A partitioned table stands for its partitions.
type candidate struct {
	rel    *catalog.Relation
	group  *Group
	bytes  int64
	reason string // why it must leave; "" while it need not
	forced bool   // its group is too large or its shard overloaded, so it cannot wait for more evidence of its use
}

// candidates returns the tables that are not small, the largest first, with the reasons that their sizes give.
func candidates(cat *catalog.Catalog, m *cluster.Map, p Policy) (list []*candidate) {
	seen := map[types.OID]bool{}
	for _, g := range Groups(cat, m) {
		in := cat.In(g.Tables[0].Database)
		if isFixed(in) {
			continue
		}
		var largest *candidate
		for _, rel := range g.Tables {
			if !rel.Placement.Auto || rel.Materialized() {
				continue
			}
			for _, ancestor := range in.Ancestors(rel) {
				if ancestor.Partition == nil {
					rel = ancestor
				}
			}
			if seen[rel.OID] || rel.Managed() { // the partitions of such a table follow it
				continue
			}
			seen[rel.OID] = true
			c := &candidate{rel: rel, group: g, bytes: sizeOf(cat, rel)}
			if c.bytes < max(p.TableBytes/smallShare, 1) {
				continue
			}
			if list = append(list, c); c.bytes >= p.TableBytes {
				c.reason = fmt.Sprintf("It has %s, and the limit is %s.", sizeText(c.bytes), sizeText(p.TableBytes))
			}
			if largest == nil || c.bytes > largest.bytes {
				largest = c
			}
		}
		if largest != nil && g.Bytes >= p.GroupBytes {
			largest.forced = true
			largest.reason = cmp.Or(largest.reason, fmt.Sprintf("It is the largest table of a group of %s, and the limit is %s.", sizeText(g.Bytes), sizeText(p.GroupBytes)))
		}
	}
	slices.SortStableFunc(list, func(a, b *candidate) int { return cmp.Compare(b.bytes, a.bytes) })
	return list
}

// Load is the accesses of the last minute, by shard and table.
type Load map[cluster.ShardID]map[types.OID]int64

// A table overloads a busy shard if it has at least hotShare of its accesses, while the other shards have
// on average at most idleShare of them.
const (
	hotShare  = 0.3
	idleShare = 0.25
)

// overload returns why a table must leave for its load, or "".
func (l Load) overload(cat *catalog.Catalog, c *candidate, p Policy) string {
	var own, here, elsewhere int64
	for id, tables := range l {
		for _, n := range tables {
			if id == c.group.Shard {
				here += n
			} else {
				elsewhere += n
			}
		}
	}
	for _, r := range movable(cat, c.rel) {
		own += l[c.group.Shard][r.OID]
	}
	if here < p.BusyAccesses || float64(own) < hotShare*float64(here) || float64(elsewhere) > idleShare*float64(here)*float64(len(l)-1) {
		return ""
	}
	return fmt.Sprintf("It has %d %% of the %d accesses a minute of shard %d, and the other shards are idle.", 100*own/here, here, c.group.Shard)
}

func sizeText(bytes int64) string {
	switch {
	case bytes >= 10<<30:
		return fmt.Sprintf("%d GB", bytes>>30)
	case bytes >= 10<<20:
		return fmt.Sprintf("%d MB", bytes>>20)
	}
	return fmt.Sprintf("%d kB", bytes>>10)
}
