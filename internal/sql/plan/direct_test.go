package plan_test

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/plan"
)

// TestDirect tells which statements a router sends on without operators: those that one
// shard runs whole and answers in a word.
func TestDirect(t *testing.T) {
	env := binder.Env{Catalog: testCatalog(t), SearchPath: []string{"public"}}
	for text, want := range map[string]bool{
		"SELECT n FROM t WHERE id = $1":                        true,
		"SELECT s, id FROM t WHERE id = 7":                     true,
		"UPDATE t SET n = n + $1 WHERE id = $2":                true,
		"DELETE FROM t WHERE id = $1 AND n = 3":                true,
		"UPDATE u SET tags = NULL WHERE tid = $1":              true, // several rows of one shard
		"SELECT n FROM t WHERE id = $1 + 1":                    false,
		"SELECT n FROM t WHERE id IN (1, 2)":                   false,
		"SELECT n FROM t WHERE n = $1":                         false,
		"SELECT k FROM u WHERE tid = $1":                       false, // many rows, perhaps
		"SELECT n FROM t WHERE id = $1 FOR UPDATE":             true,
		"UPDATE t SET n = 1 WHERE id = $1 RETURNING n":         true,
		"UPDATE t SET id = 5 WHERE id = $1":                    false, // the row moves
		"SELECT n + random() FROM t WHERE id = $1":             false,
		"INSERT INTO t (id, n) VALUES ($1, $2)":                false,
		"UPDATE t SET n = $1 WHERE s = 'x'":                    false,
		"SELECT t.n, u.k FROM t JOIN u ON tid = id WHERE id=1": false,

		"SELECT n + 1 FROM t WHERE id = $1 AND s IS NULL LIMIT 21":             true,
		"SELECT k FROM u WHERE tid = $1 ORDER BY k LIMIT 1":                    true,
		"SELECT count(*) FROM u WHERE tid = $1":                                true,
		"DELETE FROM t WHERE id = $1 RETURNING s":                              true,
		"SELECT k FROM u WHERE tid = $1 LIMIT 2":                               false,
		"SELECT k FROM u WHERE tid = $1 LIMIT $2":                              false,
		"SELECT k FROM u WHERE tid = $1 LIMIT NULL":                            false,
		"SELECT k FROM u WHERE tid = $1 ORDER BY k FETCH FIRST ROW WITH TIES":  false,
		"SELECT count(*) FROM u WHERE tid = $1 GROUP BY k":                     false,
		"SELECT count(*) FROM u WHERE tid = $1 GROUP BY GROUPING SETS ((),())": false,
		"SELECT generate_series(1, n) FROM t WHERE id = $1":                    false,
		"DELETE FROM u WHERE tid = $1 RETURNING k":                             false,

		"UPDATE t SET n = pg_backend_pid() WHERE id = $1":               true, // the router computes the value
		"DELETE FROM t WHERE id = $1 AND now() > to_timestamp(n)":       true,
		"UPDATE t SET s = current_setting('search_path') WHERE id = $1": false,
		"UPDATE t SET n = (SELECT count(*) FROM u) WHERE id = $1":       false,
	} {
		stmt, err := sql.ParseOne(text)
		if err != nil {
			t.Fatal(err)
		}
		q, err := plan.Bind(stmt, env)
		if err == nil {
			q, err = q.Distributed()
		}
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got := q.Direct() != nil; got != want {
			t.Errorf("%s: direct is %v", text, got)
		}
	}
}
