package ddl

import "testing"

// TestPartitionKeepsItsDefault renames a sequence that only the default of the partitioned table names.
func TestPartitionKeepsItsDefault(t *testing.T) {
	s := newSession(t)
	s.define("heliosdb", `CREATE SEQUENCE s; CREATE TABLE t (id int DEFAULT nextval('s')) PARTITION BY LIST (id);
		CREATE TABLE p PARTITION OF t DEFAULT; ALTER TABLE p ALTER id SET DEFAULT 7; ALTER SEQUENCE s RENAME TO other`)
	if p, _ := s.cat.Relation("public", "p"); p.Columns[0].Default != "7" {
		t.Errorf("the partition's default is %s, want 7", p.Columns[0].Default)
	}
}
