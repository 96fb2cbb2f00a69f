package router_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/cluster"
)

// placements are options for the table of TestPlacementChanges, whose shards are in the zones eu,
// us and asia.
var placements = []string{
	"helios.strategy = 'range', helios.shard_key = 'id', helios.split_at = '100'",
	"helios.strategy = 'range', helios.shard_key = 'id', helios.split_at = '50, 100, 200, 400'",
	"helios.strategy = 'geo', helios.zone_column = 'country', helios.zones = 'eu=de,fr;us=us'",
	"helios.strategy = 'geo', helios.zone_column = 'country', helios.zones = 'asia=fr;us=us;eu=de'",
	"helios.strategy = 'vector', helios.shard_key = 'e'",
	"helios.strategy = 'hash', helios.shard_key = 'id'",
}

// replaceBy is the statement that changes the placement of t: in one step if it is to be
// committed, else by way of the default placement.
func replaceBy(to, end string) string {
	if end == "COMMIT" {
		return "ALTER TABLE t SET (" + to + ")"
	}
	return "ALTER TABLE t RESET (helios.strategy, helios.shard_key, helios.split_at, helios.zone_column, helios.zones), SET (" + to + ")"
}

// TestPlacementChanges changes every placement to every other one. Whether the change commits or
// rolls back, the table keeps its rows, takes new ones everywhere, and stores a zone's rows in
// that zone.
func TestPlacementChanges(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	insert := "INSERT INTO t SELECT g, (ARRAY['de', 'fr', 'us'])[g / 5 %% 3 + 1], ARRAY[g, g %% 7]::vector FROM generate_series(%d, 500, 5) g"
	for _, from := range placements {
		for _, to := range placements {
			if from == to {
				continue
			}
			c.must("CREATE TABLE t (id int, country text, e vector(2), PRIMARY KEY (id, country)) WITH (" + from + ")")
			c.must(fmt.Sprintf(insert, 1))
			if strings.Contains(from, "vector") {
				if err := r.Train(t.Context(), c.s.Info(), "t", 4); err != nil {
					t.Fatal(err)
				}
			}
			for i, end := range []string{"ROLLBACK", "COMMIT"} {
				c.must("BEGIN; " + replaceBy(to, end) + "; " + end)
				c.must(fmt.Sprintf(insert, 2+i))
				if got, want := c.must("SELECT count(*) FROM t"), fmt.Sprintln(200+100*i); got != want {
					t.Fatalf("from %s to %s, %s: %s rows, want %s", from, to, end, got, want)
				}
			}
			if strings.Contains(to, "geo") {
				if got := w.connectShard(2).must("SELECT country, count(*) FROM t GROUP BY 1"); got != "us | 99\n" {
					t.Errorf("from %s to %s: the shard in zone us has %q", from, to, got)
				}
			}
			c.must("DROP TABLE t")
		}
	}
}

// TestSplitAhead adds ranges before their rows come, as for next month, and removes one again.
func TestSplitAhead(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY) WITH (" + placements[0] + "); INSERT INTO t VALUES (1)")
	c.must("ALTER TABLE t SET (helios.split_at = '100, 200')")
	c.must("INSERT INTO t VALUES (150), (250)")
	if got := w.connectShard(3).must("SELECT id FROM t"); got != "250\n" {
		t.Errorf("the third shard has %q, want the row of the new range", got)
	}
	c.must("ALTER TABLE t SET (helios.split_at = '200')")
	if got := c.must("SELECT id FROM t ORDER BY id"); got != "1\n150\n250\n" {
		t.Errorf("rows after a merge: %q", got)
	}
	stats, err := r.CellStats(t.Context())
	if err != nil || len(stats) != 7 {
		t.Fatalf("%d ranges on the map, want 2, 3 and 2 of the three storages: %v", len(stats), err)
	}
	rel, _ := r.Catalog().Relation("public", "t")
	for cell, x := range stats {
		if x.Unused != (cell.Space != rel.Space()) {
			t.Errorf("range %d: unused is %t", cell.N, x.Unused)
		}
	}
}

// TestRangeWithoutOwner repairs a table whose last range is missing from the map.
func TestRangeWithoutOwner(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY) WITH (" + placements[1] + ")")
	err := w.change(func(m *cluster.Map) (*cluster.Map, error) {
		table := slices.Collect(maps.Keys(m.CellSets))[0]
		return m.WithCells(table, cluster.CellSet{Cells: m.CellSets[table].Cells[:4]})
	})
	if err != nil {
		t.Fatal(err)
	}
	c = w.connect(w.newRouter(2))
	c.must("ALTER TABLE t SET (fillfactor = 100)")
	if got := c.must("INSERT INTO t VALUES (450) RETURNING id"); !strings.HasPrefix(got, "450") {
		t.Errorf("the insert into the last range returned %q", got)
	}
}
