package vectorpart

import (
	"testing"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestLargeSetHasNoBias: a set that is too large for a bias is stored without one, and its searches reach their recall.
func TestLargeSetHasNoBias(t *testing.T) {
	const cells = 128
	all := vectordata.Topics(2800, biasFloatsMax/cells, 200, 0.8)
	rows, queries := all[:2600], all[2600:]
	set, err := Train(rows, centroids.Options{K: cells, Metric: distance.L2, Iterations: 2})
	if err != nil {
		t.Fatal(err)
	}
	coverage, err := Learn(set, rows, 1)
	if err == nil {
		set, coverage, err = Decode(Encode(set, coverage))
	}
	if err != nil {
		t.Fatal(err)
	}
	p, err := New(set, coverage, ownersOf(set, 8))
	if err != nil {
		t.Fatal(err)
	}
	if got := newSearch(t, p, distance.L2, rows, queries, 10).route(t, p, 0.95); got.recall < 0.95 || len(coverage.bias.weights) > 0 {
		t.Errorf("recall %.3f with a bias of %d floats", got.recall, len(coverage.bias.weights))
	}
}
