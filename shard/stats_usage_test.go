package shard

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

func keyedTable() *table {
	return &table{Table: &tablecodec.Table{Rel: &catalog.Relation{
		OID: 7, Columns: []catalog.Column{{Type: types.T(types.Int8OID)}}, Placement: catalog.Placement{KeyColumns: []int16{1}},
	}}}
}

func TestAccessLog(t *testing.T) {
	var log accessLog
	tb, key := keyedTable(), accessed{unit: placement.Unit{N: 3}, table: 7, key: "42"}
	add := func(n int) {
		for range n {
			log.addRow(tb, key.unit, types.Row{types.Int(42)})
		}
	}
	add(10)
	if got := log.perMinute(time.Now()); len(got) != 1 || got[key] != 10*accessSampling {
		t.Errorf("10 samples count as %v", got)
	}
	if got := log.perMinute(time.Now().Add(2 * accessWindow)); len(got) != 0 {
		t.Errorf("old samples count as %v", got)
	}
	add(2 * accessesKept)
	oldest := log.ring.mu.times[log.ring.mu.next]
	if got, want := log.perMinute(oldest.Add(accessWindow / 2))[key], int64(2*accessesKept*accessSampling); got != want {
		t.Errorf("a ring that covers half a minute counts as %d, want %d", got, want)
	}
}

// BenchmarkAccessSampling measures the average cost that sampling adds to an access.
func BenchmarkAccessSampling(b *testing.B) {
	var log accessLog
	tb, key := keyedTable(), []types.Value{types.Int(123456)}
	for b.Loop() {
		if sampled() {
			log.add(tb, placement.Unit{}, key)
		}
	}
}
