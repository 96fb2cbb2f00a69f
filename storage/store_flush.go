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
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	return s.flush()
}

// flush is Flush for who is inside of the store.
func (s *Store) flush() error {
	select {
	case <-s.flushes.known: // Pebble may have no room for another memtable
		return s.flushes.err
	default:
	}
	if err := s.catchUp(); err != nil {
		return err
	}
	flushed, err := s.db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
		return nil
	case <-s.flushes.known:
		return s.flushes.err
	}
}

// Checkpoint makes dir, which must not exist, a complete store of everything applied,
// sharing files with this one where the file system can. It flushes first: a checkpoint
// alone would miss what is still in memory.
func (s *Store) Checkpoint(dir string) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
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
	if err := s.gathered.end(); err != nil {
		return err
	}
	defer s.vacant.end()
	s.vacant.begin(b)
	return b.Commit(pebble.NoSync)
}

// flushes is what a store knows of its flushes: how far they are, and the first one that failed.
// Pebble tries that one again at once, and for ever, and whoever waits for a flush learns nothing
// from it. Other work that fails, such as a compaction, it can do later.
type flushes struct {
	tell   func(error) // may be nil
	logger *slog.Logger
	last   atomic.Pointer[pebble.FlushInfo] // its Err may also say that there was nothing to write
	once   sync.Once
	known  chan struct{} // closed once err is set
	err    error

	most    int64        // bytes that may wait for a flush
	written atomic.Int64 // bytes since the start
	begun   atomic.Int64 // written when the flush at hand began
	through atomic.Pointer[flushed]
}

// flushed is how far flushes are.
type flushed struct {
	bytes int64         // written before the last one began: nearly all of them are on disk
	next  chan struct{} // closed when the next one has ended
}

func newFlushes(opts Options) *flushes {
	f := &flushes{tell: opts.Failed, logger: opts.Logger, known: make(chan struct{}), most: int64((memTablesMax - 1) * opts.memTableBytes)}
	f.through.Store(&flushed{next: make(chan struct{})})
	return f
}

// admit counts bytes in when there is room in memory, or returns with the flush that failed.
func (f *flushes) admit(bytes int) error {
	for {
		through := f.through.Load()
		select {
		case <-f.known:
			return f.err
		default:
		}
		if f.written.Load()-through.bytes < f.most {
			f.written.Add(int64(bytes))
			return nil
		}
		select {
		case <-f.known:
		case <-through.next:
		}
	}
}

// began is Pebble's FlushBegin.
func (f *flushes) began(pebble.FlushInfo) { f.begun.Store(f.written.Load()) }

// ended is Pebble's FlushEnd.
func (f *flushes) ended(i pebble.FlushInfo) {
	f.last.Store(&i)
	close(f.through.Swap(&flushed{bytes: f.begun.Load(), next: make(chan struct{})}).next)
}

// background is Pebble's BackgroundError: it comes right behind ended, with the same error, if it is
// a flush's.
func (f *flushes) background(err error) {
	if i := f.last.Load(); i == nil || i.Err == nil || !errors.Is(err, i.Err) {
		f.logger.Warn("store", "err", err)
		return
	}
	f.once.Do(func() {
		f.err = fmt.Errorf("write the store: %w", err)
		close(f.known)
		if f.tell != nil {
			go f.tell(f.err)
		}
	})
}
