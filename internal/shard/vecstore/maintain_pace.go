package vecstore

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/throttle"
)

// maintenancePace reports the steps of the maintenance worker to the scheduler. The worker waits only between its passes,
// and gives each index at least one step in a pass. It belongs to that worker.
type maintenancePace struct {
	worker *throttle.Worker
	urgent bool // in this pass, some index has been so far behind that its clients gain nothing from a pause
}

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

// endPass waits until the scheduler's allowance has covered the pass, unless that was urgent.
func (p *maintenancePace) endPass(ctx context.Context) error {
	if p.urgent {
		p.urgent = false
		return nil
	}
	return p.worker.Wait(ctx)
}
