package node

import (
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
)

// TestZonesOfNewShards: a reshard takes rows to a new shard of their zone, and no others there.
func TestZonesOfNewShards(t *testing.T) {
	p := newPair(t)
	p.start("s1a", first)
	conn := p.route()
	mustExec(t, conn, `CREATE TABLE t (id int, country text, n int, PRIMARY KEY (id, country))
		WITH (helios.strategy = 'geo', helios.zone_column = 'country', helios.zones = 'eu = de; us = us')`)
	mustExec(t, conn, "INSERT INTO t SELECT g, CASE WHEN g % 10 = 0 THEN 'us' ELSE 'de' END FROM generate_series(1, 1000) g")
	_, err := consensus.ClusterMap(p.store.Client("test")).Edit(t.Context(), func(m *cluster.Map) (*cluster.Map, error) {
		s, _ := m.Shard(1)
		s.Zone = "eu"
		return m.WithShard(s)
	})
	if err != nil {
		t.Fatal(err)
	}
	awaitText(t, conn, "SELECT zone FROM helios.shards", "eu")
	wantCode(t, conn, "INSERT INTO t VALUES (0, 'us')", "23514")
	mustExec(t, conn, "UPDATE t SET n = (SELECT count(*) FROM t x WHERE x.id < t.id) + random() WHERE id IN (10, 20)")
	mustExec(t, conn, "UPDATE t SET country = lower(country) WHERE id = 10")
	wantCode(t, conn, "UPDATE t SET country = 'us' WHERE id = 1", "23514")
	p.start("s2a", first, func(o *memberOptions) { o.shard, o.zone = 2, "us" })

	moves, err := p.front.procedures().Plan(t.Context(), 2)
	if err != nil {
		t.Fatal(err)
	}
	moved := 0
	for _, m := range moves {
		for _, u := range m.Units {
			if u.Space != 0 {
				moved++
			}
			if u.Space != 0 && u.N < 16 {
				t.Errorf("part %d of zone eu goes to shard %d", u.N, m.To)
			}
		}
	}
	if moved != 16 {
		t.Errorf("%d parts of zone us move, want all 16", moved)
	}
}
