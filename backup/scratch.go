package backup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
)

// scratch is a temporary key-value store in TMPDIR, for what grows with the data. It is safe for concurrent use.
type scratch struct {
	db      *pebble.DB
	path    string
	failure atomic.Pointer[error] // of a flush or compaction
}

// openScratch returns an empty store that uses at most about ten times bufferBytes of memory.
func openScratch(bufferBytes int64) (_ *scratch, err error) {
	s := &scratch{}
	if s.path, err = os.MkdirTemp("", "helios-restore-"); err != nil {
		return nil, permanent{fmt.Errorf("cannot create a temporary store: %w", err)}
	}
	o := &pebble.Options{
		DisableWAL: true, MemTableSize: uint64(bufferBytes), MemTableStopWritesThreshold: 8, CacheSize: 2 * bufferBytes,
		Logger: quietLogger{pebble.DefaultLogger},
		// Pebble retries a failed flush for ever, and would stall the writer.
		EventListener: &pebble.EventListener{BackgroundError: func(err error) { s.failure.Store(&err) }},
	}
	o.Levels[0].FilterPolicy = bloom.FilterPolicy(10)
	if s.db, err = pebble.Open(s.path, o); err != nil {
		return nil, s.wrap(errors.Join(err, os.RemoveAll(s.path)))
	}
	return s, nil
}

type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any) {}

func (s *scratch) wrap(err error) error {
	if err == nil {
		return nil
	}
	return permanent{fmt.Errorf("cannot use %s; set TMPDIR to a directory with more space: %w", s.path, err)}
}

// close removes the store. s may be nil.
func (s *scratch) close() {
	if s != nil {
		s.db.Close()         //nolint:errcheck // temporary
		os.RemoveAll(s.path) //nolint:errcheck // temporary
	}
}

func (s *scratch) set(key, value []byte) error {
	if failure := s.failure.Load(); failure != nil {
		return s.wrap(*failure)
	}
	return s.wrap(s.db.Set(key, value, pebble.NoSync))
}

func (s *scratch) get(key []byte) (value []byte, found bool, err error) {
	value, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	} else if err != nil {
		return nil, false, s.wrap(err)
	}
	value = bytes.Clone(value)
	return value, true, s.wrap(closer.Close())
}

// each calls f with the pairs from lo up to, but without, hi. Their bytes are valid only during the call.
func (s *scratch) each(lo, hi []byte, f func(key, value []byte) error) error {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: lo, UpperBound: hi})
	if err != nil {
		return s.wrap(err)
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		err = f(it.Key(), it.Value())
	}
	if closing := it.Close(); err == nil {
		err = s.wrap(closing)
	}
	return err
}
