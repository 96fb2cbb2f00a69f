package node

import (
	"testing"
	"time"
)

// TestOpenTransactionBesideFailover: a primary loses its role and lives on. Transactions that had
// written there are lost, and their clients hear at once that they are to run them again.
func TestOpenTransactionBesideFailover(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		a := p.start("s1a", first)
		b := p.start("s1b")
		front := p.route()
		mustExec(t, front, "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		var after []func()
		for i, next := range []string{"INSERT INTO t VALUES (0)", "SELECT * FROM t", "COMMIT"} {
			for j, addr := range []string{a.sqlAddr, p.front.addr} {
				conn, where := p.connect(addr), []string{"at the node", "through the router"}[j]
				mustExec(t, conn, "BEGIN")
				if _, err := conn.Exec(t.Context(), "INSERT INTO t VALUES ($1)", 2*i+j+1); err != nil {
					t.Fatal(err)
				}
				after = append(after, func() {
					began := time.Now()
					if _, err := conn.Exec(t.Context(), next); codeOf(err) != "40001" || time.Since(began) > 5*time.Second {
						t.Errorf("%s %s: %v after %v, want 40001 at once", next, where, err, time.Since(began))
					}
				})
			}
		}
		if err := a.ha.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the standby takes over", func() error {
			if _, leading := b.shard.Leading(); !leading {
				return errBehind
			}
			return nil
		})
		for _, check := range after {
			check()
		}
	})
}
