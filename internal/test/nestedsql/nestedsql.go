// Package nestedsql generates deeply nested queries for tests of the planner and the router.
package nestedsql

import (
	"math/rand/v2"
	"strconv"
	"strings"
)

// Shape is one way to nest a query in another. In its template, @ stands for the inner query and #
// for the level.
type Shape struct{ Name, template string }

// Query nests the shape to a depth. Over a table t (id, n) whose only row is (1, 1), the query
// returns one row with the column id = 1.
func (s Shape) Query(depth int) string { return nest(depth, func() Shape { return s }) }

// Mixed is Query with a random shape at each level.
func Mixed(rng *rand.Rand, depth int) string {
	return nest(depth, func() Shape { return Shapes[rng.IntN(len(Shapes))] })
}

func nest(depth int, next func() Shape) string {
	query := "SELECT id FROM t WHERE id > 0"
	for level := range depth {
		query = strings.NewReplacer("@", query, "#", strconv.Itoa(level)).Replace(next().template)
	}
	return query
}

// Shapes covers every place where a query can contain another.
var Shapes = []Shape{
	{"in", "SELECT id FROM t WHERE id IN (@)"},
	{"in or", "SELECT id FROM t WHERE n < 0 OR id IN (@)"},
	{"not in", "SELECT id FROM t WHERE id + 1 NOT IN (@)"},
	{"all", "SELECT id FROM t WHERE id >= ALL (@)"},
	{"array", "SELECT id FROM t WHERE id = ANY (ARRAY(@))"},
	{"row in", "SELECT id FROM t WHERE (id, id) IN (SELECT id, id FROM (@) s)"},
	{"scalar condition", "SELECT id FROM t WHERE id = (@)"},
	{"scalar target", "SELECT (@) AS id FROM t"},
	{"scalar without table", "SELECT (@) AS id"},
	{"case", "SELECT CASE WHEN n > 0 THEN (@) END AS id FROM t"},
	{"coalesce", "SELECT coalesce(nullif(id, 1), (@)) AS id FROM t"},
	{"exists", "SELECT id FROM t WHERE EXISTS (@)"},
	{"correlated exists", "SELECT id FROM t t# WHERE EXISTS (SELECT FROM (@) s WHERE s.id = t#.id)"},
	{"correlated scalar", "SELECT (SELECT s.id FROM (@) s WHERE s.id = t#.id) AS id FROM t t#"},
	{"outer reference", "SELECT id FROM t t# WHERE id IN (SELECT id FROM t WHERE id = t#.id AND id IN (@))"},
	{"aggregate argument", "SELECT max((@)) AS id FROM t"},
	{"having", "SELECT id FROM t GROUP BY id HAVING id IN (@)"},
	{"order by", "SELECT id FROM t ORDER BY (@)"},
	{"limit", "SELECT id FROM t LIMIT (@)"},
	{"window", "SELECT max(id) OVER (ORDER BY (@)) AS id FROM t"},
	{"derived table", "SELECT DISTINCT id FROM (@) s WHERE id > 0"},
	{"join", "SELECT t.id FROM t JOIN (@) s ON s.id = t.n"},
	{"join condition", "SELECT t.id FROM t JOIN t s ON s.id = t.id AND s.id IN (@)"},
	{"join with constant", "SELECT t.id FROM (@) s JOIN t ON s.id = t.id WHERE t.id = 1"},
	{"limited join", "SELECT s.id FROM (@) s LEFT JOIN t ON t.id = s.id ORDER BY s.id LIMIT 5"},
	{"lateral", "SELECT s.id FROM t t#, LATERAL (SELECT id FROM (@) x WHERE x.id = t#.id LIMIT 1) s"},
	{"union", "SELECT id FROM t UNION (@)"},
	{"with", "WITH c AS (@) SELECT id FROM c"},
	{"with read twice", "WITH c AS (@) SELECT a.id FROM c a, c b"},
	{"values", "SELECT id FROM (VALUES ((@))) v (id)"},
	{"function argument", "SELECT id FROM generate_series(1, (@)) id"},
	{"locking", "SELECT id FROM t WHERE id IN (@) FOR UPDATE"},
}
