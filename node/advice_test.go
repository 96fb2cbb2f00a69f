package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/cluster/advisor"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// An order-entry schema after TPC-C. It declares no foreign key, and its names do not show what is related.
const (
	orderEntry = `CREATE TABLE site (a int PRIMARY KEY, ytd int);
		CREATE TABLE area (b int, c int, next int, PRIMARY KEY (b, c));
		CREATE TABLE buyer (d int, e int, f int, name text, PRIMARY KEY (d, e, f));
		CREATE TABLE line (g int, h int, i int, article int, PRIMARY KEY (g, h, i));
		CREATE TABLE store (j int, k int, amount int, PRIMARY KEY (j, k));
		CREATE TABLE journal (l int, m int, amount int); CREATE INDEX ON journal (m);
		CREATE TABLE goods (n int PRIMARY KEY, price int);
		INSERT INTO site SELECT g, 0 FROM generate_series(1, 120) g;
		INSERT INTO goods SELECT g, g FROM generate_series(1, 5) g;
		INSERT INTO area SELECT a, g, 1 FROM site, generate_series(3, 4) g;
		INSERT INTO buyer SELECT b, c, g, 'n' || g FROM area, generate_series(1, 2) g;
		INSERT INTO line SELECT d, e, f, f FROM buyer;
		INSERT INTO journal SELECT e, d, 0 FROM buyer;
		INSERT INTO store SELECT a, n, 9 FROM site, goods`
	orderEntryWork = `UPDATE site SET ytd = ytd + 1 WHERE a = 2
		UPDATE area SET next = next + 1 WHERE c = 4 AND b = 2
		SELECT name, ytd FROM buyer, site WHERE a = 2 AND d = a AND e = 4 AND f = 1
		SELECT f FROM buyer WHERE d = 2 AND e = 4 AND name = 'n1'
		SELECT price FROM goods WHERE n IN (1, 2, 3)
		SELECT amount FROM store WHERE (j, k) IN ((2, 1), (2, 2)) FOR UPDATE
		SELECT count(*) FROM line, store WHERE g = 2 AND h = 4 AND j = 2 AND k = article
		INSERT INTO journal VALUES (4, 2, 1)`
	orderEntryAdvice = "buyer d, goods reference, line g, store j"
)

// A multi-tenant schema with surrogate keys, a queue and a table of embeddings.
const (
	tenants = `CREATE TABLE firms (id bigint PRIMARY KEY, name text);
		CREATE TABLE plans (id int PRIMARY KEY, name text);
		CREATE TABLE people (id bigint PRIMARY KEY, firm bigint REFERENCES firms, plan int REFERENCES plans, active bool);
		CREATE TABLE tasks (id bigint PRIMARY KEY, firm bigint REFERENCES firms, person bigint REFERENCES people, state int);
		CREATE INDEX ON people (firm); CREATE INDEX ON tasks (firm, state); CREATE INDEX ON tasks (state);
		CREATE TABLE tokens (id text PRIMARY KEY, firm bigint REFERENCES firms, seen int); CREATE INDEX ON tokens (firm);
		CREATE TABLE jobs (id bigserial PRIMARY KEY, at int);
		INSERT INTO firms SELECT g, 'f' FROM generate_series(1, 40) g; INSERT INTO plans VALUES (0, 'a'), (1, 'b');
		INSERT INTO people SELECT g, g % 40 + 1, g % 2, true FROM generate_series(1, 200) g;
		INSERT INTO tasks SELECT id, firm, id, id % 3 FROM people; INSERT INTO tokens SELECT id, firm, 0 FROM people`
	tenantsWork = `SELECT count(*) FROM tasks t JOIN people p ON p.id = t.person AND p.firm = t.firm WHERE t.firm = 7 AND state = 1
		SELECT p.id FROM people p JOIN plans ON plans.id = plan WHERE firm = 7 AND active
		UPDATE tasks SET state = 2 WHERE id = 6 AND firm = 7
		UPDATE tokens SET seen = seen + 1 WHERE id = '6'
		INSERT INTO jobs (at) VALUES (1)
		DELETE FROM jobs WHERE id IN (SELECT id FROM jobs ORDER BY at LIMIT 1 FOR UPDATE SKIP LOCKED)`
	tenantsAdvice = "jobs single, people firm, plans reference, tasks firm"
)

const adviceSummary = `SELECT coalesce(string_agg(substr(table_name, 8) || ' ' ||
	coalesce(substring(options, 'shard_key = ''(\w+)'), substring(options, '''(\w+)')), ', ' ORDER BY table_name), '') FROM helios.placement_advice()`

func TestPlacementAdvice(t *testing.T) {
	t.Parallel()
	for name, c := range map[string][3]string{"orders": {orderEntry, orderEntryWork, orderEntryAdvice}, "tenants": {tenants, tenantsWork, tenantsAdvice}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn := newPair(t).sharded(2)
			mustExec(t, conn, c[0])
			mustExec(t, conn, "SELECT pg_stat_statements_reset()")
			work := func(times int) {
				for range times {
					for line := range strings.Lines(c[1]) {
						mustExec(t, conn, line)
					}
				}
			}
			work(55)
			mustExec(t, conn, "ANALYZE")
			wantText(t, conn, adviceSummary, c[2])
			wantText(t, conn, "SELECT bool_and(one_shard_then = 1) AND bool_or(one_shard_now < 0.6) FROM helios.placement_advice()", "true")

			rows, _ := conn.Query(t.Context(), "SELECT sql FROM helios.placement_advice()")
			calls, err := pgx.CollectRows(rows, pgx.RowTo[string])
			if err != nil {
				t.Fatal(err)
			}
			for _, call := range calls {
				mustExec(t, conn, call)
			}
			wantText(t, conn, adviceSummary, "")
			work(1)
		})
	}
}

// TestAdviceForPostgres advises on a database that has yet to be migrated.
func TestAdviceForPostgres(t *testing.T) {
	t.Parallel()
	conn := startPostgres(t, "shared_preload_libraries=pg_stat_statements")
	mustExec(t, conn, orderEntry+"; ANALYZE")
	parsed, err := sql.Parse(orderEntry)
	if err != nil {
		t.Fatal(err)
	}
	var schema []sql.Statement
	for _, p := range parsed {
		schema = append(schema, p.Statement)
	}
	advise := func() (got []string) {
		in, err := advisor.FromPostgres(t.Context(), conn.PgConn(), schema, catalog.Hash)
		if err != nil {
			t.Fatal(err)
		}
		judge, err := advisor.New(t.Context(), in)
		if err != nil {
			t.Fatal(err)
		}
		proposals, _ := judge.Advise()
		for _, p := range proposals {
			got = append(got, fmt.Sprint(p.Table, " ", p.Options))
		}
		return got
	}
	if got := advise(); got != nil {
		t.Errorf("without statements: %q", got)
	}
	mustExec(t, conn, "CREATE EXTENSION pg_stat_statements")
	for range 20 {
		for line := range strings.Lines(orderEntryWork) {
			mustExec(t, conn, line)
		}
	}
	if got := advise(); !slices.Contains(got, "public.buyer strategy = 'hash', shard_key = 'd'") || !slices.Contains(got, "public.goods strategy = 'reference'") {
		t.Errorf("got %q", got)
	}
}
