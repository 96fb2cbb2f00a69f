package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

// tender is a loader whose tables the routers maintain by themselves. The first is placed by vector, and
// large enough for automatic training, boundary replicas and an index with lists. Its rows drift, so that
// cells get crowded. The others change their placement in the background, or outgrow their group.
type tender struct {
	loader
	expired int // how often rows were written to a range that was then dropped
}

const (
	// tendedRows exceeds the small values of router.trainedFrom.
	tendedRows = 1100
	// upkeepRound is the time in which a router takes over the upkeep and looks at a table twice.
	upkeepRound = 25 * time.Second
	byAuto      = "strategy = 'auto'"
)

var tendedTables = []struct {
	placement, key string
	rows           int
}{
	{byVector + ", border_copies = 0.2", "id", tendedRows},
	{byAuto, "id", 80},
	{byRange, "n, id", 80}, // a global index would forbid dropping ranges
}

// tends reports whether the routers do their background work, which costs processor time even while they
// are idle. Such a run has a tender.
func (s *sim) tends() bool { return s.shape.sharded() && s.seed%16 == 6 && s.seed < firstDisaster }

// strikeUpkeep leaves the cluster whole for long enough that routers begin to maintain tables, and lets
// brief faults strike while they do.
func (s *sim) strikeUpkeep(rng *rand.Rand) {
	for range 3 {
		select {
		case <-s.activity.upkeep:
		case <-time.After(upkeepRound):
		}
		s.activity.stir()
		if time.Sleep(between(rng, time.Millisecond, time.Second)); rng.IntN(2) == 0 {
			s.suffer(pick(rng, faults), pick(rng, s.groups), between(rng, 10*time.Millisecond, 2500*time.Millisecond), rng)
		}
	}
}

func (l *tender) workOnce(ctx context.Context, conn *pgconn.PgConn, rng *rand.Rand) {
	if len(l.tables) == 0 {
		_ = l.w.call(ctx, conn, "set_auto_placement('on', table_bytes => 4000, rows_per_second => 5)")
	}
	if i := len(l.tables); i < len(tendedTables) {
		t := l.define(ctx, conn, tendedTables[i].placement, tendedTables[i].key, "vector(3)")
		t.index(ctx, conn)
		l.fill(ctx, conn, t, tendedTables[i].rows, rng)
		return
	}
	t := pick(rng, []*loaded{l.tables[0], pick(rng, l.tables)})
	switch n := rng.IntN(10); {
	case n < 2 && len(t.loads) < 6:
		l.fill(ctx, conn, t, 40<<rng.IntN(4), rng)
		fallthrough
	case n < 3:
		if batch := len(t.loads) - 1 - rng.IntN(min(2, len(t.loads))); t.loads[batch].rows < tendedRows {
			l.update(ctx, conn, t, batch, rng)
		}
	case n < 5:
		_, _ = l.checkRows(ctx, conn, t)
		for range 4 {
			l.w.search(ctx, conn, t.name, fmt.Sprintf("batch = %d AND n = %d", rng.IntN(len(t.loads)), rng.IntN(40)), "any")
		}
	case t == l.tables[0]:
		l.moveCell(ctx, conn, t, rng)
	default:
		l.steer(ctx, conn, t, rng)
	}
}

// moveCell sends the fullest cell of a table to another shard. It trains the table instead now and then,
// and if the routers have not, as with the thresholds of a release.
func (l *tender) moveCell(ctx context.Context, conn *pgconn.PgConn, t *loaded, rng *rand.Rand) {
	cells, _ := query(ctx, conn, `SELECT cell, s.shard, kind FROM helios.cells c JOIN helios.shards s ON s.shard <> c.shard
		WHERE table_name = '`+t.name+`' AND kind <> 'copies' AND rows > 0 ORDER BY rows DESC, s.shard LIMIT 1`)
	for _, c := range cells {
		call := fmt.Sprintf("move_cell('%s', %s, %s)", t.name, c[0], c[1])
		if rng.IntN(12) == 0 || c[2] == "untrained" && time.Since(l.w.sim.began) > upkeepRound {
			call = fmt.Sprintf("train('%s', %d)", t.name, 2<<rng.IntN(3))
		}
		_ = l.w.call(ctx, conn, call)
	}
}

