package shard

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/wal"
)

// TestAppliedTogether holds that commits of rows in a row are applied at once, that one of the catalog
// or any other record is applied by itself, and that whoever waits for one of them is answered.
func TestAppliedTogether(t *testing.T) {
	s := openStandby(t, vfs.NewMem())
	defer s.Close()
	s.clock.SetCeiling(hlc.Max)
	s.mu.Lock()
	s.pipeline.LeadLocked(0) // it appends, but nothing commits: the test is the applier
	s.mu.Unlock()
	var records []wal.Record
	answered, end := 0, s.Applied()
	for _, key := range []string{"r1", "r2", "r3", "c1", "r4", "", "r5", "r6"} {
		rec := wal.Record{LSN: end, Type: wal.TypeSyncSet}
		if key != "" {
			var b storage.Batch
			b.Put([]byte(key), nil)
			rec.Type, rec.Payload = wal.TypeTxn, b.Encode()
		}
		if _, _, err := s.pipeline.Append(commit.Header{Type: rec.Type}, func(ts hlc.Timestamp) ([]byte, error) {
			rec.Time = uint64(ts)
			return rec.Payload, nil
		}, func(error) { answered++ }); err != nil {
			t.Fatal(err)
		}
		records, end = append(records, rec), rec.End()
	}
	var counts []int
	for len(records) > 0 {
		n, err := s.applyRecords(records, s.logGeneration.Load())
		if err != nil {
			t.Fatal(err)
		}
		if last := records[n-1]; s.Applied() != last.End() || uint64(s.Visible()) != last.Time {
			t.Errorf("behind %v: applied %v, visible %v", last.End(), s.Applied(), s.Visible())
		}
		counts, records = append(counts, n), records[n:]
	}
	if got, want := fmt.Sprint(counts, answered), "[3 1 1 1 2] 8"; got != want {
		t.Errorf("applied by %s, want %s", got, want)
	}
}
