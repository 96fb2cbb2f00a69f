package node

import (
	"testing"
	"time"
)

// TestExpiredSnapshotAfterMove has the source of a move collect what a snapshot needs, as after a router's silence, while
// the target still honours that snapshot. The copy lacks those versions, so the target must refuse it too.
func TestExpiredSnapshotAfterMove(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		conn := p.sharded(2)
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int)")
		mustExec(t, conn, "INSERT INTO t SELECT g, 1 FROM generate_series(1, 100) g")
		expired, kept := p.connect(p.front.addr), p.connect(p.front.addr)
		mustExec(t, expired, "BEGIN ISOLATION LEVEL REPEATABLE READ")
		wantText(t, expired, "SELECT sum(n)::int FROM t", "100")
		mustExec(t, conn, "UPDATE t SET n = 2")
		time.Sleep(2 * time.Minute)
		source := p.nodes[nodeID(2, "a")].shard
		for name := range source.Holds() {
			source.HoldForRouter(name, 0)
		}
		source.Collect()
		mustExec(t, kept, "BEGIN ISOLATION LEVEL REPEATABLE READ")
		wantText(t, kept, "SELECT sum(n)::int FROM t", "200")
		mustExec(t, conn, "UPDATE t SET n = 3")
		runJob(t, conn, "reshard(1)")
		wantText(t, kept, "SELECT sum(n)::int FROM t", "200")
		var sum int
		if err := expired.QueryRow(t.Context(), "SELECT sum(n)::int FROM t").Scan(&sum); codeOf(err) != "72000" {
			t.Errorf("the expired snapshot has read a sum of %d, was 100: %v", sum, err)
		}
	})
}
