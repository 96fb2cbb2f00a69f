package vecstore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/throttle"
)

func TestMaintenanceYieldsUnlessFarBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scheduler := throttle.NewScheduler(nil)
		pace := maintenancePace{worker: scheduler.Worker("vector indexes", throttle.Maintenance)}
		step := throttle.Cost{Time: time.Second}
		waited := func() time.Duration {
			began := time.Now()
			if err := pace.endPass(t.Context()); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		if pace.worker.Charge(step); pace.yields(1e6, 0) || waited() > 0 {
			t.Error("maintenance yields without clients")
		}
		for range 100 {
			time.Sleep(10 * time.Millisecond)
			scheduler.Observe(1, time.Now().Add(-time.Millisecond), time.Now())
		}
		pace.worker.Charge(step)
		if pace.yields(800, 101) || pace.yields(1e9, backlogFree) || waited() > 0 {
			t.Error("maintenance yields though it is far behind")
		}
		if !pace.yields(800, 100) || waited() == 0 {
			t.Error("maintenance does not yield to clients")
		}
	})
}
