package placement

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

// NumberZones returns Placement.Zones for a table's next placement, of any strategy; old is the
// table under its present one. The position of a zone numbers its units. A zone that the table has
// keeps its position. A new zone gets one above all units that the table has ever used, because
// their owners may be outside the zone and must keep their rows in case of a rollback. Positions
// that are used up stay in the list without a name.
func NumberZones(old *catalog.Relation, zones []catalog.Zone) ([]catalog.Zone, error) {
	p, err := For(old, 1)
	if err != nil {
		return nil, err
	}
	used := len(old.Placement.Zones)
	for _, u := range p.Units() {
		used = max(used, ZoneOf(u.N)+1)
	}
	if p.former != nil {
		for _, c := range p.former.Cells {
			used = max(used, ZoneOf(c.ID)+1)
		}
	}
	out := make([]catalog.Zone, used)
	for _, z := range zones {
		at := slices.IndexFunc(old.Placement.Zones, func(o catalog.Zone) bool { return o.Name == z.Name })
		if at >= 0 && out[at].Name == "" {
			out[at] = z
		} else {
			out = append(out, z)
		}
	}
	return out, nil
}
