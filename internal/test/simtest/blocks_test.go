package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"
)

// blockSearcher changes and searches a table whose vector index exceeds the cache, so that each node packs
// its lists into blocks, keeps deltas before them and packs them again. A search for a stored vector must
// find its row and none that the snapshot lacks, on a primary and on a standby.
type blockSearcher struct {
	w      *workload
	loaded bool
}

const (
	blockRows       = 1100     // just enough to train lists
	blockCacheBytes = 16 << 10 // less than one list, and than the vectors of a backfill
	blockKinds      = 23
	// blockVector is the vector of the row id in a version. A few rows have none.
	blockVector = "CASE WHEN id %% 100 > 0 THEN ARRAY[sin(id), cos(2 * id), sin(3 * id + %[1]d), cos(5 * id + %[1]d)]::vector END"
)

// searchesBlocks reports whether the run has a blockSearcher, and the small cache that it needs.
func (s *sim) searchesBlocks() bool { return s.shape.sharded() && s.seed%4 == 0 }

func (b *blockSearcher) searchOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	first := rng.IntN(blockRows)
	switch n := rng.IntN(15); {
	case !b.loaded:
		_, err := run(ctx, conn, "CREATE TABLE IF NOT EXISTS blocked (id int PRIMARY KEY, kind int, embedding vector(4), hits int DEFAULT 0) WITH (helios.strategy = 'single')")
		if err == nil {
			_, err = run(ctx, conn, upsertBlocked(0, blockRows, 0))
		}
		if err == nil {
			_, err = run(ctx, conn, "CREATE INDEX IF NOT EXISTS blocked_near ON blocked USING hnsw (embedding vector_l2_ops)")
		}
		if err == nil {
			_, err = run(ctx, conn, "CREATE INDEX IF NOT EXISTS blocked_kind ON blocked (kind)")
		}
		b.loaded = err == nil
	case n == 0:
		_, _ = run(ctx, conn, fmt.Sprintf("DELETE FROM blocked WHERE id BETWEEN %d AND %[1]d + 9", first))
	case n < 3:
		_, _ = run(ctx, conn, upsertBlocked(first, 1<<rng.IntN(8), rng.IntN(1000)))
	case n > 10:
		b.searchKinds(ctx, conn, rng)
	case n == 8:
		b.searchAmidCommit(ctx, conn, first, rng)
	case n == 9:
		b.analyze(ctx, conn, rng)
	case n == 10:
		b.undoDelete(ctx, conn, rng)
	case n < 5:
		b.searchOddly(ctx, conn, rng)
	default:
		b.w.search(ctx, conn, "blocked", fmt.Sprint("id = ", first), pick(rng, []string{"any", "balanced"}))
	}
}

// searchAmidCommit changes one vector in a transaction over several shards, which the searches meanwhile meet as prepared.
func (b *blockSearcher) searchAmidCommit(ctx context.Context, conn *pgconn.PgConn, id int, rng *rand.Rand) {
	var ended atomic.Bool
	defer b.w.beside(ctx, rng, func(ctx context.Context, conn *pgconn.PgConn, _ *rand.Rand) {
		for left := 30; left > 0 && !ended.Load(); left-- {
			rows, err := query(ctx, conn, "SELECT id FROM blocked ORDER BY embedding <-> '[1,0,0,0]' LIMIT 2")
			if err == nil && (len(rows) != 2 || rows[0][0] == rows[1][0]) {
				b.w.sim.fail("a search for two rows amid a commit returns %v", rows)
			}
		}
	})()
	b.w.transaction(ctx, conn, b.w.begin("change of a vector", "keyed", "keyed"), rng, upsertBlocked(id, 1, rng.IntN(1000)))
	ended.Store(true)
}

