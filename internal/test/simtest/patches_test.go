package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5/pgconn"
)

// patcher updates rows with large vectors, mostly without changing those, so that the rows refer to the vectors of
// versions that are collected, moved and copied meanwhile. A row's vector follows from its id and its model.
type patcher struct {
	w      *workload
	loaded bool
}

const (
	patchedRows   = 24
	patchedVector = "array_fill(id * 1000 + %s, '{256}')::vector"
)

func (p *patcher) workOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	some := fmt.Sprintf(" WHERE id %% %d = %d", pick(rng, []int{2, 8, patchedRows}), rng.IntN(2))
	switch n := rng.IntN(14); {
	case !p.loaded:
		_, err := run(ctx, conn, "CREATE TABLE IF NOT EXISTS patched (id int PRIMARY KEY, hits int, note text, embedding vector(256), model int)")
		if err == nil {
			_, err = run(ctx, conn, "CREATE INDEX IF NOT EXISTS patched_near ON patched USING hnsw (embedding vector_l2_ops)")
		}
		if err == nil {
			_, err = run(ctx, conn, upsertPatched("DO NOTHING"))
		}
		p.loaded = err == nil
	case n < 2:
		_, _ = run(ctx, conn, "UPDATE patched SET hits = hits + 1"+some)
	case n < 4:
		_, _ = run(ctx, conn, fmt.Sprintf("UPDATE patched SET note = repeat('x', %d), embedding = "+patchedVector+"%s", rng.IntN(200), "model", some))
	case n == 4:
		_, _ = run(ctx, conn, fmt.Sprintf("UPDATE patched SET model = (model + 1) %% 9, embedding = "+patchedVector+"%s", "(model + 1) % 9", some))
	case n == 5:
		_, _ = run(ctx, conn, "DELETE FROM patched WHERE id = "+fmt.Sprint(rng.IntN(patchedRows))+"; "+upsertPatched("DO UPDATE SET hits = 0"))
	case n == 6:
		p.w.transaction(ctx, conn, p.w.begin("update beside a vector", "keyed", "keyed"), rng, "UPDATE patched SET hits = hits + 1"+some)
	case n == 7:
		p.searchAtOldSnapshot(ctx, conn, rng)
	case n == 8: // the transaction reads the rows that it holds as patches
		wrong := fmt.Sprintf("SELECT id FROM patched WHERE embedding <> "+patchedVector, "model")
		if rows, err := query(ctx, conn, "UPDATE patched SET note = hits"+some+"; "+wrong); err == nil && len(rows) > 0 {
			p.w.sim.fail("updated rows have the vectors of others: %v", rows)
		}
	case n == 9: // later writes drop a vector that their anchors have
		_, _ = run(ctx, conn, "ALTER TABLE patched ADD IF NOT EXISTS former vector(256)")
		_, _ = run(ctx, conn, "UPDATE patched SET former = array_fill(-1, '{256}')::vector"+some)
		_, _ = run(ctx, conn, "UPDATE patched SET hits = hits + 1"+some)
		_, _ = run(ctx, conn, "ALTER TABLE patched DROP IF EXISTS former")
	default:
		from := pick(rng, []string{"primary", "any"})
		rows, err := query(ctx, conn, fmt.Sprintf("SET LOCAL helios.read_from = '%s'; SELECT id FROM patched WHERE embedding <> "+patchedVector, from, "model"))
		if err == nil && len(rows) > 0 {
			p.w.sim.fail("rows have the vectors of others: %v", rows)
		}
	}
}

func upsertPatched(action string) string {
	return fmt.Sprintf("INSERT INTO patched SELECT id, 0, '', "+patchedVector+", 0 FROM generate_series(0, %d) id ON CONFLICT (id) %s", "0", patchedRows-1, action)
}

// searchAtOldSnapshot requires that a search returns the same columns after its rows were updated.
func (p *patcher) searchAtOldSnapshot(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	const search = "SELECT id, hits, note, model FROM patched ORDER BY embedding <-> array_fill(0, '{256}')::vector LIMIT 2"
	defer rollBack(ctx, conn)
	before, err := query(ctx, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ; SET LOCAL enable_seqscan = off; "+search)
	if err != nil {
		return
	}
	p.w.beside(ctx, rng, statement("UPDATE patched SET hits = hits + 1, note = hits WHERE id < 4"))()
	if after, err := query(ctx, conn, search); err == nil && fmt.Sprint(after) != fmt.Sprint(before) {
		p.w.sim.fail("a search at one snapshot returns %v, and later %v", before, after)
	}
}
