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
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/workmem"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// trainer computes the cells of a vector-placed table and moves its rows into them. Its steps are:
//
//   - Sample the vectors, train centroids, and calibrate the routing of searches.
//   - Store the owners of the new cells in the cluster map, with near cells on the same shard.
//   - Store the new cells in the catalog, in state moving. Later statements write rows to the new cells, and
//     searches ask both the old and the new ones.
//   - On each shard, wait for the transactions that had written to the table before.
//   - Move the misplaced rows in small transactions, which lock, delete and insert them, and update their
//     index entries.
//   - Set the state in the catalog to trained.
//
// Cells that no longer fit the rows are split and merged in the same way. All other cells stay, and only
// those of their rows move that are nearer to a new one.
type trainer struct {
	r      *Router
	rel    *catalog.Relation
	source *catalog.Relation // has the rows, if they are yet to be copied to rel
	cells  int
	left   map[uint32]bool // cells with rows that are still to be moved; nil: not known
	notice func(string)
	memory *workmem.Growing // of its sample, if a statement waits for the training

	lockWait   time.Duration // bounds each change of the catalog; 0 for no limit
	listedMost int           // replaces listedPerCell in tests

	sampled hlc.Timestamp // a timestamp just before its last sample
	rows    int64         // with a vector, at that time

	commonDims int // while makeCells runs on a column without declared dimensions
}

// Train divides a vector-placed table into the given number of cells. For 0, the table's option or its size
// decides. It returns when every row is in its cell, and sends the session notices of its progress. An
// interrupted training is finished by the next one.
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

// trainTries bounds how often a training resumes after a retryable error.
const trainTries = 10

// run trains the table under its training lock. After losing the lock or another retryable error, it resumes
// with the steps that are left.
func (t *trainer) run(ctx context.Context) error {
	var before *catalog.Relation // as the first turn found it
	t.memory = new(workmem.Growing)
	turn := func(ctx context.Context) error {
		defer t.memory.Release()
		if err := t.r.reload(ctx, 0); err != nil { // another router may have had the lock
			return err
		}
		if err := t.loadTable(t.rel.OID); err != nil {
			return err
		}
		before, t.left = cmp.Or(before, t.rel), nil
		if t.rel.Placement.Generation == before.Placement.Generation {
			if err := t.makeCells(ctx); err != nil {
				return err
			}
		}
		if t.memory.Release(); t.rel.Placement.State != catalog.Moving {
			return nil
		}
		return t.finishTraining(ctx)
	}
	for try := 1; ; try++ {
		err := t.r.withTrainingLock(ctx, t.rel.OID, turn)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return cancelled(ctx)
		case try == trainTries || types.CodeOf(err) == "55P03" || !t.prepareRetry(ctx, err): // it has already waited for locks
			return clientError(err)
		}
	}
}

// withTrainingLock runs work under the cluster-wide lock for training a table, since two trainings would undo
// each other.
func (r *Router) withTrainingLock(ctx context.Context, table types.OID, work func(context.Context) error) error {
	return r.o.Exclusive(ctx, fmt.Sprintf("train-%d", table), work)
}

// loadTable sets t.rel to the table's definition in the router's catalog. It fails if the table was dropped,
// or its primary key's global index is still being backfilled.
func (t *trainer) loadTable(table types.OID) error {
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

// finishTraining waits for earlier writers, moves every row into the current cells, and marks the table as
// trained.
func (t *trainer) finishTraining(ctx context.Context) error {
	if err := t.waitWriters(ctx); err != nil {
		return err
	}
	if err := t.moveRows(ctx); err != nil {
		return err
	}
	return t.setPlacement(ctx, catalog.Trained, t.rel.Placement.Generation, nil, t.calibratedAfterMove(ctx))
}

// ownTable resolves a table name as written in SQL, and fails unless the session's user owns the table.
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

// makeCells samples the table, computes a new generation of cells, and installs it. It moves no rows.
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
	set, err := t.centroidsOf(m, sample, rows)
	if err != nil {
		return err
	}
	t.notice(fmt.Sprintf("%d cells trained on a sample of %d of the %d vectors", len(set.Cells), len(sample), max(rows, int64(len(sample)))))
	return t.install(ctx, set, sample)
}