// undoDelete takes back a delete whose row locks have become one lock, and goes on to write.
func (b *blockSearcher) undoDelete(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	const count = "SELECT count(*) FROM blocked WHERE id < 300"
	before, err := query(ctx, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ; "+count)
	if err == nil {
		var after [][]string
		if after, err = query(ctx, conn, "SAVEPOINT s; DELETE FROM blocked WHERE id < 300; ROLLBACK TO s; "+count); err == nil && after[0][0] != before[0][0] {
			b.w.sim.fail("%s rows were deleted, and %s are there after ROLLBACK TO", before[0][0], after[0][0])
		}
	}
	if err == nil {
		_, err = run(ctx, conn, upsertBlocked(rng.IntN(300), 4, rng.IntN(1000))+"; COMMIT")
	}
	if err != nil {
		rollBack(ctx, conn)
	}
}

// analyze samples the table, whose one unit has more rows than a shard reads in sequence. The estimate of the
// rest has no upper bound, because files also hold old versions.
func (b *blockSearcher) analyze(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	if rng.IntN(2) == 0 {
		_, _ = run(ctx, conn, "CHECKPOINT")
	}
	rows, err := query(ctx, conn, fmt.Sprintf("ANALYZE blocked; SELECT reltuples FROM pg_class WHERE relname = 'blocked' AND reltuples < %d / 2", blockRows))
	if err == nil && len(rows) > 0 {
		b.w.sim.fail("ANALYZE has found %v of about %d rows", rows, blockRows)
	}
}

// searchOddly searches far from all rows, or among a few kinds, or for more rows than have a distance. Recall
// may suffer, but the result has as many different rows as the snapshot permits.
func (b *blockSearcher) searchOddly(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	where := pick(rng, []string{"true", fmt.Sprint("kind = ", rng.IntN(blockKinds)), fmt.Sprint("kind < ", 1+rng.IntN(8)), "kind + 0 = 1"})
	near, limit := fmt.Sprintf("[%d,0,0,%d]", rng.IntN(3), pick(rng, []int{0, 0, 9})), pick(rng, []int{3, 3, 3, 10, 10, 60, 2 * blockRows})
	rows, err := query(ctx, conn, fmt.Sprintf(`SET LOCAL enable_seqscan = off; SET LOCAL helios.recall_target = 0.5;
		SELECT count(DISTINCT id), count(*) FILTER (WHERE %s), (SELECT least(count(*), %d) FROM blocked WHERE %[1]s)
		FROM (SELECT id, kind FROM blocked WHERE %[1]s ORDER BY embedding <-> '%[3]s' LIMIT %[2]d) s`, where, limit, near))
	if err == nil && (rows[0][0] != rows[0][2] || rows[0][1] != rows[0][2]) {
		b.w.sim.fail("a search for %d rows near %s where %s: the different, the matching and the wanted rows are %v", limit, near, where, rows[0])
	}
}

func upsertBlocked(first, rows, version int) string {
	return fmt.Sprintf("INSERT INTO blocked SELECT id, id %% %d, %s FROM generate_series(%d, %d) id ON CONFLICT (id) DO UPDATE SET embedding = excluded.embedding",
		blockKinds, fmt.Sprintf(blockVector, version), first, first+rows-1)
}

// search looks for the neighbours of a row, and compares them with the table at the same snapshot.
func (w *workload) search(ctx context.Context, conn *pgconn.PgConn, table, where, from string) {
	defer rollBack(ctx, conn)
	if _, err := run(ctx, conn, "SET helios.read_from = '"+from+"'"); err != nil {
		return
	}
	if _, err := run(ctx, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"); err != nil {
		return
	}
	own, err := query(ctx, conn, "SELECT embedding FROM "+table+" WHERE embedding IS NOT NULL AND "+where)
	if err != nil || len(own) == 0 {
		return
	}
	found, err := query(ctx, conn, fmt.Sprintf("SELECT id, embedding FROM %s ORDER BY embedding <-> '%s' LIMIT 3", table, own[0][0]))
	if err != nil {
		return
	}
	if len(found) != 3 || found[0][1] != own[0][0] || found[0][0] == found[1][0] || found[1][0] == found[2][0] {
		w.sim.fail("a search from %s for the vector %s of %s where %s returns %v", from, own[0][0], table, where, found)
	}
	for _, row := range found {
		if stored, err := query(ctx, conn, "SELECT embedding FROM "+table+" WHERE id = '"+row[0]+"'"); err == nil && (len(stored) != 1 || stored[0][0] != row[1]) {
			w.sim.fail("a search from %s returns the row %v of %s, which its snapshot has as %v", from, row, table, stored)
		}
	}
}
