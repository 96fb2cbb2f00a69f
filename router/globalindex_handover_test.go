package router_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/shard"
)

// TestChangedHeirGetsTheEntry deletes one of two rows with the same key. The other changes under a run that may pass over
// changed rows, and must still get the entry of the damaged index.
func TestChangedHeirGetsTheEntry(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c, deleter, writers := w.connect(r), w.connect(r), []*client{w.connect(r), w.connect(r)}
	c.must(`CREATE TABLE t (id int PRIMARY KEY, email text UNIQUE, done bool); INSERT INTO t SELECT i, i FROM generate_series(1, 40) i;
		CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;
		CREATE TRIGGER holds BEFORE DELETE ON t FOR EACH STATEMENT EXECUTE FUNCTION nothing()`)
	w.awaitResolved()
	var ids [2]string
	for i, s := range w.mapNow().Shards {
		direct := w.connectShardAs(s.ID, shard.RouterRole) // which may write a row without its entry
		ids[i] = strings.TrimSpace(direct.must("SELECT min(id) FROM t"))
		direct.must("UPDATE t SET email = 'same' WHERE id = " + ids[i])
	}
	if _, err := router.NewRepairs(router.NewPlacements(r)).GlobalIndexes(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	for i, writer := range writers {
		writer.must("BEGIN; UPDATE t SET done = true WHERE id = " + ids[i])
	}
	deleted := make(chan string, 1)
	go func() { deleted <- deleter.run("DELETE FROM t WHERE id + 0 = " + ids[0]) }()
	for _, writer := range writers {
		blocks := fmt.Sprintf("SELECT %d = ANY (pg_blocking_pids(%d))", writer.pid, deleter.pid)
		for limit := time.Now().Add(time.Minute); c.must(blocks) != "t\n"; time.Sleep(10 * time.Millisecond) {
			if time.Now().After(limit) {
				t.Fatal("the statement does not wait")
			}
		}
		writer.must("COMMIT")
	}
	if got := <-deleted; got != "DELETE 1\n" {
		t.Fatal(got)
	}
	for id := range 8 { // some are on the other shard than the heir
		if got := c.run(fmt.Sprintf("INSERT INTO t VALUES (%d, 'same')", 100+id)); !strings.Contains(got, "23505") {
			t.Fatalf("a second row with the key: %s", got)
		}
	}
}
