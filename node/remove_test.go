package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
)

// TestRemoveNode: two of four copies are gone for good, and commits wait for a majority that will
// never be. With one of them taken out of the shard, two of three copies are enough.
func TestRemoveNode(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.mode, p.options.decrees = ha.Quorum, true
		p.start("s1a", first)
		for _, id := range []string{"s1b", "s1c", "s1d"} {
			p.start(id)
		}
		front := p.route()
		mustExec(t, front, "CREATE TABLE t (id int PRIMARY KEY)")
		eventually(t, "publication of all", func() error {
			if len(p.nodes["s1a"].ha.Lease().Members) != 3 {
				return errBehind
			}
			return nil
		})
		p.kill("s1c")
		p.kill("s1d")
		standby := p.connect(p.nodes["s1b"].sqlAddr)
		done := inserts(t, p.connect(p.nodes["s1a"].sqlAddr), 1, true)
		for node, want := range map[string]string{"s1a": "55000", "s1b": "55000", "nobody": "42704"} {
			if _, err := front.Exec(t.Context(), "CALL helios.remove_node($1)", node); codeOf(err) != want {
				t.Errorf("%s: %v, want %s", node, err, want)
			}
		}
		mustExec(t, standby, "CALL helios.remove_node('s1c')")
		if err := <-done; err != nil {
			t.Error(err)
		}
		nodes := func(want int) {
			t.Helper()
			eventually(t, "the nodes of the shard", func() error {
				if count(t, front, "SELECT count(*) FROM helios.cluster_nodes WHERE shard = 1") != want {
					return errBehind
				}
				return nil
			})
		}
		nodes(3)
		p.start("s1c")
		nodes(4)
	})
}

// TestRemoveRelay: a standby whose upstream has been taken out of the shard starts again, and follows
// the primary.
func TestRemoveRelay(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.start("s1a", first)
		p.start("s1b")
		behind := func(o *memberOptions) { o.upstream, o.class, o.profile.Degrade = "s1b", ha.Async, time.Second }
		p.start("s1c", behind)
		front := p.route()
		mustExec(t, front, "CREATE TABLE t (id int PRIMARY KEY)")
		p.kill("s1b")
		mustExec(t, front, "CALL helios.remove_node('s1b')")
		p.kill("s1c")
		mustExec(t, front, "INSERT INTO t VALUES (1)")
		standby := p.connect(p.start("s1c", behind).sqlAddr)
		eventually(t, "the row at the standby", func() error {
			var n int
			if err := standby.QueryRow(t.Context(), "SELECT count(*) FROM t").Scan(&n); err != nil || n != 1 {
				return fmt.Errorf("%d rows, %w", n, err)
			}
			return nil
		})
	})
}
