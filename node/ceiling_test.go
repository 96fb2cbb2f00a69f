package node

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/hlc"
)

// TestReadsWithoutSyncStandby: one shard of two can commit nothing, because its only sync standby is
// gone. Reads over both go on beyond the ceiling of its log, and the next primary of that shard
// starts above all that they were promised.
func TestReadsWithoutSyncStandby(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		second := func(o *memberOptions) { o.shard, o.mode, o.class = 2, ha.Sync, ha.Sync }
		other := p.start("a", first)
		stalled := p.start("b", first, second)
		p.start("c", second)
		conn := p.route()
		p.published("b", "c")
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		mustExec(t, conn, "INSERT INTO t SELECT generate_series(1, 100)")
		p.kill("c")

		far := hlc.At(stalled.shard.Clock().Ceiling().Millis()+3_600_000, 0)
		other.shard.Clock().Observe(far)
		eventually(t, "a commit an hour ahead", func() error {
			if visible := other.shard.Visible(); visible < far {
				return fmt.Errorf("%v is visible", visible)
			}
			return nil
		})
		mustExec(t, conn, "SET statement_timeout = '30s'")
		for _, text := range []string{"", "", "BEGIN ISOLATION LEVEL REPEATABLE READ"} {
			mustExec(t, conn, text)
			if got := count(t, conn, "SELECT count(*) FROM t"); got != 100 {
				t.Errorf("%d rows, want 100", got)
			}
		}
		mustExec(t, conn, "COMMIT")
		if stalled.shard.Visible() >= far {
			t.Fatal("the shard has committed without its standby")
		}

		p.kill("b")
		next := p.start("c", second)
		eventually(t, "a new primary above the ceiling", func() error {
			if got := next.shard.Clock().Last(); got < far {
				return fmt.Errorf("its clock is at %v, want %v or more", got, far)
			}
			return nil
		})
	})
}
