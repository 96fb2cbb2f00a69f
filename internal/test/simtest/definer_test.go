package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5/pgconn"
)

// definer runs two definitions of one table at once, often at different routers. Each adds a column, which
// the other must not undo by writing the table as it was when it began.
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
	if _, err := run(ctx, conn, "CREATE TABLE IF NOT EXISTS widened (id int) WITH (helios.strategy = 'hash')"); err != nil {
		return
	}
	if rng.IntN(2) == 0 {
		_, _ = run(ctx, conn, "ALTER TABLE widened SET (shard_key = 'id', strategy = '"+pick(rng, []string{"hash", "range"})+"')")
	}
	d.columns = append(d.columns, failed, failed)
	add := func(n int) work {
		return func(ctx context.Context, conn *pgconn.PgConn, _ *rand.Rand) {
			_, err := run(ctx, conn, fmt.Sprintf("ALTER TABLE widened ADD c%d int", n))
			d.columns[n] = judge(err)
		}
	}
	defer d.w.beside(ctx, rng, add(first+1))()
	add(first)(ctx, conn, rng)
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
