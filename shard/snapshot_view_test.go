package shard

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
)

// TestViewOfBusyMoment holds that the views which a router gathers in one moment need no second round:
// what has committed on one shard is not above what the other one goes on from. Time stands still.
func TestViewOfBusyMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy, idle := openShard(t, vfs.NewMem()), openShard(t, vfs.NewMem())
		defer closeShard(t, busy)
		defer closeShard(t, idle)
		for range 5 {
			for range 5 {
				if _, err := commitRow(t, busy, "xk"); err != nil {
					t.Fatal(err)
				}
			}
			var visible, bound [2]hlc.Timestamp
			for i, s := range []*Shard{busy, idle} {
				text, err := s.View(t.Context(), 0)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := fmt.Sscan(text, &visible[i], &bound[i]); err != nil {
					t.Fatal(err)
				}
			}
			if bound[1] < visible[0] {
				t.Errorf("the idle shard goes on from %v, the busy one is at %v", bound[1], visible[0])
			}
			if ts, err := commitRow(t, idle, "xk"); err != nil || ts <= bound[1] || ts.Millis() != visible[0].Millis() {
				t.Errorf("a commit after the bound %v is at %v, %v", bound[1], ts, err)
			}
		}
	})
}
