package storage

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// compactionBackoff is a file system that delays compactions while they keep failing. Pebble retries them at
// once, so a full disk would cost a processor and flood the log.
type compactionBackoff struct {
	vfs.FS
	failures atomic.Int64 // of consecutive compactions
}

// compactionRetry is the delay between attempts of a failing compaction, from the third on.
const compactionRetry = time.Second

// listen sets the event handlers that count consecutive failures of compactions and of rewrites of value
// files.
func (b *compactionBackoff) listen(to *pebble.EventListener) {
	ended := func(err error) {
		if err == nil {
			b.failures.Store(0)
		} else if !errors.Is(err, pebble.ErrCancelledCompaction) {
			b.failures.Add(1)
		}
	}
	to.CompactionEnd = func(info pebble.CompactionInfo) { ended(info.Err) }
	to.BlobFileRewriteEnd = func(info pebble.BlobFileRewriteInfo) { ended(info.Err) }
}

// Create creates a file, after a delay if it is for a compaction and those keep failing. The delay cannot be
// in the event listener, because Pebble holds its lock while it reports an error.
func (b *compactionBackoff) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if (category == "pebble-compaction" || category == "pebble-blob-file-rewrite") && b.failures.Load() > 1 {
		b.failures.Store(1) // its further files do not wait
		time.Sleep(compactionRetry)
	}
	return b.FS.Create(name, category)
}
