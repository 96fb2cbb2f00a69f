package stmtlog

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
)

func TestLevelOf(t *testing.T) {
	for level, texts := range map[string][]string{
		"ddl": {"CREATE TABLE t (a int)", "GRANT ALL ON t TO r", "SELECT 1 INTO u", "ALTER ROLE r PASSWORD 'x'"},
		"mod": {"DELETE FROM t", "TRUNCATE t", "COPY t FROM STDIN", "EXPLAIN ANALYZE DELETE FROM t", "PREPARE p AS DELETE FROM t"},
		"all": {"SELECT 1", "COPY t TO STDOUT", "EXPLAIN DELETE FROM t", "BEGIN", "VACUUM"},
	} {
		for _, text := range texts {
			stmt, err := sql.ParseOne(text)
			if err != nil {
				t.Fatal(err)
			}
			if got, want := LevelOf(stmt), ParseLevel(level); got != want {
				t.Errorf("%s: level %d, want %s", text, got, level)
			}
		}
	}
}
