package simtest

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// loader creates tables with vector indexes, loads them in bulk, alters and drops them. It places
// them by hash, range or vector, and moves their rows by training, splits and placement changes. One client
// uses it at a time.
type loader struct {
	w      *workload
	prefix string // of the tables' names
	tables []*loaded
}

// loaded is such a table, with what its client was told.
type loaded struct {
	name             string
	placement        string // that it was last asked to have
	created, dropped outcome
	loads            []load
}

// load is one transaction's rows, which have its position in loaded.loads as their batch.
type load struct {
	rows    int
	outcome outcome
	updates [acked + 1]int // of all its rows, by outcome
}

// loadOnce makes a table, with its index before or after its rows, or works on an earlier one.
func (l *loader) loadOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	if len(l.tables) < 2 || rng.IntN(3) == 0 {
		l.create(ctx, conn, pick(rng, placements), rng)
		return
	}
	t := pick(rng, l.tables[1:]) // the oldest stays as it is
	switch rng.IntN(9) {
	case 0:
		if t.dropped == failed {
			_, err := run(ctx, conn, "DROP TABLE "+t.name)
			t.dropped = judge(err)
		}
	case 1:
		defer l.w.beside(ctx, rng, statement(fmt.Sprintf(pick(rng, []string{"DROP INDEX %s_place", "COMMENT ON TABLE %s IS 'altered'"}), t.name)))()
		_, _ = run(ctx, conn, fmt.Sprintf(pick(rng, []string{
			"ALTER TABLE %s ADD COLUMN IF NOT EXISTS note text DEFAULT 'none'",
			"CREATE INDEX IF NOT EXISTS %s_batch ON %[1]s (batch)",
			"CREATE UNIQUE INDEX IF NOT EXISTS %s_place ON %[1]s (batch, n)",
			"DROP INDEX IF EXISTS %s_tags",
			tagsIndex,
		}), t.name))
	case 7, 8:
		if len(t.loads) > 0 {
			l.update(ctx, conn, t, rng.IntN(len(t.loads)), rng)
		}
	case 2, 3:
		l.move(ctx, conn, t, rng)
	default:
		l.fill(ctx, conn, l.tables[len(l.tables)-1], 40<<rng.IntN(4), rng)
	}
}

// tags has two elements, of which each update changes one. A move must end the postings of the former.
const (
	tags      = "(ARRAY[-1 - batch, version])"
	tagsIndex = "CREATE INDEX IF NOT EXISTS %s_tags ON %[1]s USING gin (" + tags + ")"
)

// The placements of a loaded table.
const (
	byHash   = "strategy = 'hash'"
	byVector = "strategy = 'vector', shard_key = 'embedding', metric = 'l2'"
	byRange  = "strategy = 'range', shard_key = 'n'"
)

var placements = []string{byHash, byVector, byRange}

// move stores rows of a table elsewhere.
func (l *loader) move(ctx context.Context, conn *pgconn.PgConn, t *loaded, rng *rand.Rand) {
	var call string
	switch next := pick(rng, placements); {
	case next != t.placement && rng.IntN(2) == 0:
		call, t.placement = fmt.Sprintf("alter_placement('%s', $$%s$$, wait => false)", t.name, next), next
	case next != t.placement && rng.IntN(3) == 0:
		_, err := run(ctx, conn, fmt.Sprintf("ALTER TABLE %s SET (%s)", t.name, next))
		l.w.sim.trace("%s is placed by %s: %v", t.name, next, err)
		t.placement = next
		return
	case t.placement == byVector:
		call = fmt.Sprintf("train('%s', %d)", t.name, 2+rng.IntN(6))
	case t.placement == byRange:
		call = fmt.Sprintf("%s('%s', '%d')", pick(rng, []string{"split_range", "split_range", "merge_ranges"}), t.name, 20<<rng.IntN(2))
	default:
		return
	}
	_ = l.w.call(ctx, conn, call)
}

