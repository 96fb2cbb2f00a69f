package node

import (
	"fmt"
	"sync"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
)

const templateObjects = `CREATE EXTENSION vector; CREATE SCHEMA shop; SET ROLE tester;
	CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE TYPE pair AS (a int, m mood);
	CREATE FUNCTION twice(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 2 * $1; END';
	CREATE TABLE plan (id serial PRIMARY KEY, name text UNIQUE, m mood, p pair, n positive, e vector(2), fired int DEFAULT 0,
		double int GENERATED ALWAYS AS (twice(n)) STORED, of regclass DEFAULT 'pg_class');
	CREATE INDEX ON plan (twice(id)); CREATE INDEX ON plan USING hnsw (e vector_l2_ops);
	CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.fired := NEW.fired + 1; RETURN NEW; END';
	CREATE TRIGGER fire BEFORE INSERT ON plan FOR EACH ROW EXECUTE FUNCTION fire();
	CREATE TABLE usage (plan int REFERENCES plan, day int) PARTITION BY RANGE (day); CREATE TABLE usage_rest PARTITION OF usage DEFAULT;
	INSERT INTO plan (name, m, p, n, e, of)
		VALUES ('free', 'sad', '(1,glad)', 1, '[1,2]', 'plan'), ('team', 'glad', NULL, 2, '[3,4]', 'usage');
	INSERT INTO usage SELECT 1 + i % 2, i FROM generate_series(1, 100) i;
	CREATE VIEW names AS SELECT name FROM plan; CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM usage;
	CREATE MATERIALIZED VIEW later AS SELECT 1 WITH NO DATA;
	ALTER TABLE usage ENABLE ROW LEVEL SECURITY; CREATE POLICY early ON usage USING (day < 10)`

// TestTemplateWithTables has an ordinary role make several copies at once of a template that admits no connections.
func TestTemplateWithTables(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, "CREATE ROLE tester CREATEDB; CREATE ROLE other CREATEDB")
		mustExec(t, conn, "CREATE DATABASE model OWNER tester")
		model := inDatabase(t, conn, "model")
		mustExec(t, model, templateObjects)
		const rows = `SELECT string_agg(concat_ws(' ', id, name, m, p, n, e, fired, double, of::text), ', ' ORDER BY id)
			|| (TABLE totals) || (SELECT sum(day) FROM usage) FROM plan`
		want := textOf(t, model, rows)
		model.Close(t.Context()) //nolint:errcheck // the copies report a session that remains
		mustExec(t, conn, "ALTER DATABASE model ALLOW_CONNECTIONS false; ALTER DATABASE model SET work_mem = '7MB'; SET ROLE other")
		if _, err := conn.Exec(t.Context(), "CREATE DATABASE stolen TEMPLATE model"); codeOf(err) != "42501" {
			t.Errorf("a copy of another's database: got %v, want 42501", err)
		}
		mustExec(t, conn, "RESET ROLE")
		var workers sync.WaitGroup
		for i := range 3 {
			worker := p.connect(addr)
			mustExec(t, worker, "SET ROLE tester")
			workers.Go(func() {
				if _, err := worker.Exec(t.Context(), fmt.Sprintf("CREATE DATABASE copy%d TEMPLATE model CONNECTION LIMIT 9", i)); err != nil {
					t.Error(err)
				}
			})
		}
		workers.Wait()
		mustExec(t, conn, "DROP DATABASE model")
		wantText(t, conn, `SELECT string_agg(concat_ws(' ', datname, datdba::regrole, datconnlimit, datallowconn), ', ' ORDER BY datname)
			FROM pg_database WHERE datname LIKE '%copy%'`, "copy0 tester 9 t, copy1 tester 9 t, copy2 tester 9 t")
		first := inDatabase(t, conn, "copy0")
		wantText(t, first, rows, want)
		mustExec(t, first, "INSERT INTO plan (name, n) VALUES ('large', 3)")
		wantText(t, first, "SELECT concat_ws(' ', id, fired, double) FROM plan WHERE name = 'large'", "3 1 6")
		wantText(t, first, "SELECT current_setting('work_mem') <> '7MB'", "true")
		if _, err := first.Exec(t.Context(), "DELETE FROM plan"); codeOf(err) != "23503" {
			t.Errorf("got %v, want the violation of the foreign key", err)
		}
		wantText(t, first, failedChecks, "")
		wantText(t, inDatabase(t, conn, "copy1"), rows, want)
	})
}

// TestAbandonedCopyIsDropped leaves a copy's database as a process does that dies.
func TestAbandonedCopyIsDropped(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	objects, err := catalogcopy.Export(p.front.router.Catalog(), catalog.DatabaseOID)
	if err != nil {
		t.Fatal(err)
	}
	const name, left = "helios_copy_abandoned", "SELECT count(*) FROM pg_database WHERE datname LIKE 'helios_copy%'"
	mustExec(t, conn, catalogcopy.Request{Stage: catalogcopy.Begin, Database: name, ID: name, Objects: objects}.Statement())
	wantText(t, conn, left, "1")
	newCopier(p.front.changes.subscriber).Sweep(t.Context())
	wantText(t, conn, left, "0")
}
