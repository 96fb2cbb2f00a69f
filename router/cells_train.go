package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// trainer makes the cells of a vector-placed table and moves its rows there.
//
// Outline:
//
//	sample the vectors, train centroids, learn where neighbours lie
//	cluster map: who owns the new cells, near ones together
//	catalog: the new cells, state moving; statements that begin from here on write rows
//	    where their vectors belong, and searches ask where either cells place them
//	wait on each shard for the transactions that had written to the table before
//	rows in other cells: locked, deleted, inserted and relocated, a few in a transaction
//	catalog: state trained
//
// Cells that no longer fit the rows are split and merged in the same way: all others stay, and
// of their rows only those move that are nearer to a new one.
type trainer struct {
	r      *Router
	rel    *catalog.Relation
	cells  int
	left   map[uint32]bool // cells with rows that are still to be moved; nil: not known
	notice func(string)

	lockWait   time.Duration // bounds each change of the catalog; 0: nothing does
	listedMost int           // replaces listedPerCell in tests

	sampled hlc.Timestamp // just before its last sample
	rows    int64         // with a vector, at that time

	commonDims int // while makeCells runs on a column without declared dimensions
}

// Train makes cells for a vector-placed table: cells of them or, for 0, as many as its
// option says or its rows ask for. It returns when every row is in its cell; a training
// that was cut short is finished by the next one. The session is told of progress.
func (r *Router) Train(ctx context.Context, info *session.Info, table string, cells int) error {
	rel, err := r.ownTable(table, info)
	if err != nil {
		return err
	}
	if rel.Placement.Strategy != catalog.Vector {
		return types.Errorf("42809", "table %q is not placed by vector", rel.Name).
			WithHint("Run ALTER TABLE … SET (helios.strategy = 'vector') first.")
	}
	if r.o.AssignUnits == nil {
		return types.Errorf("0A000", "this router cannot write the cluster map")
	}
	notice := func(text string) {
		info.Notice(&types.Error{Code: "00000", Severity: "NOTICE", Message: text})
	}
	if r.Catalog().OneShard() {
		notice("the cluster has one shard: tables are divided into cells once it has a second one")
		return nil
	}
	return (&trainer{r: r, rel: rel, cells: cells, notice: notice}).run(ctx)
}

// trainTries bounds how often a training is taken up again.
const trainTries = 10

// run trains the table. When it has lost its lock or met a change, it goes on with what is left to do.
func (t *trainer) run(ctx context.Context) error {
	var before *catalog.Relation // as the first turn found it
	turn := func(ctx context.Context) error {
		if err := t.r.reload(ctx, 0); err != nil { // another router may have had the lock
			return err
		}
		if err := t.look(t.rel.OID); err != nil {
			return err
		}
		before, t.left = cmp.Or(before, t.rel), nil
		if t.rel.Placement.Generation == before.Placement.Generation {
			if err := t.makeCells(ctx); err != nil {
				return err
			}
		}
		if t.rel.Placement.State != catalog.Moving {
			return nil
		}
		return t.settle(ctx)
	}
	for try := 1; ; try++ {
		err := t.r.training(ctx, t.rel.OID, turn)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return cancelled(ctx)
		case try == trainTries || types.CodeOf(err) == "55P03" || !t.again(ctx, err): // for locks it has waited
			return public(err)
		}
	}
}

// training runs work while nobody else trains a table: two trainings would undo each other.
func (r *Router) training(ctx context.Context, table types.OID, work func(context.Context) error) error {
	return r.o.Exclusive(ctx, fmt.Sprintf("train-%d", table), work)
}

// look takes the table as the catalog has it now.
func (t *trainer) look(table types.OID) error {
	rel, ok := t.r.Catalog().ByOID(table)
	if !ok {
		return types.Errorf("42P01", "the table was dropped before it was trained")
	}
	if rel.PrimaryKey.GlobalFilling {
		return types.Errorf("55006", "table %q is being prepared for a second shard", rel.Name).WithHint("Try again when that is done.")
	}
	t.rel = rel
	return nil
}

