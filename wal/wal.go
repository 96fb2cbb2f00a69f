// Package wal is the log of one shard on one node: append a record, get an LSN, sync
// in groups, read from any LSN.
//
// Append assigns a record its LSN and returns. One writer goroutine takes the records that have queued, after a
// short delay for others that it expects (see groupDelay), and writes and syncs them as one group. WaitFlushed
// waits for that. A single client commits inline instead (AppendAlone). A Reader follows the log and sees records
// before they are synced, so that a standby's sync overlaps with the local one. Payloads are opaque bytes. The log
// is stored in segment files, whose durability marks state how much of it was synced, so that recovery can tell a
// torn tail from damage. docs/format/wal.md has the bytes on disk.
//
// # Files
//
// wal.go appends, and append_lazy.go does so without causing a sync. writer.go writes groups and prepares
// segments, group_delay.go decides how long a group waits for more records, and small_writes.go makes a small
// group durable with one write, by direct I/O where direct_linux.go applies and not direct_other.go.
// reader.go follows the log, through the in-memory tail.go where it can.
// record.go, segment.go and state.go have the formats. recover.go opens a log after a crash, truncate.go
// cuts, resets and releases it, adopt.go replaces it by another, verify.go finds damage, and errors.go lists the errors.
package wal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/integrity"
)

// Log is a shard's write-ahead log. It is safe for concurrent use.
//
// It has two goroutines, which Open starts and Close waits for. The writer makes appended records durable.
// The filler keeps one zero-filled file ready for the next segment.
//
// Lock disk before mu. Only the holder of disk touches the files. mu is the log latch, and is not held during
// I/O, except while the log is truncated or reset.
type Log struct {
	opts    Options
	flushed atomic.Uint64
	diskOps atomic.Uint64 // Stats.DiskOps
	work    chan struct{} // wakes the writer
	refill  chan struct{} // wakes the filler
	quit    chan struct{}
	threads sync.WaitGroup

	disk struct {
		syncutil.Mutex
		segment *segment
		written point // end of what is written to the segment
		state   state
	}
	spare struct {
		syncutil.Mutex
		names []string
		made  int // number in the name of the last one
	}
	mu struct {
		syncutil.Mutex
		end      point
		tail     tail
		terms    []TermStart
		segments []LSN         // starts, oldest first
		syncing  *group        // being written and synced
		pending  *group        // collects new records
		appended chan struct{} // closed at the next append; nil if no reader waits
		readers  map[*Reader]struct{}
		cuts     int // how often the log was cut or reset
		stats    Stats
		delay    groupDelay
		lazy     lazy
		err      error // set once the log has failed or is closed
	}
}

// group is a set of consecutive records that one sync makes durable.
type group struct {
	end  LSN           // valid once the writer has taken the group
	done chan struct{} // closed when the group is durable or lost; nil if nobody waits
}

// awaited returns the channel that wake closes, and creates it on first use. Log.mu must be held.
func (g *group) awaited() <-chan struct{} {
	if g.done == nil {
		g.done = make(chan struct{})
	}
	return g.done
}

func (g *group) wake() {
	if g.done != nil {
		close(g.done)
	}
}

// Options configure a log.
type Options struct {
	FS  vfs.FS // vfs.Default if nil
	Dir string

	// SegmentBytes is the size of a segment file, 64 MiB if 0. In-memory file systems
	// copy a whole file at every sync: give simulations small ones.
	SegmentBytes int64
	// TailBytes bounds the flushed part of the log that is kept in memory for readers,
	// 8 MiB if 0. What is not yet flushed is always in memory.
	TailBytes int

	// OnFlush, if set, is called by the writer with each new flush LSN, in order. It must not block, nor call
	// Close, TruncateTo or Reset.
	OnFlush func(LSN)
	// Busy, if set, reports whether the machine is short of processor time, in which case the writer waits
	// for larger groups. Calls do not overlap.
	Busy func() bool
	// Fatal, if set, is called once with the error after which the log can no longer be written.
	Fatal  func(error)
	Logger *slog.Logger // discards if nil
	// Integrity, if set, learns of damaged files, and checks the log in the background.
	Integrity *integrity.Monitor
	// Obsolete, if set with Integrity, is a record boundary below which nobody reads the log, and ObsoleteTerm the
	// term there. Open reports damage below it, and goes on. Chain hashes then no longer match those of other nodes.
	Obsolete     LSN
	ObsoleteTerm uint32

	steadyAfter int // for tests: steadyAfter if 0
}

