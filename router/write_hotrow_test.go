package router_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
)

// TestRowOnTheMove has clients change where one row lies, by every statement that can. As in
// PostgreSQL none meets a deadlock, which in a transaction block would reach the client, and no
// change is lost.
func TestRowOnTheMove(t *testing.T) {
	const set = "k = excluded.k, e = excluded.e, n = t.n + 1"
	counting := []string{
		"UPDATE t SET k = %d, e = '[%[1]d,1]', n = n + 1 WHERE id = 1",
		"SELECT FROM t WHERE id = 1 FOR UPDATE; UPDATE t SET k = %d, e = '[%[1]d,1]', n = n + 1 WHERE id = 1",
		"INSERT INTO t VALUES (1, %d, '[%[1]d,1]', 0) ON CONFLICT (id) DO UPDATE SET " + set,
	}
	others := []string{
		"INSERT INTO t VALUES (1, %d, '[%[1]d,1]', 0)",
		"INSERT INTO t VALUES (2, %d, '[%[1]d,1]', 0)",
		"INSERT INTO everywhere VALUES (1); INSERT INTO t VALUES (1, %d, '[%[1]d,1]', 0)",
		"INSERT INTO t VALUES (2, %d, '[%[1]d,1]', 0) ON CONFLICT (id) DO UPDATE SET " + set,
		"DELETE FROM t WHERE id = 2 AND k <> %d",
	}
	for _, x := range []struct {
		shards int
		with   string
	}{
		{1, "shard_key = 'k'"},
		{1, "strategy = 'range', shard_key = 'k', split_at = '1, 2'"},
		{3, "strategy = 'range', shard_key = 'k', split_at = '1, 2'"},
		{3, "strategy = 'vector', shard_key = 'e'"},
	} {
		t.Run(fmt.Sprint(x.shards, " ", x.with), func(t *testing.T) {
			w := newWorld(t, x.shards)
			r := w.newRouter(1)
			setup := w.connect(r)
			setup.must("CREATE TABLE t (id int PRIMARY KEY, k int, e vector(2), n int) WITH (" + x.with + ")")
			setup.must("CREATE TABLE everywhere (n int) WITH (strategy = 'reference')")
			if strings.Contains(x.with, "vector") {
				setup.must("INSERT INTO t SELECT g, 0, ARRAY[g % 3, 1]::vector, 0 FROM generate_series(11, 40) g")
				if err := r.Train(t.Context(), setup.s.Info(), "t", 3); err != nil {
					t.Fatal(err)
				}
			}
			setup.must("INSERT INTO t VALUES (1, 0, '[0,1]', 0)")
			const rounds = 40
			var wg sync.WaitGroup
			for i, text := range append(counting, others...) {
				c, rng := w.connect(r), rand.New(rand.NewPCG(uint64(i), 1))
				wg.Go(func() {
					for n := 0; n < rounds && !t.Failed(); n++ {
						out := c.run("BEGIN; " + fmt.Sprintf(text, rng.IntN(3)))
						if strings.Contains(out, "ERROR") && (!strings.Contains(out, "23505") || !strings.HasSuffix(text, "0)")) {
							t.Errorf("%s: %s", text, out)
						}
						c.run("COMMIT")
					}
				})
			}
			wg.Wait()
			if got, want := setup.must("SELECT n FROM t WHERE id = 1"), fmt.Sprintln(rounds*len(counting)); got != want {
				t.Errorf("the row was changed %s times, want %s", got, want)
			}
			if got := setup.must("SELECT count(*) - count(DISTINCT id) FROM t"); got != "0\n" {
				t.Errorf("%s keys are there twice", got)
			}
			w.sound(r)
		})
	}
}
