package placement

import (
	"slices"

	"github.com/heliosdb/helios/hashring"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// zoneIndex finds the zones that list a value. Equal values may be spelled differently, as those of citext and numeric
// are, and a table of release 0.6.0 may list two such spellings under different zones.
type zoneIndex struct {
	column  *catalog.Column
	byText  map[string]uint32
	byValue map[string][]uint32 // by types.AppendCanonical
}

// indexZones leaves out the values that the column cannot have, since a standalone server may change its type.
func indexZones(rel *catalog.Relation) zoneIndex {
	x := zoneIndex{&rel.Columns[rel.Placement.ZoneColumn-1], map[string]uint32{}, map[string][]uint32{}}
	for i, z := range rel.Placement.Zones {
		for _, text := range z.Values {
			if v, err := types.ParseText(x.column.Type, text, nil); err == nil {
				key := x.keyOf(v)
				x.byText[text], x.byValue[key] = uint32(i), append(x.byValue[key], uint32(i))
			}
		}
	}
	return x
}

func (x *zoneIndex) keyOf(v types.Value) string {
	return string(types.AppendCanonical(nil, v, x.column.Type))
}

// equalTo returns the zones that may have rows with a value that equals v.
func (x *zoneIndex) equalTo(v types.Value) []uint32 {
	if v.IsNull() {
		return nil
	}
	return x.byValue[x.keyOf(v)]
}

// zone places a row by its zone column, then by hash inside the zone.
func (p *Placer) zone(v types.Value, key []types.Value) (Unit, error) {
	col := p.zones.column
	if v.IsNull() {
		return Unit{}, types.Errorf("23502", "null value in zone column %q of relation %q", col.Name, p.rel.Name)
	}
	text := string(types.AppendText(nil, col.Type, types.Relabel(col.Type, v, nil), nil))
	if z, ok := p.zones.byText[text]; ok {
		return p.partOf(z, key), nil
	}
	if zones := p.zones.equalTo(v); len(zones) > 0 {
		return p.partOf(zones[0], key), nil
	}
	return Unit{}, types.Errorf("23514", "no zone of table %q has the value %q", p.rel.Name, text).
		WithHint("The table's option helios.zones lists the values of each zone.")
}

// partOf returns the unit of a zone that has the row with a primary key.
func (p *Placer) partOf(zone uint32, key []types.Value) Unit {
	return Unit{Space: p.rel.Space(), N: zone*zoneParts + uint32(hashring.Slot(p.hash(key), zoneParts))}
}

// ZoneKey returns the units of a geo-placed table that may have the row with a primary key, which includes the zone column.
func (p *Placer) ZoneKey(key []types.Value) (units []Unit) {
	at := slices.Index(p.keys, int(p.p.ZoneColumn)-1)
	if at < 0 {
		return nil
	}
	for _, z := range p.zones.equalTo(key[at]) {
		units = append(units, p.partOf(z, key))
	}
	return units
}

// ZoneUnits returns the units that may have rows with a value of the zone column.
func (p *Placer) ZoneUnits(v types.Value) (units []Unit) {
	for _, z := range p.zones.equalTo(v) {
		for part := range uint32(zoneParts) {
			units = append(units, Unit{Space: p.rel.Space(), N: z*zoneParts + part})
		}
	}
	return units
}

// ZoneOf gives the index of the zone that a unit of a geo-placed table belongs to.
func ZoneOf(n uint32) int { return int(n / zoneParts) }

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
