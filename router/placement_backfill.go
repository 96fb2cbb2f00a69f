package router

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// These bound the rows, bytes and units of one transaction of a walk. A writer of one of its rows waits until
// it commits.
var (
	walkRows  = threshold.Of("router.walkRows", 512, 4, 64)
	walkBytes = threshold.Of("router.walkBytes", 1<<20, 1<<10, 32<<10)
	walkUnits = threshold.Of("router.walkUnits", 64, 8, 32)
)

// exclusive runs work under a cluster-wide lock on the table's placement work.
func (p *Placements) exclusive(ctx context.Context, table types.OID, work func(context.Context) error) error {
	return p.r.o.Exclusive(ctx, fmt.Sprintf("placement-%d", table), work)
}

// drive backfills a shadow table from its source table, and then switches the table to the new placement. It
// returns early, without error, if the change is paused or has ended, and aborts a change that cannot succeed.
// It runs under a cluster-wide lock. Copying a row twice is harmless, so that lock only saves work, and the
// cursor in the catalog may lag.
func (p *Placements) drive(ctx context.Context, shadow types.OID, progress func(rows int64)) error {
	return p.exclusive(ctx, shadow, func(ctx context.Context) error {
		if _, err := p.r.refreshCatalog(ctx); err != nil {
			return err
		}
		state := p.stateOf(shadow)
		if state == nil {
			return nil
		}
		w := &walk{p: p, table: state.Source, shadow: shadow, at: state.Cursor, rows: state.Rows, dated: true}
		err := w.copyAll(ctx, progress)
		if err == nil && w.done && state.Automatic { // a standby may have failed during the copy
			err = p.keepsCopies(ctx, w.table)
		}
		if err == nil && w.done {
			progress(w.rows)
			err = p.finish(ctx, w.table, shadow)
		}
		if isPermanentFailure(err) {
			if failed := p.transition(ctx, ddl.AbortChange, shadow, w.table, 0, func(*catalog.Transition) {}); failed == nil {
				return types.AsError(err).WithDetail("The placement change was aborted.")
			}
		}
		if err != nil && ctx.Err() == nil {
			if _, renewed := p.r.refreshCatalog(ctx); renewed == nil && p.stateOf(shadow) == nil {
				return nil // it was aborted, or the commit of the switch succeeded after all
			}
		}
		return err
	})
}

// stateOf returns the state of the placement change that fills a shadow table, or nil if the OID is not an
// active shadow.
func (p *Placements) stateOf(shadow types.OID) *catalog.Transition {
	if rel, ok := p.r.Catalog().ByOID(shadow); ok && !rel.Retired() {
		return rel.Transition
	}
	return nil
}

// walk scans the rows of a table in storage order, in short transactions. It copies them to a shadow table,
// passes them to visit, or deletes them.
type walk struct {
	p       *Placements
	table   types.OID
	shadow  types.OID
	visit   func(ctx context.Context, s *statement, rel *catalog.Relation, locked []placed) error
	deletes bool
	only    []uint32 // the units to visit; nil for all
	dated   bool     // copies keep their write times

	at   catalog.Cursor
	rows int64
	done bool
}

// copyAll backfills the shadow table until the walk is done, or the change is paused or has ended. It obeys
// the rate limit, and checkpoints its cursor in the catalog.
func (w *walk) copyAll(ctx context.Context, progress func(rows int64)) error {
	var expected int64
	if s := w.p.r.Catalog().Statistics(w.table); s != nil {
		expected = int64(s.Rows)
	}
	for saved := time.Now(); !w.done; {
		state := w.p.stateOf(w.shadow)
		if state == nil {
			return nil
		}
		if state.Paused && state.Rows != w.rows || time.Since(saved) >= w.p.checkpoint {
			err := w.p.transition(ctx, ddl.SetTransition, w.shadow, w.table, 0, func(t *catalog.Transition) { t.Cursor, t.Rows = w.at, w.rows })
			if err != nil {
				return err
			}
			progress(w.rows)
			saved = time.Now()
		}
		if state.Paused {
			return nil
		}
		if err := w.p.openShadow(ctx, w.table, w.shadow); err != nil {
			return err
		}
		if err := w.copyBatch(ctx, state.RowsPerSecond, expected); err != nil {
			return err
		}
	}
	return nil
}

