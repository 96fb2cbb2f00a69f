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

	"github.com/heliosdb/helios/internal/threshold"
)

// What a small group costs is not its bytes but its writes: one for the mark at the head of the segment,
// one for the records, both into the page cache, and the sync that takes them out again. So when groups
// have been small for a while the log is steady: a group is one write of whole pages, past the page cache
// where the system allows it, with its mark at the end of the last one.
//
//	| earlier records | the group | zeros        | zeros                 | mark | mark |
//	^ a page                                     ^ the page behind
//
// The next small group cannot reach that mark, so a crash leaves it or a newer one. Before any other
// group runs over it, the head of the segment gets a mark that is as good.

const (
	// smallBytes is the most that a small group has: a page but for its two marks.
	smallBytes   = pageBytes - 2*markBytes
	steadyCredit = 16
	// steadyPages are those of a small group, and the one behind.
	steadyPages = 3
)

// steadyAfter small groups make the log steady, and a large one takes as many back: to end that takes a
// sync. They count up to steadyCredit times as many, so that a few large ones amid many change little.
var steadyAfter = threshold.Of("wal.steadyAfter", 32, 2, 8)

// steady is the end of a segment while its groups are small.
type steady struct {
	pages  []byte   // as they are on disk, aligned as a direct write needs it
	from   int64    // where they begin in the file
	direct *os.File // whose writes are durable when they return; nil if there is none
}

// pageOf is where the page begins that holds an offset.
func pageOf(offset int64) int64 { return offset &^ (pageBytes - 1) }

// markPageEnd is the end of the first page that has nothing of records which end at an offset.
func markPageEnd(end int64) int64 { return pageOf(end+pageBytes-1) + pageBytes }

// tryWriteSteady writes and syncs a group if the log is steady with it, and else readies the segment
// for the other way.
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

// beginSteady reads the page in which the records end.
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

// endSteady ends what beginSteady began, if it did.
func (s *segment) endSteady() error {
	t := s.steady
	if s.steady = nil; t == nil || t.direct == nil {
		return nil
	}
	return t.direct.Close()
}

// writeSmall makes a small group durable, with the mark that all before it is.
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

// newSalt draws what tells the marks among a segment's records from a payload that imitates one.
func newSalt() uint32 {
	var b [4]byte
	rand.Read(b[:]) //nolint:errcheck // it never fails
	return binary.LittleEndian.Uint32(b[:])
}

// salted is what such a mark has in the place of the segment's start.
func salted(start LSN, salt uint32) LSN { return start ^ LSN(salt)<<32 }

// markedBehind is the greatest LSN that a mark behind the scanner's point says to be durable, or 0.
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
