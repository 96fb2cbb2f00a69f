package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5/pgconn"
)

// definer runs two definitions of one table at once, often at different routers. Each adds a column, which
// the other must not undo by writing the table as it was when it began. Like a migration tool, it records
// the column in a row of the same transaction.
type definer struct {
	w       *workload
	columns []outcome // by their numbers
}

func (d *definer) defineOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	const most = 12
	first := len(d.columns)
	if first >= most {
		return
	}
	if _, err := run(ctx, conn, `CREATE TABLE IF NOT EXISTS widened (id int) WITH (helios.strategy = 'hash');
		CREATE TABLE IF NOT EXISTS migrations (n int PRIMARY KEY) WITH (helios.strategy = 'hash')`); err != nil {
		return
	}
	if rng.IntN(2) == 0 {
		_, _ = run(ctx, conn, "ALTER TABLE widened SET (shard_key = 'id', strategy = '"+pick(rng, []string{"hash", "range"})+"')")
	}
	d.columns = append(d.columns, failed, failed)
	add := func(n int) work {
		return func(ctx context.Context, conn *pgconn.PgConn, _ *rand.Rand) {
			_, err := run(ctx, conn, fmt.Sprintf("INSERT INTO migrations VALUES (%d); ALTER TABLE widened ADD c%[1]d int", n))
			d.columns[n] = judge(err)
		}
	}
	defer d.w.beside(ctx, rng, add(first+1))()
	defer d.w.beside(ctx, rng, d.watch(first))()
	add(first)(ctx, conn, rng)
}

// watch waits briefly for the row of a column, and must then find the column.
func (d *definer) watch(n int) work {
	return func(ctx context.Context, conn *pgconn.PgConn, _ *rand.Rand) {
		for range 50 {
			row := conn.ExecParams(ctx, fmt.Sprint("SELECT n FROM migrations WHERE n = ", n), nil, nil, nil, nil).Read()
			if row.Err != nil {
				return
			}
			if len(row.Rows) == 0 {
				continue
			}
			if _, err := run(ctx, conn, fmt.Sprintf("SELECT c%d FROM widened", n)); codeOf(err) == "42703" {
				d.w.sim.fail("torn: the row of the column c%d is there without it", n)
			}
			return
		}
	}
}

// check compares the columns with what their clients were told.
func (d *definer) check(ctx context.Context, conn *pgconn.PgConn) error {
	for n, told := range d.columns {
		_, err := run(ctx, conn, fmt.Sprintf("SELECT c%d FROM widened", n))
		switch missing := codeOf(err) == "42703"; {
		case err != nil && !missing:
			return err
		case missing && told == acked:
			d.w.sim.fail("lost: the column c%d", n)
		case !missing && told == failed:
			d.w.sim.fail("there, though it failed: the column c%d", n)
		}
	}
	return nil
}
