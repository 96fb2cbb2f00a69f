package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
)

// Effect is the change that one log record makes to the store. Commit, Prepare, Resolve and Pass construct
// one.
type Effect struct {
	kind  effectKind
	gid   string
	time  hlc.Timestamp
	batch *Batch

	summarizer Summarizer
	derived    *Batch
	abandoned  *func(gid string) bool // a pointer, because the public API has Effect as a comparable type
}

type effectKind uint8

const (
	effectPass effectKind = iota
	effectCommit
	effectPrepare
	effectResolve
)

// Commit returns an effect that writes a batch's rows as versions at commit timestamp ts, and its meta rows.
func Commit(ts hlc.Timestamp, b *Batch) Effect { return Effect{kind: effectCommit, time: ts, batch: b} }

// Prepare returns an effect that writes a batch's rows as intents of gid, prepared at ts. The store keeps the
// batch's keys, locks and meta rows until gid is resolved. A staged batch is stored whole instead.
func Prepare(gid string, ts hlc.Timestamp, b *Batch) Effect {
	return Effect{kind: effectPrepare, gid: gid, time: ts, batch: b}
}

// Resolve returns an effect that turns the intents of gid into versions at the commit timestamp, and writes
// the meta rows that gid was prepared with. A timestamp of 0 aborts, and discards both. Meta rows in b, which
// may be nil, are written either way. A gid that is not prepared counts as already resolved.
func Resolve(gid string, commit hlc.Timestamp, b *Batch) Effect {
	return Effect{kind: effectResolve, gid: gid, time: commit, batch: b}
}

// Pass returns an effect that changes no rows. It advances the applied position, and raises Visible to ts.
func Pass(ts hlc.Timestamp) Effect { return Effect{time: ts} }

// hasBytes reports whether the effect is a commit or prepare whose batch has at least the given size.
func (e Effect) hasBytes(bytes int) bool {
	return e.kind != effectResolve && e.batch != nil && e.batch.Size() >= bytes
}

// Errors of Apply. They mean that the log contains an invalid record. It is not applied, and the caller must
// not apply any later one.
var (
	ErrPrepared = errors.New("storage: the transaction is prepared already")
	ErrIntent   = errors.New("storage: the key has another transaction's intent")
	ErrEffect   = errors.New("storage: the record cannot be applied")
)

// Apply makes one record's effect visible, atomically with its position. It ignores a record at or below Applied.
// Records must come in log order. Apply raises Visible to the effect's timestamp, so the log's writer must ensure
// that no record after this one is assigned a commit or prepare timestamp at or below that timestamp.
//
// Several effects stand for consecutive records, of which none is applied yet and the last ends at pos. They
// must all be commits, and become visible together.
func (s *Store) Apply(pos Position, effects ...Effect) error {
	s.apply.Lock()
	defer s.apply.Unlock()
	if pos.LSN <= s.apply.applied.LSN {
		return nil
	}
	if pos.Term < s.apply.applied.Term {
		return fmt.Errorf("%w: term %d after %d", ErrEffect, pos.Term, s.apply.applied.Term)
	}
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.release()
	b := s.db.NewBatchWithSize(batchBytesFor(effects)+s.staged.commitBytes(effects), keepBatch)
	defer b.Close()
	w := writer{Batch: b, store: s, bulk: len(effects) == 1 && effects[0].hasBytes(s.outOfLine.bulkBytes)}
	visible := s.Visible()
	for _, eff := range effects {
		if len(effects) > 1 && eff.kind != effectCommit { // other kinds read the store, which does not have b yet
			return fmt.Errorf("%w: only commits go together", ErrEffect)
		}
		if err := s.write(&w, eff); err != nil {
			return fmt.Errorf("apply the record before %v: %w", pos.LSN, err)
		}
		visible = max(visible, eff.time)
	}
	if err := w.finish(); err != nil {
		return err
	}
	if err := s.addDerived(b, encodeApplied(pos, visible), effects...); err != nil {
		return err
	}
	size := b.Len()
	if size >= bulkBatchBytes {
		throttle.NoteBulk()
	}
	s.written.Add(int64(b.Count()))
	s.lists.note(b)
	if w.prepared != nil {
		s.pending.Store(s.pending.Load().with(w.prepared))
	}
	if w.staged != nil {
		s.staged.add(w.staged)
	}
	if err := s.commitAt(b, encodeApplied(pos, visible)); err != nil {
		return err
	}
	resolves := len(effects) == 1 && effects[0].kind == effectResolve
	if resolves {
		s.pending.Store(s.pending.Load().without(effects[0].gid))
	}
	if threshold.Checks && w.intents != nil {
		s.checkIntents(w.intents)
	}
	s.dead.noteWrites(effects)
	if w.unstaged != nil {
		s.dead.noteWrites([]Effect{{batch: w.unstaged}})
		s.staged.remove(effects[0].gid)
	}
	s.apply.applied = pos
	s.visible.Store(uint64(visible))
	if resolves {
		s.unmark(effects[0].gid)
	}
	return s.apply.ramp.wrote(s.db, size)
}

