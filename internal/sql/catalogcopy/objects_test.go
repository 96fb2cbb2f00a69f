package catalogcopy_test

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/internal/test/plantest"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

const shop = `CREATE TABLE users (id serial PRIMARY KEY, email text UNIQUE);
	CREATE TABLE orders (id serial PRIMARY KEY, buyer int REFERENCES users)`

func export(t *testing.T) (*catalog.Catalog, *catalogcopy.Objects) {
	cat := plantest.Env(t, shop).Catalog
	objects, err := catalogcopy.Export(cat, catalog.DatabaseOID)
	if err != nil {
		t.Fatal(err)
	}
	return cat, objects
}

func named(t *testing.T, o *catalogcopy.Objects, name string) *catalog.Relation {
	i := slices.IndexFunc(o.Relations, func(r *catalog.Relation) bool { return r.Name == name })
	if i < 0 {
		t.Fatalf("%s is missing", name)
	}
	return o.Relations[i]
}

func TestExportLeavesOutGlobalIndexes(t *testing.T) {
	cat, objects := export(t)
	for _, r := range objects.Relations {
		if r.Hidden || slices.ContainsFunc(r.Indexes, func(x *catalog.Index) bool { return x.Global != 0 }) {
			t.Errorf("%s depends on the cluster", r.Name)
		}
	}
	if users, _ := cat.Relation("public", "users"); users.Indexes[0].Global == 0 {
		t.Error("the source has lost its global index")
	}
}

func TestKeepTable(t *testing.T) {
	_, objects := export(t)
	foreign := objects.KeepTable(named(t, objects, "orders").OID)
	if len(foreign) != 1 || foreign[0].Name != "orders_buyer_fkey" {
		t.Errorf("the removed foreign keys are %+v", foreign)
	}
	if named(t, objects, "orders_id_seq"); len(objects.Relations) != 2 {
		t.Errorf("%d relations are left, want the table and its sequence", len(objects.Relations))
	}
}

func TestRenumberKeepsReferences(t *testing.T) {
	_, objects := export(t)
	const first = 50_000
	last := types.OID(first)
	objects.Renumber(map[types.OID]types.OID{}, func() types.OID { last++; return last })
	users, orders := named(t, objects, "users"), named(t, objects, "orders")
	if users.OID <= first || orders.OID <= users.OID {
		t.Errorf("the tables have the OIDs %d and %d", users.OID, orders.OID)
	}
	if !slices.ContainsFunc(orders.Constraints, func(k catalog.Constraint) bool { return k.RefTable == users.OID }) {
		t.Error("the foreign key does not follow its table")
	}
	if owner := named(t, objects, "orders_id_seq").Sequence.OwnerTable; owner != orders.OID {
		t.Errorf("the sequence belongs to %d, want %d", owner, orders.OID)
	}
}
