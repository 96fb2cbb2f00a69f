package router_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/router"
)

// TestCheckBesideConversion replaces the global indexes of one table, and drops another, after a check has
// listed the tables.
func TestCheckBesideConversion(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	early := w.newRouter(1)
	old := w.connect(early)
	old.must("CREATE TABLE a (id int PRIMARY KEY)")
	createWithoutDigests(t, old, early, byZone)
	old.must("CREATE TABLE dropped (id int PRIMARY KEY, email text UNIQUE)")
	checker, r := w.newRouter(2), w.newRouter(3)
	var checked []string
	err := checker.Check(t.Context(), func(rel *catalog.Relation, found router.TableChecks) {
		if checked = append(checked, rel.Name); rel.Name == "a" {
			w.connect(r).must("DROP TABLE dropped")
		}
		for indexesWithValues(r) > 0 {
			if err := router.NewPlacements(r).WithoutDelay().Upkeep(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		for _, x := range rel.AllIndexes() {
			for _, fault := range found[rel.OID].Index(x.OID).Faults(found[x.Global]) {
				t.Errorf("index %s: %s", x.Name, fault)
			}
		}
	})
	if err != nil || !slices.Equal(checked, []string{"a", "t"}) {
		t.Errorf("checked %v: %v", checked, err)
	}
}

// TestCheckOfUnresolvedDefinition checks a table while its new index is committed, but still prepared on one shard.
func TestCheckOfUnresolvedDefinition(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, email text); INSERT INTO t SELECT i, 'e' || i FROM generate_series(1, 50) i")
	w.fault.mu.Lock()
	w.fault.text, w.fault.every, w.fault.to = "COMMIT PREPARED", true, 2
	w.fault.mu.Unlock()
	var defining sync.WaitGroup
	before := w.node(1).now().shard.Catalog().Version()
	defining.Go(func() { c.run("CREATE UNIQUE INDEX ON t (email)") })
	for deadline := time.Now().Add(time.Minute); w.node(1).now().shard.Catalog().Version() == before; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the definition does not commit")
		}
	}
	w.sound(w.newRouter(2))
	w.fault.mu.Lock()
	w.fault.text = ""
	w.fault.mu.Unlock()
	defining.Wait()
}

// TestRepairWithOutdatedCatalog has routers compare tables whose placement has changed since they loaded the catalog.
func TestRepairWithOutdatedCatalog(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE copied (id int PRIMARY KEY) WITH (helios.strategy = 'reference'); INSERT INTO copied SELECT generate_series(1, 50)")
	c.must("CREATE TABLE t (id int PRIMARY KEY, email text UNIQUE, k int); INSERT INTO t SELECT i, 'e' || i, -i FROM generate_series(1, 50) i")
	first, second := router.NewRepairs(router.NewPlacements(w.newRouter(2))), router.NewRepairs(router.NewPlacements(w.newRouter(3)))
	c.must("ALTER TABLE copied SET (helios.strategy = 'hash', helios.shard_key = 'id')")
	c.must("ALTER TABLE t SET (helios.shard_key = 'k')")
	copies, err := first.References(t.Context(), false, nil)
	if err != nil {
		t.Fatal(err)
	}
	indexes, err := second.GlobalIndexes(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range append(copies, indexes...) {
		if f.Result != repair.Equal {
			t.Errorf("%+v", f)
		}
	}
}
