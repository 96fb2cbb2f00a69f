package binder

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
)

// TestRecursiveTerm has PostgreSQL's answers to where a recursive term reads its own query f.
func TestRecursiveTerm(t *testing.T) {
	for _, c := range []struct{ term, refused string }{
		{"SELECT n + 1 FROM f WHERE n < 3", ""},
		{"SELECT a.n FROM a LEFT JOIN f ON a.n = f.n", "within an outer join"},
		{"SELECT a.n FROM f LEFT JOIN a ON a.n = f.n", ""},
		{"SELECT a.n FROM f RIGHT JOIN a ON a.n = f.n", "within an outer join"},
		{"SELECT a.n FROM f FULL JOIN a ON a.n = f.n", "within an outer join"},
		{"SELECT l.n FROM a LEFT JOIN LATERAL (SELECT n FROM f) l ON true", "within an outer join"},
		{"SELECT a.n FROM a WHERE a.n NOT IN (SELECT n FROM f)", "within a subquery"},
		{"SELECT a.n FROM a WHERE EXISTS (SELECT n FROM f)", "within a subquery"},
		{"SELECT n + (SELECT 1 FROM f LIMIT 1) FROM f", "within a subquery"},
		{"SELECT f.n FROM f, f g", "more than once"},
		{"SELECT n FROM f UNION ALL SELECT n + 1 FROM f", "more than once"},
		{"SELECT 2 EXCEPT SELECT n FROM f", "within EXCEPT"},
		{"SELECT n FROM f EXCEPT SELECT 7", ""},
		{"SELECT n FROM f EXCEPT ALL SELECT 7", "within EXCEPT"},
		{"SELECT n FROM f INTERSECT SELECT 2", ""},
		{"SELECT 2 INTERSECT ALL SELECT n FROM f", "within INTERSECT"},
		{"SELECT n FROM (WITH g AS (SELECT n FROM f) SELECT g.* FROM g, g h) x", ""},
		{"SELECT (WITH f AS (SELECT 5 AS n) SELECT n FROM f) + n FROM f", ""},
	} {
		parsed, err := sql.Parse(c.term)
		if err != nil {
			t.Fatal(err)
		}
		err = checkRecursiveTerm(parsed[0].Statement.(*sql.Select), "f")
		if (err != nil) != (c.refused != "") || err != nil && !strings.HasSuffix(err.Error(), "must not appear "+c.refused) {
			t.Errorf("%s: %v; want %q", c.term, err, c.refused)
		}
	}
}
