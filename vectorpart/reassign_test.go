package vectorpart

import (
	"testing"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestReassign trains more cells for the same rows, and counts the rows that keep their shard and the
// shards that searches ask.
func TestReassign(t *testing.T) {
	const n, queries = 5000, 300
	e, all := vectordata.NewEmbeddings(64, 1), make([][]float32, n+queries)
	for i := range all {
		all[i], _ = e.At(i)
	}
	rows, shards := all[:n], []Shard{{1, 100}, {2, 100}, {3, 100}}
	former, _ := placedBy(t, distance.Cosine, rows, len(shards))
	set, err := centroids.Train(rows, centroids.Options{K: 96, Metric: distance.Cosine, Seed: 2, HoldOut: true})
	if err != nil {
		t.Fatal(err)
	}
	coverage, err := Learn(set, rows, 2)
	if err != nil {
		t.Fatal(err)
	}
	measure := func(owners map[uint32]cluster.ShardID, err error) (stay, asked float64) {
		if err != nil {
			t.Fatal(err)
		}
		p, err := New(set, coverage.Settle(set, owners, equalShards(owners)), cellSet(owners))
		if err != nil {
			t.Fatal(err)
		}
		for id, load := range loads(set, owners) {
			if load > 1.1*n/3 {
				t.Errorf("shard %d has %v rows", id, load)
			}
		}
		s := newSearch(t, p, distance.Cosine, rows, all[n:], 10)
		for i, row := range rows {
			cell, _ := former.Place(row)
			if was, _ := former.Owner(cell); was.Shard == owners[s.cell[i]] {
				stay += 1.0 / n
			}
		}
		return stay, s.route(t, p, 0.95).shards
	}
	stay, asked := measure(Reassign(set, coverage, shards, former))
	byChance, fresh := measure(Assign(set, coverage, shards))
	t.Logf("%.2f of the rows stay and searches ask %.2f shards; with Assign %.2f and %.2f", stay, asked, byChance, fresh)
	if stay < 0.6 || asked > 1.05*fresh {
		t.Fail()
	}
}
