package purge

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
)

var before, dropped, after = Prefix{'r', 0, 0, 0, 1}, Prefix{'r', 0, 0, 0, 2}, Prefix{'r', 0, 0, 0, 3}

// node is a store with a row under each of the three prefixes, written at 10, and a marker at 20.
type node struct {
	*storage.Store
	t      *testing.T
	purger Purger
}

func newNode(t *testing.T) *node {
	store, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "store"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	n := &node{Store: store, t: t}
	n.put(10, append(before[:], 'a'), append(dropped[:], 'a'), append(after[:], 'a'))
	n.put(20, MarkerKey(dropped[:]))
	return n
}

func (n *node) put(ts hlc.Timestamp, keys ...[]byte) {
	var b storage.Batch
	for _, key := range keys {
		b.Put(key, []byte("value"))
	}
	if err := n.Apply(storage.Position{LSN: n.Applied().LSN + 1}, storage.Commit(ts, &b)); err != nil {
		n.t.Fatal(err)
	}
}

func always(Prefix) bool { return true }

// run purges at a horizon, and checks how many keys are left.
func (n *node) run(horizon hlc.Timestamp, released func(Prefix) bool, want int) {
	n.t.Helper()
	if _, err := n.Collect(n.t.Context(), horizon); err != nil {
		n.t.Fatal(err)
	}
	if err := n.purger.Run(n.t.Context(), n.Store, uint64(n.Visible()), released); err != nil {
		n.t.Fatal(err)
	}
	state := n.freeze()
	if keys, err := state.Keys(nil, nil); err != nil || len(keys) != want {
		n.t.Fatalf("keys %q, error %v; want %d keys", keys, err, want)
	}
}

func (n *node) freeze() *storage.Frozen {
	state, err := n.Freeze()
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { state.Close() })
	return state
}

// TestPurgeReturnsSpace drops a table that shares its files with others, on a store that writes no more.
func TestPurgeReturnsSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		var b storage.Batch
		noise := rand.NewChaCha8([32]byte{})
		for i := range 4000 {
			value := make([]byte, 1000)
			_, _ = noise.Read(value) // it never fails
			b.Put(fmt.Appendf(dropped[:], "%05d", i), value)
		}
		if err := errors.Join(n.Apply(storage.Position{LSN: n.Applied().LSN + 1}, storage.Commit(15, &b)), n.Flush()); err != nil {
			t.Fatal(err)
		}
		n.run(20, always, 3)
		if bytes, err := n.Size(nil, nil); err != nil || bytes > 100_000 {
			t.Errorf("files hold %d bytes: %v", bytes, err)
		}
	})
}

func TestPurgeWaits(t *testing.T) {
	n := newNode(t)
	n.run(19, always, 4)
	n.run(20, func(Prefix) bool { return false }, 4)
	n.UpdateOverlays(map[Prefix]storage.Overlay{after: {Base: dropped, At: 15}}, nil)
	n.run(20, always, 4)
	n.UpdateOverlays(nil, []Prefix{after})
	n.run(20, always, 3)
}

func TestLateKeysAndExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.run(20, always, 3)
		n.put(30, append(dropped[:], 'b'))
		time.Sleep(recheckEvery)
		n.run(30, always, 3)

		later := hlc.At(2*markerLife.Milliseconds(), 0)
		n.put(later)
		time.Sleep(recheckEvery)
		n.run(later, always, 2)
	})
}

func TestDigestsAgreeWhilePurging(t *testing.T) {
	purged, lagging, damaged := newNode(t), newNode(t), newNode(t)
	purged.run(20, always, 3)
	damaged.put(30, append(after[:], 'b'))
	var sums []storage.Digest
	for _, n := range []*node{purged, lagging, damaged} {
		live, err := LivePart(n.freeze())
		if err != nil {
			t.Fatal(err)
		}
		sum, _, err := live.Rows(nil, nil, math.MaxUint64)
		if err != nil {
			t.Fatal(err)
		}
		sums = append(sums, sum)
		if _, next, err := live.Rows(dropped[:], nil, 0); err != nil || !slices.Equal(next, append(after[:], 'a')) {
			t.Errorf("the next live key is %q, error %v", next, err)
		}
	}
	if sums[0].Rows != 2 || sums[0] != sums[1] || sums[0] == sums[2] {
		t.Errorf("purged, lagging and damaged: %v", sums)
	}
}
