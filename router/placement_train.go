package router

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// A table that becomes vector-placed is trained before its rows are copied, so that each is written once, to its
// cell. With too few vectors, or with some that cannot be trained on, the rows go to the untrained cells, and
// training is left to the maintenance worker.

// openShadow trains the cells of an idle shadow table, one that routers do not write yet, on the rows of its
// source table. It then opens the shadow, so that routers repeat their writes in it. A failed training is left
// to the maintenance worker. It does nothing if the shadow is already open, or its change is paused or has
// ended.
func (p *Placements) openShadow(ctx context.Context, table, shadow types.OID) error {
	for {
		cat := p.r.Catalog()
		source, ok := cat.ByOID(table)
		if !ok || source.Placement.Shadow != shadow || !source.Placement.ShadowIdle || shadowIn(cat, table).Transition.Paused {
			return nil
		}
		err := (&trainer{r: p.r, rel: shadowIn(cat, table), source: source}).trainShadow(ctx)
		if err != nil && p.retryable(ctx, err) {
			continue
		}
		if err != nil && ctx.Err() == nil {
			p.r.log.Info("the placement change leaves training to the maintenance worker", "table", source.Name, "err", err)
		}
		return p.transition(ctx, ddl.OpenShadow, shadow, table, 0, func(*catalog.Transition) {})
	}
}

// trainShadow trains cells for the empty shadow table t.rel on a sample of t.source, and stores them in the
// catalog. It does nothing if the shadow has cells already, or the source has fewer than trainedFrom vectors.
func (t *trainer) trainShadow(ctx context.Context) error {
	if t.rel.Placement.State != catalog.Untrained {
		return nil
	}
	if err := t.chooseDims(ctx); err != nil {
		return err
	}
	sample, rows, err := t.sample(ctx)
	if err != nil || rows < int64(trainedFrom) {
		return err
	}
	p, err := t.firstCells(ctx, sample)
	if err != nil {
		return err
	}
	return t.define(ctx, placementCall(t.rel.OID, p))
}

// firstCells trains cells for t.rows vectors that are yet to be copied, and assigns them to shards. It returns
// the placement for the caller to store. Copies keep their write times, so the sampled rows count as calibrated.
func (t *trainer) firstCells(ctx context.Context, sample [][]float32) (catalog.Placement, error) {
	p := t.rel.Placement
	m, err := t.r.clusterMap()
	if err != nil {
		return p, err
	}
	set, err := t.centroidsOf(m, sample, t.rows)
	if err != nil {
		return p, err
	}
	p.State, p.Generation, p.Learned = catalog.Trained, uint32(set.Generation), uint64(t.sampled)
	p.Blob, err = t.prepare(ctx, set, sample)
	return p, err
}

// trainMoved trains cells for each table that the DDL statement makes vector-placed, on the rows that takeOut
// has spooled into moved. It returns the definitions of the trained tables, with their cells, and skips tables
// with too few vectors. Like assignUnits, it changes the cluster map before the DDL is written.
func (d *definition) trainMoved(ctx context.Context, after *catalog.Catalog, moved map[types.OID]*exec.Spool) (trained []*catalog.Relation, err error) {
	if len(moved) == 0 || after.OneShard() {
		return nil, nil
	}
	for _, f := range d.change.Fills {
		rel, ok := after.ByOID(f.Table)
		if !ok || moved[f.Table] == nil || !f.TakesOut() || len(f.Convert) > 0 {
			continue
		}
		old, _ := d.before.ByOID(f.Table)
		if p := rel.Placement; p.State != catalog.Untrained || int(p.VectorColumn) > len(old.Columns) || p.Strategy != catalog.Vector || !ddl.MetricChosen(rel) {
			continue
		}
		t := &trainer{r: d.t.r, rel: rel, source: old}
		sample, err := t.sampleSpool(ctx, moved[f.Table])
		if err != nil {
			return nil, err
		}
		if sample == nil {
			continue
		}
		next := rel.Clone()
		if next.Placement, err = t.firstCells(ctx, sample); types.CodeOf(err) == "22000" {
			continue
		} else if err != nil {
			return nil, err
		}
		trained = append(trained, next)
		d.change.Notices = append(d.change.Notices, &types.Error{
			Code: "00000", Severity: "NOTICE", Message: fmt.Sprintf("cells of table %q trained on a sample of %d of the %d vectors", rel.Name, len(sample), t.rows),
		})
	}
	if trained == nil {
		return nil, nil
	}
	return trained, d.renewMap(ctx)
}

// sampleSpool is trainer.sample for the spooled rows of t.source. It returns nil if fewer than trainedFrom of
// their vectors have the most common number of dimensions.
func (t *trainer) sampleSpool(ctx context.Context, rows *exec.Spool) (sample [][]float32, err error) {
	each := func(visit func([]float32)) error {
		return pieces(ctx, t.source, rows, func(piece []placed) error {
			for _, p := range piece {
				if v := p.row[t.rel.Placement.VectorColumn-1]; !v.IsNull() {
					visit(v.AsVector())
				}
			}
			return nil
		})
	}
	counts := map[int]int{}
	err = each(func(v []float32) { counts[len(v)]++ })
	dims := mostCommon(counts)
	if t.rows = int64(counts[dims]); err != nil || counts[dims] < trainedFrom {
		return nil, err
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return nil, err
	}
	if t.sampled, _, err = t.r.snapshot(ctx); err != nil {
		return nil, err
	}
	want := trainRows(t.cellCount(m, t.rows), dims)
	err = each(func(v []float32) {
		if len(v) == dims && rand.IntN(counts[dims]) < want {
			sample = append(sample, slices.Clone(v))
		}
	})
	return sample, err
}

// storeCells writes the results of trainMoved to the transaction's catalog, on the shards and on the router.
func (d *definition) storeCells(ctx context.Context, trained []*catalog.Relation) error {
	if len(trained) == 0 {
		return nil
	}
	edit, w := catalog.NewEdit(d.t.draft), d.s.newBatch()
	for _, rel := range trained {
		if err := edit.ReplaceRelation(rel); err != nil {
			return err
		}
		for _, id := range serving(d.s.m) {
			w.add(id, placementCall(rel.OID, rel.Placement), nil, nil)
		}
	}
	rows, err := edit.Rows()
	if err != nil {
		return err
	}
	d.t.draft = edit.Draft(rows).WithVirtual(d.t.r.catalogs.relations)
	return w.run(ctx, false)
}