// copyBatch copies one batch in its turn, and obeys the rate limit. A copy that has reached twice the expected
// rows no longer waits for its turn, because it would otherwise never overtake clients that append faster.
func (w *walk) copyBatch(ctx context.Context, rowsPerSecond, expected int64) (err error) {
	rows, before, began := walkRows, w.rows, time.Now()
	if rowsPerSecond > 0 {
		rows = int(min(int64(walkRows), rowsPerSecond/10+1))
	}
	job, batch := newBackgroundJob(&w.p.r.o, "placement changes"), func() error { return w.step(ctx, rows) }
	if w.rows < 2*expected {
		err = job.step(ctx, batch)
	} else {
		err = job.runNow(batch)
	}
	if err != nil || rowsPerSecond <= 0 {
		return err
	}
	return sleep(ctx, time.Until(began.Add(time.Duration(w.rows-before)*time.Second/time.Duration(rowsPerSecond))))
}

// purge deletes the rows in some units of a table, or in all if units is nil. Older snapshots still see them.
func (p *Placements) purge(ctx context.Context, table types.OID, units []uint32) error {
	job := newBackgroundJob(&p.r.o, "purge of old rows")
	for w := (&walk{p: p, table: table, deletes: true, only: units}); !w.done; {
		if err := job.step(ctx, func() error { return w.step(ctx, walkRows) }); err != nil {
			return err
		}
	}
	return nil
}

// step processes up to limit rows in one transaction. After a transient failure it returns nil with the
// cursor unchanged.
func (w *walk) step(ctx context.Context, limit int) error {
	r := w.p.r
	m, err := r.clusterMap()
	if err != nil {
		return err
	}
	cat := r.Catalog()
	rel, ok := cat.ByOID(w.table)
	if !ok || rel.Placement.Shadow != w.shadow && w.shadow != 0 {
		return types.Errorf("55000", "table with OID %d has changed while its rows were read", w.table)
	}
	if w.shadow != 0 && rel.Placement.ShadowIdle { // the router has yet to load the step that opened it
		_, err := r.refreshCatalog(ctx)
		return err
	}
	tx := r.internal(rel.Database)
	tx.snapshotCatalog = cat.In(rel.Database)
	s := &statement{t: tx, r: r, m: m, settings: tx.settings(), schema: cat.Version()}
	working, done := s.watched(ctx)
	defer s.cancel(nil)
	defer done()
	next := *w
	if err = deadlocked(working, next.advance(working, s, rel, limit)); err != nil {
		err = errors.Join(err, tx.Rollback(context.WithoutCancel(ctx)))
	} else if err = tx.Commit(ctx); err == nil {
		*w = next
		return nil
	}
	if types.CodeOf(err) == "40003" || w.p.retryable(ctx, err) { // repeating a committed batch is harmless
		return nil
	}
	return err
}

// advance locks up to limit rows from the cursor on, copies, visits or deletes them, and moves the cursor
// past them.
func (w *walk) advance(ctx context.Context, s *statement, rel *catalog.Relation, limit int) error {
	units, err := unitsOf(s, rel)
	if err != nil {
		return err
	}
	units = slices.DeleteFunc(units, func(u placement.Unit) bool {
		return u.N < w.at.Unit || cluster.IsBorder(u.N) || w.only != nil && !slices.Contains(w.only, u.N) ||
			!w.deletes && slices.Contains(rel.Placement.DroppedRanges, u.N)
	})
	var stored [][]byte
	var storedIn []uint32
	w.done = len(units) == 0
	for i, size := 0, 0; i < min(len(units), walkUnits) && len(stored) < limit && size < walkBytes; i++ {
		if units[i].N != w.at.Unit {
			w.at = catalog.Cursor{Unit: units[i].N}
		}
		list, err := w.read(ctx, s, rel, units[i], limit-len(stored), len(stored) == 0)
		if err != nil {
			return err
		}
		for _, row := range list[1:] {
			stored, size = append(stored, row.AsBytes()), size+len(row.AsBytes())
			storedIn = append(storedIn, units[i].N)
		}
		if !list[0].IsNull() {
			w.at.Key = list[0].AsBytes()
			break
		}
		w.at, w.done = catalog.Cursor{Unit: units[i].N + 1}, i == len(units)-1
	}
	if w.rows += int64(len(stored)); w.deletes {
		return nil
	}
	rows, columns := make([]types.Row, len(stored)), columnTypes(rel)
	times := make([]hlc.Timestamp, len(stored))
	for i, b := range stored {
		if w.dated {
			if times[i], b, err = shardproto.CutWriteTime(b); err != nil {
				return err
			}
		}
		rows[i] = make(types.Row, len(columns))
		if _, err := types.DecodeRow(rows[i], b, columns, nil); err != nil {
			return err
		}
	}
	if w.visit == nil {
		return s.writeShadow(ctx, rel, nil, rows, times...)
	}
	locked := make([]placed, len(rows))
	for i, row := range rows {
		locked[i] = placed{row: row, unit: placement.Unit{N: storedIn[i]}, written: times[i]}
	}
	return w.visit(ctx, s, rel, locked)
}