const minSegmentBytes = dataOffset + pageBytes

var (
	defaultSegmentBytes = threshold.Of[int64]("wal.defaultSegmentBytes", 64<<20, 1<<20, 4<<20)
	defaultTailBytes    = threshold.Of("wal.defaultTailBytes", 8<<20, 16<<10, 256<<10)
)

func (o Options) withDefaults() (Options, error) {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = defaultSegmentBytes
	}
	if o.TailBytes == 0 {
		o.TailBytes = defaultTailBytes
	}
	if o.steadyAfter == 0 {
		o.steadyAfter = steadyAfter
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.SegmentBytes < minSegmentBytes {
		return o, fmt.Errorf("wal: a segment of %d bytes is too small, %d is the least", o.SegmentBytes, minSegmentBytes)
	}
	return o, nil
}

// Stats counts what a log did since it was opened.
type Stats struct {
	Records   uint64        // appended
	Bytes     uint64        // appended, headers included
	Groups    uint64        // group commits
	Syncs     uint64        // of segment files
	LastFlush time.Duration // time to write and sync the last group
	// DiskOps grows whenever the log completes a bounded amount of disk work, even within one large group. If it
	// stops growing while records wait for a sync, the disk is hung.
	DiskOps uint64
}

// Fill returns a record's commit timestamp and payload once its LSN is known. It runs under the log latch, so
// timestamps that it draws grow with the LSN. It must be quick, and must not call the log. An error leaves
// the log unchanged. The payload is copied.
type Fill func(lsn LSN) (time uint64, payload []byte, err error)

// Append adds a record and returns its end LSN without waiting for the disk. The
// record's term must be the log's last term, or a greater one if typ is TypeTermStart.
// The error is fill's own, ErrTooLarge, ErrRefused, ErrClosed or ErrFailed.
func (l *Log) Append(term uint32, typ Type, flags uint8, txid uint64, fill Fill) (end LSN, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if end, err = l.add(term, typ, flags, txid, fill); err == nil {
		l.wakeWriter()
	}
	return end, err
}

// AppendAlone is Append with an inline commit, for a caller that has nothing to do but wait for its record. If no
// other record is unflushed or expected, AppendAlone writes and syncs the record itself, which is cheaper than
// waking the writer and being woken by it. If that succeeds, flushed is true and OnFlush is not called: the caller
// must read Flushed, which may be beyond its record. Otherwise the caller waits as after Append.
func (l *Log) AppendAlone(term uint32, typ Type, flags uint8, txid uint64, fill Fill) (end LSN, flushed bool, err error) {
	end, alone, err := l.addInline(term, typ, flags, txid, fill)
	if !alone {
		return end, false, err
	}
	flushed = l.flush() == nil // fail reports an error to everyone
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.delay.inline = false; l.mu.end.lsn > l.Flushed() {
		signal(l.work)
	}
	return end, flushed, nil
}

// addInline appends a record, and reports whether the caller must flush it instead of the writer.
func (l *Log) addInline(term uint32, typ Type, flags uint8, txid uint64, fill Fill) (end LSN, alone bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	idle := l.mu.end.lsn == l.Flushed() && !l.mu.delay.inline
	if end, err = l.add(term, typ, flags, txid, fill); err != nil {
		return 0, false, err
	}
	if alone = idle && l.mu.delay.missing() == 0; alone {
		l.mu.delay.inline = true
	} else {
		l.wakeWriter()
	}
	return end, alone, nil
}

