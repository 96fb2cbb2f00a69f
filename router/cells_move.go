package router

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// These size the batches of a row-by-row move. One transaction asks for as many rows as fit in batchBytes, but
// for at least moveBatch and at most moveBatchMax. Its number of round trips does not depend on the number of
// rows.
var (
	moveBatch    = threshold.Of("router.moveBatch", 256, 4, 32)
	moveBatchMax = threshold.Of("router.moveBatchMax", 2048, 32, 128)
	batchBytes   = threshold.Of("router.batchBytes", 1<<20, 1<<10, 32<<10)
)

// source is a set of cells on one shard from which a training moves rows. With strays, the cells stay in use,
// and only rows that are nearer to another centroid move.
type source struct {
	shard  cluster.ShardID
	cells  []uint32
	strays bool
	// resume is the first key column of the last row moved out of a single cell, or NULL. Without it
	// each batch would scan the versions of all rows that have left.
	resume types.Value
}

// movePass makes one pass over the misplaced rows, and moves those that no other transaction has locked into
// their proper cells. It returns how many rows it has moved, and how many are still misplaced.
func (t *trainer) movePass(ctx context.Context) (moved int, left int64, err error) {
	m, err := t.r.clusterMap()
	if err != nil {
		return 0, 0, err
	}
	sources, err := t.sources(m)
	if err != nil {
		return 0, 0, err
	}
	var cells []source
	byShard := map[cluster.ShardID][]source{}
	for _, from := range sources {
		for _, cell := range from.cells {
			one := source{shard: from.shard, cells: []uint32{cell}, strays: from.strays}
			cells, byShard[from.shard] = append(cells, one), append(byShard[from.shard], one)
		}
	}
	pass := &movingRows{job: newBackgroundJob(&t.r.o, "training")}
	var g errgroup.Group // without a context: one worker's error does not cancel the others
	if t.r.o.reached(protocol.Staged) {
		mover := runMover{*t, pass}
		g.Go(func() error { return mover.moveAll(ctx, cells) })
	} else {
		for _, own := range byShard {
			mover := *t // each worker updates its own rel
			g.Go(func() error { return mover.emptyAll(ctx, own, pass) })
		}
	}
	err = t.awaitMovers(&g, pass)
	moved = int(pass.moved.Load())
	if rel, ok := t.r.Catalog().ByOID(t.rel.OID); ok { // it may have been renamed meanwhile
		t.rel = rel
	}
	if err != nil {
		return moved, 0, err
	}
	if err := t.r.refreshMap(ctx, m); err != nil {
		return moved, 0, err
	}
	left, err = t.countLeft(ctx)
	return moved, left, err
}

// movingRows is the throttle and the progress counter that the workers of one movePass share.
type movingRows struct {
	job   backgroundJob
	moved atomic.Int64
}

const progressEvery = 10 * time.Second

// awaitMovers waits for the workers of a pass, and reports their progress meanwhile.
func (t *trainer) awaitMovers(g *errgroup.Group, pass *movingRows) error {
	done := make(chan error)
	go func() { done <- g.Wait() }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(progressEvery):
			t.notice(fmt.Sprintf("moving rows to their cells: %d so far", pass.moved.Load()))
		}
	}
}

// emptyAll moves the rows of one shard's sources row by row, for a protocol version without sorted runs.
func (t *trainer) emptyAll(ctx context.Context, sources []source, pass *movingRows) error {
	for _, from := range sources {
		if err := t.empty(ctx, from, pass); err != nil {
			return err
		}
	}
	return nil
}

// empty moves a source's rows in batches until it finds no unlocked one. It leaves the rest to the next pass
// after a conflict or a transient error.
func (t *trainer) empty(ctx context.Context, from source, pass *movingRows) (err error) {
	for rows := moveBatch; ; {
		var n, bytes int
		err = pass.job.step(ctx, func() (err error) {
			n, bytes, err = t.moveSome(ctx, &from, rows)
			return err
		})
		pass.moved.Add(int64(n))
		rows = nextBatch(n, bytes)
		switch {
		case types.CodeOf(err) == "40001" || types.CodeOf(err) == "40P01" || isTransient(err) || classify(err) == staleMap:
			return nil // the next pass tries again, with the newest map
		case err != nil || n == 0:
			return err
		}
	}
}

