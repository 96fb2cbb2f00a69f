package catalogcopy_test

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/internal/test/plantest"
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

func TestKeepTableFollowsTheGraph(t *testing.T) {
	cat := plantest.Env(t, `CREATE SCHEMA lib; CREATE SCHEMA unused; CREATE TYPE lib.mood AS ENUM ('low'); CREATE TYPE unused.mood AS ENUM ('low');
		CREATE SEQUENCE lib.counter; CREATE FUNCTION lib.quoted() RETURNS bigint LANGUAGE sql AS $$SELECT nextval('lib.counter')$$;
		CREATE FUNCTION lib.f(m lib.mood DEFAULT 'low') RETURNS bigint RETURN lib.quoted(); CREATE FUNCTION lib.f(int) RETURNS int RETURN 1;
		CREATE TABLE t (id bigint DEFAULT lib.f())`).Catalog
	objects, err := catalogcopy.Export(cat, catalog.DatabaseOID)
	if err != nil {
		t.Fatal(err)
	}
	objects.KeepTable(named(t, objects, "t").OID)
	named(t, objects, "counter")
	if got := []int{len(objects.Schemas), len(objects.Enums), len(objects.Functions)}; !slices.Equal(got, []int{2, 1, 2}) {
		t.Errorf("the table comes with %v schemas, types and functions, want 2, 1 and 2", got)
	}
}

// TestExportOmitsInvalidKeys drops a type as earlier releases did, without its users.
func TestExportOmitsInvalidKeys(t *testing.T) {
	cat := plantest.Env(t, `CREATE TYPE extent AS (width int); CREATE TABLE photo (w int CHECK ((ROW(w)::extent).width > 0));
		CREATE INDEX invalid ON photo (((ROW(w)::extent).width)); CREATE INDEX valid ON photo ((w + 1));
		CREATE TABLE parted (w int) PARTITION BY LIST (((ROW(w)::extent).width)); CREATE TABLE part PARTITION OF parted DEFAULT`).Catalog
	extent, _ := cat.Relation("public", "extent")
	edit := catalog.NewEdit(cat)
	edit.DropRelation(extent.OID)
	objects, err := catalogcopy.Export(edit.Finish(9), catalog.DatabaseOID)
	if err != nil {
		t.Fatal(err)
	}
	if photo := named(t, objects, "photo"); len(photo.Indexes) != 1 || photo.Indexes[0].Name != "valid" || len(photo.Constraints) != 1 {
		t.Errorf("photo has %d indexes and %d constraints, want the valid index and its check", len(photo.Indexes), len(photo.Constraints))
	}
	if named(t, objects, "parted").Partitioned() || named(t, objects, "part").Partition != nil {
		t.Error("the invalid partition key is exported")
	}
	if got := objects.Omitted(); len(got) != 2 {
		t.Errorf("the notices are %q, want those of the index and the key", got)
	}
}
