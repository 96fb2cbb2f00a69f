package router_test

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

// TestCellsWithoutStatistics: a table gets its cells though the router that has counted its new
// rows has died before it was analysed.
func TestCellsWithoutStatistics(t *testing.T) {
	w := newWorld(t, 2)
	w.connect(w.newRouter(1)).fillAnew(200, 2)
	r := w.newRouter(2)
	k := r.NewCellKeeper()
	k.TrainFrom(200)
	for range 3 {
		if err := k.Tend(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if state := placementOf(t, r).State; state != catalog.Trained {
		t.Errorf("it is %s", state)
	}
}
