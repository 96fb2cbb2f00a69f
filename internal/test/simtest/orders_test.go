package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// searchKinds searches the rows of a few kinds often enough that a node builds an order, by the B-tree, by row keys or
// by a field, while another session changes kinds, counters and vectors. What an order returns must equal a scan of the snapshot.
func (b *blockSearcher) searchKinds(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	kind, from := rng.IntN(blockKinds), pick(rng, []string{"primary", "primary", "any", "balanced"})
	where := fmt.Sprintf(pick(rng, []string{"kind = %d", "kind IN (%d, 1) AND (id + hits) %% 3 > 0", "kind = %d OR id < 9", "hits = %d %% 3"}), kind)
	defer b.w.beside(ctx, rng, func(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
		first := rng.IntN(blockRows)
		_, _ = run(ctx, conn, fmt.Sprintf("UPDATE blocked SET kind = (kind + 1) %% %d WHERE id BETWEEN %d AND %[2]d + 50", blockKinds, first))
		for range 2 {
			_, _ = run(ctx, conn, fmt.Sprintf("UPDATE blocked SET hits = hits + 1 WHERE kind = %d AND id %% 4 > 0", kind))
		}
		b.w.transaction(ctx, conn, b.w.begin("change of vectors", "keyed", "keyed"), rng, upsertBlocked(first, 4, rng.IntN(1000)))
	})()
	if _, err := run(ctx, conn, "SET helios.read_from = '"+from+"'"); err != nil {
		return
	}
	for range 5 {
		if rng.IntN(3) == 0 { // the order may not have these rows yet
			_, _ = run(ctx, conn, upsertBlocked(rng.IntN(blockRows), 4<<rng.IntN(5), rng.IntN(1000)))
		}
		search := fmt.Sprintf("SELECT id, kind, hits, embedding FROM blocked WHERE %s ORDER BY embedding <-> '[%.2f,0,%.2f,0]', id LIMIT %d",
			where, rng.NormFloat64(), rng.NormFloat64(), pick(rng, []int{3, 20, 200}))
		if b.compareOrdered(ctx, conn, search) != nil {
			return
		}
	}
}

// compareOrdered compares a search with an exact one, if an order serves it before and after.
func (b *blockSearcher) compareOrdered(ctx context.Context, conn *pgconn.PgConn, search string) error {
	defer rollBack(ctx, conn)
	_, err := run(ctx, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL enable_seqscan = off; SET LOCAL helios.recall_target = 0.9999999")
	answer := func(text string) string {
		var rows [][]string
		if err == nil {
			rows, err = query(ctx, conn, text)
		}
		return fmt.Sprint(rows)
	}
	ordered := func() bool { return strings.Contains(answer("EXPLAIN ANALYZE "+search), "in the order of") }
	if !ordered() {
		return err
	}
	got, still, want := answer(search), ordered(), answer("SET LOCAL helios.vector_exact = on; "+search)
	if err == nil && still {
		if b.w.sim.trace("an order has served a search"); got != want {
			b.w.sim.fail("%s returns %s by an order, and %s by a scan", search, got, want)
		}
	}
	return err
}