// bulkBatchBytes is the batch size from which a write is reported to package throttle as bulk work.
var bulkBatchBytes = threshold.Of("storage.bulkBatchBytes", 128<<10, 1<<10, 16<<10)

// commitAt commits the batch of some records together with their end position, or adds it to the coalescer.
func (s *Store) commitAt(b *pebble.Batch, position [appliedBytes]byte) error {
	if s.coalescer.shouldBuffer(b.Len()) {
		return s.coalesce(b, position)
	}
	if err := b.Set(keyApplied, position[:], nil); err != nil {
		return err
	}
	return s.commit(b)
}

// keepBatch is a batch option that lets Pebble reuse a closed batch's buffer of up to 4 MiB, enough for the large
// records of a bulk copy.
var keepBatch = pebble.WithMaxRetainedSizeBytes(4 << 20)

// batchBytesFor estimates the size of the Pebble batch for effects, without the intents that they resolve.
func batchBytesFor(effects []Effect) int {
	const beside = 2 + suffixBytes + 3 // overhead of a version: key framing, flags and longer lengths
	size := 64
	for _, eff := range effects {
		if eff.batch == nil {
			continue
		}
		size += eff.batch.Size() + beside*eff.batch.Count()
		if eff.summarizer != nil { // a batch that outgrows its buffer is copied to one of twice the size
			size += eff.batch.Size() / 6
		}
		if eff.derived != nil {
			size += eff.derived.Size() + beside*eff.derived.Count()
		}
		if eff.kind == effectPrepare && !eff.batch.Staged() { // an intent has its gid, and the transaction's row lists its key
			size += eff.batch.Count()*(9+len(eff.gid)) + min(eff.batch.Size(), 32*eff.batch.Count())
		}
	}
	return size
}

func (s *Store) write(b *writer, eff Effect) error {
	if eff.time > hlc.Max {
		return fmt.Errorf("%w: timestamp %d", ErrEffect, uint64(eff.time))
	}
	switch b.summarizer = eff.summarizer; eff.kind {
	case effectCommit:
		return s.writeCommit(b, eff.time, eff.batch)
	case effectPrepare:
		return s.writePrepare(b, eff)
	case effectResolve:
		return s.writeResolve(b, eff)
	}
	return nil
}

