package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/router"
)

// unitTables starts three shards. Each has one range of the table ranged, and one zone of the table zoned.
func unitTables(t *testing.T) (*world, *router.Router, *client) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE ranged (k int, id int, n int, PRIMARY KEY (k, id)) WITH (shard_key = 'k', split_at = '2, 3')")
	c.must(`CREATE TABLE zoned (k int, id int, n int, PRIMARY KEY (k, id))
		WITH (strategy = 'geo', zone_column = 'k', zones = 'eu = 1; us = 2; asia = 3')`)
	c.must("CREATE FUNCTION answer(query text) RETURNS text LANGUAGE plpgsql AS 'DECLARE v text; BEGIN EXECUTE query INTO v; RETURN v; END'")
	for _, table := range []string{"ranged", "zoned"} {
		c.must("INSERT INTO " + table + " SELECT k, i, k FROM generate_series(1, 3) k, generate_series(1, 4) i")
		c.must("SELECT count(*) FROM " + table)
	}
	return w, r, c
}

func TestRangesAndZonesAreRelayed(t *testing.T) {
	_, r, c := unitTables(t)
	for _, table := range []string{"ranged", "zoned"} {
		for k := 1; k <= 3; k++ {
			for _, x := range []struct{ sql, want string }{
				{"SELECT sum((SELECT count(*) FROM @ b WHERE b.k = a.k AND b.id < a.id)) FROM @ a WHERE k = #", "6\n"},
				{"INSERT INTO @ SELECT k, id + 4, n FROM @ WHERE k = #", "INSERT 0 4"},
				{"WITH gone AS (DELETE FROM @ WHERE k = # AND id > 4 RETURNING id) SELECT sum(id) FROM gone", "26\n"},
			} {
				text := strings.NewReplacer("@", table, "#", fmt.Sprint(k)).Replace(x.sql)
				cost(t, r, text, 1, func() { c.gives(text, x.want) })
			}
		}
	}
}

// Only the shard can judge what a function does.
func TestShardHandsBackOtherRangesAndZones(t *testing.T) {
	_, _, c := unitTables(t)
	for _, table := range []string{"ranged", "zoned"} {
		for i, x := range []struct{ query, want string }{
			{"SELECT count(*) FROM @", "12"},
			{"SELECT count(*) FROM @ WHERE k IN (1, 2)", "8"},
			{"SELECT count(*) FROM @ WHERE k >= 2", "8"},
			{"SELECT count(*) FROM @ WHERE k = 3", "4"},
			{"SELECT count(*) FROM @ a JOIN @ b USING (id) WHERE a.k = 1", "12"},
			{"SELECT count(*) FROM ranged JOIN zoned USING (k, id) WHERE k = 2 AND id = 1", "1"},
			{"UPDATE @ SET k = 2, id = 9 WHERE k = 1 AND id = 4 RETURNING k", "2"},
			{"SELECT count(*) FROM @ WHERE k = 2", "5"},
		} {
			text := fmt.Sprintf("SELECT 'is', answer('%s') AS %s%d", strings.ReplaceAll(x.query, "@", table), table, i)
			c.gives(text, "is|"+x.want+"\n")
		}
	}
}

func TestRelayedWriteStaysInItsZone(t *testing.T) {
	w, r, c := unitTables(t)
	c.must("CREATE TABLE abroad (k int, id int, PRIMARY KEY (k, id)) WITH (strategy = 'geo', zone_column = 'k', zones = 'eu = 1')")
	rel, err := router.ResolveTable(r, c.s.Info(), "abroad")
	if err != nil {
		t.Fatal(err)
	}
	c.must("INSERT INTO abroad VALUES (1, 1)")
	c.must("DELETE FROM abroad")
	for n := range uint32(16) {
		w.moveCell(placement.Unit{Space: rel.Space(), N: n}, 2)
	}
	c.must("SELECT count(*) FROM abroad")
	c.gives("WITH w AS (INSERT INTO abroad VALUES (1, 2) RETURNING id) SELECT * FROM w", "ERROR 23514")
}

func TestRelayedUnitOfDroppedTable(t *testing.T) {
	_, _, c := unitTables(t)
	c.must("INSERT INTO ranged SELECT k, id + 4, n FROM ranged WHERE k = 2")
	c.must("DROP TABLE ranged")
	c.gives("SELECT 'is', answer('SELECT count(*) FROM zoned WHERE k = 1')", "is|4\n")
}
