package ddl

import (
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// TestDefinitionIgnoresCatalogSize counts the bytes that definitions allocate beside few and many objects.
// Two catalogs follow the rows, as those of two nodes in one process do.
func TestDefinitionIgnoresCatalogSize(t *testing.T) {
	nodes := []*catalog.Catalog{newSession(t).cat, newSession(t).cat}
	objects := 0
	define := func(text string, times int) (bytes uint64) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range times {
			objects++
			parsed, err := sql.Parse(strings.ReplaceAll(text, "#", strconv.Itoa(objects)))
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range parsed {
				change, err := Apply(nodes[0], p.Statement, Env{User: "helios", SearchPath: []string{"public"}})
				if err != nil {
					t.Fatal(err)
				}
				rows, err := change.Edit.Rows()
				for i := 0; i < len(nodes) && err == nil; i++ {
					nodes[i], err = nodes[i].Apply(nodes[i].Version()+1, rows)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	const (
		filler = `CREATE TYPE e# AS ENUM ('a'); CREATE TYPE c# AS (a int); CREATE DOMAIN d# AS int CHECK (VALUE > 0);
			CREATE FUNCTION f#(int) RETURNS int RETURN 1; CREATE TABLE t# (e e#, c c#, d d#, n int);
			CREATE VIEW w# AS TABLE t#; CREATE FUNCTION b#() RETURNS bigint RETURN (SELECT count(n) FROM t#)`
		measured = `CREATE DOMAIN code# AS text; CREATE TABLE m# (id int PRIMARY KEY, c code#); ALTER TABLE m# ADD n int CHECK (n > 0);
			CREATE INDEX ON m# (n); COMMENT ON TABLE m# IS 'measured'; CREATE VIEW v# AS TABLE m#;
			CREATE FUNCTION g#() RETURNS int RETURN 1; CREATE OR REPLACE FUNCTION g#() RETURNS int RETURN 2;
			CREATE TYPE n# AS ENUM ('a'); CREATE FUNCTION h#() RETURNS bigint RETURN (SELECT count(n) FROM m#);
			ALTER TABLE m# RENAME n TO k; ALTER TABLE m# RENAME TO r#;
			ALTER TABLE r# ALTER id TYPE int; DROP VIEW v#; ALTER TABLE r# DROP k CASCADE; DROP DOMAIN code# CASCADE;
			DROP FUNCTION g#; DROP TYPE n#; DROP TABLE r#`
	)
	define(filler, 30)
	define(measured, 1) // builds the tables of built-in functions
	small := define(measured, 10)
	define(filler, 270)
	if large := define(measured, 10); large > small*3/2 {
		t.Errorf("the definitions allocate %d bytes, and %d beside a tenth of the objects", large, small)
	}
}
