package vecstore

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"sync"
)

// TempFile is a file that Close removes, or else the next start.
type TempFile interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

// orderSpill implements vecindex.Spill in a temporary file, which it creates at the first Put. The store would
// read a whole block for the few hundred bytes of a fine code.
type orderSpill struct {
	create     func() (TempFile, error)
	spareBytes func() int64

	// These belong to the order's goroutine.
	free []extent // ascending, and never adjacent
	size int64

	mu struct { // held during a read, so that its extent is not reused meanwhile
		sync.RWMutex
		file  TempFile
		parts map[uint64]extent
	}
}

// extent is a range of bytes in a file.
type extent struct{ from, to int64 }

var errNoSpill = errors.New("they do not fit in memory, and the disk is low")

func (s *orderSpill) Put(id uint64, data []byte) error {
	e, err := s.allocate(int64(len(data)))
	if err != nil {
		return err
	}
	if s.mu.file == nil {
		file, err := s.create()
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.mu.file, s.mu.parts = file, map[uint64]extent{}
		s.mu.Unlock()
	}
	if _, err := s.mu.file.WriteAt(data, e.from); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.parts[id] = e
	return nil
}

// allocate takes the first free extent that is large enough, or else extends the file.
func (s *orderSpill) allocate(bytes int64) (extent, error) {
	i := slices.IndexFunc(s.free, func(e extent) bool { return e.to-e.from >= bytes })
	if i < 0 {
		if s.spareBytes() < bytes {
			return extent{}, errNoSpill
		}
		s.size += bytes
		return extent{s.size - bytes, s.size}, nil
	}
	taken := extent{s.free[i].from, s.free[i].from + bytes}
	if s.free[i].from = taken.to; taken.to == s.free[i].to {
		s.free = slices.Delete(s.free, i, i+1)
	}
	return taken, nil
}

func (s *orderSpill) Read(id uint64, offset int, dst []byte) (found bool, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e, found := s.mu.parts[id]
	if found {
		_, err = s.mu.file.ReadAt(dst, e.from+int64(offset))
	}
	return found, err
}

func (s *orderSpill) Delete(id uint64) {
	s.mu.Lock()
	e := s.mu.parts[id]
	delete(s.mu.parts, id)
	s.mu.Unlock()
	first, _ := slices.BinarySearchFunc(s.free, e.from, func(f extent, at int64) int { return cmp.Compare(f.to, at) })
	end := first
	for ; end < len(s.free) && s.free[end].from <= e.to; end++ {
		e = extent{min(e.from, s.free[end].from), max(e.to, s.free[end].to)}
	}
	s.free = slices.Replace(s.free, first, end, e)
}

// close removes the file. Later reads find nothing.
func (s *orderSpill) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.parts = nil; s.mu.file == nil {
		return nil
	}
	return s.mu.file.Close()
}
