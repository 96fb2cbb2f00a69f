package node

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/types"
)

// TestChangeObservers grows a store from one observer to three, replaces one that has lost its disk,
// and removes the first, while a client that was given only the first keeps working.
func TestChangeObservers(t *testing.T) {
	t.Parallel()
	base := freeBlock(t, 6)
	all := []string{fmt.Sprint("127.0.0.1:", base), fmt.Sprint("127.0.0.1:", base+2), fmt.Sprint("127.0.0.1:", base+4)}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	running := make([]*observer, len(all))
	defer func() {
		for _, b := range running {
			if b != nil {
				b.stop()
			}
		}
	}()
	start := func(i int, list []string) (wait func()) {
		done, dir := make(chan error, 1), t.TempDir()
		go func() {
			var err error
			running[i], err = startObserver(ctx, observerOptions{id: fmt.Sprint("o", i), cluster: "c", listen: all[i], all: list, data: dir})
			done <- err
		}()
		return func() {
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
	}
	start(0, nil)()
	store, err := dialObservers(ctx, World{}, all[:1], "c", true)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	a, count := newObserverAdmin(World{}, store, all[:1], nil), consensus.At[int](store, "count")
	changed := func(_ bool, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		increment(ctx, t, count)
	}
	refused := func(code string, err error) {
		t.Helper()
		if types.CodeOf(err) != code {
			t.Errorf("got %v, want %s", err, code)
		}
	}
	refused("55000", a.Remove(ctx, all[0]))
	refused("42704", a.Remove(ctx, "nobody"))
	for addr, code := range map[string]string{all[0]: "42710", "nowhere": "22023", "0.0.0.0:9": "22023", fmt.Sprint("127.0.0.1:", base+1): "22023"} {
		_, err := a.Add(ctx, addr)
		refused(code, err)
	}
	for i := 1; i < 3; i++ {
		started := start(i, all)
		changed(a.Add(ctx, all[i]))
		started()
	}

	running[1].stop()
	running[1] = nil
	started := start(1, all) // with an empty directory
	changed(a.Replace(ctx, all[1], ""))
	started()

	if err := a.Remove(ctx, all[0]); err != nil {
		t.Fatal(err)
	}
	if err := <-running[0].store.Failed(); !errors.Is(err, consensus.ErrStopped) {
		t.Errorf("the removed observer ends with %v", err)
	}
	running[0].stop() // as its process does
	running[0] = nil
	increment(ctx, t, count)
	list, err := a.List(ctx)
	if err != nil || len(list) != 2 || !list[0].Voter || !list[0].Up || !list[1].Voter || !list[1].Up {
		t.Errorf("observers: %+v, %v, want two voters that are up", list, err)
	}
	if n, _, err := consensus.At[int](running[1].store, "count").Load(ctx); n < 4 || err != nil {
		t.Errorf("the replaced observer has counted %d, %v, want at least 4", n, err)
	}
}

// TestStaleStoreIsRefused requires that a client neither reads nor writes a store that has gone back,
// and that its watches resume once a newer map is stored.
func TestStaleStoreIsRefused(t *testing.T) {
	t.Parallel()
	addr := fmt.Sprint("127.0.0.1:", freeBlock(t, 2))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	withMap := func(version uint64) *cluster.Map {
		m, err := firstMap("c", 16, []cluster.Shard{{ID: 1, Weight: 100, Nodes: []cluster.Node{{ID: "a", SQL: "a:1"}}}})
		if err != nil {
			t.Fatal(err)
		}
		m.Version = version
		return m
	}
	empty := func() *observer {
		b, err := startObserver(ctx, observerOptions{id: "o", cluster: "c", listen: addr, data: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	replace := func(b *observer, version uint64) {
		if err := consensus.ClusterMap(b.store).Replace(ctx, withMap(version)); err != nil {
			t.Fatal(err)
		}
	}
	b := empty()
	store, err := dialObservers(ctx, World{}, []string{addr}, "c", true)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	for range 50 { // the new store stays far below this one's revision
		increment(ctx, t, consensus.At[int](store, "count"))
	}
	replace(b, 10)
	versions := make(chan uint64, 10)
	go consensus.ClusterMap(store).Watch(ctx, func(m *cluster.Map) { versions <- m.Version }) //nolint:errcheck // it ends with ctx
	<-versions
	b.stop()
	b = empty()
	defer b.stop()
	for _, stale := range []uint64{0, 9} {
		if stale > 0 {
			replace(b, stale)
		}
		eventually(t, "a refusal", func() error {
			if _, err := store.Get(ctx, "count"); !errors.Is(err, consensus.ErrStale) {
				return fmt.Errorf("a read returns %w", err)
			}
			return nil
		})
		if _, err := store.Swap(ctx, consensus.Put("new", nil, 0)); !errors.Is(err, consensus.ErrStale) {
			t.Errorf("map version %d: a write returns %v", stale, err)
		}
	}
	time.Sleep(time.Second) // a rebuild takes at least the time in which the client probes once
	replace(b, 11)
	select {
	case got := <-versions:
		if got != 11 {
			t.Errorf("the watch delivers version %d, want 11", got)
		}
	case <-ctx.Done():
		t.Error("the watch does not resume")
	}
}
