package router_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

func newStock(t *testing.T, options string) (*world, *client) {
	w := newWorld(t, 3)
	w.counts = true
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE stock (w int, i int, n int, PRIMARY KEY (w, i)) " + options)
	c.must("INSERT INTO stock SELECT w, i, 0 FROM generate_series(1, 40) w, generate_series(1, 40) i")
	c.must("SELECT count(*) FROM stock")
	return w, c
}

// TestRowListCost: a list of keys reads its rows, and not every combination of its values.
func TestRowListCost(t *testing.T) {
	for _, options := range []string{"", "WITH (helios.shard_key = 'w')"} {
		w, c := newStock(t, options)
		for _, n := range []int{10, 40} {
			list := []string{"(2, 2)"}
			for k := 1; k <= n; k++ {
				list = append(list, fmt.Sprintf("(%d, %[1]d)", k))
			}
			got, spent := w.workOf(c, "SELECT count(*), sum(w - i) FROM stock WHERE (w, i) IN ("+strings.Join(list, ", ")+")")
			if got != fmt.Sprintf("%d | 0\n", n) || spent.read != int64(n) {
				t.Errorf("%q: %d keys read %d rows and return %s", options, n, spent.read, got)
			}
		}
		c.gives("SELECT w, i FROM stock WHERE (i, w) IN ((1, 2), (3, 2), (1, 5)) AND n IN (0, 1) ORDER BY 1, 2", "2|1\n2|3\n5|1\n")
		c.must("PREPARE p (int, int, int, int) AS SELECT w, i FROM stock WHERE (w, i) IN (($1, $2), ($3, $4))")
		c.gives("EXECUTE p (1, NULL, 3, 4)", "3|4\n")
	}
}

// TestLockingReadCost: each shard locks its rows as it reads them, in one round trip.
func TestLockingReadCost(t *testing.T) {
	w, c := newStock(t, "WITH (helios.shard_key = 'w')")
	other := w.connect(w.newRouter(2))
	c.must("PREPARE p (int, int, int, int) AS SELECT n FROM stock WHERE (w, i) IN (($1, $2), ($3, $4)) FOR UPDATE")
	c.must("BEGIN")
	cost(t, c.r, "keys of one shard", 1, func() { c.gives("EXECUTE p (1, 1, 1, 2)", "0\n0\n") })
	cost(t, c.r, "rows of all shards", 1, func() { c.must("SELECT w FROM stock WHERE i = 7 FOR UPDATE") })
	other.gives("SELECT count(*) FROM (SELECT FROM stock FOR UPDATE SKIP LOCKED) s", "1558\n")
	other.gives("SELECT w FROM stock WHERE i = 7 FOR UPDATE NOWAIT", "ERROR 55P03")
	c.must("COMMIT")
	cost(t, c.r, "autocommit", 1+1, func() { c.must("SELECT w FROM stock WHERE i = 8 FOR UPDATE") })
}

// TestLockingReadsQueue has transactions read, lock and increment the same rows on all shards, half of
// them after an earlier write there. None fails, and each reads what the one before has written.
func TestLockingReadsQueue(t *testing.T) {
	const clients, rounds = 4, 6
	w, c := newStock(t, "")
	var group sync.WaitGroup
	for k := range clients {
		c := w.connect(w.newRouter(uint32(2 + k)))
		group.Go(func() {
			for round := range rounds {
				if c.expectCode("BEGIN", ""); round%2 == 1 {
					c.expectCode(fmt.Sprint("UPDATE stock SET n = 1 WHERE w = ", 10+k), "")
				}
				n, _, _ := strings.Cut(c.run("SELECT n + 1 FROM stock WHERE w = 1 AND i <= 12 FOR UPDATE"), "\n")
				c.expectCode("UPDATE stock SET n = "+n+" WHERE w = 1 AND i <= 12; COMMIT", "")
			}
		})
	}
	group.Wait()
	c.gives("SELECT min(n), max(n) FROM stock WHERE w = 1 AND i <= 12", fmt.Sprintf("%d|%[1]d\n", clients*rounds))
}
