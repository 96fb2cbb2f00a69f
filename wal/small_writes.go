package wal

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"syscall"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// The cost of a small group is in its writes, not its bytes: one for the durability mark at the head of the
// segment, one for the records, both into the page cache, and the sync that writes them out. So after a run of
// small groups the log enters steady mode. A group is then one write of whole pages, which bypasses the page cache
// where the system allows it, with its mark at the end of the last page.
//
//	| earlier records | the group | zeros        | zeros                 | mark | mark |
//	^ a page                                     ^ the page behind
//
// The next small group cannot reach that mark, so a crash leaves it or a newer one. Before a larger group
// overwrites it, the head of the segment gets an equivalent mark.

const (
	// smallBytes is the size of the largest small group: a page without its two marks.
	smallBytes   = pageBytes - 2*markBytes
	steadyCredit = 16
	// steadyPages is the size of a steady write in pages: two that a small group may touch, and one for its
	// mark.
	steadyPages = 3
)

// steadyAfter is the credit (segment.small) above which the log enters steady mode. Each small group adds one, and
// a large group subtracts steadyAfter, because leaving that mode costs a sync. The credit saturates at steadyCredit
// × steadyAfter, so that a few large groups among many small ones change little.
var steadyAfter = threshold.Of("wal.steadyAfter", 32, 2, 8)

// steady is the state of steady mode: a copy of the segment's last pages, and the file for direct writes.
type steady struct {
	pages  []byte   // as they are on disk, aligned as a direct write needs it
	from   int64    // where they begin in the file
	direct *os.File // whose writes are durable when they return; nil if there is none
}

// pageOf returns the start of the page that contains offset.
func pageOf(offset int64) int64 { return offset &^ (pageBytes - 1) }

// markPageEnd returns the file offset at which a steady write ends, given the offset end of its records: the end of
// the first page without records, which takes the mark.
func markPageEnd(end int64) int64 { return pageOf(end+pageBytes-1) + pageBytes }

// tryWriteSteady writes and syncs a group in steady mode, if the group and its predecessors are small enough,
// and reports whether it did. A group that does not qualify ends steady mode, and the caller writes it.
func (l *Log) tryWriteSteady(parts [][]byte) (done bool, syncs int, err error) {
	s, from, size := l.disk.segment, l.disk.written.lsn, 0
	for _, part := range parts {
		size += len(part)
	}
	if size > smallBytes || markPageEnd(s.offset(from)+int64(size)) > s.bytes || confirmEarly() {
		if s.small = max(0, s.small-l.opts.steadyAfter); s.steady == nil {
			return false, 0, nil
		}
		return false, 1, errors.Join(s.syncMark(from), s.endSteady())
	}
	if s.small = min(s.small+1, steadyCredit*l.opts.steadyAfter); s.small <= l.opts.steadyAfter {
		return false, 0, nil
	}
	if s.steady == nil {
		if err := s.beginSteady(from, l.opts.FS, l.segmentPath(s.start)); err != nil {
			return false, 0, err
		}
	}
	for _, part := range parts {
		_, l.disk.written = l.fitting(part)
	}
	return true, 1, s.writeSmall(from, parts)
}

// beginSteady enters steady mode: it reads the page in which the records end, and opens the file for direct
// writes.
func (s *segment) beginSteady(end LSN, fs vfs.FS, path string) error {
	buf := make([]byte, (steadyPages+1)*pageBytes)
	skip := -uintptr(unsafe.Pointer(&buf[0])) % pageBytes
	t := &steady{pages: buf[skip:][:steadyPages*pageBytes], from: pageOf(s.offset(end))}
	if _, err := s.file.ReadAt(t.pages[:s.offset(end)-t.from], t.from); err != nil {
		return err
	}
	if fs == vfs.Default {
		t.direct = openDirect(path)
	}
	s.steady = t
	return nil
}

// endSteady leaves steady mode, if the segment is in it.
func (s *segment) endSteady() error {
	t := s.steady
	if s.steady = nil; t == nil || t.direct == nil {
		return nil
	}
	return t.direct.Close()
}

// writeSmall durably writes a small group at lsn, together with a mark that everything below lsn is durable.
func (s *segment) writeSmall(lsn LSN, parts [][]byte) error {
	t, end := s.steady, s.offset(lsn)
	if pageOf(end) > t.from {
		clear(t.pages[copy(t.pages, t.pages[pageBytes:]):])
		t.from += pageBytes
	}
	for _, part := range parts {
		end += int64(copy(t.pages[end-t.from:], part))
	}
	pages := t.pages[:markPageEnd(end)-t.from]
	s.marks++
	putMark(pages[len(pages)-(1+s.marks%2)*markBytes:], salted(s.start, s.salt), lsn)
	if t.direct != nil {
		if _, err := t.direct.WriteAt(pages, t.from); !errors.Is(err, syscall.EINVAL) {
			return err
		}
		t.direct.Close() //nolint:errcheck // it has written nothing: the disk has larger blocks
		t.direct = nil
	}
	if _, err := s.file.WriteAt(pages, t.from); err != nil {
		return err
	}
	return s.file.SyncData()
}

// newSalt returns a random salt, which distinguishes the marks among a segment's records from a payload that
// imitates one.
func newSalt() uint32 {
	var b [4]byte
	rand.Read(b[:]) //nolint:errcheck // it never fails
	return binary.LittleEndian.Uint32(b[:])
}

// salted returns the value that a mark of steady mode has in place of the segment's start.
func salted(start LSN, salt uint32) LSN { return start ^ LSN(salt)<<32 }

// markedBehind searches the rest of the segment file, from the scanner's position on, for the durability marks of
// steady mode. It returns the greatest LSN that they prove durable, or 0 if there are none.
func (s *scanner) markedBehind() (durable LSN, err error) {
	buf := make([]byte, 16*pageBytes)
	for from := pageOf(dataOffset + int64(s.at.lsn-s.start)); ; from += int64(len(buf)) {
		n, err := s.file.ReadAt(buf, from)
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		for end := pageBytes; end <= n; end += pageBytes {
			for slot := 1; slot <= 2; slot++ {
				marked, _ := decodeMark(buf[end-slot*markBytes:], salted(s.start, s.salt))
				durable = max(durable, marked)
			}
		}
		if n < len(buf) {
			return durable, nil
		}
	}
}
