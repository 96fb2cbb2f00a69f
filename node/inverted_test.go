package node

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/admin"
)

// invertedQueries read the table doc through each kind of inverted index.
var invertedQueries = []string{
	`SELECT id FROM %s WHERE j @> '{"a": 3}' ORDER BY id`,
	`SELECT id FROM %s WHERE a && '{1, 12}' ORDER BY id`,
	`SELECT id FROM %s WHERE w @@ 'cat1 & !dog3' ORDER BY id`,
	`SELECT id FROM %s WHERE b LIKE '%%dog12%%' ORDER BY id`,
	`SELECT id, round(bm25(w, 'cat1 | dog3')::numeric, 6) AS r FROM %s WHERE w @@ 'cat1 | dog3' ORDER BY bm25(w, 'cat1 | dog3') DESC, id LIMIT 8`,
	`SELECT s <#> '{2:3, 5:1}/9' FROM %s ORDER BY s <#> '{2:3, 5:1}/9' LIMIT 8`,
	`SELECT e <-> '[9, 9]' FROM %s WHERE a @> '{3}' ORDER BY e <-> '[9, 9]' LIMIT 5`,
}

// wantInverted compares the indexed table doc with plain, which has the same rows and no such index.
func (p *pair) wantInverted(conn *pgx.Conn) {
	t := p.t
	t.Helper()
	for _, query := range invertedQueries {
		query = "SELECT json_agg(q) FROM (" + query + ") q"
		want := textOf(t, conn, fmt.Sprintf(query, "plain"))
		if want == "" {
			t.Errorf("no row matches %s", query)
		}
		wantText(t, conn, fmt.Sprintf(query, "doc"), want)
	}
	found, err := p.front.check(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range found {
		if c.Result != admin.Equal {
			t.Errorf("%s of %s: %s: %s", c.Index, c.Table, c.Result, c.Detail)
		}
	}
}

// TestInvertedIndexesFollowRows changes rows, and moves them between shards in each way.
func TestInvertedIndexesFollowRows(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	const values = `jsonb_build_object('a', n % 7), ARRAY[n % 11, n % 13], repeat('cat' || n % 6 || ' ', 1 + n % 3) || 'dog' || n % 17,
		('{' || 1 + n % 9 || ':' || 1 + n % 23 || '}/9')::sparsevec, ARRAY[n % 37, n % 41]::vector`
	mustExec(t, conn, "CREATE EXTENSION pg_trgm")
	for _, table := range []string{"doc", "plain"} {
		mustExec(t, conn, "CREATE TABLE "+table+` (id int PRIMARY KEY, j jsonb, a int[], b text, s sparsevec(9), e vector(2),
			w tsvector GENERATED ALWAYS AS (to_tsvector('simple', b)) STORED)`)
		mustExec(t, conn, "INSERT INTO "+table+" SELECT n, "+values+" FROM generate_series(1, 120) n")
	}
	mustExec(t, conn, `CREATE INDEX ON doc USING gin (j); CREATE INDEX ON doc USING gin (a); CREATE INDEX ON doc USING gin (w);
		CREATE INDEX ON doc USING gin (b gin_trgm_ops); CREATE INDEX ON doc USING hnsw (s sparsevec_ip_ops); SET enable_seqscan = off`)
	for i, call := range []string{
		"set_weight(2, 300)", "set_weight(2, 50)", "alter_placement('doc', $$shard_key = 'e'$$)", "train('doc', 4)",
	} {
		for _, table := range []string{"doc", "plain"} {
			mustExec(t, conn, fmt.Sprintf("UPDATE %s SET (j, a, b, s, e) = (SELECT %s FROM (SELECT id + %d) v (n)) WHERE id %% 3 = %d", table, values, i+1, i%3))
			mustExec(t, conn, fmt.Sprintf("DELETE FROM %s WHERE id %% 19 = %d", table, i))
		}
		runJob(t, conn, call)
		p.wantInverted(conn)
	}
}
