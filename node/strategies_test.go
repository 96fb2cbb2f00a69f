package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/cluster"
)

// TestRowsFollowTheMap places a table by hash (S32), range (S33), zone (S34) and vector (S35). Each row
// is on exactly one shard (S4), and a key leads to one shard (S28), also after growing from three shards
// to six under load (S29). A weight sets a shard's share (S27).
func TestRowsFollowTheMap(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(3)
	check := p.createStrategies(conn)
	runJob(t, conn, "set_weight(3, 200)")
	awaitText(t, conn, "SELECT string_agg(slots::text, ' ' ORDER BY shard) FROM helios.shards", "4 4 8") // the map reaches the router by a watch
	stop := p.keepBusy("UPDATE hashed SET u = -u WHERE id = 7", "SELECT count(*) FROM ranged")
	for id := range cluster.ShardID(3) {
		p.startShard(id + 4)
	}
	runJob(t, conn, "reshard(6, parallel_streams => 4)")
	stop()
	check(conn)
	wantText(t, conn, "SELECT parallel_streams FROM helios.reshard_jobs ORDER BY id DESC LIMIT 1", "4")

	for table, key := range map[string]string{"hashed": "id = 7", "ranged": "id = 7", "zoned": "z = 'us' AND id = 7", "near": ""} {
		rows, holders := 0, 0
		for _, m := range p.nodes {
			found, err := p.front.ask(t.Context(), m.sqlAddr, "SELECT id FROM "+table)
			if err != nil {
				t.Fatal(err)
			}
			rows, holders = rows+len(found), holders+min(1, len(found))
		}
		if rows != 100 || holders < 2 {
			t.Errorf("%s has %d rows on %d shards, want 100 on several", table, rows, holders)
		}
		if key == "" {
			continue
		}
		lines, _ := conn.Query(t.Context(), "EXPLAIN SELECT * FROM "+table+" WHERE "+key)
		if explained, err := pgx.CollectRows(lines, pgx.RowTo[string]); !strings.Contains(fmt.Sprint(explained), "shards=1/6") {
			t.Errorf("%s: %q, %v", table, explained, err)
		}
	}
}
