package shard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/sequence"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// loadLocked rebuilds the shard's in-memory state from the store: ownership, lost spans, sequences, prepared
// transactions and the catalog. mu must be held.
func (s *Shard) loadLocked() error {
	defer s.pipeline.ResetLocked(s.store().Applied().LSN)
	s.clock.SetCeiling(commit.Ceiling(s.store().Visible()))
	s.clock.Observe(s.store().Visible())
	var lost session.Lost
	err := s.store().MetaRange(nil, nil, func(key, value []byte) error {
		switch k := string(key); {
		case strings.HasPrefix(k, ownedMeta):
			x, err := loadOwned(key, value)
			s.mu.units.set(x)
			return err
		case strings.HasPrefix(k, txntable.MetaPrefix), strings.HasPrefix(k, sequence.MetaPrefix):
			return nil // read below
		case k == lossyMeta:
			if len(value) != 8 {
				return record.ErrDamaged
			}
			s.mu.lossy = hlc.Timestamp(binary.LittleEndian.Uint64(value))
			return nil
		case strings.HasPrefix(k, lostMeta):
			span, err := parseLost(key, value)
			lost = append(lost, span)
			return err
		case strings.HasPrefix(k, termMeta), k == copiedMeta:
			return nil // read when asked for
		case k == versionMeta:
			s.mu.units.version = binary.BigEndian.Uint64(value)
			return nil
		}
		return fmt.Errorf("the store has a meta row %q that this version does not know", key)
	})
	if err != nil {
		return err
	}
	s.losses.Store(&lost)
	if err := s.sequences.LoadLocked(s.store()); err != nil {
		return err
	}
	if err := s.txns.LoadLocked(s.store()); err != nil {
		return err
	}
	if err := s.vectors.Reset(); err != nil {
		return err
	}
	_, defining, err := s.store().IntentAt(catalogcache.MarkKey)
	if err != nil {
		return err
	}
	s.catalogs.Pending.SetPrepared(defining)
	if err := s.loadCatalog(s.store().Visible(), catalogcache.Write{}); err != nil {
		return err
	}
	return s.vectors.Orders.Open(s.catalogs.NewestLocked())
}

const versionMeta = "own"

// lossyMeta is the meta key that stores the first timestamp of the latest term whose promotion may have lost
// acknowledged writes (T16).
const lossyMeta = "lossy"

// skipIntents is a storage.Resolver that treats every intent as uncommitted.
func skipIntents(storage.Intent) (hlc.Timestamp, error) { return 0, nil }

// Advance declares that every record below lsn is committed under the current sync mode, and wakes the
// applier.
func (s *Shard) Advance(lsn wal.LSN) {
	if s.commitUpTo(lsn) {
		s.wakeApplier()
	}
}

// commitUpTo raises the commit LSN to lsn, and reports whether it changed.
func (s *Shard) commitUpTo(lsn wal.LSN) bool {
	for {
		old := s.committed.Load()
		if uint64(lsn) <= old || s.committed.CompareAndSwap(old, uint64(lsn)) {
			return uint64(lsn) > old
		}
	}
}

func (s *Shard) wakeApplier() {
	select {
	case s.advanced <- struct{}{}:
	default:
	}
}

// runApplier is the applier goroutine's loop: it applies committed records in log order until the shard closes.
func (s *Shard) runApplier() {
	for {
		select {
		case <-s.applier.token:
			s.applyWithToken(s.applyCommitted)
		case <-s.ctx.Done():
			return
		}
		select {
		case <-s.advanced:
		case <-s.ctx.Done():
			return
		}
	}
}

// applyFlushed is the inline commit of a standalone shard. It marks the flushed log as committed and applies
// it on the caller's goroutine, or wakes the applier if another goroutine is applying. own is the caller's
// record: if it is next, it is applied without reading the log.
func (s *Shard) applyFlushed(own wal.Record) {
	s.commitUpTo(s.log.Flushed())
	select {
	case <-s.applier.token:
		s.applyWithToken(func() error {
			if generation := s.logGeneration.Load(); s.Applied() == own.LSN {
				if _, err := s.applyRecords([]wal.Record{own}, generation); err != nil {
					return fmt.Errorf("%v at %v: %w", own.Type, own.LSN, err)
				}
				s.notifyApplied()
			}
			return s.applyCommitted()
		})
	default:
		s.wakeApplier()
	}
}

