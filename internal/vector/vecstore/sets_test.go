package vecstore

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
)

// pausingHost is a store whose applier is the test. It calls beforePause ahead of each pause.
type pausingHost struct {
	Host
	store       *storage.Store
	paused      bool
	beforePause func()
}

func (h *pausingHost) Store() *storage.Store { return h.store }

func (h *pausingHost) PauseApply() func() {
	h.beforePause()
	h.paused = true
	return func() { h.paused = false }
}

// TestEachEntryBesideApplier resolves prepared transactions at each step of the reading. No entry is
// missed, and none is read while the applier is paused.
func TestEachEntryBesideApplier(t *testing.T) {
	const index = 20000
	store, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "data"})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	var position storage.Position
	now := hlc.Timestamp(1)
	apply := func(effect storage.Effect) {
		position.LSN, now = position.LSN+1, now+1
		if err := store.Apply(position, effect); err != nil {
			t.Fatal(err)
		}
	}
	gids := []string{"f", "e", "d", "c", "b", "a"}
	for _, gid := range gids {
		var b storage.Batch
		b.Put(append(tablecodec.IndexPrefix(index), gid...), nil)
		b.Put(append(tablecodec.IndexPrefix(index+1), "other"+gid...), nil)
		apply(storage.Prepare(gid, now, &b))
	}
	undecided := gids
	resolve := func() {
		if len(undecided) > 1 {
			apply(storage.Resolve(undecided[0], now, nil))
			undecided = undecided[1:]
		}
	}
	host, seen := &pausingHost{store: store, beforePause: resolve}, map[string]bool{}
	_, err = eachEntry(host, index, func(key []byte) error {
		if host.paused {
			t.Errorf("%q is read while the applier is paused", key)
		}
		seen[string(key[tablecodec.IndexPrefixBytes:])] = true
		resolve()
		return nil
	})
	if err != nil || len(seen) != len(gids) {
		t.Errorf("read %v, %v; want %v", seen, err, gids)
	}
}
