package router

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// What was learned of a table's cells is known to hold for the rows that were written up to a time.
// The others are young: searches that meet them ask more, until the keeper has tried them or the table
// is learned anew. See docs/internals/vector-routing.md.

// knownUpTo is that time; 0 for cells of a former version that nobody has tried yet.
func knownUpTo(cat *catalog.Catalog, rel *catalog.Relation) hlc.Timestamp {
	at := rel.Placement.Learned
	if s := cat.Statistics(rel.OID); s != nil {
		at = max(at, s.Tried)
	}
	return hlc.Timestamp(at)
}

// ages tells the young rows of a search by their last column, helios_written.
type ages struct {
	known hlc.Timestamp // 0: no row counts as young
	met   bool          // a shard has answered with one
}

func (a *ages) young(row types.Row) bool {
	written := row[len(row)-1]
	return written.IsNull() || hlc.Timestamp(written.AsInt()) > a.known
}

// meet looks at rows that a shard has answered with.
func (a *ages) meet(rows []types.Row) {
	for i := 0; i < len(rows) && a.known != 0 && !a.met; i++ {
		a.met = a.young(rows[i])
	}
}

// share is that of the young among rows that have been met. Copies have no age, and do not count.
func (a *ages) share(rows []types.Row) float64 {
	if !a.met {
		return 0
	}
	young, dated := 0.0, 0.0
	for _, row := range rows {
		if a.young(row) {
			young, dated = young+1, dated+1
		} else if row[len(row)-1].AsInt() != 0 {
			dated++
		}
	}
	return young / max(dated, 1)
}

// trial is the keeper's last look at the young rows of a table.
type trial struct {
	of     fitted
	next   time.Time // of the next one, unless there are other cells or statistics
	missed int64     // how many there were when searches for them missed their target; 0: they did not
}

const (
	// tryRest is how many times as long as a look at young rows has taken the next one waits, at least
	// countEvery.
	tryRest = 100
	// manyYoung is the share of a table's rows from which it is learned anew if searches for them miss their
	// target. Fewer would count for too little in what is learned: they are better found while young.
	manyYoung = 0.2
)

// tendYoung ends the youth of a table's rows if searches find them as they do the others, also while it
// grows; else, when they are many and the table is calm, by learning anew.
func (k *CellKeeper) tendYoung(ctx context.Context, table types.OID, calm, rested bool) error {
	cat := k.r.Catalog()
	rel, ok := cat.ByOID(table)
	known := cat.Statistics(table)
	if !ok || known == nil || rel.Placement.State != catalog.Trained || cat.OneShard() || !plan.HasWritten(rel) {
		return nil
	}
	last := k.trials[table]
	if k.trialDue(rel) && (rested || last.of.generation != rel.Placement.Generation || time.Now().After(last.next)) {
		if last.of.generation != rel.Placement.Generation {
			last.missed = 0
		}
		began := time.Now()
		missed, err := (&trainer{r: k.r, rel: rel}).tryYoung(ctx, last.missed)
		if err != nil && (passing(err) || ctx.Err() != nil) {
			return err
		}
		k.restAfter(table, began)
		last = trial{k.look(rel), time.Now().Add(max(countEvery, tryRest*time.Since(began))), missed}
		if k.trials[table] = last; err != nil {
			return err
		}
	}
	if calm && known.Rows >= k.from && float64(last.missed) >= manyYoung*known.Rows {
		last.missed = 0 // should it fail, not before they have been tried again
		k.trials[table] = last
		return k.train(ctx, table, relearn)
	}
	return nil
}

func (k *CellKeeper) trialDue(rel *catalog.Relation) bool {
	last := k.trials[rel.OID]
	return last.of != k.look(rel) || time.Now().After(last.next)
}

// tryYoung tries searches for the young rows, and notes in the statistics if these find what they aim at.
// Else it tells how many the rows are. So many have missed before: it takes a tenth more or less to
// try again, lest they pass by chance.
func (t *trainer) tryYoung(ctx context.Context, before int64) (missed int64, err error) {
	if err := t.r.RenewStatistics(ctx); err != nil { // an earlier keeper may have tried these rows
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
	newer := " AND t.helios_written > " + strconv.FormatUint(uint64(knownUpTo(t.r.Catalog(), t.rel)), 10)
	rows, err := t.count(ctx, m, newer)
	switch {
	case err != nil || rows < vectorpart.YoungLeast:
		return 0, err
	case 10*max(rows-before, before-rows) < before:
		return before, nil
	}
	young, err := t.some(ctx, m, newer, vectorpart.YoungMost/float64(rows))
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
	holds, err := part.Holds(sample, young)
	if err != nil {
		return 0, err
	}
	t.r.log.Info("cells", "table", t.rel.Name, "what", fmt.Sprintf("recall validated for %d rows written since calibration: %t", rows, holds))
	if !holds {
		return rows, nil
	}
	return 0, t.r.noteInStatistics(ctx, t.rel.OID, func(s *catalog.Statistics) bool {
		s.Tried = max(s.Tried, uint64(at))
		return true
	})
}