// steer begins a slow placement change, or interferes with one. Routers refuse what does not fit.
func (l *tender) steer(ctx context.Context, conn *pgconn.PgConn, t *loaded, rng *rand.Rand) {
	switch n := rng.IntN(3); {
	case t.placement == byAuto && n > 0:
		_ = l.w.call(ctx, conn, fmt.Sprintf("set_auto_placement('%s')", pick(rng, []string{"on", "pause", "pause"})))
		return
	case t.placement == byRange && n > 0:
		l.expire(ctx, conn, t)
	}
	next := pick(rng, placements)
	_ = l.w.call(ctx, conn, fmt.Sprintf("alter_placement('%s', $$%s$$, dry_run => true)", t.name, next))
	if l.w.call(ctx, conn, fmt.Sprintf("alter_placement('%s', $$%s$$, wait => false, rows_per_second => 100)", t.name, next)) == nil {
		t.placement = next
	}
	for range 1 + rng.IntN(2) {
		time.Sleep(between(rng, 100*time.Millisecond, 2*time.Second))
		_ = l.w.call(ctx, conn, fmt.Sprintf("placement_%s('%s')", pick(rng, []string{"pause", "resume", "abort"}), t.name))
	}
}

// expire writes rows to a range below those of all loads, and drops it. They must go, and no others.
func (l *tender) expire(ctx context.Context, conn *pgconn.PgConn, t *loaded) {
	if l.w.call(ctx, conn, fmt.Sprintf("split_range('%s', '-1')", t.name)) != nil {
		return
	}
	l.expired++
	// If the drop fails, the version keeps the tags of these rows apart from those of the loads.
	_, err := run(ctx, conn, fmt.Sprintf(`INSERT INTO %s (id, batch, n, embedding, version)
		SELECT '-%d.' || n, -%[2]d, -1 - n, ARRAY[n, n, n]::vector, -1000 FROM generate_series(1, 8) n`, t.name, l.expired))
	if err != nil || l.w.call(ctx, conn, fmt.Sprintf("drop_range('%s', '-1')", t.name)) != nil {
		return
	}
	if rows, _ := query(ctx, conn, fmt.Sprintf("SELECT id FROM %s WHERE batch = -%d", t.name, l.expired)); len(rows) > 0 {
		l.w.sim.fail("the rows %v of %s are there, though their range was dropped", rows, t.name)
	}
}

// awaitUpkeep returns an error until all placement changes have ended, and no training is left half done.
func (l *tender) awaitUpkeep(ctx context.Context, conn *pgconn.PgConn) error {
	if err := l.w.call(ctx, conn, "set_auto_placement('on', rows_per_second => 0)"); err != nil {
		return err
	}
	changes, err := query(ctx, conn, "SELECT table_name, state FROM helios.placement_changes")
	for _, change := range changes {
		_ = l.w.call(ctx, conn, fmt.Sprintf("placement_resume('%s', 0)", change[0])) // it may have ended
		err = fmt.Errorf("the placement changes %v have not ended", changes)
	}
	if err == nil && l.tables[0].created == acked {
		var strays [][]string
		strays, err = query(ctx, conn, `WITH cells AS (SELECT cell FROM helios.cells WHERE table_name = 'tended0' AND kind = 'vector')
			SELECT DISTINCT helios_slot FROM tended0 WHERE EXISTS (SELECT FROM cells) AND helios_slot NOT IN (SELECT cell FROM cells)`)
		if len(strays) > 0 {
			err = fmt.Errorf("the former cells %v still have rows", strays)
		}
	}
	if err != nil {
		time.Sleep(2 * time.Second)
	}
	return err
}

// outlastCells trains the first table anew under a snapshot, and waits until the routers have taken the former
// cells off the map. The snapshot must then have the same rows, or be refused as too old.
func (l *tender) outlastCells(ctx context.Context, conn *pgconn.PgConn) error {
	if l.w.sim.seed%32 != 6 || shardproto.SnapshotKept > 5*time.Minute || l.tables[0].created != acked { // idle routers cost time
		return nil
	}
	const digest = "SELECT count(*), sum(hashtext(t::text)) FROM tended0 t"
	before, err := query(ctx, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ; "+digest)
	if err != nil {
		return err
	}
	err = l.w.do(ctx, l.w.sim.routers[1].addr, func(conn *pgconn.PgConn) error { return l.w.call(ctx, conn, "train('tended0', 3)") })
	if err != nil && (codeOf(err) == "" || l.tables[0].loads[0].outcome == acked) { // else it may have too few rows
		return err
	}
	for range 5 {
		time.Sleep(shardproto.SnapshotKept/2 + upkeepRound/4)
		after, err := query(ctx, conn, "SAVEPOINT s; "+digest)
		if codeOf(err) == "72000" {
			_, err = run(ctx, conn, "ROLLBACK TO s")
		} else if err == nil && fmt.Sprint(after) != fmt.Sprint(before) {
			l.w.sim.fail("one snapshot has the count and hash %v of tended0, and later %v", before, after)
		}
		if err != nil {
			l.w.sim.fail("a read of an old snapshot: %v", err)
		}
	}
	return nil
}
