package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	formatVersion = 1

	pageBytes   = 4096
	dataOffset  = 3 * pageBytes // header, mark A, mark B
	headerBytes = 40
	saltOffset  = 32 // in the header
	markBytes   = 20
	fillBytes   = 1 << 20

	segmentMagic = "HELIOSWL"
	segmentExt   = ".wal"
	category     = vfs.DiskWriteCategory("helios-wal")
)

func segmentName(start LSN) string { return fmt.Sprintf("%016x%s", uint64(start), segmentExt) }

// parseSegmentName returns the start LSN of a segment's file name.
func parseSegmentName(name string) (LSN, bool) {
	hex, ok := strings.CutSuffix(name, segmentExt)
	if !ok || len(hex) != 16 {
		return 0, false
	}
	start, err := strconv.ParseUint(hex, 16, 64)
	return LSN(start), err == nil
}

// segment is the file that the log is being written to.
type segment struct {
	file    vfs.File
	start   LSN
	bytes   int64 // size of the file
	marks   int   // marks written, the next goes to page A if even
	markBuf [markBytes]byte
	salt    uint32

	unsynced int // bytes of the current group written since the last sync

	small  int     // credit for steady mode: a small group adds one, a large one subtracts steadyAfter
	steady *steady // nil unless the log is in steady mode
}

// fits reports whether n bytes at lsn are within the segment.
func (s *segment) fits(lsn LSN, n int) bool { return s.offset(lsn)+int64(n) <= s.bytes }

func (s *segment) offset(lsn LSN) int64 { return dataOffset + int64(lsn-s.start) }

func (s *segment) write(lsn LSN, b []byte) error {
	_, err := s.file.WriteAt(b, s.offset(lsn))
	return err
}

// mark writes a durability mark, which states that everything below durable is on disk. It alternates between
// the two mark pages, and does not sync.
func (s *segment) mark(durable LSN) error {
	page := int64(1 + s.marks%2)
	s.marks++
	putMark(s.markBuf[:], s.start, durable)
	_, err := s.file.WriteAt(s.markBuf[:], page*pageBytes)
	return err
}

// syncMark writes a durability mark and syncs it.
func (s *segment) syncMark(durable LSN) error {
	if err := s.mark(durable); err != nil {
		return err
	}
	return s.file.SyncData()
}

// markBoth writes durable to both durability marks, without a sync.
func (s *segment) markBoth(durable LSN) error {
	if err := s.mark(durable); err != nil {
		return err
	}
	return s.mark(durable)
}

func putMark(b []byte, start, durable LSN) {
	binary.LittleEndian.PutUint64(b, uint64(start))
	binary.LittleEndian.PutUint64(b[8:], uint64(durable))
	binary.LittleEndian.PutUint32(b[16:], crc32.Checksum(b[:16], castagnoli))
}

func decodeMark(b []byte, start LSN) (durable LSN, ok bool) {
	le := binary.LittleEndian
	if len(b) < markBytes || le.Uint32(b[16:]) != crc32.Checksum(b[:16], castagnoli) || LSN(le.Uint64(b)) != start {
		return 0, false
	}
	return LSN(le.Uint64(b[8:])), true
}

func encodeSegmentHeader(p point, salt uint32) []byte {
	b := append(make([]byte, 0, pageBytes), segmentMagic...)
	b = binary.LittleEndian.AppendUint32(b, formatVersion)
	b = binary.LittleEndian.AppendUint32(b, p.prev)
	b = binary.LittleEndian.AppendUint64(b, uint64(p.lsn))
	b = binary.LittleEndian.AppendUint64(b, p.chain)
	b = binary.LittleEndian.AppendUint32(b, salt)
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	return b[:pageBytes]
}

// decodeSegmentHeader returns the point where a segment begins, without the term,
// which the header does not hold.
func decodeSegmentHeader(b []byte) (point, error) {
	le := binary.LittleEndian
	switch {
	case len(b) < headerBytes || string(b[:8]) != segmentMagic:
		return point{}, errors.New("the file is not a log segment")
	case le.Uint32(b[36:]) != crc32.Checksum(b[:36], castagnoli):
		return point{}, errors.New("the segment header's checksum does not match")
	case le.Uint32(b[8:]) != formatVersion:
		return point{}, fmt.Errorf("the segment has format version %d, this program reads %d", le.Uint32(b[8:]), formatVersion)
	}
	return point{lsn: LSN(le.Uint64(b[16:])), prev: le.Uint32(b[12:]), chain: le.Uint64(b[24:])}, nil
}