// applyWithToken runs apply, and then puts the applier's token back. That token is the exclusive right to apply
// records, and the caller must have taken it from the channel in Shard.applier. An error or panic, even on a
// session's goroutine, fails the shard, and nothing more is applied.
func (s *Shard) applyWithToken(apply func() error) {
	defer func() { s.applier.token <- struct{}{} }()
	if s.applier.stuck || s.ctx.Err() != nil {
		return
	}
	err := types.Guarded(apply)
	if p, ok := errors.AsType[*types.Panic](err); ok {
		err = fmt.Errorf("internal error while applying the log: %w\n%s", p, p.Stack)
	}
	if s.applier.stuck = err != nil; s.applier.stuck && s.ctx.Err() == nil {
		s.logger.Error("apply failed", "shard", s.opts.ID, "err", err)
		s.pipeline.Fail(err)
	}
}

// Rewind lowers the commit LSN to lsn before the log is truncated there. Neither the records at or above lsn
// nor their replacements are applied until Advance commits them. It fails if some are already applied: that
// cannot be undone, and the node needs a base backup.
func (s *Shard) Rewind(lsn wal.LSN) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	s.committed.Store(min(s.committed.Load(), uint64(lsn)))
	s.logGeneration.Add(1)
	if at := s.Applied(); at > lsn {
		return fmt.Errorf("records up to %v are applied and cannot be undone", at)
	}
	return nil
}

// applyCommitted applies all committed records. It starts over if the log was truncated or a base backup
// replaced the store meanwhile, since the records that it had read are then invalid.
func (s *Shard) applyCommitted() error {
	for {
		generation := s.logGeneration.Load()
		err := s.applyLog(generation)
		if s.logGeneration.Load() == generation {
			return err
		}
	}
}

func (s *Shard) applyLog(generation int64) error {
	limit := wal.LSN(s.committed.Load())
	if s.Applied() >= limit {
		return nil
	}
	r, err := s.log.ReadFrom(s.Applied())
	if err != nil {
		return err
	}
	defer r.Close()
	defer s.notifyApplied()
	var buf [4]wal.Record
	records, unreported := buf[:0], 0
	for at := s.Applied(); at < limit; limit = wal.LSN(s.committed.Load()) {
		if records, err = s.readRecords(r, records[:0], int(min(limit-at, togetherBytes))); err != nil {
			return err
		}
		at = records[len(records)-1].End()
		for rest := records; len(rest) > 0; {
			n, err := s.applyRecords(rest, generation)
			if err != nil {
				return fmt.Errorf("%v at %v: %w", rest[n].Type, rest[n].LSN, err)
			}
			if rest, unreported = rest[n:], unreported+n; unreported >= tellEvery {
				s.notifyApplied()
				unreported = 0
			}
		}
	}
	return nil
}

var (
	// togetherBytes bounds the records that are read and applied as one batch, because the client of the
	// first waits for the last.
	togetherBytes = threshold.Of[wal.LSN]("shard.togetherBytes", 64<<10, 256, 8<<10)
	// tellEvery is the number of consecutively applied records after which replication is notified of the
	// progress.
	tellEvery = threshold.Of("shard.tellEvery", 64, 1, 8)
)

// readRecords reads the next log records, at least one and otherwise up to the given bytes, and appends them
// to records.
func (s *Shard) readRecords(r *wal.Reader, records []wal.Record, bytes int) ([]wal.Record, error) {
	at, raw, err := r.NextBytes(s.ctx, bytes)
	if err != nil {
		return nil, err
	}
	for len(raw) > 0 {
		rec, err := wal.DecodeRecord(raw, at)
		if err != nil {
			return nil, &wal.DamageError{LSN: at, Reason: err.Error()}
		}
		records, raw, at = append(records, rec), raw[rec.End()-at:], rec.End()
	}
	return records, nil
}

// applyRecords applies the first record and, if it is a plain commit (rows only, no catalog change), the plain
// commits directly after it. It then wakes their waiters. It returns the number applied or, on error, the index of
// the record that failed, or 0 if the store refused the whole batch.
func (s *Shard) applyRecords(records []wal.Record, generation int64) (int, error) {
	s.applying.Lock()
	defer s.applying.Unlock()
	if s.logGeneration.Load() != generation {
		return 0, errLogReplaced
	}
	var changeBuf [4]change
	var effectBuf [4]storage.Effect
	changes, err := s.changesOf(changeBuf[:0], records)
	if err != nil {
		return 0, err
	}
	effects, ts := slices.Grow(effectBuf[:0], len(changes)), hlc.Timestamp(0)
	for i, c := range changes {
		effects, ts = append(effects, summarized(s, records[i], c.effect)), max(ts, hlc.Timestamp(records[i].Time))
	}
	for i, c := range changes {
		if c.vectors == nil {
			continue
		}
		if err := c.vectors(); err != nil {
			return i, err
		}
	}
	last := records[len(changes)-1]
	if err := s.vectors.Apply(s.store(), storage.Position{Term: last.Term, LSN: last.End()}, effects); err != nil {
		return 0, err
	}
	s.clock.Observe(ts)
	s.clock.SetCeiling(commit.Ceiling(ts))

	s.mu.Lock()
	defer s.mu.Unlock()
	for i, c := range changes {
		if c.after != nil {
			if err := c.after(); err != nil {
				return i, err
			}
		}
		s.pipeline.NoteAppliedLocked(records[i].End())
	}
	s.pipeline.AnnounceLocked()
	return len(changes), nil
}