// centroidsOf trains the table's next generation of centroids on a sample of its rows.
func (t *trainer) centroidsOf(m *cluster.Map, sample [][]float32, rows int64) (*centroids.Set, error) {
	generation, cells := uint64(t.rel.Placement.Generation)+1, t.cellCount(m, rows)
	if t.chosenCount() == 0 {
		cells = max(cells, fineCount(len(serving(m)), len(sample)))
	}
	set, err := vectorpart.Train(sample, centroids.Options{
		K: cells, Metric: metrics[t.rel.Placement.Metric], FirstID: t.nextCell(m), Generation: generation, Seed: generation,
	})
	if err != nil {
		return nil, types.Errorf("22000", "cannot train table %q: %w", t.rel.Name, err)
	}
	return set, nil
}

// nextCell returns the first unused cell number: above all the table's cells in the cluster map, current or
// retired, except boundary cells.
func (t *trainer) nextCell(m *cluster.Map) uint32 {
	next := uint32(placement.UntrainedCells)
	for _, c := range m.CellSets[t.rel.Space()].Cells {
		if !cluster.IsBorder(c.Cell) {
			next = max(next, c.Cell+1)
		}
	}
	return next
}

// adjustCells splits and merges cells whose sizes no longer fit the table's rows. If none needs that but the
// calibration is outdated, it recalibrates the same cells; outdated says that this is already known. It
// reports whether it has installed a new generation.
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
	count := adjustedCount(len(before.Cells), t.cellCount(m, 0), t.cellCount(m, rows))
	least, most := cellLimits(len(sample), len(before.Cells), count)
	before.NextID = max(before.NextID, t.nextCell(m))
	set := &before
	if t.rel.Placement.NumCentroids == 0 { // else the table's owner has said how many
		if set, err = before.Adjust(sample, least, most); err != nil {
			return false, err
		}
	}
	what := fmt.Sprintf("%d cells became %d", len(before.Cells), len(set.Cells))
	if set == &before {
		if !outdated && !part.Lenient() {
			if outdated, err = part.Outdated(sample); err != nil || !outdated {
				return false, err
			}
		}
		if set, err = before.Again(sample); err != nil {
			return false, err
		}
		what = "searches may miss their recall target: recalibrating"
	}
	t.notice(fmt.Sprintf("%s, from a sample of %d of %d vectors", what, len(sample), rows))
	return true, t.install(ctx, set, sample)
}

// install makes a set of cells the table's current generation: it calibrates them, assigns them to shards, and
// stores them in the catalog in state moving. It moves no rows.
func (t *trainer) install(ctx context.Context, set *centroids.Set, sample [][]float32) error {
	blob, err := t.prepare(ctx, set, sample)
	if err != nil {
		return err
	}
	learned := cmp.Or(calibratedUpTo(t.r.Catalog(), t.rel), t.sampled) // uncalibrated rows stay so until all have moved
	return t.setPlacement(ctx, catalog.Moving, uint32(set.Generation), blob, learned)
}

// prepare calibrates a set of cells on the sample, assigns the new ones to shards, and returns the set encoded.
func (t *trainer) prepare(ctx context.Context, set *centroids.Set, sample [][]float32) (blob []byte, err error) {
	var coverage *vectorpart.Coverage
	if len(sample) >= learnMin {
		if coverage, err = vectorpart.Learn(set, sample, set.Generation); err != nil {
			return nil, types.Errorf("22000", "cannot calibrate the routing of table %q: %w", t.rel.Name, err)
		}
	}
	owners, err := t.assignCurrent(ctx, set, coverage)
	if err != nil {
		return nil, err
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return nil, err
	}
	if coverage != nil {
		coverage = coverage.Settle(set, owners, activeShards(m))
	}
	return vectorpart.Encode(set, coverage), nil
}

