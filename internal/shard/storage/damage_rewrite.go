package storage

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// rewriteCategory is the write category of a value file that replaces one with garbage.
const rewriteCategory = "pebble-blob-file-rewrite"

// rewriteGuard is a file system that fails the rewrite of a damaged value file when that creates its output, because
// Pebble would panic at the damaged block. Pebble rewrites one file at a time.
type rewriteGuard struct {
	vfs.FS
	store *Store
	input atomic.Uint64 // the number of the file that is being rewritten
}

// begins handles Pebble's BlobFileRewriteBegin event.
func (g *rewriteGuard) begins(info pebble.BlobFileRewriteInfo) {
	g.input.Store(uint64(info.Input.DiskFileNum))
}

func (g *rewriteGuard) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == rewriteCategory {
		path := g.PathJoin(g.store.dir, fileName(g.input.Load(), valueFileExt))
		if err := (storeFiles{store: g.store}).verify(path); err != nil {
			return nil, err
		}
	}
	return g.FS.Create(name, category)
}
