package router

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// pretrainer holds back the first rows of a COPY into an empty table without cells, and trains the table on
// them. Each row is then written once, to its cell. All rows of the COPY count as uncalibrated (see
// cells_uncalibrated.go), so searches keep their recall even if the first rows are unlike the rest.
//
// Training commits by itself, and is only an optimization: if it fails, the rows go to the
// untrained cells and the maintenance worker trains the table later.
type pretrainer struct {
	trainer    trainer
	column     int // of the vector, in the rows of the COPY
	rows       []types.Row
	counted    *exec.Spool // counts rows against the memory of statements
	work       *exec.Workspace
	vectors    map[int][][]float32 // of rows, by number of dimensions
	cells      int                 // to train at least
	wanted     int                 // rows to hold
	memoryFull bool                // memory permits no more rows
}

const (
	// pretrainLeast is the least number of sample vectors per cell with which a COPY trains its table. It
	// matters when memory limits the sample, or when the COPY is short or has few vectors.
	pretrainLeast = 32
	// pretrainWait bounds how long a COPY waits for another training of its table.
	pretrainWait = 30 * time.Second
	// pretrainLockWait bounds each wait of a COPY's training for other transactions.
	pretrainLockWait = 5 * time.Second
)

// newPretrainer returns a pretrainer for a COPY into an untrained vector-placed table, or nil if the COPY
// cannot train its table. The transaction must hold no locks, which training could wait for, and must be READ
// COMMITTED, so that it sees the catalog that training commits.
func newPretrainer(c *copySink) *pretrainer {
	t, rel := c.t, c.opened
	column := slices.Index(c.cols, rel.Placement.VectorColumn)
	m := t.r.o.Map()
	switch {
	case rel.Placement.Strategy != catalog.Vector, rel.Placement.State != catalog.Untrained, rel.Placement.Shadow != 0, !ddl.MetricChosen(rel):
		return nil
	case column < 0, c.where != nil, len(t.links) > 0, t.draft != nil, t.o.Isolation != session.ReadCommitted:
		return nil
	case m == nil, t.r.o.AssignUnits == nil, t.r.Catalog().OneShard():
		return nil
	}
	work := c.env.Memory.Work
	p := &pretrainer{column: column, counted: exec.NewSpool(exec.Memory{Work: work}), work: work, vectors: map[int][][]float32{}}
	p.trainer = trainer{r: t.r, rel: rel, lockWait: pretrainLockWait, notice: func(text string) {
		t.o.Info.Notice(&types.Error{Code: "00000", Severity: "NOTICE", Message: text})
	}}
	p.cells = p.trainer.cellCount(m, 0)
	p.wanted = trainRows(p.cells, p.trainer.declaredDims())
	return p
}

// hold buffers rows for the training sample. It returns false, without taking them, once it has p.wanted rows
// or memory is short.
func (p *pretrainer) hold(rows []types.Row) (held bool, err error) {
	if p.work != nil && p.work.Limit() > 0 {
		used, _, _ := p.work.Usage()
		p.memoryFull = used+rowsBytes(rows) > p.work.Limit()/2
	}
	if p.memoryFull || len(p.rows) >= p.wanted {
		return false, nil
	}
	for _, row := range rows {
		if v := row[p.column]; !v.IsNull() {
			dims := len(v.AsVector())
			p.vectors[dims] = append(p.vectors[dims], v.AsVector())
		}
	}
	p.rows = append(p.rows, rows...)
	return true, p.counted.Add(rows...)
}

// train trains the table on the vectors that hold has buffered, using those with the most common number of
// dimensions. It does nothing with fewer than pretrainLeast such vectors per cell, or if the whole COPY has
// fewer rows than both p.wanted and trainedFrom. It logs a failure, and leaves the training to the maintenance
// worker.
func (p *pretrainer) train(ctx context.Context) {
	var sample [][]float32
	for _, vectors := range p.vectors {
		if len(vectors) > len(sample) {
			sample = vectors
		}
	}
	t := &p.trainer
	if len(sample) < pretrainLeast*p.cells || !p.memoryFull && len(p.rows) < min(p.wanted, trainedFrom) {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(pretrainWait, cancel)
	defer timeout.Stop()
	err := t.r.withTrainingLock(ctx, t.rel.OID, func(ctx context.Context) error {
		timeout.Stop()
		return t.trainEmpty(ctx, sample)
	})
	if err != nil {
		t.r.log.Info("COPY leaves training to the maintenance worker", "table", t.rel.Name, "err", err)
	}
}

// trainEmpty trains an empty, untrained table on a sample of vectors that are yet to be inserted. It does
// nothing if the table has cells or vectors by now.
func (t *trainer) trainEmpty(ctx context.Context, sample [][]float32) error {
	if err := t.r.reload(ctx, 0); err != nil {
		return err
	}
	before := t.rel
	if err := t.loadTable(before.OID); err != nil {
		return err
	}
	p, column := t.rel.Placement, before.Placement.VectorColumn
	if p.Strategy != catalog.Vector || p.State != catalog.Untrained || p.VectorColumn != column ||
		t.rel.Columns[column-1].Type != before.Columns[column-1].Type {
		return nil
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	if t.sampled, _, err = t.r.snapshot(ctx); err != nil {
		return err
	}
	if rows, err := t.count(ctx, m, ""); err != nil || rows > 0 {
		return err
	}
	set, err := t.centroidsOf(m, sample, 0)
	if err != nil {
		return err
	}
	if err := t.install(ctx, set, sample); err != nil {
		return err
	}
	t.notice(fmt.Sprintf("%d cells trained on the first %d vectors", len(set.Cells), len(sample)))
	ctx, cancel := context.WithTimeout(ctx, t.lockWait)
	defer cancel()
	return t.finishTraining(ctx)
}

// close releases the memory accounting of the held rows. p may be nil.
func (p *pretrainer) close() {
	if p != nil {
		_ = p.counted.Close() // it has no file, so this cannot fail
	}
}
