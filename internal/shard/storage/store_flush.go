package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// Flush makes all applied records durable. It fails if this or any earlier flush has failed.
func (s *Store) Flush() error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.release()
	return s.flush()
}

// flush is Flush for a caller that holds a reference to the store.
func (s *Store) flush() error {
	select {
	case <-s.flushes.failed: // Pebble may be unable to queue another memtable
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
	return s.awaitFlush(flushed)
}

// awaitFlush waits for a channel that Pebble's AsyncFlush has returned.
func (s *Store) awaitFlush(flushed <-chan struct{}) error {
	select {
	case <-flushed:
		return nil
	case <-s.flushes.failed:
		return s.flushes.err
	}
}

// Checkpoint creates dir, which must not exist, as a complete store with all applied records. It shares files
// with this store where the file system can. It flushes first, because Pebble's checkpoint would miss the
// memtables.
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

// commit writes a batch to the memtable, after any coalesced records. It first waits while too much data is
// unflushed. Pebble's own write stall would do the same, but would never end after a failed flush.
func (s *Store) commit(b *pebble.Batch) error {
	if err := s.admit(b.Len()); err != nil {
		return err
	}
	if err := s.coalescer.commit(); err != nil {
		return err
	}
	defer s.gaps.endWrite()
	s.gaps.beginWrite(b)
	return b.Commit(pebble.NoSync)
}

// flushTracker tracks the progress of Pebble's flushes and the first one that failed. Pebble retries a failed
// flush forever, and reports nothing to those who wait for it. Other failed work, such as a compaction, can
// be done later and is only logged.
type flushTracker struct {
	onFailure func(error) // may be nil
	logger    *slog.Logger
	last      atomic.Pointer[pebble.FlushInfo] // its Err may also say that there was nothing to write
	once      sync.Once
	failed    chan struct{} // closed once err is set
	err       error

	limit    int64        // bytes that may wait for a flush
	written  atomic.Int64 // bytes since the start
	begun    atomic.Int64 // the value of written when the current flush began
	progress atomic.Pointer[flushProgress]
}

// flushProgress is the state after a flush has ended.
type flushProgress struct {
	bytes int64         // written before that flush began, and so nearly all on disk
	next  chan struct{} // closed when the next flush has ended
}

func newFlushTracker(opts Options) *flushTracker {
	f := &flushTracker{onFailure: opts.Failed, logger: opts.Logger, failed: make(chan struct{}), limit: int64((memTablesMax - 1) * opts.memTableBytes)}
	f.progress.Store(&flushProgress{next: make(chan struct{})})
	return f
}

// admit waits until the unflushed bytes are below the limit, and then counts a write of the given size. It
// returns the error of a failed flush.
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

// began handles Pebble's FlushBegin event: it notes how many bytes the flush covers.
func (f *flushTracker) began(pebble.FlushInfo) { f.begun.Store(f.written.Load()) }

// ended handles Pebble's FlushEnd event: it publishes the progress and wakes waiting writers.
func (f *flushTracker) ended(i pebble.FlushInfo) {
	f.last.Store(&i)
	close(f.progress.Swap(&flushProgress{bytes: f.begun.Load(), next: make(chan struct{})}).next)
}

// background handles Pebble's BackgroundError event. The error of a flush comes right after ended has seen
// the same one, and fails the store. Other errors are logged.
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
