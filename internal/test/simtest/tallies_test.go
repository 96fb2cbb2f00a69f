package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// tallier locks, updates or upserts all rows of a table while a writer changes some, so that its statements hold their rows and run
// again. All rows have the same round at any time. They have large vectors and few shard keys, so a scan meets runs of
// out-of-line values.
type tallier struct {
	w      *workload
	loaded bool
	ranks  bool // its last change of the rounds was rankedTallies
}

const (
	talliedRows   = 36
	talliedVector = "array_fill(id, '{300}')::vector"
	// rankedTallies chooses all rows by an aggregate, so it may stay at its snapshot.
	rankedTallies = "UPDATE tallies SET round = round + 1 WHERE id IN (SELECT max(id) FROM tallies GROUP BY id, hits)"
)

func (t *tallier) workOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	switch n := rng.IntN(5); {
	case !t.loaded:
		_, err := run(ctx, conn, `CREATE TABLE IF NOT EXISTS tallies (part int, id int, round int, hits int, embedding vector(300),
			PRIMARY KEY (part, id)) WITH (helios.shard_key = 'part')`)
		if err == nil {
			_, err = run(ctx, conn, upsertTallies("DO NOTHING"))
		}
		t.loaded = err == nil
	case n < 2:
		defer t.w.beside(ctx, rng, hitTallies)()
		time.Sleep(between(rng, 10*time.Millisecond, 50*time.Millisecond))
		text, want := upsertTallies("DO UPDATE SET round = tallies.round + 1"), fmt.Sprint("INSERT 0 ", talliedRows)
		if t.ranks = !t.ranks; t.ranks {
			text, want = rankedTallies, fmt.Sprint("UPDATE ", talliedRows)
		}
		if tag, err := run(ctx, conn, text); err == nil && tag != want {
			t.w.sim.fail("a change of all tallies was answered %q, not %q", tag, want)
		}
	case n < 4:
		defer t.w.beside(ctx, rng, hitTallies)()
		time.Sleep(between(rng, 10*time.Millisecond, 50*time.Millisecond))
		t.lockAll(ctx, conn, rng)
	default:
		_, _ = run(ctx, conn, "CHECKPOINT") // the values move to value files
		rows, err := query(ctx, conn, "SELECT count(DISTINCT round), count(*) FILTER (WHERE embedding <> "+talliedVector+") FROM tallies")
		if err == nil && (rows[0][0] != "0" && rows[0][0] != "1" || rows[0][1] != "0") {
			t.w.sim.fail("the different rounds and the wrong vectors of the tallies number %v", rows[0])
		}
	}
}

func upsertTallies(action string) string {
	return fmt.Sprintf("INSERT INTO tallies SELECT id %% 3, id, 0, 0, %s FROM generate_series(1, %d) id ON CONFLICT (part, id) %s",
		talliedVector, talliedRows, action)
}

// hitTallies changes a few rows, each in a transaction that keeps its lock for a while.
func hitTallies(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	for range 6 {
		_, _ = run(ctx, conn, fmt.Sprintf("UPDATE tallies SET hits = hits + 1 WHERE part = %d %% 3 AND id = %[1]d; SELECT pg_sleep(0.02)",
			1+rng.IntN(talliedRows)))
	}
}

// lockAll requires that a locking clause returns all rows in their newest versions. Only the commit of a write shows that the
// locks have lasted.
func (t *tallier) lockAll(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	const read = "SELECT id, round, hits FROM tallies ORDER BY id"
	locked, err := query(ctx, conn, "BEGIN; "+read+pick(rng, []string{" FOR UPDATE", " FOR NO KEY UPDATE", " FOR SHARE"}))
	var later [][]string
	if err == nil {
		later, err = query(ctx, conn, read)
	}
	if err == nil {
		_, err = run(ctx, conn, "UPDATE tallies SET round = round + 1; COMMIT")
	}
	if err != nil {
		rollBack(ctx, conn)
	} else if fmt.Sprint(locked) != fmt.Sprint(later) {
		t.w.sim.fail("a query has locked the rows %v, which then read %v", locked, later)
	}
}