// waitWriters waits for the transactions that may have written rows to the old cells. It takes no locks, so
// it blocks nobody.
func (t *trainer) waitWriters(ctx context.Context) error {
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	for _, id := range serving(m) {
		err := t.r.retryTransient(ctx, func() error {
			_, err := t.r.queryValue(ctx, primaryOf(id), shardproto.WaitWriters, param(types.T(types.OIDOID), types.Int(int64(t.rel.OID))))
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// learnMin is the smallest sample from which vectorpart can calibrate.
const learnMin = 100

var metrics = map[string]distance.Metric{"": distance.L2, "l2": distance.L2, "cosine": distance.Cosine, "ip": distance.InnerProduct}

// internal begins a transaction without a client session, for the router's own work in a database.
func (r *Router) internal(database types.OID) *Tx {
	s := &sessionState{acknowledged: &r.acknowledged}
	s.mu.current = map[types.OID]int64{}
	return &Tx{r: r, s: s, database: database, links: map[cluster.ShardID]*link{}}
}

// setPlacement stores the table's training state, generation, encoded cells and calibration time in the
// catalog on all shards. The table's lock keeps writers out meanwhile, so every later writer has planned with
// the new placement.
func (t *trainer) setPlacement(ctx context.Context, state string, generation uint32, blob []byte, learned hlc.Timestamp) error {
	return t.define(ctx, placementCall(t.rel.OID, catalog.Placement{State: state, Generation: generation, Blob: blob, Learned: uint64(learned)}))
}

// placementCall returns the request that stores p's training state, generation, encoded cells and calibration
// time in a shard's catalog.
func placementCall(table types.OID, p catalog.Placement) remote.Statement {
	return remote.Statement{SQL: shardproto.SetPlacement, Params: []remote.Param{
		oidParam(table), textParam(p.State), param(types.T(types.Int4OID), types.Int(int64(p.Generation))), bytesParam(p.Blob),
		bigParam(int64(p.Learned)),
	}}
}

// define commits a statement that changes the table's catalog entry on all shards, with retries, and updates
// t.rel.
func (t *trainer) define(ctx context.Context, st remote.Statement) error {
	if t.lockWait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.lockWait)
		defer cancel()
	}
	err := t.r.retryTransient(ctx, func() error {
		tx := t.r.internal(t.rel.Database)
		err := t.defineIn(ctx, tx, st)
		if err == nil {
			tx.ddl = true
			return transientIfMoved(tx.Commit(ctx))
		}
		return errors.Join(transientIfMoved(err), tx.Rollback(ctx))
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
	if _, err := t.r.refreshCatalog(ctx); err != nil {
		return err
	}
	if now, ok := t.r.Catalog().ByOID(t.rel.OID); ok && placedAnew(t.rel, now) {
		return types.Errorf("55000", "the placement of table %q was changed while it was trained", now.Name)
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	w := (&statement{t: tx, r: t.r, m: m, settings: tx.settings()}).newBatch()
	for _, id := range serving(m) {
		w.add(id, st, nil, nil)
	}
	return w.run(ctx, false)
}

// placedAnew reports whether DDL has invalidated a running training, given the table's definition as the
// training last saw it and the current one: the table has other storage, its vector column has another type, or
// it is untrained again.
func placedAnew(was, now *catalog.Relation) bool {
	column := was.Placement.VectorColumn - 1
	return now.StorageID() != was.StorageID() || now.Columns[column].Type != was.Columns[column].Type ||
		now.Placement.State == catalog.Untrained && was.Placement.State != catalog.Untrained
}

// dropCells removes cells, which must be empty, from the cluster map.
func (t *trainer) dropCells(ctx context.Context, empty []uint32) error {
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	next := m.CellSets[t.rel.Space()]
	next.Cells = slices.DeleteFunc(slices.Clone(next.Cells), func(c cluster.CellOwner) bool { return slices.Contains(empty, c.Cell) })
	return t.r.o.AssignUnits(ctx, t.rel.Space(), next)
}

// moveTries bounds the passes that retry rows which other transactions have locked.
const moveTries = 600

// prepareRetry reports whether maintenance work can be retried after err, such as a conflict with a writer, a
// moved unit or a shard without a primary. If so, it first refreshes what was outdated, and pauses briefly.
func (t *trainer) prepareRetry(ctx context.Context, err error) bool {
	v := classify(err)
	if isUnknownName(err) {
		v = staleSchema
	}
	switch v {
	case newerVersion:
		t.r.observe(shardproto.TimestampOf(err))
	case staleSchema: // a column or an index has come or gone
		// The pause comes first, because a catalog that was loaded before it could be stale again.
		return sleep(ctx, 10*time.Millisecond) == nil && t.r.reload(ctx, 0) == nil && t.loadTable(t.rel.OID) == nil
	case staleMap, noPrimary, neverSent, lostAnswer:
		if m := t.r.o.Map(); m != nil && t.r.refreshMap(ctx, m) != nil {
			return false
		}
	default:
		if code := types.CodeOf(err); code != "40001" && code != "40P01" && code != "55P03" {
			return false
		}
	}
	return sleep(ctx, 10*time.Millisecond) == nil
}

// moveRows repeats movePass until no row is in the wrong cell. It fails with 55P03 if rows stay locked for
// moveTries passes.
func (t *trainer) moveRows(ctx context.Context) error {
	total := 0
	for range moveTries {
		moved, left, err := t.movePass(ctx)
		if err != nil && !t.prepareRetry(ctx, err) {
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

// ResolveTable resolves the table name in a procedure's argument, and fails unless the session's user owns
// the table.
func ResolveTable(r *Router, info *session.Info, name string) (*catalog.Relation, error) {
	return r.ownTable(name, info)
}
