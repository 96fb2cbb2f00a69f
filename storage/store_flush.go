package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// Flush makes everything applied durable. It fails when anything applied could not be written, now
// or before.
func (s *Store) Flush() error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.release()
	return s.flush()
}

// flush is Flush for who is inside of the store.
func (s *Store) flush() error {
	select {
	case <-s.flushes.failed: // Pebble may have no room for another memtable
		return s.flushes.err
	default:
	}
	if err := s.commitCoalesced(); err != nil {
		return err
	}
	flushed, err := s.db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
		return nil
	case <-s.flushes.failed:
		return s.flushes.err
	}
}

// Checkpoint makes dir, which must not exist, a complete store of everything applied,
// sharing files with this one where the file system can. It flushes first: a checkpoint
// alone would miss what is still in memory.
func (s *Store) Checkpoint(dir string) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.release()
	if err := s.flush(); err != nil {
		return err
	}
	return s.db.Checkpoint(dir)
}

// commit writes a batch into memory, and waits first while much there is not on disk yet. Pebble
// would wait for the same, but for ever once a flush has failed.
func (s *Store) commit(b *pebble.Batch) error {
	if err := s.flushes.admit(b.Len()); err != nil {
		return err
	}
	if err := s.coalescer.commit(); err != nil {
		return err
	}
	defer s.gaps.endWrite()
	s.gaps.beginWrite(b)
	return b.Commit(pebble.NoSync)
}

// flushTracker is what a store knows of its flushes: how far they are, and the first one that failed.
// Pebble tries that one again at once, and for ever, and whoever waits for a flush learns nothing
// from it. Other work that fails, such as a compaction, it can do later.
type flushTracker struct {
	onFailure func(error) // may be nil
	logger    *slog.Logger
	last      atomic.Pointer[pebble.FlushInfo] // its Err may also say that there was nothing to write
	once      sync.Once
	failed    chan struct{} // closed once err is set
	err       error

	limit    int64        // bytes that may wait for a flush
	written  atomic.Int64 // bytes since the start
	begun    atomic.Int64 // written when the flush at hand began
	progress atomic.Pointer[flushProgress]
}

// flushProgress is how far flushes are.
type flushProgress struct {
	bytes int64         // written before the last one began: nearly all of them are on disk
	next  chan struct{} // closed when the next one has ended
}

func newFlushTracker(opts Options) *flushTracker {
	f := &flushTracker{onFailure: opts.Failed, logger: opts.Logger, failed: make(chan struct{}), limit: int64((memTablesMax - 1) * opts.memTableBytes)}
	f.progress.Store(&flushProgress{next: make(chan struct{})})
	return f
}

// admit counts bytes in when there is room in memory, or returns with the flush that failed.
func (f *flushTracker) admit(bytes int) error {
	for {
		progress := f.progress.Load()
		select {
		case <-f.failed:
			return f.err
		default:
		}
		if f.written.Load()-progress.bytes < f.limit {
			f.written.Add(int64(bytes))
			return nil
		}
		select {
		case <-f.failed:
		case <-progress.next:
		}
	}
}

// began is Pebble's FlushBegin.
func (f *flushTracker) began(pebble.FlushInfo) { f.begun.Store(f.written.Load()) }

// ended is Pebble's FlushEnd.
func (f *flushTracker) ended(i pebble.FlushInfo) {
	f.last.Store(&i)
	close(f.progress.Swap(&flushProgress{bytes: f.begun.Load(), next: make(chan struct{})}).next)
}

// background is Pebble's BackgroundError: it comes right behind ended, with the same error, if it is
// a flush's.
func (f *flushTracker) background(err error) {
	if i := f.last.Load(); i == nil || i.Err == nil || !errors.Is(err, i.Err) {
		f.logger.Warn("store", "err", err)
		return
	}
	f.once.Do(func() {
		f.err = fmt.Errorf("write the store: %w", err)
		close(f.failed)
		if f.onFailure != nil {
			go f.onFailure(f.err)
		}
	})
}
