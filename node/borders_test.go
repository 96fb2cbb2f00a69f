package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/admin"
)

// TestCopiesOverMoveAndFailover: while a shard is added and while a primary is lost, searches give
// each row once and as it is, though it has just been changed. After both, copies are made anew.
func TestCopiesOverMoveAndFailover(t *testing.T) {
	p := newPair(t)
	p.cells = 100 * time.Millisecond
	p.start("s1a", first)
	p.start("s1b")
	p.start("s2a", first, func(o *memberOptions) { o.shard = 2 })
	b := &bordered{pair: p, conn: p.route()}
	for _, text := range []string{
		"CREATE TABLE v (id int PRIMARY KEY, e vector(4), n int) WITH (helios.shard_key = 'e', helios.num_centroids = 12, helios.border_copies = 0.25)",
		fmt.Sprintf("INSERT INTO v SELECT i, ARRAY[sin(i), sin(i * 2.3), sin(i * 3.7), sin(i * 5.9)]::vector, 0 FROM generate_series(0, %d) i", borderedRows-1),
		"CALL helios.train('v')", "CREATE INDEX ON v USING hnsw (e vector_l2_ops)", "ANALYZE v",
	} {
		mustExec(t, b.conn, text)
	}
	b.counted("at first", 2)

	p.start("s3a", first, func(o *memberOptions) { o.shard = 3 })
	p.start("s3b", func(o *memberOptions) { o.shard = 3 }) // rows of shard 1 move only where they keep two copies
	moves, err := p.front.procedures().Plan(t.Context(), 3)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range moves {
		for _, u := range m.Units {
			if cluster.IsBorder(u.N) {
				t.Errorf("border cell %d is to move", u.N)
			}
		}
	}
	operator, ended := p.connect(p.front.addr), make(chan error, 1)
	go func() {
		_, err := operator.Exec(context.Background(), "CALL helios.reshard(3)")
		ended <- err
	}()
	for len(ended) == 0 || count(t, b.conn, "SELECT count(*) FROM helios.reshard_jobs WHERE state NOT IN ('done', 'failed', 'aborted')") > 0 {
		b.changeAndSearch()
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	b.counted("with a third shard", 3)

	p.published("s1a", "s1b")
	p.kill("s1a")
	p.expireLease("s1b")
	eventually(t, "rows after the failover", func() error {
		_, err := b.conn.Exec(t.Context(), "SELECT count(*) FROM v")
		return err
	})
	for range 5 {
		b.changeAndSearch()
	}
	b.counted("after the failover", 3)
}

// bordered is a cluster with a table v whose border rows get copies.
type bordered struct {
	*pair
	conn    *pgx.Conn
	changes [borderedRows]int // column n of each row
	turn    int
	newest  int // the greatest border cell that searches have counted on
}

const borderedRows = 500

// near is a search for the neighbours of a row.
func (b *bordered) near(id int) string {
	return fmt.Sprintf("SELECT id, n FROM v ORDER BY e <-> ARRAY[sin(%d), sin(%[1]d * 2.3), sin(%[1]d * 3.7), sin(%[1]d * 5.9)]::vector LIMIT 10", id)
}

// changeAndSearch changes what a search finds, copies among it, and holds that the next one knows.
func (b *bordered) changeAndSearch() {
	b.t.Helper()
	b.turn++
	id := b.search()[b.turn%10]
	var refused *pgconn.PgError
	if _, err := b.conn.Exec(b.t.Context(), fmt.Sprint("UPDATE v SET n = n + 1 WHERE id = ", id)); err == nil {
		b.changes[id]++
	} else if !errors.As(err, &refused) || refused.Code != "40001" { // its row may move before it commits (T19)
		b.t.Fatal(err)
	}
	b.search()
}

func (b *bordered) search() (ids []int) {
	b.t.Helper()
	from := b.turn % borderedRows
	rows, _ := b.conn.Query(b.t.Context(), b.near(from)) // its error comes with the rows
	var id, n int
	_, err := pgx.ForEachRow(rows, []any{&id, &n}, func() error {
		if n != b.changes[id] || slices.Contains(ids, id) {
			return fmt.Errorf("row %d after %v, with %d changes of %d", id, ids, n, b.changes[id])
		}
		ids = append(ids, id)
		return nil
	})
	if err != nil || len(ids) != 10 || ids[0] != from {
		b.t.Fatalf("near row %d are %v: %v", from, ids, err)
	}
	return ids
}

// counted waits until searches count on new copies on so many shards, and holds that these are right.
func (b *bordered) counted(when string, shards int) {
	b.t.Helper()
	eventually(b.t, "copies "+when, func() error {
		var on, newest int
		const made = "SELECT count(DISTINCT shard), coalesce(max(cell), 0) FROM helios.cells WHERE kind = 'copies' AND cell > $1"
		if err := b.conn.QueryRow(b.t.Context(), made, b.newest).Scan(&on, &newest); err != nil || on < shards {
			return errors.Join(err, fmt.Errorf("new border cells are on %d shards", on))
		}
		if !b.asksCopies() {
			return errors.New("no search asks for them")
		}
		b.newest = newest
		return nil
	})
	for range 10 {
		b.changeAndSearch()
	}
	eventually(b.t, "the check "+when, func() error {
		found, err := b.front.check(b.t.Context())
		if slices.ContainsFunc(found, func(c admin.Checked) bool { return c.Result == admin.Different }) {
			b.t.Fatalf("%s: %+v", when, found)
		}
		if err != nil || len(found) != 4 || found[1].Result != admin.Equal || found[2].Rows < borderedRows/10 {
			return errors.Join(err, fmt.Errorf("%+v", found))
		}
		return nil
	})
}

func (b *bordered) asksCopies() bool {
	for id := range 10 {
		rows, _ := b.conn.Query(b.t.Context(), "EXPLAIN "+b.near(id))
		lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
		if plan := fmt.Sprint(lines); err == nil && strings.Contains(plan, "boundary replica cells") && !strings.Contains(plan, " 0 boundary replica cells") {
			return true
		}
	}
	return false
}
