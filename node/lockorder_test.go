package node

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
)

// TestSortedQueryWaitsInOrder has a query wait for each row in turn. It must hold no later one then.
func TestSortedQueryWaitsInOrder(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		writer, locker := p.connect(addr), p.connect(addr)
		mustExec(t, writer, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 12), 0")
		waits := fmt.Sprintf("SELECT %d = ANY (pg_blocking_pids(%d))", writer.PgConn().PID(), locker.PgConn().PID())
		for first, query := range []string{
			"SELECT * FROM t ORDER BY id FOR UPDATE", "SELECT id FROM t ORDER BY id LIMIT 12 FOR SHARE",
			"SELECT FROM t ORDER BY id + 0 FOR KEY SHARE", "SELECT FROM t JOIN generate_series(1, 12) g ON id = g ORDER BY g FOR UPDATE OF t",
			"UPDATE t SET n = 1 WHERE id IN (SELECT id FROM t ORDER BY id FOR UPDATE)",
		} {
			mustExec(t, writer, fmt.Sprintf("BEGIN; SELECT FROM t WHERE id = %d FOR UPDATE", first+1))
			done := make(chan string, 1)
			go func() { done <- selected(locker, "BEGIN; SELECT FROM t WHERE id = 0 FOR UPDATE; "+query+"; COMMIT") }()
			eventually(t, query+" waiting without a later row", func() error {
				free := fmt.Sprintf("SAVEPOINT s; SELECT id FROM t WHERE id > %d FOR UPDATE SKIP LOCKED", first+1)
				waiting, rows := textOf(t, writer, waits), selected(writer, free)
				mustExec(t, writer, "ROLLBACK TO s")
				if waiting != "true" || strings.Count(rows, ";") != 10-first {
					return fmt.Errorf("waiting: %s, free rows: %s", waiting, rows)
				}
				return nil
			})
			mustExec(t, writer, fmt.Sprintf("UPDATE t SET n = 2 WHERE id > %d; COMMIT", first))
			if got := <-done; strings.HasPrefix(got, "40") {
				t.Errorf("%s: %s", query, got)
			}
		}
	})
}

// TestSortedBatchesQueue has clients write a few of twelve rows each, in ascending order, also rows that move or are new.
func TestSortedBatchesQueue(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	admin := p.sharded(2)
	mustExec(t, admin, `CREATE EXTENSION vector; CREATE TABLE account (id int PRIMARY KEY, n int);
		INSERT INTO account SELECT generate_series(1, 12), 0;
		CREATE TABLE tag (id bigserial PRIMARY KEY, name int UNIQUE, n int);
		CREATE TABLE item (id int PRIMARY KEY, e vector(2)) WITH (helios.strategy = 'vector', helios.num_centroids = 6)`)
	mustExec(t, admin, "INSERT INTO item SELECT i, ARRAY[sin(i), cos(7 * i)] FROM generate_series(1, 1200) i")
	mustExec(t, admin, "CALL helios.train('item')")
	const moved = "ARRAY[random() - 0.5, random() - 0.5]::vector"
	for _, statement := range []string{
		"SELECT FROM account WHERE id = ANY (IDS) ORDER BY id FOR UPDATE; UPDATE account SET n = n + 1 WHERE id = ANY (IDS)",
		"INSERT INTO tag (name, n) SELECT unnest(IDS) + ROUND / 3 * 12, 1 ON CONFLICT (name) DO UPDATE SET n = tag.n + 1",
		"INSERT INTO item SELECT unnest(IDS), " + moved + " ON CONFLICT (id) DO UPDATE SET e = excluded.e",
		"SELECT FROM item WHERE id = ANY (IDS) ORDER BY id FOR UPDATE; UPDATE item SET e = " + moved + " WHERE id = ANY (IDS)",
	} {
		var clients sync.WaitGroup
		for client := range uint64(6) {
			conn, random := p.connect(p.front.addr), rand.New(rand.NewPCG(client, 1))
			clients.Go(func() {
				for round := 0; round < 15 && !t.Failed(); round++ {
					ids := random.Perm(12)[:4]
					slices.Sort(ids)
					array := fmt.Sprintf("ARRAY[%d, %d, %d, %d]", ids[0]+1, ids[1]+1, ids[2]+1, ids[3]+1)
					text := strings.NewReplacer("IDS", array, "ROUND", fmt.Sprint(round)).Replace(statement)
					if _, err := conn.Exec(t.Context(), "BEGIN; "+text+"; COMMIT"); err != nil {
						t.Errorf("%s: %v", text, err)
					}
				}
			})
		}
		clients.Wait()
	}
	wantText(t, admin, "SELECT (SELECT sum(n) FROM account) || ' ' || (SELECT sum(n) FROM tag)", "360 360")
}
