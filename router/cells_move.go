package router

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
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
	for _, from := range sources {
		for _, cell := range from.cells {
			cells = append(cells, source{shard: from.shard, cells: []uint32{cell}, strays: from.strays})
		}
	}
	pass := &movingRows{job: newBackgroundJob(&t.r.o, "training")}
	mover := runMover{*t, pass}
	err = t.awaitMovers(pass, func() error { return mover.moveAll(ctx, cells) })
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

// awaitMovers runs move, which waits for the workers of a pass, and reports their progress meanwhile.
func (t *trainer) awaitMovers(pass *movingRows, move func() error) error {
	done := make(chan error)
	go func() { done <- move() }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(progressEvery):
			t.notice(fmt.Sprintf("moving rows to their cells: %d so far", pass.moved.Load()))
		}
	}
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

func (t *trainer) vector() string {
	return column(t.rel.Columns[t.rel.Placement.VectorColumn-1].Name)
}

// inMove runs work in an internal transaction, with the newest cluster map and table definition. It commits
// if work has moved rows, and rolls back otherwise.
func (t *trainer) inMove(ctx context.Context, work func(context.Context, *statement) (moved bool, err error)) error {
	tx := t.r.internal(t.rel.Database)
	tx.serial = &serialTx{mover: true}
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