// changesOf appends the change of the first record and, if that is a plain commit, those of the plain commits
// directly after it. A later record that cannot be decoded ends the batch, and fails as the first of the next
// one.
func (s *Shard) changesOf(changes []change, records []wal.Record) ([]change, error) {
	first, err := s.changeOf(records[0])
	if changes = append(changes, first); err != nil || !first.plain {
		return changes, err
	}
	changes = slices.Grow(changes, len(records)-1)
	for _, rec := range records[1:] {
		if rec.Type != wal.TypeTxn { // decoding other types has side effects
			break
		}
		c, unread := s.changeOf(rec)
		if unread != nil || !c.plain {
			s.catalogs.Pending.EndApply() // the log may be truncated before its turn
			break
		}
		changes = append(changes, c)
	}
	return changes, nil
}

func (s *Shard) notifyApplied() {
	if s.opts.OnApply != nil {
		s.opts.OnApply()
	}
}

var errLogReplaced = errors.New("the log was truncated, or a base backup replaced the data of the record")

// change is the effect of one log record on the store, on vector indexes and, through after, which runs with
// mu held, on memory.
type change struct {
	effect  storage.Effect
	after   func() error
	vectors func() error // updates vector indexes before the store; may be nil
	plain   bool         // a commit of rows that does not change the catalog
}

// withVectorWrites returns c extended to apply the batch, committed at ts, to the open vector indexes.
func (c change) withVectorWrites(s *Shard, b *storage.Batch, ts hlc.Timestamp) change {
	if s.vectors.AnyOpen() || !c.plain { // other records may announce an order
		c.vectors = func() error { s.vectors.Commit(b, ts); return nil }
	}
	return c
}

var errUnknownRecord = errors.New("the log has a record that this version does not apply")

// changeOf decodes a log record into the change that applying it makes.
func (s *Shard) changeOf(rec wal.Record) (change, error) {
	ts := hlc.Timestamp(rec.Time)
	t, err := record.Decode(rec)
	if err != nil {
		return change{}, err
	}
	switch rec.Type {
	case wal.TypeTxn, wal.TypeIngest, wal.TypeDrop:
		b := t.Batch
		catalogChanged := s.catalogAfter(ts, b)
		plain := rec.Type == wal.TypeTxn && catalogChanged == nil
		return change{effect: storage.Commit(ts, b), after: s.commitAfter(rec, b, catalogChanged), plain: plain}.withVectorWrites(s, b, ts), nil
	case wal.TypePrepare:
		return s.prepareChange(t, ts), nil
	case wal.TypeDecision:
		return s.decisionChange(rec, t, ts), nil
	case wal.TypeResolve:
		return s.resolveChange(t, ts)
	case wal.TypeOwn, wal.TypeSeal, wal.TypeReadsOff:
		return s.ownershipChange(rec, ts)
	case wal.TypeSeqMark:
		marks, err := sequence.DecodeRecord(rec.Payload)
		return change{effect: storage.Commit(ts, marks.Batch()), after: func() error { s.sequences.ApplyLocked(marks); return nil }}, err
	case wal.TypeHeartbeat:
		h, err := record.DecodeHeartbeat(rec.Payload)
		return change{effect: storage.Pass(ts), after: func() error { s.pipeline.NoteClosedLocked(h.Closed); return nil }}, err
	case wal.TypeTermStart:
		var b storage.Batch
		TermStart{rec.Term, rec.LSN, rec.Payload}.put(&b)
		if rec.Flags&wal.FlagLossy == 0 {
			return change{effect: storage.Commit(ts, &b), after: func() error { s.discardCheckpoint(); return nil }}, nil
		}
		b.PutMeta([]byte(lossyMeta), binary.LittleEndian.AppendUint64(nil, rec.Time))
		span := session.LostSpan{After: uint64(s.store().Visible()), Floor: rec.Time}
		putLost(&b, span)
		return change{effect: storage.Commit(ts, &b), after: func() error {
			lost := append(slices.Clone(s.lostSpans()), span)
			s.losses.Store(&lost)
			s.mu.lossy = ts
			s.discardCheckpoint()
			return nil
		}}, nil
	case wal.TypeCheckpoint:
		return change{effect: storage.Pass(ts), after: func() error { return s.applyCheckpoint(rec.Payload) }}, nil
	case wal.TypeSyncSet, wal.TypeHandover:
		return change{effect: storage.Pass(ts)}, nil
	}
	return change{}, fmt.Errorf("%w: %v", errUnknownRecord, rec.Type)
}

