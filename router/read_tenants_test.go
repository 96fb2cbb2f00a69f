package router_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var leafNames = regexp.MustCompile(`public\.(leaf_\d+)`)

// TestPartitionPruning: a statement asks only for the partitions that its constants, parameters and
// stable functions select.
func TestPartitionPruning(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id)")
	for i := range 30 {
		c.must(fmt.Sprintf("CREATE TABLE leaf_%d PARTITION OF p FOR VALUES FROM (%d) TO (%d)", i, 10*i, 10*i+10))
	}
	c.must("CREATE TABLE leaf_99 PARTITION OF p DEFAULT; SET app.id = 42")
	c.must("PREPARE one(int) AS SELECT n FROM p WHERE id = $1; PREPARE span(int, int) AS UPDATE p SET n = 1 WHERE id >= $1 AND id < $2")
	for statement, want := range map[string]string{
		"SELECT * FROM p WHERE id = 15":                                     "leaf_1",
		"SELECT * FROM p WHERE id IN (5, 25, 1000)":                         "leaf_0 leaf_2 leaf_99",
		"SELECT count(*) FROM p WHERE id BETWEEN 10 AND 30":                 "leaf_1 leaf_2 leaf_3",
		"DELETE FROM p WHERE id >= 290":                                     "leaf_29 leaf_99",
		"SELECT * FROM p WHERE id = current_setting('app.id')::int":         "leaf_4",
		"SELECT * FROM p a JOIN p b USING (n) WHERE a.id = 1 AND b.id = 11": "leaf_0 leaf_1",
		"EXECUTE one(77)":      "leaf_7",
		"EXECUTE one(88)":      "leaf_8",
		"EXECUTE span(20, 40)": "leaf_2 leaf_3",
	} {
		var read []string
		for _, match := range leafNames.FindAllStringSubmatch(c.must("EXPLAIN "+statement), -1) {
			read = append(read, match[1])
		}
		if got := strings.Join(slices.Compact(slices.Sorted(slices.Values(read))), " "); got != want {
			t.Errorf("%s reads %s, want %s", statement, got, want)
		}
	}
}

// TestPolicyOnShardKey: a tenant's statements ask one shard, and no result or score depends on the rows of
// another tenant.
func TestPolicyOnShardKey(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	owner, tenant := w.connect(r), w.connect(r)
	owner.must(`CREATE TABLE d (tenant int, id int, words tsvector, e vector(2), PRIMARY KEY (tenant, id)) WITH (helios.shard_key = 'tenant');
		INSERT INTO d SELECT i % 4, i, to_tsvector('simple', repeat('tea ', i % 3) || 'cup'), ARRAY[i, i % 7]::vector FROM generate_series(1, 400) i;
		CREATE INDEX ON d USING hnsw (e vector_l2_ops); CREATE INDEX ON d USING gin (words);
		CREATE ROLE app; GRANT ALL ON d TO app; ALTER TABLE d ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own ON d USING (tenant = current_setting('app.tenant')::int)`)
	tenant.must("SET ROLE app; SET app.tenant = 1")
	statements := []string{
		"SELECT id FROM d WHERE id = 5",
		"UPDATE d SET e = e WHERE id = 5",
		"SELECT id FROM d ORDER BY e <-> '[100,0]', id LIMIT 5",
		"SELECT id FROM d WHERE 1 / (tenant - 2) < 0 ORDER BY e <-> '[100,0]', id LIMIT 5",
		"SELECT id, bm25(words, 'tea') FROM d WHERE words @@ 'tea' ORDER BY 2 DESC, 1 LIMIT 3",
	}
	var before []string
	for _, statement := range statements {
		if plan := tenant.must("EXPLAIN " + statement); !strings.Contains(plan, "shards=1/3") || strings.Contains(plan, "shards=3/3") {
			t.Errorf("%s asks more than one shard:\n%s", statement, plan)
		}
		before = append(before, tenant.must(statement))
	}
	owner.must("UPDATE d SET words = 'tea', e = '[100,0]' WHERE tenant <> 1")
	for i, statement := range statements {
		if got := tenant.must(statement); got != before[i] {
			t.Errorf("%s depends on hidden rows:\n%s\nwas\n%s", statement, got, before[i])
		}
	}
}

// TestUpsertOfHiddenRow: the WHERE clause of ON CONFLICT DO UPDATE never sees a row that the policies
// hide. Its error, or the choice between an error and no effect, would reveal the row's values.
// Early minor releases of PostgreSQL 15 do evaluate it, so the differential corpus cannot hold this case.
func TestUpsertOfHiddenRow(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE d (id int PRIMARY KEY, tenant int, body text); INSERT INTO d VALUES (1, 1, 'mine'), (2, 2, 'secret');
		CREATE ROLE app; GRANT ALL ON d TO app; ALTER TABLE d ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own ON d USING (tenant = 1)`)
	c.must("SET ROLE app")
	for _, where := range []string{"false", "d.body::int = 0", "d.body < 'a'", "d.body > 'a'"} {
		c.expectCode("INSERT INTO d VALUES (2, 1) ON CONFLICT (id) DO UPDATE SET body = 'taken' WHERE "+where, "42501")
	}
	c.must("INSERT INTO d VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET body = 'skipped' WHERE d.body = 'other'")
	c.must("INSERT INTO d VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET body = d.body || '!' WHERE d.body = 'mine'")
	c.gives("SELECT body FROM d", "mine!")
}
