package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// partSearcher searches a table while a commit in parts changes the kinds and vectors of all its rows. Each part waits for
// a standby, so searches pass between them, and meet index entries that are resolved before their rows. A row follows
// from its id and its round, and all rows have the same round at any time.
type partSearcher struct {
	w       *workload
	commits int // that it has tried
}

const (
	partedRows  = 96 // that have a kind
	partedKinds = 8
	// partedCommitsMax bounds the cost of a long run.
	partedCommitsMax = 5
	// partedSearchesMax bounds the searches beside one commit, which a fault may hold up.
	partedSearchesMax = 60
)

// searchesAmidParts reports whether the run has a partSearcher. In mode async no time passes between parts.
func (s *sim) searchesAmidParts() bool { return s.seed%2 == 1 && s.shape.mode != ha.Async }

// begin loads the table, and works on it before any fault can keep its order from being built.
func (p *partSearcher) begin(rng *rand.Rand) {
	_ = p.w.atRouter(time.Minute, "a search amid parts", func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := p.load(ctx, conn); err != nil {
			return err
		}
		for left := 10; left > 0 && !p.awaitOrder(ctx, conn); left-- {
			time.Sleep(300 * time.Millisecond)
		}
		for range 2 {
			p.workOnce(ctx, conn, rng)
		}
		return nil
	})
}

// workOnce begins the next round on another connection, and searches until that has committed.
func (p *partSearcher) workOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	if p.commits == partedCommitsMax || !p.awaitOrder(ctx, conn) {
		return
	}
	p.commits++
	from := pick(rng, []string{"primary", "primary", "any"})
	_ = p.w.do(ctx, pick(rng, p.w.sim.routers[:p.w.sim.shape.routers]).addr, func(writer *pgconn.PgConn) error {
		_, err := run(ctx, writer, fmt.Sprintf(
			"BEGIN; UPDATE parted SET round = round + 1, kind = (id + round + 1) %% %d, embedding = ARRAY[id, round + 1]::vector WHERE id BETWEEN 0 AND %d", partedKinds, partedRows-1))
		if err == nil { // a shard logs small parts while others commit
			_, err = run(ctx, conn, "INSERT INTO parted (id) VALUES (-1) ON CONFLICT (id) DO UPDATE SET round = 0")
		}
		if err != nil {
			return err
		}
		var ended atomic.Bool
		var committing sync.WaitGroup
		defer committing.Wait()
		committing.Go(func() {
			_, _ = run(ctx, writer, "COMMIT")
			ended.Store(true)
		})
		for left := partedSearchesMax; left > 0 && !ended.Load() && err == nil; left-- {
			err = p.search(ctx, conn, rng.IntN(partedKinds), from)
		}
		return err
	})
}

// load creates the table. An order needs an index with lists, for which rows without a kind make up the number.
func (p *partSearcher) load(ctx context.Context, conn *pgconn.PgConn) error {
	for _, sql := range []string{
		"CREATE TABLE IF NOT EXISTS parted (id int PRIMARY KEY, kind int, round int, embedding vector(2)) WITH (helios.strategy = 'single')",
		fmt.Sprintf(`INSERT INTO parted SELECT id, CASE WHEN id < %d THEN id %% %d END, 0, ARRAY[id, 0]::vector
			FROM generate_series(0, %d) id ON CONFLICT DO NOTHING`, partedRows, partedKinds, vecindex.TrainRows),
		"CREATE INDEX IF NOT EXISTS parted_kind ON parted (kind) WHERE kind IS NOT NULL",
		"CREATE INDEX IF NOT EXISTS parted_near ON parted USING hnsw (embedding vector_l2_ops)",
	} {
		if _, err := run(ctx, conn, sql); err != nil {
			return err
		}
	}
	return nil
}

// awaitOrder repeats a search until the primary has built an order for it, and reports whether that serves it.
func (p *partSearcher) awaitOrder(ctx context.Context, conn *pgconn.PgConn) bool {
	for range 12 {
		plan, err := query(ctx, conn, `SET LOCAL helios.read_from = 'primary'; SET LOCAL enable_seqscan = off;
			EXPLAIN ANALYZE SELECT id FROM parted WHERE kind = 0 ORDER BY embedding <-> '[0,0]' LIMIT 2`)
		if err != nil || strings.Contains(fmt.Sprint(plan), "in the order of") {
			return err == nil
		}
		time.Sleep(10 * time.Millisecond)
	}
	return false
}

// search asks for as many rows as a kind has, so that the right answer does not depend on recall.
func (p *partSearcher) search(ctx context.Context, conn *pgconn.PgConn, kind int, from string) error {
	rows, err := query(ctx, conn, fmt.Sprintf(`SET LOCAL helios.read_from = '%s'; SET LOCAL enable_seqscan = off;
		SELECT (SELECT round FROM parted WHERE id = 0), string_agg(round || ':' || embedding::text, ' ' ORDER BY id)
		FROM (SELECT id, round, embedding FROM parted WHERE kind = %d ORDER BY embedding <-> '[0,0]' LIMIT %d) s`, from, kind, partedRows/partedKinds))
	if err != nil {
		return err
	}
	var want []string
	if round, err := strconv.Atoi(rows[0][0]); err == nil { // otherwise the snapshot lacks the load
		for id := range partedRows {
			if (id+round)%partedKinds == kind {
				want = append(want, fmt.Sprintf("%d:[%d,%[1]d]", round, id))
			}
		}
	}
	if got, want := rows[0][1], strings.Join(want, " "); got != want {
		p.w.sim.fail("torn: a search from %s for kind %d in round %s returns %q, want %q", from, kind, rows[0][0], got, want)
	}
	return nil
}