func (l *loader) create(ctx context.Context, conn *pgconn.PgConn, placement string, rng *rand.Rand) {
	t := l.define(ctx, conn, placement, "id", pick(rng, []string{"vector(3)", "vector(3)", "vector(3)", "vector"}))
	if t.created != acked {
		return
	}
	if rng.IntN(3) == 0 {
		defer func() {
			if rng.IntN(2) == 0 { // perhaps during its backfill
				defer l.w.beside(ctx, rng, statement("DROP INDEX "+t.name+"_embedding_idx"))()
			}
			t.index(ctx, conn)
		}()
	} else {
		t.index(ctx, conn)
	}
	l.fill(ctx, conn, t, 40<<rng.IntN(4), rng)
	if rng.IntN(2) == 0 {
		_, _ = run(ctx, conn, fmt.Sprintf(tagsIndex, t.name))
		l.update(ctx, conn, t, 0, rng)
	}
	l.move(ctx, conn, t, rng)
}

// define makes an empty table. A vector type without dimensions can place rows, but cannot be indexed.
func (l *loader) define(ctx context.Context, conn *pgconn.PgConn, placement, key, vector string) *loaded {
	t := &loaded{name: fmt.Sprint(l.prefix, len(l.tables)), placement: placement, dropped: failed}
	l.tables = append(l.tables, t)
	_, err := run(ctx, conn, fmt.Sprintf(
		"CREATE TABLE %s (id text, batch int, n int, embedding %s, version int DEFAULT 0, PRIMARY KEY (%s)) WITH (%s)", t.name, vector, key, placement))
	t.created = judge(err)
	return t
}

func (t *loaded) index(ctx context.Context, conn *pgconn.PgConn) {
	_, _ = run(ctx, conn, "CREATE INDEX ON "+t.name+" USING hnsw (embedding vector_l2_ops)")
}

// fill loads rows by COPY or by INSERT.
func (l *loader) fill(ctx context.Context, conn *pgconn.PgConn, t *loaded, rows int, rng *rand.Rand) {
	batch := len(t.loads)
	var err error
	if rng.IntN(2) == 0 {
		var text bytes.Buffer
		for n := range rows {
			fmt.Fprintf(&text, "%d.%040d\t%[1]d\t%[2]d\t[%d,%d,%d]\n", batch, n, n%31, n%37, batch)
		}
		err = copyIn(ctx, conn, "COPY "+t.name+" (id, batch, n, embedding) FROM STDIN", text.Bytes())
	} else {
		_, err = run(ctx, conn, fmt.Sprintf(`INSERT INTO %s (id, batch, n, embedding)
			SELECT '%d.' || md5(n::text), %[2]d, n, ARRAY[n %% 31, n %% 37, %[2]d]::vector FROM generate_series(1, %d) n`, t.name, batch, rows))
	}
	l.w.sim.trace("a load of %d rows into %s: %v", rows, t.name, err)
	if codeOf(err) == "42P01" && t.created == acked && t.dropped == failed {
		l.w.sim.fail("the table %s was created, and a load does not find it: %v", t.name, err)
	}
	t.loads = append(t.loads, load{rows: rows, outcome: judge(err)})
}

// copyIn runs COPY FROM STDIN. PgConn.CopyFrom waits for the network under a mutex, which would
// stop the bubble's clock.
func copyIn(ctx context.Context, conn *pgconn.PgConn, sql string, data []byte) error {
	out := conn.Frontend()
	out.Send(&pgproto3.Query{String: sql})
	out.Send(&pgproto3.CopyData{Data: data})
	out.Send(&pgproto3.CopyDone{})
	var refusal error
	for err := out.Flush(); ; {
		if err != nil {
			hangUp(conn)
			return err
		}
		var msg pgproto3.BackendMessage
		msg, err = conn.ReceiveMessage(ctx)
		switch msg := msg.(type) {
		case *pgproto3.ErrorResponse:
			refusal = pgconn.ErrorResponseToPgError(msg)
		case *pgproto3.ReadyForQuery:
			return refusal
		}
	}
}

