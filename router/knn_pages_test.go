package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestPagesOfOtherShapes pages through approximate searches whose rows are more than those of one table.
func TestPagesOfOtherShapes(t *testing.T) {
	set := vectordata.Workload{Seed: 1, Dims: 16, Copies: 1, Queries: vectordata.Between}.Generate(4000, 8)
	_, s := newSearched(t, layout{"l2", false, true}, set.Rows)
	s.must(`CREATE TABLE notes (id int, n int, note json, PRIMARY KEY (id, n));
		INSERT INTO notes SELECT id, n, '{ "same":  1 }' FROM v, generate_series(1, 2) n; ANALYZE notes;
		SET helios.recall_target = 0.6`)
	for from, each := range map[string]int{ // the rows of the result for each row of v
		"SELECT id, '{ }'::json FROM v":                                                               1,
		"SELECT id, note FROM notes JOIN v USING (id) WHERE n = 1":                                    1,
		"SELECT id, note FROM v LEFT JOIN notes USING (id)":                                           2,
		"SELECT id, 0 FROM v WHERE EXISTS (SELECT FROM notes WHERE notes.id = v.id AND n < v.id + 2)": 1,
		"SELECT id, c FROM v JOIN (SELECT id, count(*) c FROM notes GROUP BY id) g USING (id)":        1,
		"SELECT id, 0 FROM (SELECT * FROM v UNION ALL SELECT * FROM v) u":                             2,
	} {
		const size, pages = 4, 5
		for i, q := range set.Queries {
			seen, rows := map[string]int{}, 0
			for n := range pages {
				page := s.must(fmt.Sprintf("%s ORDER BY e <-> '%s' LIMIT %d OFFSET %d", from, literal(q), size, n*size))
				for row := range strings.Lines(page) {
					id, _, _ := strings.Cut(row, "|")
					if seen[id]++; seen[id] > each {
						t.Fatalf("%s, query %d: page %d repeats row %s", from, i, n, id)
					}
					if rows++; strings.Contains(from, "note ") && !strings.Contains(row, `{ "same":  1 }`) {
						t.Fatalf("%s has changed a json value: %s", from, row)
					}
				}
			}
			if rows != size*pages {
				t.Errorf("%s, query %d: the pages have %d rows", from, i, rows)
			}
		}
	}
}

// TestLimitOfZeroOpensNothing holds that the searches for later pages, whose LIMIT is 0 on the first, cost nothing.
func TestLimitOfZeroOpensNothing(t *testing.T) {
	set := vectordata.Workload{Seed: 1, Dims: 4, Copies: 1, Queries: vectordata.Between}.Generate(100, 1)
	_, s := newSearched(t, layout{"l2", false, true}, set.Rows)
	s.must("CREATE TABLE notes (id int PRIMARY KEY); INSERT INTO notes VALUES (1); PREPARE page (int) AS SELECT id FROM notes LIMIT $1")
	const scans = "SELECT seq_scan + idx_scan FROM pg_stat_user_tables WHERE relname = 'notes'"
	before := s.must(scans)
	s.must("EXECUTE page (0)")
	if got := s.must(scans); got != before {
		t.Errorf("LIMIT 0 has scanned the table: %s scans, want %s", got, before)
	}
	if s.must("EXECUTE page (1)"); s.must(scans) == before {
		t.Error("the view does not count a scan")
	}
}
