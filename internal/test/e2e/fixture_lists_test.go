//go:build e2e

package e2e

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The fixture lists.tar.gz holds a server with the stored lists of a vector index. The last record in its
// log resolves more than 1 MiB of adjacent intents. Release f70de8bd panics on that record, at every start.
// Later fixtures also have a stored order, and from bef1fd1b on a second one with postings.

const (
	tenantSearch = "SELECT id FROM item WHERE tenant = 7 ORDER BY e <-> '[3,3,3]' LIMIT 1"
	readerSearch = "SELECT id FROM shared WHERE readers && '{65}' ORDER BY e <-> '[3,3,3]' LIMIT 1" // finds row 3 by a posting
)

// writeLists writes that fixture into a directory.
func writeLists(t *testing.T, dir string) {
	server := &standalone{t: t, dir: dir}
	url := server.up(fixturePort)
	psql(t, url, `CREATE EXTENSION vector;
		CREATE TABLE item (id int PRIMARY KEY, e vector(3));
		INSERT INTO item SELECT i, ARRAY[i % 31, i % 37, i % 47]::vector FROM generate_series(1, 15000) i;
		CREATE INDEX ON item USING hnsw (e vector_l2_ops)`, "-v", "ON_ERROR_STOP=1")
	conn := connect(t, url)
	eventually(t, time.Minute, "the index", func() (bool, string) {
		return value[bool](t, conn, "SELECT bool_and(state = 'ready') IS TRUE FROM helios.vector_indexes"), ""
	})
	psql(t, url, "ALTER TABLE item ADD tenant int; UPDATE item SET tenant = id % 100", "-v", "ON_ERROR_STOP=1")
	for tenant := range 100 { // these reject enough rows to cause an order
		value[int](t, conn, "SELECT count(*) FROM (SELECT FROM item WHERE tenant = $1 ORDER BY e <-> '[3,3,3]' LIMIT 10) near", tenant)
	}
	eventually(t, time.Minute, "an order", func() (bool, string) {
		plan := psql(t, url, "EXPLAIN ANALYZE "+tenantSearch)
		return strings.Contains(plan, "in the order of"), plan
	})
	writePostings(t, url)
	psql(t, url, "UPDATE item SET tenant = 7 WHERE id = 3", "-v", "ON_ERROR_STOP=1") // for the order's journal
	time.Sleep(10 * time.Second)                                                     // no view shows that the lists are stored and packed
	psql(t, url, `CREATE TABLE chunk (id int PRIMARY KEY, body text);
		BEGIN; INSERT INTO chunk SELECT i, repeat('x', 700) FROM generate_series(1, 2000) i; PREPARE TRANSACTION 'load';
		CHECKPOINT`, "-v", "ON_ERROR_STOP=1")
	_, err := conn.Exec(t.Context(), "COMMIT PREPARED 'load'")
	t.Log("COMMIT PREPARED: ", err)
	server.crash()
}

// writePostings causes an order of a table in which some rows have too many readers to be coded for each.
func writePostings(t *testing.T, url string) {
	psql(t, url, `CREATE TABLE shared (id int PRIMARY KEY, readers int[], e vector(3));
		INSERT INTO shared SELECT i, ARRAY(SELECT generate_series(i % 500, i % 500 + CASE i % 100 WHEN 3 THEN 70 ELSE 0 END)),
			ARRAY[i % 31, i % 37, i % 47]::vector FROM generate_series(1, 3000) i`, "-v", "ON_ERROR_STOP=1")
	eventually(t, 2*time.Minute, "an order with postings", func() (bool, string) {
		plan := psql(t, url, strings.Repeat(readerSearch+";", 50)+"EXPLAIN ANALYZE "+readerSearch, "-At")
		return strings.Contains(plan, "in the order of"), plan
	})
}

// TestListFixtures searches the lists that releases stored, and finds the load that they logged.
func TestListFixtures(t *testing.T) {
	t.Parallel()
	archives, _ := filepath.Glob(filepath.Join(fixtures, "*", "lists.tar.gz")) // the pattern is valid
	if len(archives) == 0 {
		t.Fatal("there is no fixture")
	}
	for _, archive := range archives {
		server := &standalone{t: t, dir: t.TempDir()}
		unpack(t, readFile(t, archive), server.dir)
		for range 2 {
			url := server.up(freePorts(t, 1))
			got := psql(t, url, `SELECT count(*), sum(id), sum(length(body)) FROM chunk;
				SELECT count(*) FROM pg_prepared_xacts;
				SELECT id FROM item ORDER BY e <-> '[3,3,3]' LIMIT 1;
				SELECT state, rows FROM helios.vector_indexes`, "-At", "-v", "ON_ERROR_STOP=1")
			if want := "2000|2001000|1400000\n0\n3\nready|15000\n"; got != want {
				t.Errorf("%s: got\n%swant\n%s", archive, got, want)
			}
			orders, _ := filepath.Glob(filepath.Join(server.dir, "orders", "*")) // the pattern is valid
			for _, search := range []string{tenantSearch, readerSearch}[:min(len(orders), 2)] {
				got := psql(t, url, search+"; EXPLAIN ANALYZE "+search, "-At")
				if !strings.HasPrefix(got, "3\n") || !strings.Contains(got, "in the order of") {
					t.Errorf("%s: at first, %s gives\n%s", archive, search, got)
				}
			}
			awaitSound(t, url)
			server.crash()
		}
	}
}
