package shard

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/types"
)

// TestRescanCost holds the allocations of everyday reads, most of which run a subquery for each of 20 rows.
func TestRescanCost(t *testing.T) {
	if raced {
		t.Skip("the race detector allocates")
	}
	db := sqlOn(t, openSlots(t, vfs.NewMem(), 1))
	db.session().loadChat(4)
	most := map[string]float64{"point": 20, "page": 80, "counts": 780, "sums": 840, "newest": 900, "preview": 820, "exists": 1100}
	for _, q := range chatReads {
		got, rows := db.session().costOf(50, q.text, types.Int4OID, 4, func(b []byte) { binary.BigEndian.PutUint32(b, 2) })
		if got > most[q.name] || rows < 51 {
			t.Errorf("%s takes %v allocations; %d rows in all", q.name, got, rows)
		}
	}
}

// TestRescansAgreeWithScans compares subqueries that take over the iterators, readers and decoders of one another with
// the same subqueries on a table without an index, before and beside the transaction's own writes.
func TestRescansAgreeWithScans(t *testing.T) {
	s := sqlOn(t, openSlots(t, vfs.NewMem(), 4)).session()
	s.run("CREATE TABLE outer_rows (g int PRIMARY KEY)")
	s.run("INSERT INTO outer_rows SELECT generate_series(0, 40)")
	both := func(format string) {
		t.Helper()
		s.run(fmt.Sprintf(format, "indexed"))
		s.run(fmt.Sprintf(format, "plain"))
	}
	both("CREATE TABLE %s (id int PRIMARY KEY, g int, at int, note text)")
	both("INSERT INTO %s SELECT i * 7919 %% 2003, i %% 37, i, 'note ' || i FROM generate_series(1, 2000) i")
	s.run("CREATE INDEX ON indexed (g, at)")
	s.run("VACUUM ANALYZE")
	const query = `SELECT o.g,
		(SELECT count(*) FROM %[1]s m WHERE m.g = o.g),
		(SELECT count(*) + sum(at) FROM %[1]s m WHERE m.g = o.g AND at %% 3 = 0),
		(SELECT note FROM %[1]s m WHERE m.g = o.g ORDER BY at LIMIT 1),
		(SELECT note FROM %[1]s m WHERE m.g = o.g ORDER BY at DESC LIMIT 1),
		(SELECT max(note || (SELECT max(note) FROM %[1]s n WHERE n.g = m.g + 1)) FROM %[1]s m WHERE m.g = o.g)
		FROM outer_rows o ORDER BY o.g * 13 %% 41`
	compare := func() {
		t.Helper()
		s.expect(fmt.Sprintf(query, "indexed"), s.run(fmt.Sprintf(query, "plain")))
	}
	compare()
	s.run("BEGIN")
	both("DELETE FROM %s WHERE at > 1950 OR g = 5")
	both("UPDATE %s SET g = g + 2, note = 'moved ' || id WHERE at %% 11 = 0")
	both("INSERT INTO %s SELECT 3000 + i, i * 3, 5000 - i, 'new ' || i FROM generate_series(0, 13) i")
	compare()
	s.run("COMMIT")
	compare()
}
