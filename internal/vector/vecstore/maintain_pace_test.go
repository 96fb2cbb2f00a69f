package vecstore

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/resource/throttle"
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

// TestMaintenanceInDebtKeepsLooking holds that a debt does not stop the passes, which also start backfills and notice backlogs.
func TestMaintenanceInDebtKeepsLooking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scheduler := throttle.NewScheduler(nil)
		pace := maintenancePace{worker: scheduler.Worker("vector indexes", throttle.Maintenance)}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() {
			for retry.Sleep(ctx, 10*time.Millisecond) == nil {
				scheduler.Observe(1, time.Now().Add(-time.Millisecond), time.Now())
			}
		}()
		time.Sleep(time.Second)
		for range 2 {
			pace.worker.Charge(throttle.Cost{Bytes: 1 << 40})
		}
		began := time.Now()
		if err := pace.endPass(ctx); err != nil || time.Since(began) > time.Second {
			t.Fatalf("the next pass begins after %v: %v", time.Since(began), err)
		}
		if !pace.skips(800, 100) {
			t.Error("a pass in debt takes a step")
		}
		for pace.rests {
			if err := pace.endPass(ctx); err != nil || time.Since(began) > time.Minute {
				t.Fatalf("the debt is not paid after %v: %v", time.Since(began), err)
			}
		}
		pace.worker.Charge(throttle.Cost{Bytes: 1 << 40})
		if pace.skips(800, 100) {
			t.Error("one index's step keeps another from its own")
		}
		if err := pace.endPass(ctx); err != nil || !pace.rests || pace.skips(800, 101) {
			t.Errorf("an index that is far behind waits for the debt: %v", err)
		}
	})
}
