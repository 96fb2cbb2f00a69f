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
	failures  atomic.Int64    // of consecutive compactions
	metDamage atomic.Bool     // background work has failed at a damaged block, and its retry has not waited yet
	closing   <-chan struct{} // ends the delays
}

// compactionRetry is the delay between attempts of a failing compaction, from the third on.
const compactionRetry = time.Second

// damageRetry is the delay between attempts of background work that needs a damaged block.
const damageRetry = 10 * time.Second

// ended counts consecutive failures of compactions and of rewrites of value files.
func (b *compactionBackoff) ended(err error) {
	if err == nil {
		b.failures.Store(0)
	} else if !errors.Is(err, pebble.ErrCancelledCompaction) {
		b.failures.Add(1)
	}
}

// delayRetry is called by whoever reads a damaged block, and delays the first such reader after a failure of
// background work. That is nearly always the retry, which may fail before it creates any file.
func (b *compactionBackoff) delayRetry() {
	if b.metDamage.Swap(false) {
		b.sleep(damageRetry)
	}
}

func (b *compactionBackoff) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-b.closing:
	}
}

// Create creates a file, after a delay if it is for a compaction and those keep failing. The delay cannot be
// in the event listener, because Pebble holds its lock while it reports an error.
func (b *compactionBackoff) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if (category == "pebble-compaction" || category == rewriteCategory) && b.failures.Load() > 1 {
		b.failures.Store(1) // its further files do not wait
		b.sleep(compactionRetry)
	}
	return b.FS.Create(name, category)
}
