package node

import (
	"testing"

	"github.com/heliosdb/helios/cluster"
)

// TestThreeShards runs a router and three shards with standbys, on real sockets and files. A commit
// across all shards and a search over them survive the loss of a primary.
func TestThreeShards(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	for id := cluster.ShardID(1); id <= 3; id++ {
		p.startShard(id)
		p.start(nodeID(id, "b"), func(o *memberOptions) { o.shard = id })
	}
	conn := p.route()
	mustExec(t, conn, "CREATE TABLE items (id int PRIMARY KEY, stock int, e vector(2)) WITH (strategy = 'hash')")
	mustExec(t, conn, "CREATE INDEX ON items USING hnsw (e vector_l2_ops)")
	mustExec(t, conn, "INSERT INTO items SELECT i, 0, ARRAY[i, 0] FROM generate_series(1, 300) i")
	p.published("s2a", "s2b")
	mustExec(t, conn, "BEGIN; UPDATE items SET stock = 1; COMMIT")
	mustExec(t, conn, "BEGIN; UPDATE items SET stock = 100; ROLLBACK")
	for _, id := range []string{"s1a", "s2a", "s3a"} {
		awaitText(t, p.connect(p.nodes[id].sqlAddr), "SELECT count(*) BETWEEN 1 AND 299 FROM items", "true")
	}
	const nearest = "SELECT string_agg(id::text, ' ') FROM (SELECT id FROM items ORDER BY e <-> '[150.2,0]' LIMIT 5) n"
	wantText(t, conn, nearest, "150 151 149 152 148")

	p.kill("s2a")
	p.expireLease("s2b")
	awaitText(t, conn, "SELECT primary_node FROM helios.shards WHERE shard = 2", "s2b")
	wantText(t, conn, "SELECT sum(stock) FROM items", "300")
	wantText(t, conn, nearest, "150 151 149 152 148")
	mustExec(t, conn, "UPDATE items SET stock = stock + 1")
	wantText(t, conn, "SELECT sum(stock) FROM items", "600")
}