// add assigns a record its LSN and appends it to the in-memory tail. mu must be held.
func (l *Log) add(term uint32, typ Type, flags uint8, txid uint64, fill Fill) (end LSN, err error) {
	if l.mu.err != nil {
		return 0, l.mu.err
	}
	if !typ.valid() {
		return 0, fmt.Errorf("%w: %v", ErrRefused, typ)
	}
	r := Record{LSN: l.mu.end.lsn, Prev: l.mu.end.prev, Term: term, Type: typ, Flags: flags, TxID: txid}
	next := l.mu.end
	if err := next.step(r); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if r.Time, r.Payload, err = fill(r.LSN); err != nil {
		return 0, err
	}
	if len(r.Payload) > MaxRecordBytes-HeaderBytes {
		return 0, fmt.Errorf("%w: %d bytes of payload", ErrTooLarge, len(r.Payload))
	}
	c := l.mu.tail.chunkFor(int(r.length()), l.mu.end)
	c.buf = r.append(c.buf)
	l.extend(r)
	l.mu.delay.queued++
	return r.End(), nil
}

// wakeWriter wakes the writer if the next group is complete, or has just got its first record. mu must be
// held.
func (l *Log) wakeWriter() {
	switch c := &l.mu.delay; {
	case c.inline: // the inline committer wakes it afterwards
	case c.missing() == 0:
		l.announce()
	case c.queued == 1: // it starts the group commit delay
		signal(l.work)
	}
}

// AppendRaw appends encoded records from a primary's log, which begin at lsn, without waiting for the disk.
// It appends all or none: ErrRefused means that they are damaged or do not continue the log. The bytes are
// copied.
func (l *Log) AppendRaw(lsn LSN, recs []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.err != nil {
		return l.mu.err
	}
	if lsn != l.mu.end.lsn {
		return fmt.Errorf("%w: it begins at %v, the log ends at %v", ErrRefused, lsn, l.mu.end.lsn)
	}
	var parsed []Record
	for p, rest := l.mu.end, recs; len(rest) > 0; {
		r, err := DecodeRecord(rest, p.lsn)
		if err == nil {
			err = p.step(r)
		}
		if err != nil {
			return fmt.Errorf("%w: at %v: %w", ErrRefused, p.lsn, err)
		}
		parsed, rest = append(parsed, r), rest[r.length():]
	}
	for _, r := range parsed {
		c := l.mu.tail.chunkFor(int(r.length()), l.mu.end)
		c.buf = append(c.buf, recs[:r.length()]...)
		recs = recs[r.length():]
		l.extend(r)
	}
	if len(parsed) > 0 {
		l.announce()
	}
	return nil
}

// extend moves the end of the log over r, whose bytes are in the tail.
func (l *Log) extend(r Record) {
	if r.Type == TypeTermStart {
		l.mu.terms = append(l.mu.terms, TermStart{Term: r.Term, LSN: r.LSN})
	}
	l.mu.end = point{lsn: r.End(), prev: r.length(), term: r.Term, chain: chain(l.mu.end.chain, r.crc)}
	l.mu.stats.Records++
	l.mu.stats.Bytes += uint64(r.length())
}

// announce wakes the writer and the readers that wait at the end.
//
// It wakes the readers last, because Go runs the goroutine woken last first: records should leave for a standby
// before the writer's sync occupies the processor.
func (l *Log) announce() {
	signal(l.work)
	l.wakeReaders()
}

func (l *Log) wakeReaders() {
	if l.mu.appended != nil {
		close(l.mu.appended)
		l.mu.appended = nil
	}
}

