package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// brancher creates a branch while the other clients work, and reads it again and again. Its tables must have
// what was confirmed before, and must not change when the parent's rows are changed, moved or dropped.
type brancher struct {
	w       *workload
	asked   time.Time         // for the branch, first
	exists  bool              // the branch has answered
	digests map[string]string // by table
}

const branchName = "dev"

// branches reports whether the run has a brancher.
func (s *sim) branches() bool { return s.shape.sharded() && (s.upgrades() || s.seed%16 == 4) }

func (b *brancher) workOnce(ctx context.Context, parent *pgconn.PgConn, rng *rand.Rand) {
	if !b.exists {
		if tables, _ := query(ctx, parent, "SELECT FROM pg_tables WHERE tablename = 'vectors1'"); len(tables) == 0 {
			return
		}
		_ = b.create(ctx, parent) // an earlier call may have succeeded
	}
	conn, err := b.w.connectTo(ctx, pick(rng, b.w.sim.routers).addr, branchName)
	if err != nil {
		return
	}
	defer hangUp(conn)
	if b.exists = true; rng.IntN(3) == 0 {
		_, _ = run(ctx, conn, pick(rng, []string{"INSERT INTO loose VALUES (-1, 'branch')", "DROP TABLE loose"}))
	}
	_ = b.compare(ctx, conn)
}

// create first aborts the loader's placement changes, beside which no branch can be created.
func (b *brancher) create(ctx context.Context, parent *pgconn.PgConn) error {
	changing, _ := query(ctx, parent, "SELECT table_name FROM helios.placement_changes")
	for _, table := range changing {
		_ = b.w.call(ctx, parent, "placement_abort('"+table[0]+"')")
	}
	if b.asked.IsZero() {
		b.asked, b.digests = time.Now(), map[string]string{}
	}
	return b.w.call(ctx, parent, "create_branch('"+branchName+"')")
}

// compare reads the tables that the brancher does not change.
func (b *brancher) compare(ctx context.Context, conn *pgconn.PgConn) error {
	s := b.w.sim
	ids, err := readIDs(ctx, conn, "keyed")
	if err != nil {
		return err
	}
	for _, r := range b.w.confirmedBefore(b.asked) {
		if r.table == "keyed" && ids[r.id] == 0 {
			s.fail("lost: the branch lacks row %d of keyed, which was confirmed before it", r.id)
		}
	}
	tables, err := query(ctx, conn, "SELECT tablename FROM pg_tables WHERE schemaname = 'public' AND tablename <> 'loose'")
	for _, table := range tables {
		rows, err := query(ctx, conn, "SELECT count(*), sum(hashtext(t::text)) FROM "+table[0]+" t")
		if err != nil {
			return err
		}
		digest := fmt.Sprint(rows)
		if before, read := b.digests[table[0]]; read && before != digest {
			s.fail("the count and hash of %s in the branch were %s, and are %s", table[0], before, digest)
		}
		b.digests[table[0]] = digest
	}
	return err
}

// check compares the branch once more, and its indexes with its tables. It creates a branch that the
// faults have prevented.
func (b *brancher) check(ctx context.Context) error {
	if !b.exists {
		_ = b.w.do(ctx, b.w.sim.routers[0].addr, func(parent *pgconn.PgConn) error { return b.create(ctx, parent) })
	}
	conn, err := b.w.connectTo(ctx, b.w.sim.routers[0].addr, branchName)
	if err != nil {
		return err
	}
	defer hangUp(conn)
	if err := b.compare(ctx, conn); err != nil {
		return err
	}
	if err := b.w.audit(ctx, conn); err != nil {
		return err
	}
	return b.w.checkCopies(ctx, conn)
}