// settle brings every row into the cells in force, and ends the training.
func (t *trainer) settle(ctx context.Context) error {
	if err := t.waitWriters(ctx); err != nil {
		return err
	}
	if err := t.moveRows(ctx); err != nil {
		return err
	}
	return t.setPlacement(ctx, catalog.Trained, t.rel.Placement.Generation, nil, t.learnedUpTo(ctx))
}

// ownTable finds a table by its written name, which the session's user must own.
func (r *Router) ownTable(table string, info *session.Info) (*catalog.Relation, error) {
	e, err := sql.ParseExpr(table)
	ref, ok := e.(*sql.ColumnRef)
	if err != nil || !ok || ref.Star {
		return nil, types.Errorf("42602", "invalid name of a table: %q", table)
	}
	cat := r.Catalog().In(info.DatabaseOID)
	role, ok := cat.Role(info.User())
	if !ok {
		return nil, types.Errorf("28000", "role \"%s\" does not exist", info.User())
	}
	if err := cat.MayLookIn(role.OID, ref.Parts); err != nil {
		return nil, err
	}
	rel, err := cat.ResolveVisible(cat.UsablePath(role.OID, info.SearchPath()), ref.Parts)
	if err == nil && !cat.Acts(role.OID, rel.Owner) {
		err = types.Errorf("42501", "must be owner of table %s", rel.Name)
	}
	return rel, err
}

