package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// ownUnits makes a standalone shard the owner of the units of tables whose placement is new or changed. It does
// nothing for a router, which assigns such units itself. If a direct client of a cluster node needs new units, it
// returns 0A000.
func (t *Tx) ownUnits(ctx context.Context, before *catalog.Catalog, changed []*catalog.Relation) error {
	var units []placement.Unit
	for _, rel := range changed {
		old, was := before.BySpace(rel.Space())
		if was && sameUnits(old.Placement, rel.Placement) || rel.Virtual || rel.Kind != catalog.KindTable {
			continue
		}
		p, err := placement.For(rel, t.e.opts.Slots)
		if err != nil {
			return err
		}
		if !was || old.Placement.Strategy != rel.Placement.Strategy || !t.e.Owns(p.Units()) {
			units = append(units, p.Units()...)
		}
	}
	switch {
	case len(units) == 0, t.o.Info.Login == RouterRole:
		return nil
	case t.e.o.Alone:
		return t.e.OwnAll(ctx, units)
	}
	return types.Errorf("0A000", "a table cannot be placed by range, zone or vector through a direct connection to a node").
		WithHint("Connect to a router: it writes the cluster map.")
}

// sameUnits reports whether two placements of a table have the same strategy, number of ranges, range units and
// zones, so that a change from a to b needs no new unit. It ignores cells, which routers assign.
func sameUnits(a, b catalog.Placement) bool {
	sameZone := func(x, y catalog.Zone) bool { return x.Name == y.Name }
	return a.Strategy == b.Strategy && len(a.SplitAt) == len(b.SplitAt) && slices.Equal(a.RangeUnits, b.RangeUnits) &&
		slices.EqualFunc(a.Zones, b.Zones, sameZone)
}
