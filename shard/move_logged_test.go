package shard

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/wal"
)

// TestLoggedOwnership requires that a cutover counts as soon as it is flushed, although a node without
// a primary has not applied it.
func TestLoggedOwnership(t *testing.T) {
	s := openStandby(t, syncedRoot(t))
	defer closeShard(t, s)
	want := record.Ownership{Version: 7, Units: []record.OwnedUnit{{Unit: placement.Unit{N: 3}, Epoch: 2, State: record.UnitOwned}}}
	var end wal.LSN
	for _, r := range []wal.Record{{Type: wal.TypeTermStart}, {Type: wal.TypeOwn, Payload: want.Encode()}} {
		var err error
		if end, err = s.log.Append(1, r.Type, 0, 0, func(wal.LSN) (uint64, []byte, error) { return 0, r.Payload, nil }); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.log.WaitFlushed(t.Context(), end); err != nil {
		t.Fatal(err)
	}
	got, err := LoggedOwnership(s)
	if err != nil || got.Version != want.Version || !slices.Equal(got.Units, want.Units) || s.Applied() >= end {
		t.Errorf("got %+v, %v with the log applied up to %v of %v; want %+v", got, err, s.Applied(), end, want)
	}
}
