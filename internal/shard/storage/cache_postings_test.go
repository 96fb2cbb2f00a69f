package storage

import (
	"bytes"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// TestListEqualsScan holds that a cached list has exactly the rows of a scan, and is never served
// where a scan would meet an intent or a newer version.
func TestListEqualsScan(t *testing.T) {
	served := 0
	rapid.Check(t, func(rt *rapid.T) {
		s := openTest(t, vfs.NewMem())
		defer closeTest(t, s)
		s.lists.budget = rapid.SampledFrom([]int{2 * listEntryBytes, 1 << 20}).Draw(rt, "budget")
		h := newHistory()
		for lsn := range rapid.IntRange(1, 60).Draw(rt, "records") {
			mustApply(t, s, wal.LSN(lsn+1), h.next(rt).effect(rt))
			prefix := []byte{rapid.ByteRange('a', 'b').Draw(rt, "prefix")}
			at := h.clock - min(h.clock, hlc.Timestamp(rapid.IntRange(0, 3).Draw(rt, "age")))
			sn := s.Snapshot(at, func(Intent) (hlc.Timestamp, error) { return hlc.Max, nil })
			sn.Scanned(prefix, listCreditMin)
			rows, want := sn.List(prefix), collect(rt, sn.Scan(prefix, []byte{prefix[0] + 1}, false))
			if sn.Close(); rows == nil {
				continue
			}
			if served += rows.Len(); rows.Len() != len(want) || sn.Newer() != 0 {
				rt.Fatalf("%d rows, want %d; the scan met %v", rows.Len(), len(want), sn.Newer())
			}
			for i, v := range want {
				if key, value := rows.Row(i); !bytes.Equal(key, v.Key[1:]) || !bytes.Equal(value, v.Value) || rows.Search(0, key) != i {
					rt.Fatalf("row %d is %q = %q, want %q = %q", i, key, value, v.Key[1:], v.Value)
				}
			}
		}
	})
	if served == 0 {
		t.Error("no row came from a list")
	}
}
