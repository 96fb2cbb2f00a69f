//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// vectorOf is the vector of the row with a key: no two are alike.
func vectorOf(id int64) []float32 {
	r, v := rand.New(rand.NewPCG(uint64(id), 7)), make([]float32, 8)
	for i := range v {
		v[i] = float32(r.NormFloat64())
	}
	return v
}

// TestOwnNeighbour holds that every vector that was acknowledged is its own nearest neighbour, by the
// index: after one shard's failover and another's crash, both amid inserts, and after a move.
func TestOwnNeighbour(t *testing.T) {
	t.Parallel()
	c := start(t)
	conn := connect(t, c.url)
	mustExec(t, conn, `CREATE TABLE items (id bigint PRIMARY KEY, embedding vector(8))
		WITH (helios.strategy = 'vector', helios.shard_key = 'embedding')`)
	var rows ids
	var first [][]float32
	for id := range int64(4000) { // enough for lists on each shard
		first = append(first, vectorOf(id))
		rows.ack(id)
	}
	rows.next.Store(int64(len(first)))
	copyVectors(t, c.url, "items", first)
	mustExec(t, conn, "CALL helios.train('items')", pgx.QueryExecModeSimpleProtocol)
	mustExec(t, conn, "CREATE INDEX near ON items USING hnsw (embedding vector_l2_ops)")
	indexesServe(t, conn, 3)

	amidInserts(t, c, &rows, func() {
		for _, node := range []string{"s1a", "s2b", "s2a"} {
			c.do("kill", node)
		}
		c.do("start", "s2a")
		c.do("start", "s2b")
	})
	ownNeighbours(t, c, conn, &rows, 3)
	if got := value[string](t, conn, "SELECT primary_node FROM helios.shards WHERE shard = 1"); got != "s1b" {
		t.Errorf("the primary is %s, want s1b", got)
	}
	c.do("start", "s1a")
	c.do("add", "4")
	reshardTo(t, c, 4)
	ownNeighbours(t, c, conn, &rows, 4)
}

// amidInserts lets a fault happen while clients insert, until they do so again.
func amidInserts(t *testing.T, c *cluster, rows *ids, fault func()) {
	t.Helper()
	l := newLoad(t)
	for range 6 {
		l.client(c.url, func(ctx context.Context, conn *pgx.Conn) error {
			id := rows.next.Add(1)
			_, err := conn.Exec(ctx, "INSERT INTO items VALUES ($1, $2::vector)", id, text(vectorOf(id)))
			if err == nil {
				rows.ack(id)
			}
			return err
		})
	}
	goOn := func() {
		want := rows.count() + 100
		eventually(t, time.Minute, "inserts", func() (bool, string) { return rows.count() > want, l.failures() })
	}
	goOn()
	fault()
	goOn()
	l.stop()
	l.check("57P01", "57P03", "08006", "08003", "40003", "40001", "25006", "53300", "connection")
}

// indexesServe waits until the primaries of so many shards have their index, and a search goes by it.
func indexesServe(t *testing.T, conn *pgx.Conn, shards int) {
	t.Helper()
	eventually(t, time.Minute, "the indexes", func() (bool, string) {
		var ready int
		err := conn.QueryRow(t.Context(), `SELECT count(*) FROM helios.vector_indexes x
			JOIN helios.shards s ON s.primary_node = x.node_id WHERE x.state = 'ready'`).Scan(&ready)
		return ready == shards, fmt.Sprint(ready, " are ready: ", err)
	})
	explain := "EXPLAIN ANALYZE SELECT id FROM items ORDER BY embedding <-> '" + text(vectorOf(0)) + "' LIMIT 1"
	eventually(t, time.Minute, "a search by the index", func() (bool, string) {
		rows, _ := conn.Query(t.Context(), explain) // CollectRows has the error
		lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
		plan := fmt.Sprint(lines, err)
		return strings.Contains(plan, "Vector Index near"), plan
	})
}

// ownNeighbours searches for the vector of every acknowledged row, and has the indexes checked.
func ownNeighbours(t *testing.T, c *cluster, conn *pgx.Conn, rows *ids, shards int) {
	t.Helper()
	indexesServe(t, conn, shards)
	rows.mu.Lock()
	keys := slices.Clone(rows.mu.acked)
	rows.mu.Unlock()
	missed := strangers(t, conn, keys, "0.95")
	if len(missed) > len(keys)/100 {
		t.Errorf("usual searches miss %d of %d acknowledged vectors", len(missed), len(keys))
	}
	if lost := strangers(t, conn, missed, "0.9999"); len(lost) > 0 { // by all lists: none is missed by chance
		t.Errorf("%d of %d acknowledged vectors are not their own nearest neighbour: %v", len(lost), len(keys), lost)
	}
	c.sound()
}

// strangers are those of some rows that a search for their own vector does not find.
func strangers(t *testing.T, conn *pgx.Conn, keys []int64, recall string) []int64 {
	t.Helper()
	vectors := make([]string, len(keys))
	for i, id := range keys {
		vectors[i] = text(vectorOf(id))
	}
	mustExec(t, conn, "SET helios.recall_target = "+recall)
	return value[[]int64](t, conn, `SELECT array_agg(q.id) FROM unnest($1::bigint[], $2::text[]) q (id, v)
		LEFT JOIN LATERAL (SELECT id FROM items ORDER BY embedding <-> q.v::vector LIMIT 1) n ON true
		WHERE n.id IS DISTINCT FROM q.id`, keys, vectors)
}
