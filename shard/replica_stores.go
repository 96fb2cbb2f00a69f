package shard

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/storage"
)

// storeMarker is the marker file, in the shard's directory, that names the directory of the store. A base
// backup is built next to the store in use, and replaces it by one atomic move of the marker, while readers
// may still use the old one. Without a marker the store is in firstStore.
const (
	storeMarker = "store"
	firstStore  = "db"
)

// stores records which directory holds the store. One goroutine uses it at a time: that of Open, and later
// the one that imports a base backup.
type stores struct {
	marker  *atomicfs.Marker
	name    string
	damaged bool // a base backup found the store corrupt
}

func (s *Shard) storeDir(name string) string { return s.opts.FS.PathJoin(s.opts.Dir, name) }

// openStores locates the store's directory, and removes the directories of unfinished base backups and
// replaced stores.
func (s *Shard) openStores() error {
	fs := s.opts.FS
	marker, name, err := atomicfs.LocateMarker(fs, s.opts.Dir, storeMarker)
	if err != nil {
		return err
	}
	if name == "" {
		name = firstStore
	}
	s.stores = stores{marker: marker, name: name}
	all, err := fs.List(s.opts.Dir)
	if err != nil {
		return errors.Join(err, marker.Close())
	}
	for _, other := range all {
		if other == name || other != firstStore && !strings.HasPrefix(other, firstStore+".") {
			continue
		}
		if err := fs.RemoveAll(s.storeDir(other)); err != nil {
			return errors.Join(err, marker.Close())
		}
	}
	if err := marker.RemoveObsolete(); err != nil {
		return errors.Join(err, marker.Close())
	}
	return nil
}

func (s *Shard) openStore(name string) (*storage.Store, error) {
	return storage.Open(storage.Options{
		FS: s.opts.FS, Dir: s.storeDir(name), CacheBytes: s.opts.CacheBytes, Logger: s.logger, Failed: s.pipeline.Fail, Transaction: record.WholeGID,
		Scheduler: s.opts.Scheduler,
	})
}

// nextStore returns the directory name for the next base backup.
func (s *Shard) nextStore() string {
	return fmt.Sprintf("%s.%d", firstStore, s.stores.marker.NextIter())
}

// moveMarker durably makes the named directory that of the store. It syncs the directory's entry first,
// because with one sync for both, a crash could keep only the marker.
func (s *Shard) moveMarker(name string) error {
	if err := syncDir(s.opts.FS, s.opts.Dir); err != nil {
		return err
	}
	return s.stores.marker.Move(name)
}