func (s *Store) writeCommit(b *writer, ts hlc.Timestamp, batch *Batch) (err error) {
	if batch == nil {
		return nil
	}
	ranges := rangeDeleter{store: s, b: b.Batch}
	defer func() { err = errors.Join(err, ranges.close()) }()
	for op := range batch.Ops() {
		s.noteChange(op, ts)
		if op.Kind == OpDeleteRange {
			err = b.deleteRange(&ranges, op.Key, op.Value)
		} else {
			err = writeOp(b, ts, op)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writeOp adds the writes of one op at commit timestamp ts to b.
func writeOp(b *writer, ts hlc.Timestamp, op Op) error {
	switch op.Kind {
	case OpPut, OpDelete, OpPutMoved, OpDeleteMoved:
		if ts == 0 {
			return fmt.Errorf("%w: a row without a commit timestamp", ErrEffect)
		}
		return b.setVersion(op.Key, ts, op.Tombstone, op.WriteTime, op.Value)
	case OpPatch:
		if ts == 0 {
			return fmt.Errorf("%w: a row without a commit timestamp", ErrEffect)
		}
		p, summary := cutPatch(op.Value)
		return b.setPatch(op.Key, ts, p, summary)
	case OpVersion:
		return b.setVersion(op.Key, op.Time, op.Tombstone, op.WriteTime, op.Value)
	case OpPutMeta:
		return b.Set(prefixOf(spaceMeta, op.Key), op.Value, nil)
	case OpDeleteMeta:
		return b.Delete(prefixOf(spaceMeta, op.Key), nil)
	case OpLock:
		return nil
	}
	return fmt.Errorf("%w: op kind %d", ErrEffect, op.Kind)
}

// setVersion adds a version, encoding it in place.
func setVersion(b *pebble.Batch, s stub, key []byte, ts hlc.Timestamp, tombstone bool, written hlc.Timestamp, value []byte) error {
	var buf [stubBytes + 9]byte
	head := appendVersionHead(s.append(buf[:0]), tombstone, written)
	op := b.SetDeferred(len(key)+2+suffixBytes, len(head)+len(value))
	appendTime(appendPrefix(op.Key[:0], spaceData, key), ts)
	copy(op.Value[copy(op.Value, head):], value)
	return op.Finish()
}

// writePrepare adds the intents of a prepare, and the row that describes the prepared transaction.
func (s *Store) writePrepare(b *writer, eff Effect) (err error) {
	if eff.batch == nil || eff.time == 0 || eff.gid == "" {
		return fmt.Errorf("%w: a prepare without gid, timestamp or batch", ErrEffect)
	}
	row, finder := prefixOf(spacePrepared, []byte(eff.gid)), s.newIntentFinder(eff.batch.Count())
	defer func() { err = errors.Join(err, finder.close()) }()
	if finder.pending.named(eff.gid) != nil || s.staged.named[eff.gid] != nil {
		return fmt.Errorf("%w: %s", ErrPrepared, eff.gid)
	}
	if eff.batch.Staged() {
		return b.writeStaged(eff)
	}
	b.prepared = newPendingTx(eff.gid, eff.batch, !b.bulk && worthCopying(eff.batch) && len(finder.pending) < pendingMax)
	b.intents = eff.batch
	var keep Batch
	keep.Grow(0, int64(min(eff.batch.Size(), 32*eff.batch.Count())))
	for op := range eff.batch.Ops() {
		switch op.Kind {
		case OpPut, OpDelete, OpPutMoved, OpDeleteMoved, OpPatch:
			if err := writeIntent(b, finder, eff, op); err != nil {
				return err
			}
			keep.bytes(keep.op(opIntent), op.Key)
		case OpLock:
			keep.Lock(op.Key, op.Strength)
		case OpPutMeta:
			keep.PutMeta(op.Key, op.Value)
		case OpDeleteMeta:
			keep.DeleteMeta(op.Key)
		default:
			return fmt.Errorf("%w: op kind %d in a prepare", ErrEffect, op.Kind)
		}
	}
	kept := keep.Encode()
	set := b.SetDeferred(len(row), 8+len(kept))
	copy(set.Key, row)
	binary.LittleEndian.PutUint64(set.Value, uint64(eff.time))
	if copy(set.Value[8:], kept); b.prepared.intents != nil {
		b.prepared.row = bytes.Clone(set.Value)
	}
	return set.Finish()
}

// preparedBytesMin is the size from which a prepare stores its large values out of line at once.
var preparedBytesMin = threshold.Of("storage.preparedBytesMin", 32<<10, 256, 8<<10)

// writeIntent adds the intent for op to b. If the record is large, a value that the summarizer selects goes out of
// line at once, so that it is written only once. In a small record the value stays in the intent, and goes out of
// line at commit, where readers can find it directly by its commit time.
func writeIntent(b *writer, finder *intentFinder, eff Effect, op Op) (err error) {
	stored, found, err := finder.find(op.Key)
	if found {
		err = b.replaceIntent(eff, op.Key, stored)
	}
	if err != nil {
		return err
	}
	var buf [128]byte
	head := buf[:0]
	if op.Kind == OpPatch {
		var p patch
		p, op.Value = cutPatch(op.Value)
		head = append(head, p...)
		b.store.outOfLine.notePatch()
	} else if b.bulk || eff.hasBytes(preparedBytesMin) {
		var s stub
		if s, op.Value, err = b.separate(heldValue{preparedRef(eff.time), op.WriteTime, op.Key, op.Value}); err != nil {
			return err
		}
		head = s.append(head)
	}
	head = appendIntentHead(head, op.Tombstone, op.WriteTime, eff.time, eff.gid)
	set := b.SetDeferred(len(finder.key), len(head)+len(op.Value))
	copy(set.Key, finder.key)
	copy(set.Value[copy(set.Value, head):], op.Value)
	b.prepared.add(op.Key, set.Value)
	return set.Finish()
}

// writeResolve adds the writes that commit or abort a prepared transaction, and the meta rows of eff.
func (s *Store) writeResolve(b *writer, eff Effect) error {
	if eff.batch != nil {
		for op := range eff.batch.Ops() {
			if op.Kind != OpPutMeta && op.Kind != OpDeleteMeta {
				return fmt.Errorf("%w: op kind %d in a resolve", ErrEffect, op.Kind)
			}
		}
	}
	value, found, err := s.preparedRow(eff.gid)
	if err != nil {
		return err
	}
	if found {
		if err := s.resolveAll(b, eff, value); err != nil {
			return err
		}
		if err := b.Delete(prefixOf(spacePrepared, []byte(eff.gid)), nil); err != nil {
			return err
		}
	}
	return s.writeCommit(b, eff.time, eff.batch)
}

// resolveAll adds to b the writes that commit or abort a prepared transaction, as eff says. prepared is the
// transaction's stored row, which lists its intents and meta rows, or holds its staged batch.
func (s *Store) resolveAll(b *writer, eff Effect, prepared []byte) (err error) {
	_, kept, err := decodePrepared(prepared)
	if err != nil {
		return err
	}
	if kept.Staged() {
		if b.unstaged = kept; eff.time == 0 {
			return nil
		}
		return s.writeCommit(b, eff.time, kept)
	}
	b.intents = kept
	spans := s.intentSpans(kept)
	for _, span := range spans { // first, or they would cover the new versions
		if err := b.DeleteRange(span.lo, span.hi, nil); err != nil {
			return err
		}
	}
	finder := s.newIntentFinder(kept.Count())
	defer func() { err = errors.Join(err, finder.close()) }()
	at := 0
	for op := range kept.Ops() {
		if eff.time != 0 {
			s.noteChange(op, eff.time)
		}
		if op.Kind == opIntent {
			if len(spans) > 0 && at == spans[0].to {
				spans = spans[1:]
			}
			err = resolveIntent(b, finder, eff, op.Key, len(spans) > 0 && at >= spans[0].from)
			at++
		} else if eff.time != 0 {
			err = writeOp(b, eff.time, op)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// resolveIntent removes the intent at key, and adds its version if eff commits. If spanned is set, a range
// tombstone does the removal.
func resolveIntent(b *writer, finder *intentFinder, eff Effect, key []byte, spanned bool) error {
	value, found, err := finder.find(key)
	if err != nil || !found { // a range deletion has removed it
		return err
	}
	if eff.time == 0 && isForeign(eff.gid, key, value) {
		return b.Set(finder.key, value, nil) // again, because a span may cover it
	}
	if !spanned {
		if err := b.Delete(finder.key, nil); err != nil {
			return err
		}
	}
	return commitIntent(b, eff, key, value)
}

// commitIntent adds the version that a stored intent becomes, unless eff aborts it.
func commitIntent(b *writer, eff Effect, key, stored []byte) error {
	s, value := cutStub(stored)
	in, gid, err := decodeIntentRawGID(key, value)
	if err != nil {
		return err
	}
	if string(gid) != eff.gid {
		return fmt.Errorf("%w: key %x", ErrIntent, key)
	}
	switch {
	case eff.time == 0:
		return deleteValue(b.Batch, key, s)
	case s.anchor != 0:
		p, _ := cutPatch(stored)
		return b.setPatch(key, eff.time, p, in.Value)
	case s.ref == 0:
		return b.setVersion(key, eff.time, in.Tombstone, in.written, in.Value)
	}
	return setVersion(b.Batch, s, key, eff.time, in.Tombstone, in.written, in.Value)
}

// ramp flushes memtables early during the first writes after Open. Pebble begins with a tiny memtable, doubles the
// size at each rotation, and flushes nothing until the queued memtables add up to a full-sized one. Every read
// would have to search that whole queue, so during this phase ramp starts a flush whenever there are more than two
// memtables.
type ramp struct {
	written  int             // bytes since the start
	checked  int             // the value of written when the memtables were last counted
	flushing <-chan struct{} // closed when the last flush has finished; nil before the first
}

const rampMemTables = 2

var (
	rampBytes     = memTableBytes * memTablesMax
	rampStepBytes = threshold.Of("storage.rampStepBytes", 128<<10, 1<<10, 32<<10)
)

func (r *ramp) wrote(db *pebble.DB, bytes int) error {
	if r.written >= rampBytes {
		return nil
	}
	r.written += bytes
	if r.written-r.checked < rampStepBytes {
		return nil
	}
	r.checked = r.written
	if !r.idle() || db.Metrics().MemTable.Count <= rampMemTables {
		return nil
	}
	flushing, err := db.AsyncFlush()
	r.flushing = flushing
	return err
}

// idle reports whether no flush is running. Starting a second one would only queue another small memtable.
func (r *ramp) idle() bool {
	if r.flushing == nil {
		return true
	}
	select {
	case <-r.flushing:
		return true
	default:
		return false
	}
}
