package ddl

import (
	"testing"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// TestOlderShards has a cluster below protocol.Dependencies accept only what its older releases apply alike.
func TestOlderShards(t *testing.T) {
	const definitions = `CREATE TYPE extent AS (width int); CREATE TABLE t (id int PRIMARY KEY, viewed int, used int);
		CREATE INDEX ON t (((ROW(id)::extent).width)); CREATE VIEW v AS SELECT viewed FROM t;
		CREATE FUNCTION f(wanted int) RETURNS int RETURN (SELECT used FROM t WHERE id = wanted)`
	for text, refused := range map[string]bool{
		"DROP TYPE extent CASCADE": true, "ALTER TABLE t RENAME used TO other": true, "ALTER TABLE t DROP used CASCADE": true,
		"ALTER TABLE t ADD wanted int": true, "ALTER TABLE t ADD other int": false, "ALTER TABLE t RENAME viewed TO other": false,
		"ALTER TYPE extent RENAME TO other": false, "ALTER TABLE t RENAME TO other": false, "DROP TABLE t CASCADE": false,
	} {
		s := newSession(t)
		s.define(protocol.Detours, "heliosdb", definitions)
		stmt, _ := sql.ParseOne(text)
		_, err := Apply(s.cat, stmt, Env{User: "helios", SearchPath: []string{"public"}, Protocol: protocol.Detours})
		if refused && types.CodeOf(err) != "0A000" || !refused && err != nil {
			t.Errorf("%s: %v; want it refused: %t", text, err, refused)
		}
		s.define(protocol.Dependencies, "heliosdb", text)
	}
}

// TestPartitionKeepsItsDefault renames a sequence that only the default of the partitioned table names.
func TestPartitionKeepsItsDefault(t *testing.T) {
	s := newSession(t)
	s.define(protocol.Dependencies, "heliosdb", `CREATE SEQUENCE s; CREATE TABLE t (id int DEFAULT nextval('s')) PARTITION BY LIST (id);
		CREATE TABLE p PARTITION OF t DEFAULT; ALTER TABLE p ALTER id SET DEFAULT 7; ALTER SEQUENCE s RENAME TO other`)
	if p, _ := s.cat.Relation("public", "p"); p.Columns[0].Default != "7" {
		t.Errorf("the partition's default is %s, want 7", p.Columns[0].Default)
	}
}
