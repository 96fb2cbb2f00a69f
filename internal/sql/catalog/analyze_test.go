package catalog

import (
	"math/rand/v2"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestSamples holds that samples come through their encoding, and that those of shards of
// different size are mixed by their sizes.
func TestSamples(t *testing.T) {
	rel := &Relation{OID: 7, Name: "t", Columns: []Column{
		{Num: 1, Name: "shard", Type: types.T(types.Int4OID)},
		{Num: 2, Name: "random", Type: types.T(types.Int4OID)},
		{Num: 3, Name: "pad", Type: types.T(types.TextOID)},
	}}
	random := rand.New(rand.NewPCG(1, 2))
	var samples []*Sample
	for shard, total := range []float64{9000, 1000} {
		s := &Sample{Total: total, Bytes: int64(total) * 100}
		for range 1000 {
			row := types.Row{types.Int(int64(shard)), types.Int(random.Int64N(100_000)), types.Null}
			if shard == 0 {
				row[2] = types.Text(string(make([]byte, 1000)))
			}
			s.Add(rel, row, len(s.Rows))
		}
		got, err := DecodeSample(rel, s.Encode(rel))
		if err != nil {
			t.Fatal(err)
		}
		samples = append(samples, got)
	}
	s := NewStatistics(rel, samples, 100)
	near := func(what string, got, want, by float64) {
		t.Helper()
		if got < want-by || got > want+by {
			t.Errorf("%s: %g, want %g", what, got, want)
		}
	}
	near("rows", s.Rows, 10_000, 0)
	shard, spread, pad := s.Columns[0], s.Columns[1], s.Columns[2]
	near("values of shard", shard.Distinct, 2, 0)
	near("share of shard 0", shard.Frequencies[0], 0.9, 0.01)
	near("nulls of pad", pad.Nulls, 0.1, 0.01)
	near("width of pad", float64(pad.Width), 1000, 5)
	near("different values", spread.Distincts(s.Rows), 9500, 1500)
	_, bounds := spread.Values()
	if len(bounds) != 101 {
		t.Fatalf("%d bounds", len(bounds))
	}
	near("median", float64(bounds[50].AsInt()), 50_000, 5000)
	if _, err := DecodeSample(rel, []byte{1, 2, 3}); types.CodeOf(err) != "XX001" {
		t.Errorf("damage gives %v", err)
	}
}
