package shard

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestPathsOnOneServer checks which paths are chosen and how many rows they read, and compares their results
// with those of plans that use no index.
func TestPathsOnOneServer(t *testing.T) {
	e := sqlOn(t, openSlots(t, vfs.NewMem(), 1))
	s, plain := e.session(), e.session()
	s.run(`CREATE TABLE head (id int PRIMARY KEY, late bool, day date, price numeric(8, 2));
		CREATE TABLE line (id int PRIMARY KEY, head bigint, qty int, day date); CREATE INDEX ON line (head); CREATE INDEX ON head (day); CREATE INDEX ON line (qty);
		INSERT INTO head SELECT i, i > 4900, date '2020-01-01' + i, i % 97 / 4.0 FROM generate_series(1, 5000) i;
		INSERT INTO line SELECT i, nullif(i / 3, 7), i % 5, date '2020-01-01' + i / 3 + i % 2 FROM generate_series(1, 15000) i WHERE i % 33 > 2`)
	s.run("ANALYZE")
	plain.run("SET enable_indexscan = off; SET enable_nestloop = off")
	read := func() (rows int64) {
		counts, err := NewEngine(e.Shard, EngineOptions{Alone: true}).Scans(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range counts {
			rows += n.Rows
		}
		return rows
	}
	const joined = "SELECT h.id, l.id FROM head h JOIN line l ON l.head = h.id "
	for _, x := range []struct {
		text, plan string
		most       int64
	}{
		{joined + "ORDER BY h.id, l.id LIMIT 100", "Merge Join", 600},
		{joined + "ORDER BY h.id DESC, l.id LIMIT 100", "Merge Join", 600},
		{joined + "WHERE h.id BETWEEN 4000 AND 4900 ORDER BY h.id, l.id LIMIT 100", "Merge Join", 600},
		{joined + "AND l.day = h.day ORDER BY h.id, l.id LIMIT 100", "Merge Join", 2000},
		{"SELECT h.id, l.id FROM head h LEFT JOIN line l ON l.head = h.id ORDER BY h.id, l.id LIMIT 100", "Merge Left Join", 600},
		{"SELECT id FROM head h WHERE NOT EXISTS (SELECT FROM line WHERE head = h.id) ORDER BY id LIMIT 20", "Merge Anti Join", 3000},
		// The rows that pass come last, so the merge changes to lookups. Statistics foresee that for the bare column.
		{"SELECT h.id, l.id FROM head h LEFT JOIN line l ON l.head = h.id WHERE coalesce(late, false) ORDER BY h.id, l.id LIMIT 100", "Merge Left Join", 6000},
		{"SELECT h.id, l.id FROM head h LEFT JOIN line l ON l.head = h.id WHERE late ORDER BY h.id, l.id LIMIT 100", "Nested Loop Left Join", 6000},
		{"SELECT n FROM generate_series(0, 5) n WHERE EXISTS (SELECT FROM line l JOIN head h ON h.id = l.head WHERE l.qty = n) ORDER BY n", "line_qty_idx", 200},
		{"SELECT count(*) FROM line WHERE head BETWEEN 5 AND 50", "Index Only Scan", 140},
		{"SELECT id, price FROM head ORDER BY day OFFSET 2000 LIMIT 5", "Index Only Scan", 2400},
		{"SELECT sum(price) FROM head WHERE day < date '2020-01-01' + interval '36 hours'", "Index Cond", 2},
		{"SELECT sum(price) FROM head WHERE day > (SELECT date '2033-09-01')", "Index Cond", 20},
		{"SELECT sum(price) FROM head WHERE day > (SELECT date '2020-03-01') AND price > 3", "Sequential Scans Instead: 1", 5000},
		{"SELECT count(*) FROM line WHERE head = ANY (ARRAY(SELECT generate_series(4901, 5700)))", "Index Only Scan", 300},
		{"SELECT sum(qty) FROM line WHERE head = ANY (ARRAY(SELECT generate_series(1, 4000)))", "Sequential Scans Instead: 1", 15000},
	} {
		before := read()
		got := s.run(x.text)
		spent := read() - before
		if plan := s.run("EXPLAIN ANALYZE " + x.text); !strings.Contains(plan, x.plan) || spent > x.most {
			t.Errorf("%s reads %d rows, want at most %d by %s:\n%s", x.text, spent, x.most, x.plan, strings.ReplaceAll(plan, "|", "\n"))
		}
		if want := plain.run(x.text); got != want || got == "" {
			t.Errorf("%s returns\n%s\nwant\n%s", x.text, got, want)
		}
	}
}
