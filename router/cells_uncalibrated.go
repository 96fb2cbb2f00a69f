package router

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// A table's calibration is known to hold for the rows written up to some time. Later rows are uncalibrated:
// searches that meet them ask more cells, until the maintenance worker has validated their recall or the
// table is recalibrated. See docs/internals/vector-routing.md.

// calibratedUpTo returns the write time up to which a table's rows are calibrated. It is 0 for cells from an
// earlier release whose recall has not been validated yet.
func calibratedUpTo(cat *catalog.Catalog, rel *catalog.Relation) hlc.Timestamp {
	at := rel.Placement.Learned
	if s := cat.Statistics(rel.OID); s != nil {
		at = max(at, s.Tried)
	}
	return hlc.Timestamp(at)
}

// rowAges recognizes the uncalibrated rows among a search's results by their last column, helios_written.
type rowAges struct {
	known hlc.Timestamp // the table's calibratedUpTo; with 0 no row counts as uncalibrated
	met   bool          // a shard has returned an uncalibrated row
}

func (a *rowAges) uncalibrated(row types.Row) bool {
	written := row[len(row)-1]
	return written.IsNull() || hlc.Timestamp(written.AsInt()) > a.known
}

// noteRows sets a.met if any of the rows that a shard has returned is uncalibrated.
func (a *rowAges) noteRows(rows []types.Row) {
	for i := 0; i < len(rows) && a.known != 0 && !a.met; i++ {
		a.met = a.uncalibrated(rows[i])
	}
}

// share returns the fraction of rows that are uncalibrated. The caller must have passed all of them to
// noteRows. Boundary replicas have no write time, and do not count.
func (a *rowAges) share(rows []types.Row) float64 {
	if !a.met {
		return 0
	}
	uncalibrated, dated := 0.0, 0.0
	for _, row := range rows {
		if a.uncalibrated(row) {
			uncalibrated, dated = uncalibrated+1, dated+1
		} else if row[len(row)-1].AsInt() != 0 {
			dated++
		}
	}
	return uncalibrated / max(dated, 1)
}

// validation is the result of the maintenance worker's last recall validation of a table's uncalibrated rows.
type validation struct {
	of     checkedState
	next   time.Time // when the next is due, unless cells or statistics change
	missed int64     // the number of those rows if searches missed their target; else 0
}

const (
	// recalibrateShare is the share of uncalibrated rows at which a table is recalibrated, if searches for
	// them miss their target. Fewer would weigh too little in the calibration, and are found better while
	// searches treat them as uncalibrated.
	recalibrateShare = 0.2
)

// maintainCalibration marks a table's newer rows as calibrated once sample searches for them reach the recall
// target, even while the table grows. It recalibrates the table if the searches miss the target, those rows are
// at least recalibrateShare of the table, and the table is not being loaded (calm). rested says that the pause
// after the table's last check is over.
func (k *CellKeeper) maintainCalibration(ctx context.Context, table types.OID, calm, rested bool) error {
	cat := k.r.Catalog()
	rel, ok := cat.ByOID(table)
	known := cat.Statistics(table)
	if !ok || known == nil || rel.Placement.State != catalog.Trained || cat.OneShard() || !binder.HasWritten(rel) {
		return nil
	}
	last := k.validations[table]
	if k.validationDue(rel) && (rested || last.of.generation != rel.Placement.Generation || time.Now().After(last.next)) {
		if last.of.generation != rel.Placement.Generation {
			last.missed = 0
		}
		began := time.Now()
		missed, err := (&trainer{r: k.r, rel: rel}).validateRecall(ctx, last.missed)
		if err != nil && (isTransient(err) || ctx.Err() != nil) {
			return err
		}
		k.resting[table] = k.nextCheck(began)
		last = validation{k.stateOf(rel), time.Now().Add(max(countEvery, time.Until(k.resting[table]))), missed}
		if k.validations[table] = last; err != nil {
			return err
		}
	}
	if calm && known.Rows >= k.from && float64(last.missed) >= recalibrateShare*known.Rows {
		last.missed = 0 // if recalibration fails, validate again before the next try
		k.validations[table] = last
		return k.train(ctx, table, recalibrate)
	}
	return nil
}

func (k *CellKeeper) validationDue(rel *catalog.Relation) bool {
	last := k.validations[rel.OID]
	return last.of != k.stateOf(rel) || time.Now().After(last.next)
}

// validateRecall runs sample searches for the table's uncalibrated rows. If the searches reach the recall
// target, it marks the rows as calibrated in the statistics and returns 0. Otherwise it returns the number of
// those rows. It also returns 0 if they are too few to validate. before is the result of the previous call:
// until the number has changed by a tenth, it returns before without searching, so that repeated tries cannot
// pass by chance.
func (t *trainer) validateRecall(ctx context.Context, before int64) (missed int64, err error) {
	if err := t.r.RenewStatistics(ctx); err != nil { // an earlier maintenance worker may have validated these rows
		return 0, err
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return 0, err
	}
	at, _, err := t.r.snapshot(ctx)
	if err != nil {
		return 0, err
	}
	newer := " AND t.helios_written > " + strconv.FormatUint(uint64(calibratedUpTo(t.r.Catalog(), t.rel)), 10)
	rows, err := t.count(ctx, m, newer)
	switch {
	case err != nil || rows < vectorpart.YoungLeast:
		return 0, err
	case 10*max(rows-before, before-rows) < before:
		return before, nil
	}
	uncalibrated, err := t.sampleShare(ctx, m, newer, vectorpart.YoungMost/float64(rows))
	if err != nil {
		return 0, err
	}
	sample, _, err := t.sample(ctx)
	if err != nil {
		return 0, err
	}
	p, err := t.r.placer(m, t.rel)
	if err != nil {
		return 0, err
	}
	part, err := t.r.partitioner(m, t.rel, p)
	if err != nil {
		return 0, err
	}
	holds, err := part.Holds(sample, uncalibrated)
	if err != nil {
		return 0, err
	}
	t.r.log.Info("cells", "table", t.rel.Name, "what", fmt.Sprintf("recall validated for %d rows written since calibration: %t", rows, holds))
	if !holds {
		return rows, nil
	}
	return 0, t.r.updateStatistics(ctx, t.rel.OID, func(s *catalog.Statistics) bool {
		s.Tried = max(s.Tried, uint64(at))
		return true
	})
}
