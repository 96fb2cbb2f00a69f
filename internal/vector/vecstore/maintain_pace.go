package vecstore

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
)

// maintenancePace reports the steps of the maintenance worker to the scheduler. The worker waits only between its passes,
// and gives each index at least one step in a pass that does not rest. It belongs to that worker.
type maintenancePace struct {
	worker *throttle.Worker
	urgent bool // in this pass, some index has been so far behind that its clients gain nothing from a pause
	// rests says that earlier steps are not paid for yet. The pass then only loads indexes, starts backfills, and reorganizes
	// the indexes that are far behind.
	rests bool
}

// passEvery is the longest time between two passes.
const passEvery = time.Second

// charge records a step that began at a time, and has read so many rows of an index from the store.
func (p *maintenancePace) charge(began time.Time, x *tablecodec.Index, rows int) {
	p.worker.Charge(costOf(began, x, rows))
}

func costOf(began time.Time, x *tablecodec.Index, rows int) throttle.Cost {
	return throttle.Cost{Time: time.Since(began), Bytes: 4 * int64(x.Shape.Dims) * int64(rows)}
}

// yields reports whether an index with so many rows and such a backlog has had its share of this pass. It never has once
// the backlog makes searches much dearer, or is about to make writers wait.
func (p *maintenancePace) yields(rows int, backlog int64) bool {
	if backlog > min(int64(rows)/8, backlogFree/2) {
		p.urgent = true
		return false
	}
	return p.worker.MustWait()
}

// skips reports whether an index with so many rows and such a backlog gets no step in this pass.
func (p *maintenancePace) skips(rows int, backlog int64) bool {
	return p.rests && p.yields(rows, backlog)
}

// endPass waits until the scheduler's allowance has covered the pass, unless that was urgent. If that takes longer than
// passEvery, the next pass rests.
func (p *maintenancePace) endPass(ctx context.Context) error {
	if p.rests = false; p.urgent {
		p.urgent = false
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, passEvery)
	defer cancel()
	p.rests = p.worker.Wait(limited) != nil
	return context.Cause(ctx)
}
