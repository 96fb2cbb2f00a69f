package shard

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/test/simworld"
)

// TestDamagedListsAreRebuilt flips a bit in a file of derived data, which a start needs or only a later read.
func TestDamagedListsAreRebuilt(t *testing.T) {
	for _, tag := range []byte{'g', 'z'} { // beside the headers, and after the lists
		fs := vfs.NewMem()
		monitor, err := integrity.Open(vfs.NewMem(), "", slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		watched := func(o *Options) { o.Integrity = monitor }
		db := openWithCache(t, fs, watched)
		db.session().run(storedTable)
		db.ready("near")
		awaitStored(t, db.Shard, 1)
		name := flipInDerived(t, db.Shard, tag)

		db = openWithCache(t, fs, watched)
		_ = db.store().EachDerived(nil, nil, func(_, _ []byte) error { return nil }) // finds the damage, unless the start has
		db.Collect()
		db.ready("near")
		db.session().same("SELECT id FROM v ORDER BY e <-> '[1,1,1]' LIMIT 25")
		awaitStored(t, db.Shard, 1)
		closeShard(t, db.Shard)
		if _, err := fs.Stat(name); err == nil || monitor.Damaged() {
			t.Errorf("tag %c: the file: %v; the node is damaged: %v", tag, err, monitor.Damaged())
		}
	}
}

// flipInDerived adds a derived pair, closes the shard, and damages the pair. It returns the file.
func flipInDerived(t *testing.T, s *Shard, tag byte) (damaged string) {
	var b storage.Batch
	mark := []byte("QzJxKvWpYbGf")
	b.Put([]byte{tag}, mark)
	if err := s.store().WriteDerived(&b); err != nil {
		t.Fatal(err)
	}
	if err := s.store().Flush(); err != nil {
		t.Fatal(err)
	}
	closeShard(t, s)
	for _, name := range simworld.Glob(s.opts.FS, s.Stores.dir("db/*.sst")) {
		text, _ := integrity.ReadFile(s.opts.FS, name)
		if at := bytes.Index(text, mark[2:10]); at >= 0 && simworld.Invert(s.opts.FS, name, func(int) int { return at }, 1) == nil {
			damaged = name
		}
	}
	if damaged == "" {
		t.Fatal("no file has the pair")
	}
	return damaged
}