// read calls helios.walk_rows for one unit. The first element of the result is the key at which to resume, or
// NULL at the unit's end; the others are encoded rows.
func (w *walk) read(ctx context.Context, s *statement, rel *catalog.Relation, u placement.Unit, limit int, wait bool) (list []types.Value, err error) {
	shards := serving(s.m)
	switch {
	case rel.Placement.Strategy != catalog.Reference:
		id, err := s.owner(u)
		if err != nil {
			return nil, err
		}
		shards = []cluster.ShardID{id}
	case w.shadow != 0:
		shards = shards[:1] // writers lock a row there first
	}
	return w.readOn(ctx, s, rel, shards, u.N, limit, wait)
}

// readOn is walk.read on the given shards. It returns the last shard's result.
func (w *walk) readOn(ctx context.Context, s *statement, rel *catalog.Relation, shards []cluster.ShardID, unit uint32, limit int, wait bool) (list []types.Value, err error) {
	flag := func(on bool) remote.Param { return param(types.T(types.BoolOID), types.Bool(on)) }
	work, call := s.newBatch(), shardproto.WalkRows
	if w.dated {
		call = shardproto.WalkDatedRows
	}
	for _, id := range shards {
		work.add(id, remote.Statement{SQL: call, Result: remote.Binary, Params: []remote.Param{
			oidParam(rel.OID), bigParam(int64(unit)), bytesParam(append([]byte{}, w.at.Key...)), bigParam(int64(limit)), flag(wait), flag(w.deletes),
		}}, nil, func(a answer) error {
			v, err := types.ParseBinary(rowListType, a.rows[0][0])
			if err == nil {
				list = v.AsArray().Elems
			}
			return err
		})
	}
	err = work.run(ctx, false)
	return list, err
}

// compareCounts fails with XX001 unless a table and its shadow have equally many rows at one
// snapshot. A lossy failover of one shard can take copied rows out of the shadow, and the switch
// would then lose rows that were committed long before.
func (p *Placements) compareCounts(ctx context.Context, table, shadow types.OID) error {
	counts, err := p.countBoth(ctx, table, "", shadow)
	if err == nil && counts[0] != counts[1] {
		return types.Errorf("XX001", "the table has %d rows and its copy %d", counts[0], counts[1]).
			WithHint("A failover may have lost writes. Start the change again.")
	}
	return err
}

// countBoth counts, at one snapshot, the rows of table that pass the WHERE clause where, and all rows of
// other.
func (p *Placements) countBoth(ctx context.Context, table types.OID, where string, other types.OID) (counts [2]int64, err error) {
	m, err := p.r.clusterMap()
	if err != nil {
		return counts, err
	}
	at, reported, err := p.r.snapshot(ctx)
	if err != nil {
		return counts, err
	}
	if slices.ContainsFunc(serving(m), func(id cluster.ShardID) bool { _, ok := reported[id]; return !ok }) {
		return counts, types.Errorf("40001", "a shard is missing from the snapshot")
	}
	for i, oid := range []types.OID{table, other} {
		rel, ok := p.r.Catalog().ByOID(oid)
		if !ok {
			return counts, types.Errorf("42P01", "table with OID %d does not exist", oid)
		}
		shards, tx := serving(m), p.r.internal(rel.Database)
		if rel.Placement.Strategy == catalog.Reference {
			shards = shards[:1]
		}
		w := (&statement{t: tx, r: p.r, m: m, settings: tx.settings(), at: at, mode: shardproto.Pinned}).newBatch()
		w.reads = true
		for _, id := range shards {
			w.add(id, remote.Statement{SQL: "SELECT count(*) FROM " + sqlOf(rel).name + " AS t" + where}, nil, func(a answer) error {
				n, err := strconv.ParseInt(string(a.rows[0][0]), 10, 64)
				counts[i] += n
				return err
			})
		}
		if err := w.run(ctx, false); err != nil {
			return counts, err
		}
		where = ""
	}
	return counts, nil
}

// finish checks that a backfilled shadow has as many rows as its table, and then switches the table to the
// new placement.
func (p *Placements) finish(ctx context.Context, table, shadow types.OID) error {
	for {
		err := p.compareCounts(ctx, table, shadow)
		if err == nil {
			return p.transition(ctx, ddl.FinishChange, shadow, table, 0, func(*catalog.Transition) {})
		}
		if !p.retryable(ctx, err) {
			return err
		}
	}
}

// isPermanentFailure reports whether an error means that a placement change can never succeed: a row is
// invalid under the new placement, or the shadow differs from its table.
func isPermanentFailure(err error) bool {
	code := types.CodeOf(err)
	return strings.HasPrefix(code, "22") || strings.HasPrefix(code, "23") || code == "XX001"
}
