package wal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// logFiles is the integrity.Source of a log: its state file, and the flushed records of its segments.
type logFiles struct{ log *Log }

func (f logFiles) Files() ([]integrity.File, error) {
	l := f.log
	l.mu.Lock()
	defer l.mu.Unlock()
	files := []integrity.File{{Name: stateFile}}
	for i, start := range l.mu.segments {
		files = append(files, integrity.File{Name: segmentName(start), Bytes: int64(l.flushedEndOf(i) - start)})
	}
	return files, nil
}

// flushedEndOf returns where the durable records of the segment with an index end. Log.mu must be held.
func (l *Log) flushedEndOf(i int) LSN {
	end := max(l.Flushed(), l.mu.segments[i])
	if i+1 < len(l.mu.segments) {
		return min(end, l.mu.segments[i+1])
	}
	return end
}

func (f logFiles) Check(name string, pace func(bytes int) error) error {
	if start, ok := parseSegmentName(name); ok {
		return f.log.verifySegment(start, pace)
	}
	if e := f.log.diagnoseState(); e != nil {
		f.log.opts.Integrity.Report(e)
		return e
	}
	return nil
}

// verifySegment reads the durable records of a segment, and reports and returns any damage. It passes a segment
// that is released or truncated meanwhile.
func (l *Log) verifySegment(start LSN, pace func(bytes int) error) error {
	l.mu.Lock()
	i, cuts, end := slices.Index(l.mu.segments, start), l.mu.cuts, start
	if i >= 0 {
		end = l.flushedEndOf(i)
	}
	l.mu.Unlock()
	err := l.readRecords(start, end, pace)
	l.mu.Lock()
	stale := l.mu.cuts != cuts || l.mu.err != nil || !slices.Contains(l.mu.segments, start)
	l.mu.Unlock()
	if stale {
		return nil
	}
	if d, ok := errors.AsType[*DamageError](err); ok {
		if e := l.diagnoseSegment(start, d); e != nil {
			l.opts.Integrity.ReportLog(e, uint64(d.LSN))
			return e
		}
	}
	return err
}

func (l *Log) readRecords(start, end LSN, pace func(bytes int) error) error {
	sc, err := openScanner(l.opts.FS, l.segmentPath(start), start)
	if isNotExist(err) {
		return &DamageError{LSN: start, Reason: "the segment " + segmentName(start) + " is missing"}
	} else if err != nil {
		return err
	}
	defer sc.close() //nolint:errcheck // it was only read
	for sc.limit = end; sc.at.lsn < end; {
		r, raw, err := sc.next()
		if err != nil {
			return damage(sc.at.lsn, err)
		}
		sc.skip(r)
		if err := pace(len(raw)); err != nil {
			return err
		}
	}
	return nil
}

// confirmDamage verifies the segment in which a read has failed, and returns that result if the file is damaged.
// Otherwise it returns err: the read may have begun inside a record.
func (l *Log) confirmDamage(err error) error {
	d, ok := errors.AsType[*DamageError](err)
	if !ok || l.opts.Integrity == nil {
		return err
	}
	l.mu.Lock()
	start := l.segmentOf(max(d.LSN, l.mu.segments[0]))
	l.mu.Unlock()
	if confirmed := l.verifySegment(start, func(int) error { return nil }); integrity.IsDamage(confirmed) {
		return confirmed
	}
	return err
}

// diagnoseOpen names the file whose damage has made load fail with err. It returns other errors unchanged, and also
// those about intact files of a newer format.
func (l *Log) diagnoseOpen(err error) error {
	d, ok := errors.AsType[*DamageError](err)
	if !ok || l.opts.Integrity == nil {
		return err
	}
	var e *integrity.Error
	switch _, found, stateErr := readState(l.opts.FS, l.opts.Dir); {
	case stateErr != nil:
		e = l.diagnoseState()
	case !found:
		e = &integrity.Error{File: l.opts.FS.PathJoin(l.opts.Dir, stateFile), Cause: d}
	default:
		e = l.diagnoseSegment(min(d.LSN, l.disk.state.newest), d)
	}
	if e == nil {
		return err
	}
	return e
}

// isObsolete reports whether recovery may skip the invalid record at which it stands. The segment must prove that it
// goes on, by a mark or a record at Options.Obsolete: otherwise this log may be older than its store.
func (l *Log) isObsolete(sc *scanner, why error) bool {
	if l.opts.Integrity == nil || sc.at.lsn >= l.opts.Obsolete || errors.Is(why, errType) {
		return false
	}
	there := *sc
	there.at, there.buf = point{lsn: l.opts.Obsolete}, nil
	_, _, err := there.next()
	return err == nil || sc.durable > sc.at.lsn
}

// skipObsolete reports the damaged record at which recovery stands, and moves it on to Options.Obsolete.
func (l *Log) skipObsolete(sc *scanner, why error) point {
	at := sc.at.lsn
	l.opts.Integrity.ReportLog(&integrity.Error{File: l.segmentPath(sc.start), Cause: damage(at, why)}, uint64(l.opts.Obsolete)-1)
	if l.opts.ObsoleteTerm > lastTerm(l.mu.terms) {
		l.mu.terms = append(l.mu.terms, TermStart{Term: l.opts.ObsoleteTerm, LSN: at})
	}
	sc.at, sc.buf = point{lsn: l.opts.Obsolete, term: l.opts.ObsoleteTerm}, nil
	if next, _, err := sc.next(); err == nil {
		sc.at.prev = next.Prev
	}
	return sc.at
}

// endsInChecksum reports whether the last four bytes of b are the checksum of the others.
func endsInChecksum(b []byte) bool {
	return len(b) > 4 && crc32.Checksum(b[:len(b)-4], castagnoli) == binary.LittleEndian.Uint32(b[len(b)-4:])
}

// diagnoseState returns the damage to the state file, or nil.
func (l *Log) diagnoseState() *integrity.Error {
	path := l.opts.FS.PathJoin(l.opts.Dir, stateFile)
	b, err := integrity.ReadFile(l.opts.FS, path)
	if err != nil || endsInChecksum(b) {
		return nil
	}
	return &integrity.Error{
		File: path, Cause: &DamageError{Reason: "the state file's checksum does not match"},
		Flip: integrity.Search(b, 0, func() bool { return endsInChecksum(b) }),
	}
}

// diagnoseSegment describes the damage d to the segment that begins at start. It returns nil if the bytes are
// intact, and only of a newer format.
func (l *Log) diagnoseSegment(start LSN, d *DamageError) *integrity.Error {
	e := &integrity.Error{File: l.segmentPath(start), Cause: d}
	header := integrity.ReadRange(l.opts.FS, e.File, 0, headerBytes)
	if !endsInChecksum(header) {
		e.Flip = integrity.Search(header, 0, func() bool { return endsInChecksum(header) })
		return e
	}
	offset := dataOffset + int64(d.LSN-start)
	b := integrity.ReadRange(l.opts.FS, e.File, offset, integrity.FlipSpanMax)
	_, headerErr := decodeSegmentHeader(header)
	if _, err := DecodeRecord(b, d.LSN); headerErr != nil || errors.Is(err, errType) {
		return nil
	}
	const covered = 8 // the checksum covers what follows the length and itself
	e.Flip = integrity.Search(b[:min(len(b), covered)], offset, func() bool { _, err := DecodeRecord(b, d.LSN); return err == nil })
	if n, err := recordLength(b); err == nil && n <= len(b) {
		e.Flip = cmp.Or(e.Flip, integrity.Locate(b[covered:n], offset+covered, binary.LittleEndian.Uint32(b[4:])))
	}
	return e
}