// commitAfter returns the in-memory step of applying a commit: it records which session committed, and
// reloads the catalog if the record changed it.
func (s *Shard) commitAfter(rec wal.Record, b *storage.Batch, catalogChanged func() error) func() error {
	drop, committed := rec.Type == wal.TypeDrop, txntable.CommitOf(rec)
	return func() error {
		if drop {
			s.txns.ApplyDropLocked(b)
		}
		s.txns.ApplyCommitLocked(committed)
		if catalogChanged != nil {
			return catalogChanged()
		}
		return nil
	}
}

// catalogAfter returns a function that reloads the catalog once the batch is stored, or nil if the batch does
// not touch the catalog.
func (s *Shard) catalogAfter(ts hlc.Timestamp, b *storage.Batch) func() error {
	written, touched := catalogcache.WriteOf(b)
	if !touched {
		return nil
	}
	s.catalogs.Pending.BeginApply(ts)
	return func() error {
		first := s.catalogs.NewestLocked() == nil
		err := s.loadCatalog(ts, written)
		if first {
			s.threads.Go(s.flushCatalog)
		}
		return err
	}
}

// flushCatalog flushes the store to make the catalog durable. The first catalog needs this at once: a standby
// that restarts while there is no primary knows only the committed records in its store, and without a
// catalog nobody can log in.
func (s *Shard) flushCatalog() {
	if err := s.store().Flush(); err != nil && s.ctx.Err() == nil {
		s.logger.Warn("flush the catalog", "shard", s.opts.ID, "err", err)
	}
}

func (s *Shard) prepareChange(p record.Txn, ts hlc.Timestamp) change {
	b := p.Batch
	if written, _ := catalogcache.WriteOf(b); written.HasMark() {
		s.catalogs.Pending.SetPrepared(true)
	}
	effect := storage.Prepare(p.GID, ts, b).Replacing(s.txns.Replaceable(p.GID))
	return change{effect: effect, vectors: func() error { s.vectors.Prepare(p.GID, b); return nil }, after: func() error {
		s.txns.ApplyPrepareLocked(p.GID, ts, b)
		return nil
	}}
}

func (s *Shard) decisionChange(rec wal.Record, d record.Txn, ts hlc.Timestamp) change {
	b := d.Batch
	var catalogChanged func() error
	if d.State == twophase.Committed {
		catalogChanged = s.catalogAfter(ts, b)
	}
	s.txns.BeginDecision(d.GID)
	return change{effect: storage.Commit(ts, b), after: func() error {
		s.txns.ApplyDecisionLocked(rec, d)
		if catalogChanged != nil {
			return catalogChanged()
		}
		return nil
	}}.withVectorWrites(s, b, ts)
}

func (s *Shard) resolveChange(r record.Txn, ts hlc.Timestamp) (change, error) {
	written, err := s.preparedCatalog(r.GID)
	if err != nil {
		return change{}, err
	}
	if !written.Empty() {
		s.catalogs.Pending.BeginApply(ts)
	}
	s.txns.BeginResolution(r.GID, ts)
	return change{effect: storage.Resolve(r.GID, ts, s.txns.StoredOutcome(r.GID, ts)), vectors: func() error { return s.vectors.Resolve(r.GID, ts) }, after: func() error {
		s.txns.ApplyResolutionLocked(r.GID, ts)
		if written.HasMark() {
			s.catalogs.Pending.SetPrepared(false)
		}
		if !written.Empty() && ts != 0 {
			return s.loadCatalog(s.store().Visible(), written)
		}
		return nil
	}}, nil
}

// preparedCatalog returns what a prepared transaction writes to the catalog; no keys if nothing.
func (s *Shard) preparedCatalog(gid string) (catalogcache.Write, error) {
	if record.WholeGID(gid) != gid { // a part contains only rows
		return catalogcache.Write{}, nil
	}
	p, _, err := s.store().PreparedAs(gid)
	return catalogcache.WriteOfKeys(p.Keys), err
}

func (s *Shard) ownershipChange(rec wal.Record, ts hlc.Timestamp) (change, error) {
	o, err := record.DecodeOwnership(rec.Payload)
	if err != nil {
		return change{}, err
	}
	var b storage.Batch
	for _, x := range o.Units {
		b.PutMeta(ownedKey(x.Unit), ownedValue(x))
	}
	if o.Version != 0 {
		b.PutMeta([]byte(versionMeta), binary.BigEndian.AppendUint64(nil, o.Version))
	}
	return change{effect: storage.Commit(ts, &b), after: func() error {
		s.mu.units.apply(ts, o)
		return nil
	}}, nil
}
