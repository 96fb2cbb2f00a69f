//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// TestReshardOverFailover kills the primary that gives rows away while they are copied, then the
// one that gets them, under writes. The reshard comes to its end, and no answered write is lost.
// Proves F18.
func TestReshardOverFailover(t *testing.T) {
	const fixedRows = 60_000
	t.Parallel()
	c := start(t, "HELIOS_SHARDS=2")
	conn := connect(t, c.url)
	mustExec(t, conn, "CREATE TABLE fixed (id bigint PRIMARY KEY, word text)")
	mustExec(t, conn, fmt.Sprintf("INSERT INTO fixed SELECT i, repeat(md5(i::text), 10) FROM generate_series(1, %d) i", fixedRows))
	mustExec(t, conn, "CREATE TABLE live (id bigint PRIMARY KEY)")
	b := newBank(t, conn, 60)
	const all = "SELECT * FROM fixed ORDER BY id"
	before := checksum(t, conn, all)
	var live ids
	l := newLoad(t)
	for range 4 {
		l.client(c.url, paced(func(ctx context.Context, conn *pgx.Conn) error {
			id := live.next.Add(1)
			_, err := conn.Exec(ctx, "INSERT INTO live VALUES ($1)", id)
			if err == nil {
				live.ack(id)
			}
			return err
		}))
		l.client(c.url, paced(b.transfer))
	}
	c.do("add", "3")
	if out, err := exec.Command(helios, "reshard", "start", "--shards", "3", "--url", c.url).CombinedOutput(); err != nil {
		t.Fatalf("helios reshard start: %v\n%s", err, out)
	}
	for _, side := range []string{"from_shard", "to_shard"} {
		c.killAmidMove(side)
	}
	eventually(t, 2*time.Minute, "the end of the reshard", func() (bool, string) {
		state := value[string](t, conn, "SELECT concat_ws(' ', state, moves_done, moves_total, error) FROM helios.reshard_jobs")
		return value[bool](t, conn, "SELECT state = 'done' FROM helios.reshard_jobs"), state
	})
	l.stop()
	l.check("40001", "40003", "57P01", "57P03", "08006", "connection")
	if after := checksum(t, conn, all); after != before {
		t.Errorf("the rows were %s, and are %s", before, after)
	}
	if lost := live.missing(t, conn, "live"); len(lost) > 0 {
		t.Errorf("%d of %d answered rows are lost, such as %d", len(lost), live.count(), lost[0])
	}
	b.audit(t, conn)
	t.Logf("rows=%d transfers=%d %s", live.count(), b.moved.count(), l.failures())
}

// killAmidMove kills the primary at one side of a move that is under way, and starts it again
// when another node has taken over.
func (c *cluster) killAmidMove(side string) {
	c.t.Helper()
	conn := connect(c.t, c.url)
	var shard int
	var state string
	eventually(c.t, time.Minute, "a move under way", func() (bool, string) {
		err := conn.QueryRow(c.t.Context(), "SELECT "+side+", state FROM helios.reshard_moves WHERE state <> 'planned' ORDER BY state = 'done' LIMIT 1").Scan(&shard, &state)
		return err == nil, errorText(err)
	})
	const primary = "SELECT primary_node FROM helios.shards WHERE shard = $1"
	was := value[string](c.t, conn, primary, shard)
	c.do("kill", was)
	c.t.Logf("%s was killed as %s of a move that was %s", was, side, state)
	eventually(c.t, time.Minute, "another primary", func() (bool, string) {
		now := value[string](c.t, conn, primary, shard)
		return now != was, now
	})
	c.do("start", was)
}