// signal sends on c without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// WaitFlushed blocks until everything below lsn, the end of a record, is on this node's disk.
func (l *Log) WaitFlushed(ctx context.Context, lsn LSN) error {
	for l.Flushed() < lsn {
		done, err := l.groupOf(lsn)
		if err != nil {
			return err
		}
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// groupOf returns a channel that closes when the group that covers lsn is durable or lost. If lsn is already
// flushed it returns a closed channel, because the pending group may never be written.
func (l *Log) groupOf(lsn LSN) (<-chan struct{}, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.mu.err != nil:
		return nil, l.mu.err
	case lsn > l.mu.end.lsn:
		return nil, fmt.Errorf("%w: %v, the end is %v", ErrBeyondEnd, lsn, l.mu.end.lsn)
	case lsn <= l.Flushed():
		return closedChannel, nil
	case l.mu.syncing != nil && lsn <= l.mu.syncing.end:
		return l.mu.syncing.awaited(), nil
	}
	return l.mu.pending.awaited(), nil
}

var closedChannel = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Flushed returns the LSN below which everything is on this node's disk.
func (l *Log) Flushed() LSN { return LSN(l.flushed.Load()) }

// End returns the LSN of the next record.
func (l *Log) End() LSN {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.end.lsn
}

// Start returns the oldest LSN that can be read.
func (l *Log) Start() LSN {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.segments[0]
}

// Terms returns the term history, oldest first, of the whole log: also of the part
// that was released.
func (l *Log) Terms() []TermStart {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.mu.terms)
}

// LastTerm returns the term of the last record, 0 for an empty log.
func (l *Log) LastTerm() uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.end.term
}

// Stats returns the log's counters.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	stats := l.mu.stats
	stats.DiskOps = l.diskOps.Load()
	return stats
}

// Err returns why the log can no longer be used, or nil.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.err
}

// Close writes and syncs what was appended, stops both goroutines and closes the
// files. Readers that wait get ErrClosed. The error is the log's failure, if any.
func (l *Log) Close() error {
	l.mu.Lock()
	if l.mu.err == ErrClosed {
		l.mu.Unlock()
		return nil
	}
	failed := l.mu.err
	l.mu.err = ErrClosed // from here on nothing is appended
	l.mu.Unlock()
	close(l.quit)
	l.threads.Wait()

	l.disk.Lock()
	defer l.disk.Unlock()
	if failed == nil {
		failed = l.finish()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wakeAll()
	if err := l.closeSegment(); failed == nil {
		failed = err
	}
	return failed
}

// closeSegment closes the segment's file, if one is open.
func (l *Log) closeSegment() error {
	if l.disk.segment == nil {
		return nil
	}
	s := l.disk.segment
	l.disk.segment = nil
	return errors.Join(s.endSteady(), s.file.Close())
}

// finish flushes the last group and sets both durability marks, so that the next Open can prove every record
// durable.
func (l *Log) finish() error {
	if err := l.flushLocked(); err != nil {
		return err
	}
	if err := l.disk.segment.markBoth(l.Flushed()); err != nil {
		return err
	}
	return l.disk.segment.file.SyncData()
}

// fail marks the log as failed, so that later operations return ErrFailed, and wakes all waiters. It returns err.
func (l *Log) fail(err error) error {
	l.mu.Lock()
	first := l.mu.err == nil
	if first {
		l.mu.err = fmt.Errorf("%w: %w", ErrFailed, err)
	}
	l.wakeAll()
	l.mu.Unlock()
	if first {
		l.reportFailure(err)
	}
	return err
}

// reportFailure logs a failure and calls Options.Fatal. mu must not be held.
func (l *Log) reportFailure(err error) {
	l.opts.Logger.Error("log failed", "dir", l.opts.Dir, "err", err)
	if l.opts.Fatal != nil {
		l.opts.Fatal(err)
	}
}

// wakeAll wakes all goroutines that wait for a group or a record, so that they check the log's state again.
func (l *Log) wakeAll() {
	if l.mu.syncing != nil {
		l.mu.syncing.wake()
		l.mu.syncing = nil
	}
	l.mu.pending.wake()
	l.mu.pending = new(group)
	l.wakeReaders()
}