// nextBatch returns the size of the next batch to move, given the rows and bytes of the last one.
func nextBatch(rows, bytes int) int {
	if rows == 0 {
		return moveBatch
	}
	return min(max(batchBytes/max(1, bytes/rows), moveBatch), moveBatchMax)
}

// sources lists, by shard, the cells that may hold misplaced vectors: the untrained cells, the cells of former
// trainings, and the cells that an adjustment has kept while it split or merged others. If t.left is set, it
// lists only cells in that set.
func (t *trainer) sources(m *cluster.Map) ([]source, error) {
	p, err := t.r.placer(m, t.rel)
	if err != nil {
		return nil, err
	}
	home := map[uint32]bool{}
	for _, u := range p.Units() {
		home[u.N] = u.N >= placement.UntrainedCells
	}
	var out []source
	for _, c := range m.CellSets[t.rel.Space()].Cells {
		if cluster.IsBorder(c.Cell) || home[c.Cell] && !p.Stays(c.Cell) || t.left != nil && !t.left[c.Cell] {
			continue
		}
		at := slices.IndexFunc(out, func(s source) bool { return s.shard == c.Shard && s.strays == home[c.Cell] })
		if at < 0 {
			at = len(out)
			out = append(out, source{shard: c.Shard, strays: home[c.Cell]})
		}
		out[at].cells = append(out[at].cells, c.Cell)
	}
	return out, nil
}

// misplacedWhere returns the WHERE clause that selects the rows to move out of a source.
func (t *trainer) misplacedWhere(from source) string {
	text := " WHERE " + t.fits()
	if t.declaredDims() == 0 { // a retired cell is emptied whatever its vectors' dimensions
		text = fmt.Sprintf(" WHERE (t.helios_slot >= %d OR %s)", placement.UntrainedCells, t.fits())
	}
	if from.strays {
		text += " AND " + shardproto.Strays(t.rel.OID, t.vector())
	}
	return text
}

// remainingWhere is misplacedWhere limited to the keys from the source's resume point on.
func (t *trainer) remainingWhere(from source) (where string, params []remote.Param) {
	if from.resume.IsNull() {
		return t.misplacedWhere(from), nil
	}
	key := t.rel.Columns[t.rel.PrimaryKey.Keys[0].Column-1]
	return t.misplacedWhere(from) + " AND " + column(key.Name) + " >= $1", []remote.Param{param(key.Type, from.resume)}
}

// lockQuery returns the query that locks and reads at most the given number of a source's misplaced rows, and
// the types of its result columns. Each row is followed by its cell and its write time, which is NULL unless
// dated is set. The query skips locked rows.
func (t *trainer) lockQuery(from source, most int, dated bool) (remote.Statement, []types.Type) {
	text := "SELECT "
	var columns []types.Type
	for _, i := range visibleAttrs(t.rel) {
		text += column(t.rel.Columns[i].Name) + ", "
		columns = append(columns, t.rel.Columns[i].Type)
	}
	where, params := t.remainingWhere(from)
	text += "t.helios_slot, " + writeTimeOf(t.rel, dated) + " FROM " + sqlOf(t.rel).name + " AS t" + where
	text += " LIMIT " + strconv.Itoa(most) + " FOR UPDATE SKIP LOCKED"
	return remote.Statement{SQL: text, Params: params, Result: remote.Binary}, append(columns, types.T(types.Int4OID), types.T(types.Int8OID))
}

func (t *trainer) vector() string {
	return column(t.rel.Columns[t.rel.Placement.VectorColumn-1].Name)
}