// scanner reads the records of one segment file in order.
type scanner struct {
	file    vfs.File
	at      point
	durable LSN // greatest durable_before of the segment's marks, or its start
	start   LSN
	salt    uint32
	limit   LSN    // nothing at or above it is read: it may not be written yet
	buf     []byte // bytes from at.lsn on that are already read
}

// openScanner opens the segment that starts at start. Its bytes are kept in buffers
// that are never reused, so records may be kept.
func openScanner(fs vfs.FS, path string, start LSN) (*scanner, error) {
	f, err := fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return nil, err
	}
	head := make([]byte, dataOffset)
	if _, err := f.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, f.Close())
	}
	p, err := decodeSegmentHeader(head)
	if err == nil && p.lsn != start {
		err = fmt.Errorf("the segment header says %v", p.lsn)
	}
	if err != nil {
		return nil, errors.Join(&DamageError{LSN: start, Reason: err.Error()}, f.Close())
	}
	s := &scanner{file: f, at: p, start: start, salt: binary.LittleEndian.Uint32(head[saltOffset:]), durable: start, limit: math.MaxUint64}
	for page := 1; page <= 2; page++ {
		if durable, ok := decodeMark(head[page*pageBytes:], start); ok {
			s.durable = max(s.durable, durable)
		}
	}
	return s, nil
}

func (s *scanner) close() error { return s.file.Close() }

// next returns the record at the scanner's position and its encoding, without advancing. It validates the
// record itself, but not that it follows its predecessor.
func (s *scanner) next() (Record, []byte, error) {
	if err := s.fill(HeaderBytes); err != nil {
		return Record{}, nil, err
	}
	n, err := recordLength(s.buf)
	if err != nil {
		return Record{}, nil, err
	}
	if err := s.fill(n); err != nil {
		return Record{}, nil, err
	}
	r, err := DecodeRecord(s.buf[:n], s.at.lsn)
	return r, s.buf[:n:n], err
}

// skip moves the scanner over a record that next returned.
func (s *scanner) skip(r Record) {
	s.buf = s.buf[r.length():]
	s.at = point{lsn: r.End(), prev: r.length(), term: r.Term, chain: chain(s.at.chain, r.crc)}
}

// fill reads until the buffer holds at least n bytes, or returns errShort at the end
// of the file.
func (s *scanner) fill(n int) error {
	if len(s.buf) >= n {
		return nil
	}
	if s.limit-s.at.lsn < LSN(n) {
		return errShort
	}
	buf := make([]byte, min(LSN(max(n, chunkBytes)), s.limit-s.at.lsn))
	have := copy(buf, s.buf)
	got, err := s.file.ReadAt(buf[have:], dataOffset+int64(s.at.lsn-s.start)+int64(have))
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	s.buf = buf[:have+got]
	if len(s.buf) < n {
		return errShort
	}
	return nil
}

// zeroBytes is the size of the writes that zero a file. It is small because Linux caches a file in pieces as large
// as the writes that created it, and each later write and sync processes every block of the piece that it touches.
const zeroBytes = 32 << 10

// zeroFill writes zeros over f in [from, to). It calls stop before each write, and gives up with stop's error if
// that is not nil.
func zeroFill(f vfs.File, from, to int64, stop func() error) error {
	zeros := make([]byte, min(zeroBytes, max(to-from, 0)))
	for from < to {
		if err := stop(); err != nil {
			return err
		}
		n := min(int64(len(zeros)), to-from)
		if _, err := f.WriteAt(zeros[:n], from); err != nil {
			return err
		}
		from += n
	}
	return nil
}

// clearFrom zeroes f in [from, to), writing only the pieces that are not zero already.
func clearFrom(f vfs.File, from, to int64) error {
	buf, zeros := make([]byte, fillBytes), make([]byte, fillBytes)
	for from < to {
		n := min(fillBytes, to-from)
		got, err := f.ReadAt(buf[:n], from)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if !bytes.Equal(buf[:got], zeros[:got]) {
			if _, err := f.WriteAt(zeros[:got], from); err != nil {
				return err
			}
		}
		if int64(got) < n {
			return nil
		}
		from += n
	}
	return nil
}
