package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/base/retry"
)

// outdater outdates the global unique index of one table after another, and competes for its keys while the routers
// rebuild it. The rows have the addresses user1 and so on, and their outdated entries USER1.
type outdater struct {
	w      *workload
	tables int  // that are outdated
	loaded bool // the next table has its rows
	writes int  // to the last table
}

const (
	outdatedTablesMax = 4
	outdatedRows      = 60
	outdatedWrites    = 25 // before the next table
)

func (o *outdater) workOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	needsTable := o.tables == 0 || o.writes >= outdatedWrites
	if needsTable && o.tables < outdatedTablesMax {
		o.addTable(ctx, conn)
		return
	}
	o.writes++
	table := fmt.Sprint("outdated", o.tables-1)
	address := fmt.Sprint(pick(rng, []string{"user", "USER"}), 1+rng.IntN(outdatedRows+10))
	wait := o.w.beside(ctx, rng, statement(claimAddress(o.tables-1, address, rng)))
	_, _ = run(ctx, conn, claimAddress(o.tables-1, address, rng))
	wait()
	_ = o.audit(ctx, conn, table)
}

// addTable takes two steps, each of which may be repeated after an unknown outcome.
func (o *outdater) addTable(ctx context.Context, conn *pgconn.PgConn) {
	if !o.loaded {
		_, err := run(ctx, conn, fmt.Sprintf(`CREATE FUNCTION canon%d(s text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT upper(s)';
			CREATE TABLE outdated%[1]d (id int PRIMARY KEY, email text, n int DEFAULT 0) WITH (helios.strategy = 'hash');
			CREATE UNIQUE INDEX ON outdated%[1]d (canon%[1]d(email));
			INSERT INTO outdated%[1]d SELECT i, 'user' || i FROM generate_series(1, %d) i`, o.tables, outdatedRows))
		o.loaded = err == nil || codeOf(err) == "42723"
		return
	}
	_, err := run(ctx, conn, fmt.Sprintf(`CREATE OR REPLACE FUNCTION canon%d(s text) RETURNS text IMMUTABLE LANGUAGE sql
		AS $$SELECT regexp_replace(s, '\W', '', 'g')$$`, o.tables))
	if err == nil {
		o.tables, o.loaded, o.writes = o.tables+1, false, 0
	}
}

// claimAddress returns a statement that gives a row an address, frees it, or moves the row that has it.
func claimAddress(table int, address string, rng *rand.Rand) string {
	return fmt.Sprintf(pick(rng, []string{
		"INSERT INTO outdated%[1]d VALUES (%[3]d, '%[2]s')",
		"INSERT INTO outdated%[1]d VALUES (%[3]d, '%[2]s') ON CONFLICT (canon%[1]d(email)) DO UPDATE SET n = outdated%[1]d.n + 1",
		"UPDATE outdated%[1]d SET email = '%[2]s' WHERE id = %[3]d %% 60",
		"UPDATE outdated%[1]d SET id = %[3]d WHERE email = '%[2]s'",
		"DELETE FROM outdated%[1]d WHERE email = '%[2]s' AND id <> %[3]d",
	}), table, address, 1000+rng.IntN(1_000_000))
}

func (o *outdater) audit(ctx context.Context, conn *pgconn.PgConn, table string) error {
	rows, err := query(ctx, conn, "SELECT email FROM "+table+" GROUP BY 1 HAVING count(*) > 1")
	if len(rows) > 0 {
		o.w.sim.fail("the unique addresses %v are in %s twice", rows, table)
	}
	return err
}

// check returns an error until each index is rebuilt, and has the entries of its rows.
func (o *outdater) check(ctx context.Context, conn *pgconn.PgConn) error {
	for i := range o.tables {
		if err := o.audit(ctx, conn, fmt.Sprint("outdated", i)); err != nil {
			return err
		}
	}
	rows, err := query(ctx, conn, "SELECT * FROM helios.check() WHERE table_name LIKE 'public.outdated%' AND result <> 'equal'")
	if len(rows) > 0 {
		_ = retry.Sleep(ctx, 5*time.Second)
		return fmt.Errorf("helios.check returns %v", rows)
	}
	o.w.sim.trace("%d outdated indexes are rebuilt", o.tables)
	return err
}
