package vecstore

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// orderSpill implements vecindex.Spill in an order's file, which it creates at the first write. The store would read a
// whole block for the few hundred bytes of a fine code, and would rewrite the codes in its compactions. The file also
// has the order's checkpoint, whose bytes are not reused until a later one is durable.
type orderSpill struct {
	fs         vfs.FS
	path       string
	spareBytes func() int64

	// These belong to the order's goroutine.
	free []extent // ascending, and never adjacent
	held []extent // that only the last checkpoint needs
	size int64

	mu struct { // held during a read, so that its extent is not reused meanwhile
		sync.RWMutex
		file  vfs.File
		parts map[uint64]spilledPart
	}
}

// extent is a range of bytes in a file.
type extent struct{ from, to int64 }

type spilledPart struct {
	extent
	saved bool // the last checkpoint needs it
}

var errNoSpill = errors.New("they do not fit in memory, and the disk is low")

func (s *orderSpill) Put(id uint64, data []byte) error {
	e, err := s.write(data)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.parts[id] = spilledPart{extent: e}
	return nil
}

// write stores data in free space.
func (s *orderSpill) write(data []byte) (extent, error) {
	e, err := s.allocate(int64(len(data)))
	if err == nil && s.mu.file == nil {
		err = s.create()
	}
	if err == nil {
		_, err = s.mu.file.WriteAt(data, e.from)
	}
	return e, err
}

func (s *orderSpill) create() error {
	dir := s.fs.PathDir(s.path)
	if err := s.fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := s.open(); err != nil {
		return err
	}
	return cmp.Or(integrity.SyncDir(s.fs, dir), integrity.SyncDir(s.fs, s.fs.PathDir(dir)))
}

func (s *orderSpill) open() error {
	file, err := s.fs.OpenReadWrite(s.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.file, s.mu.parts = file, map[uint64]spilledPart{}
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
	p, found := s.mu.parts[id]
	delete(s.mu.parts, id)
	s.mu.Unlock()
	if p.saved {
		s.held = append(s.held, p.extent)
	} else if found {
		s.release(p.extent)
	}
}

func (s *orderSpill) release(e extent) {
	first, _ := slices.BinarySearchFunc(s.free, e.from, func(f extent, at int64) int { return cmp.Compare(f.to, at) })
	end := first
	for ; end < len(s.free) && s.free[end].from <= e.to; end++ {
		e = extent{min(e.from, s.free[end].from), max(e.to, s.free[end].to)}
	}
	s.free = slices.Replace(s.free, first, end, e)
}

// replaceCheckpoint frees what only the former checkpoint needed. The new one is durable, and consists of the present
// parts and of some pages. Without pages there is none.
func (s *orderSpill) replaceCheckpoint(pages []page) {
	for _, e := range s.held {
		s.release(e)
	}
	s.held = nil
	for _, p := range pages {
		s.held = append(s.held, p.extent())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, p := range s.mu.parts {
		s.mu.parts[id] = spilledPart{p.extent, len(pages) > 0}
	}
}

// adopt takes over the parts and the pages of the checkpoint in a file that has just been opened. All else is free.
func (s *orderSpill) adopt(parts map[uint64]spilledPart, pages []page) {
	s.mu.Lock()
	s.mu.parts = parts
	s.mu.Unlock()
	s.replaceCheckpoint(pages)
	used := slices.Clone(s.held)
	for _, p := range parts {
		used = append(used, p.extent)
	}
	slices.SortFunc(used, func(a, b extent) int { return cmp.Compare(a.from, b.from) })
	for _, e := range used {
		if e.from > s.size {
			s.free = append(s.free, extent{s.size, e.from})
		}
		s.size = e.to
	}
}

// close closes the file. Later reads find nothing.
func (s *orderSpill) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.parts = nil; s.mu.file == nil {
		return nil
	}
	return s.mu.file.Close()
}