// makeCells trains, and puts the new cells in force.
func (t *trainer) makeCells(ctx context.Context) error {
	if err := t.chooseDims(ctx); err != nil {
		return err
	}
	defer func() { t.commonDims = 0 }()
	sample, rows, err := t.sample(ctx)
	if err != nil {
		return err
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	set, err := t.centroidsOf(m, sample, t.cellCount(m, rows))
	if err != nil {
		return err
	}
	t.notice(fmt.Sprintf("%d cells trained on a sample of %d of the %d vectors", len(set.Cells), len(sample), max(rows, int64(len(sample)))))
	return t.enforce(ctx, set, sample)
}

// centroidsOf computes the table's next generation of cells.
func (t *trainer) centroidsOf(m *cluster.Map, sample [][]float32, cells int) (*centroids.Set, error) {
	generation := uint64(t.rel.Placement.Generation) + 1
	set, err := vectorpart.Train(sample, centroids.Options{
		K: cells, Metric: metrics[t.rel.Placement.Metric], FirstID: t.nextCell(m), Generation: generation, Seed: generation,
	})
	if err != nil {
		return nil, types.Errorf("22000", "cannot train table %q: %w", t.rel.Name, err)
	}
	return set, nil
}

// nextCell is above the number of every cell on the map, in force or not, but for border cells.
func (t *trainer) nextCell(m *cluster.Map) uint32 {
	next := uint32(placement.UntrainedCells)
	for _, c := range m.CellSets[t.rel.Space()].Cells {
		if !cluster.IsBorder(c.Cell) {
			next = max(next, c.Cell+1)
		}
	}
	return next
}

// adjustCells puts cells in force that fit the table's rows better, or the same ones anew if their
// neighbours no longer lie where it was learned, which may be known, and tells whether it has.
func (t *trainer) adjustCells(ctx context.Context, outdated bool) (bool, error) {
	sample, rows, err := t.sample(ctx)
	if err != nil {
		return false, err
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return false, err
	}
	p, err := t.r.placer(m, t.rel)
	if err != nil {
		return false, err
	}
	part, err := t.r.partitioner(m, t.rel, p)
	if err != nil {
		return false, err
	}
	before := *part.Set()
	mean := len(sample) / adjustedCount(len(before.Cells), t.cellCount(m, 0), t.cellCount(m, rows))
	before.NextID = max(before.NextID, t.nextCell(m))
	set := &before
	if t.rel.Placement.NumCentroids == 0 { // else the table's owner has said how many
		if set, err = before.Adjust(sample, mean/crowded/crowded, mean*crowded); err != nil {
			return false, err
		}
	}
	what := fmt.Sprintf("%d cells became %d", len(before.Cells), len(set.Cells))
	if set == &before {
		if !outdated {
			if outdated, err = part.Outdated(sample); err != nil || !outdated {
				return false, err
			}
		}
		if set, err = before.Again(sample); err != nil {
			return false, err
		}
		what = "searches miss their recall target: recalibrating"
	}
	t.notice(fmt.Sprintf("%s, from a sample of %d of %d vectors", what, len(sample), rows))
	return true, t.enforce(ctx, set, sample)
}

// outgrown is how many times rowsPerCell the average cell may hold before all are split. That
// moves every row, which a table that was trained at the start of its load should be spared.
const outgrown = 16

// adjustedCount is the number of cells whose mean size an adjustment aims at. The shards ask for least
// cells, and the rows for most. A new shard raises only the former, and so splits no table as a whole.
func adjustedCount(present, least, most int) int {
	if most/outgrown > present {
		return most
	}
	return min(most, max(present, least))
}

// crowded is how many times as many rows as it should have a cell has when it is split.
const crowded = 3

// enforce learns where neighbours lie, gives the new cells to shards, and puts the set in force.
func (t *trainer) enforce(ctx context.Context, set *centroids.Set, sample [][]float32) (err error) {
	var coverage *vectorpart.Coverage
	if len(sample) >= learnMin {
		if coverage, err = vectorpart.Learn(set, sample, set.Generation); err != nil {
			return types.Errorf("22000", "cannot calibrate the routing of table %q: %w", t.rel.Name, err)
		}
	}
	owners, err := t.assignCurrent(ctx, set, coverage)
	if err != nil {
		return err
	}
	if coverage != nil {
		coverage = coverage.Settle(set, owners)
	}
	learned := cmp.Or(knownUpTo(t.r.Catalog(), t.rel), t.sampled) // young rows stay so until all have moved
	return t.setPlacement(ctx, catalog.Moving, uint32(set.Generation), vectorpart.Encode(set, coverage), learned)
}

// waitWriters waits for the transactions that may have written rows to the old cells. It
// locks nothing, so it can stand in nobody's way.
func (t *trainer) waitWriters(ctx context.Context) error {
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	for _, id := range serving(m) {
		err := t.r.until(ctx, func() error {
			_, err := t.r.ask(ctx, primaryOf(id), shardproto.WaitWriters, param(types.T(types.OIDOID), types.Int(int64(t.rel.OID))))
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// learnMin is the least sample that vectorpart learns from.
const learnMin = 100

var metrics = map[string]distance.Metric{"": distance.L2, "l2": distance.L2, "cosine": distance.Cosine, "ip": distance.InnerProduct}

// rowsPerCell is how many rows a cell has when nobody says how many cells there are.
const rowsPerCell = 4000

func (t *trainer) cellCount(m *cluster.Map, rows int64) int {
	switch {
	case t.cells > 0:
		return t.cells
	case t.rel.Placement.NumCentroids > 0:
		return t.rel.Placement.NumCentroids
	}
	return int(max(int64(16*len(serving(m))), rows/rowsPerCell))
}

// internal begins a transaction of the router's own in a database.
func (r *Router) internal(database types.OID) *Tx {
	s := &sessionState{answered: &r.answered}
	s.mu.current = map[types.OID]int64{}
	return &Tx{r: r, s: s, database: database, links: map[cluster.ShardID]*link{}}
}

// setPlacement changes the table's placement in the catalog on all shards. The table's
// lock keeps writers out meanwhile: whoever writes afterwards has planned with the new one.
func (t *trainer) setPlacement(ctx context.Context, state string, generation uint32, blob []byte, learned hlc.Timestamp) error {
	return t.define(ctx, remote.Statement{SQL: shardproto.SetPlacement, Params: []remote.Param{
		oidParam(t.rel.OID), textParam(state), param(types.T(types.Int4OID), types.Int(int64(generation))), bytesParam(blob),
		bigParam(int64(learned)),
	}})
}

// define runs a statement that changes the table in the catalog on all shards.
func (t *trainer) define(ctx context.Context, st remote.Statement) error {
	if t.lockWait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.lockWait)
		defer cancel()
	}
	err := t.r.until(ctx, func() error {
		tx := t.r.internal(t.rel.Database)
		err := t.defineIn(ctx, tx, st)
		if err == nil {
			tx.ddl = true
			return passingIfMoved(tx.Commit(ctx))
		}
		return errors.Join(passingIfMoved(err), tx.Rollback(ctx))
	})
	if err != nil {
		return err
	}
	rel, ok := t.r.Catalog().ByOID(t.rel.OID)
	if !ok {
		return types.Errorf("42P01", "table %q was dropped while it was trained", t.rel.Name)
	}
	t.rel = rel
	return nil
}

func (t *trainer) defineIn(ctx context.Context, tx *Tx, st remote.Statement) error {
	if err := tx.onAll(ctx, shardproto.LockCatalog, true); err != nil {
		return err
	}
	if _, err := t.r.renew(ctx); err != nil {
		return err
	}
	if now, ok := t.r.Catalog().ByOID(t.rel.OID); ok && placedAnew(t.rel, now) {
		return types.Errorf("55000", "the placement of table %q was changed while it was trained", now.Name)
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	w := (&statement{t: tx, r: t.r, m: m, settings: tx.settings()}).newWork()
	for _, id := range serving(m) {
		w.add(id, st, nil, nil)
	}
	return w.run(ctx, false)
}

// placedAnew reports whether DDL has discarded what a training began with: by another placement, or by
// converting the placing column.
func placedAnew(was, now *catalog.Relation) bool {
	column := was.Placement.VectorColumn - 1
	return now.StorageID() != was.StorageID() || now.Columns[column].Type != was.Columns[column].Type ||
		now.Placement.State == catalog.Untrained && was.Placement.State != catalog.Untrained
}

// dropCells takes empty cells off the map.
func (t *trainer) dropCells(ctx context.Context, empty []uint32) error {
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	next := m.CellSets[t.rel.Space()]
	next.Cells = slices.DeleteFunc(slices.Clone(next.Cells), func(c cluster.CellOwner) bool { return slices.Contains(empty, c.Cell) })
	return t.r.o.AssignUnits(ctx, t.rel.Space(), next)
}

// moveTries bounds how often rows that others hold locked are tried again.
const moveTries = 600

// again tells whether the mover met a change that another look will be beyond: a row that
// a writer has changed, a unit that has moved, a shard without primary.
func (t *trainer) again(ctx context.Context, err error) bool {
	v := judge(err)
	if unknownThere(err) {
		v = staleMade
	}
	switch v {
	case newer:
		t.r.hear(shardproto.TimestampOf(err))
	case staleMade: // a column or an index has come or gone
		// The pause comes first, because a catalog that was loaded before it could be stale again.
		return sleep(ctx, 10*time.Millisecond) == nil && t.r.reload(ctx, 0) == nil && t.look(t.rel.OID) == nil
	case staleMap, noPrimary, neverSent, lostAnswer:
		if m := t.r.o.Map(); m != nil && t.r.refresh(ctx, m) != nil {
			return false
		}
	default:
		if code := types.CodeOf(err); code != "40001" && code != "40P01" && code != "55P03" {
			return false
		}
	}
	return sleep(ctx, 10*time.Millisecond) == nil
}

// moveRows moves rows until none lies in a cell that the table's cells do not contain.
func (t *trainer) moveRows(ctx context.Context) error {
	total := 0
	for range moveTries {
		moved, left, err := t.movePass(ctx)
		if err != nil && !t.again(ctx, err) {
			return err
		}
		if err != nil {
			continue
		}
		if total += moved; moved > 0 {
			t.notice(fmt.Sprintf("%d rows moved", total))
		}
		if left == 0 {
			return nil
		}
		if moved == 0 { // others hold their locks
			if err := sleep(ctx, 100*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return types.Errorf("55P03", "training did not finish: rows of table %q are still locked", t.rel.Name).
		WithHint("End the transactions that hold them and CALL helios.train again.")
}

// ResolveTable finds the table that an argument of a procedure names, which the session must own.
func ResolveTable(r *Router, info *session.Info, name string) (*catalog.Relation, error) {
	return r.ownTable(name, info)
}
