package placement_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// TestZoneKey holds that the primary key of a geo-placed row leads to the row's unit, which
// is one of its zone's.
func TestZoneKey(t *testing.T) {
	rel := &catalog.Relation{
		OID: 17000, Name: "g",
		Columns: []catalog.Column{
			{Num: 1, Name: "id", Type: types.T(types.Int8OID)},
			{Num: 2, Name: "note", Type: types.T(types.TextOID)},
			{Num: 3, Name: "region", Type: types.T(types.TextOID)},
		},
		PrimaryKey: &catalog.Index{Unique: true, Primary: true, Keys: []catalog.IndexKey{{Column: 3}, {Column: 1}}},
		Placement: catalog.Placement{
			Strategy: catalog.Geo, ZoneColumn: 3,
			Zones: []catalog.Zone{{Name: "eu", Values: []string{"de", "fr"}}, {Name: "us", Values: []string{"us"}}},
		},
	}
	p, err := placement.For(rel, 64)
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		id := types.Int(rapid.Int64().Draw(t, "id"))
		region := types.Text(rapid.SampledFrom([]string{"de", "fr", "us"}).Draw(t, "region"))
		want, err := p.Row(types.Row{id, types.Text("x"), region})
		if err != nil {
			t.Fatal(err)
		}
		if got := p.ZoneKey([]types.Value{region, id}); len(got) != 1 || got[0] != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if units := p.ZoneUnits(region); units[int(want.N)%len(units)] != want {
			t.Errorf("%s is not where the zone's units %v have it", want, units)
		}
	})
	for _, region := range []types.Value{types.Text("xx"), types.Null} {
		if units := p.ZoneKey([]types.Value{region, types.Int(1)}); units != nil {
			t.Errorf("zone %v has units %s", region, units)
		}
	}
}

// A standalone server may change the type of a zone column, and the zones keep their lists.
func TestZoneValueOfFormerType(t *testing.T) {
	p, err := placement.For(&catalog.Relation{
		OID: 17000, Name: "g", Columns: []catalog.Column{{Num: 1, Name: "region", Type: types.T(types.Int4OID)}},
		PrimaryKey: &catalog.Index{Unique: true, Primary: true, Keys: []catalog.IndexKey{{Column: 1}}},
		Placement: catalog.Placement{
			Strategy: catalog.Geo, ZoneColumn: 1,
			Zones: []catalog.Zone{{Name: "eu", Values: []string{"other"}}, {Name: "us", Values: []string{"1"}}},
		},
	}, 64)
	if err != nil {
		t.Fatal(err)
	}
	u, err := p.Row(types.Row{types.Int(1)})
	if err != nil || placement.ZoneOf(u.N) != 1 || !slices.Contains(p.ZoneUnits(types.Int(1)), u) {
		t.Errorf("the row is placed in %s, %v", u, err)
	}
}

// Release 0.6.0 accepted such a definition, and placed each row by its spelling.
func TestEqualValuesInTwoZones(t *testing.T) {
	numeric := types.T(types.NumericOID)
	p, err := placement.For(&catalog.Relation{
		OID: 17000, Name: "g", Columns: []catalog.Column{{Num: 1, Name: "region", Type: numeric}},
		PrimaryKey: &catalog.Index{Unique: true, Primary: true, Keys: []catalog.IndexKey{{Column: 1}}},
		Placement: catalog.Placement{
			Strategy: catalog.Geo, ZoneColumn: 1,
			Zones: []catalog.Zone{{Name: "eu", Values: []string{"1"}}, {Name: "us", Values: []string{"1.0"}}},
		},
	}, 64)
	if err != nil {
		t.Fatal(err)
	}
	sought, _ := types.ParseText(numeric, "1.00", nil)
	for zone, text := range []string{"1", "1.0"} {
		v, _ := types.ParseText(numeric, text, nil)
		u, err := p.Row(types.Row{v})
		if err != nil || placement.ZoneOf(u.N) != zone {
			t.Errorf("%s is placed in %s, %v", text, u, err)
		}
		if !slices.Contains(p.ZoneUnits(sought), u) || !slices.Contains(p.ZoneKey([]types.Value{sought}), u) {
			t.Errorf("a search for 1.00 misses %s", text)
		}
	}
}