// inMove runs work in an internal transaction, with the newest cluster map and table definition. It commits
// if work has moved rows, and rolls back otherwise.
func (t *trainer) inMove(ctx context.Context, work func(context.Context, *statement) (moved bool, err error)) error {
	tx := t.r.internal(t.rel.Database)
	if t.r.o.reached(protocol.Serializable) {
		tx.serial = &serialTx{mover: true}
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	cat := t.r.Catalog() // rows are read and written by the catalog version that shards check
	rel, ok := cat.ByOID(t.rel.OID)
	if !ok {
		return types.Errorf("42P01", "table %q was dropped while its rows were moved", t.rel.Name)
	}
	if rel.Placement.Strategy != catalog.Vector {
		return types.Errorf("55000", "the placement of table %q was changed while it was trained", rel.Name)
	}
	t.rel = rel
	s := &statement{t: tx, r: t.r, m: m, settings: tx.settings(), schema: cat.Version()}
	working, done := s.watched(ctx) // it waits for index keys while it holds row locks, but for nothing when it commits
	defer s.cancel(nil)
	defer done()
	moved, err := work(working, s)
	if err = deadlocked(working, err); err != nil || !moved {
		return errors.Join(err, tx.Rollback(ctx))
	}
	return tx.Commit(ctx)
}

// moveSome moves up to most rows of a source in one transaction, and returns their number and size.
func (t *trainer) moveSome(ctx context.Context, from *source, most int) (rows, bytes int, err error) {
	var changes []exec.Change
	before := t.rel
	err = t.inMove(ctx, func(ctx context.Context, s *statement) (_ bool, err error) {
		if t.rel != before { // its primary key may have changed
			from.resume = types.Null
		}
		var written []hlc.Timestamp
		if changes, written, bytes, err = t.lockSome(ctx, s, *from, most); err != nil || len(changes) == 0 {
			return false, err
		}
		return true, relocate(ctx, s, t.rel, changes, written)
	})
	if err != nil || len(changes) == 0 {
		return 0, 0, err
	}
	from.resume = changes[len(changes)-1].Old[t.rel.PrimaryKey.Keys[0].Column-1]
	return len(changes), bytes, nil
}

// lockSome locks and reads at most the given number of a source's misplaced rows. It returns them as changes,
// with their write times and their total size.
func (t *trainer) lockSome(ctx context.Context, s *statement, from source, most int) (changes []exec.Change, written []hlc.Timestamp, bytes int, err error) {
	st, columns := t.lockQuery(from, most, t.r.o.identityProtocol(ctx) != 0)
	attrs := visibleAttrs(t.rel)
	w := s.newBatch()
	w.add(from.shard, st, shardproto.Cells{t.rel.OID: slices.Clone(from.cells)}, func(a answer) error {
		for _, raw := range a.rows {
			row := make(types.Row, len(t.rel.Columns))
			var system [2]int64 // cell and write time
			for i, b := range raw {
				if b == nil {
					continue
				}
				bytes += len(b)
				v, err := types.ParseBinary(columns[i], b)
				if err != nil {
					return err
				}
				if i < len(attrs) {
					row[attrs[i]] = v
				} else {
					system[i-len(attrs)] = v.AsInt()
				}
			}
			changes = append(changes, exec.Change{Old: row, New: row, Slot: int32(system[0])})
			written = append(written, hlc.Timestamp(system[1]))
		}
		return nil
	})
	err = w.run(ctx, false)
	return changes, written, bytes, err
}

// countLeft counts the rows that are still in the wrong cell, and records their cells in t.left. Later passes
// need to read only those cells, because no writer adds misplaced rows to the others.
func (t *trainer) countLeft(ctx context.Context) (int64, error) {
	m, err := t.r.clusterMap()
	if err != nil {
		return 0, err
	}
	sources, err := t.sources(m)
	if err != nil {
		return 0, err
	}
	tx := t.r.internal(t.rel.Database)
	s := &statement{t: tx, r: t.r, m: m, settings: tx.settings()}
	var left int64
	w := s.newBatch()
	w.reads = true
	found := map[uint32]bool{}
	for _, from := range sources {
		query := "SELECT t.helios_slot, count(*) FROM " + sqlOf(t.rel).name + " AS t" + t.misplacedWhere(from) + " GROUP BY t.helios_slot"
		w.add(from.shard, remote.Statement{SQL: query}, shardproto.Cells{t.rel.OID: from.cells}, func(a answer) error {
			for _, row := range a.rows {
				cell, err := strconv.ParseUint(string(row[0]), 10, 32)
				if err != nil {
					return err
				}
				n, err := strconv.ParseInt(string(row[1]), 10, 64)
				if err != nil {
					return err
				}
				found[uint32(cell)] = true
				left += n
			}
			return nil
		})
	}
	if err := w.run(ctx, false); err != nil {
		return 0, err
	}
	t.left = found
	return left, nil
}