// update gives the rows of one load other vectors, which often lie close together. A search runs meanwhile.
func (l *loader) update(ctx context.Context, conn *pgconn.PgConn, t *loaded, batch int, rng *rand.Rand) {
	x := &t.loads[batch]
	defer l.w.beside(ctx, rng, func(ctx context.Context, conn *pgconn.PgConn, _ *rand.Rand) {
		l.w.search(ctx, conn, t.name, "batch = 0 AND n = 1", "primary")
	})()
	tag, err := run(ctx, conn, fmt.Sprintf(
		"UPDATE %s SET version = version + 1, embedding = ARRAY[n %% 31 / %d.0, n %% 37 / %[2]d.0, %d]::vector WHERE batch = %d",
		t.name, pick(rng, []int{1, 8, 64}), rng.IntN(8), batch))
	l.w.sim.trace("an update of load %d of %s: %q, %v", batch, t.name, tag, err)
	switch {
	case err != nil || tag == fmt.Sprint("UPDATE ", x.rows):
		x.updates[judge(err)]++
	case tag != "UPDATE 0" || x.outcome == acked:
		l.w.sim.fail("torn: an update of the %d rows of load %d of %s was answered %q", x.rows, batch, t.name, tag)
	}
}

// check compares the tables with what their client was told, and searches them.
func (l *loader) check(ctx context.Context, conn *pgconn.PgConn) error {
	for _, t := range l.tables {
		batches, err := l.checkRows(ctx, conn, t)
		if codeOf(err) == "42P01" {
			continue
		} else if err != nil {
			return err
		}
		filters := []string{"true"}
		for _, r := range batches {
			filters = append(filters, "batch = "+r[0])
			tagged, err := query(ctx, conn, fmt.Sprintf("SET enable_seqscan = off; SELECT count(*) FROM %s WHERE %s @> ARRAY[-1 - %s, %s]", t.name, tags, r[0], r[3]))
			if err != nil {
				return err
			}
			if tagged[0][0] != r[1] {
				l.w.sim.fail("%s of the %s rows of load %s into %s have its tags", tagged[0][0], r[1], r[0], t.name)
			}
		}
		if _, err := run(ctx, conn, "RESET enable_seqscan"); err != nil {
			return err
		}
		for _, filter := range filters {
			found, err := query(ctx, conn, "SELECT count(DISTINCT id) FROM (SELECT id FROM "+t.name+" WHERE "+filter+" ORDER BY embedding <-> '[1,1,0]' LIMIT 5) s")
			if err != nil {
				return err
			}
			if want := fmt.Sprint(5 * min(1, len(batches))); found[0][0] != want {
				l.w.sim.fail("a search in %s where %s returns %s different rows, want %s", t.name, filter, found[0][0], want)
			}
		}
	}
	return nil
}

// checkRows compares a table with what its client was told, at any time. It returns a row for each
// batch, which begins with its number.
func (l *loader) checkRows(ctx context.Context, conn *pgconn.PgConn, t *loaded) ([][]string, error) {
	s := l.w.sim
	batches, err := query(ctx, conn, "SELECT batch, count(*), count(DISTINCT n), min(version), max(version) FROM "+t.name+" GROUP BY batch")
	if codeOf(err) == "42P01" && t.created == acked && t.dropped == failed {
		s.fail("lost: the table %s", t.name)
	}
	if err != nil {
		return nil, err
	}
	if t.created == failed || t.dropped == acked {
		s.fail("the table %s is there, though it was dropped or never created", t.name)
	}
	found := map[string][]string{}
	for _, r := range batches {
		found[r[0]] = r
	}
	for batch, x := range t.loads {
		r, there := found[fmt.Sprint(batch)]
		switch {
		case !there && x.outcome == acked:
			s.fail("lost: load %d into %s", batch, t.name)
		case !there:
		case r[1] != fmt.Sprint(x.rows) || r[2] != r[1]:
			s.fail("torn: %s rows, %s of them different, of the %d of load %d into %s are there", r[1], r[2], x.rows, batch, t.name)
		case x.outcome == failed:
			s.fail("there, though it failed: load %d into %s", batch, t.name)
		case r[3] != r[4]:
			s.fail("torn: the rows of load %d into %s have had %s to %s updates", batch, t.name, r[3], r[4])
		default:
			if n, _ := strconv.Atoi(r[3]); n < x.updates[acked] || n > x.updates[acked]+x.updates[unknown] {
				s.fail("load %d into %s has had %d updates: %d were confirmed, of %d nobody knows", batch, t.name, n, x.updates[acked], x.updates[unknown])
			}
		}
	}
	return batches, nil
}
