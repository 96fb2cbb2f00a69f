package vectorpart

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// TestProducts: by inner product rows of another kind and dense clusters of long ones are found before anything
// is learned anew, with copies and without, and few usual searches pay for that.
func TestProducts(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector")
	}
	const n = 3000
	all := clustered(n+500, 32, 30, 2)
	for _, v := range all {
		for i := range v {
			v[i] /= 1 + float32(i)/3 // so that they are of another kind when they are reversed
		}
	}
	rows := all[:n]
	set, err := centroids.Train(rows, centroids.Options{K: 48, Metric: distance.InnerProduct, Seed: 1, HoldOut: true})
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
	p, err := New(set, coverage, ownersOf(set, 4))
	if err != nil {
		t.Fatal(err)
	}
	usual := newSearch(t, p, distance.InnerProduct, rows, all[n:], 10)
	copied, _ := usual.copy(t, p, rows, 0.25)
	if m := usual.route(t, p, 0.95); m.again > 0.05 || m.cells > 24 {
		t.Errorf("usual searches: %+v", m)
	}
	var other [][]float32
	for _, v := range rows[:1200] {
		v = slices.Clone(v)
		slices.Reverse(v)
		other = append(other, v)
	}
	_, spots := betweenShards(p, rows, 1) // of length 1
	long := denseCluster(p, spots[0], 1.5, 400)
	for _, v := range long {
		for i := range v {
			v[i] *= 10
		}
	}
	for name, added := range map[string][][]float32{"another kind": other, "long rows": long} {
		s := newSearch(t, p, distance.InnerProduct, slices.Concat(rows, added[200:]), added[:200], 10)
		s.copies = usual.copies
		if without, with := s.route(t, p, 0.95), s.route(t, copied, 0.95); min(without.recall, with.recall) < 0.95 {
			t.Errorf("%s: %+v, with copies %+v", name, without, with)
		}
	}
	for sample, want := range map[int]bool{0: false, len(other): true} {
		if got, err := p.Outdated(slices.Concat(all, other[:sample])); got != want || err != nil {
			t.Errorf("with %d rows of another kind outdated: %t, %v", sample, got, err)
		}
	}
}
