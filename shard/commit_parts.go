package shard

import (
	"cmp"
	"context"
	"log/slog"
	"strconv"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// A large transaction is logged in parts (see choosePartSize): PREPARE records whose gids are the
// transaction's with a number appended. One small record decides them all, as for a distributed transaction
// that this shard coordinates. Until then nobody sees them, and a new primary aborts the parts of an
// undecided transaction. See docs/internals/storage.md.

// spillDir holds a directory for each open transaction whose changes or locks have spilled to files.
const spillDir = "open"

// spill creates the scratch files for a transaction whose changes do not fit in memory. The files get a full-size
// cache only if half of Options.TxMemory stays free with it, and otherwise a small cache, so that many large
// transactions can be open at once.
func (s *Shard) spill() (*storage.Scratch, error) {
	open := storage.OpenScratch
	if budget := s.opts.TxMemory; budget.Held()+storage.ScratchBytes > budget.Limit()/2 {
		open = storage.OpenSmallScratch
	}
	return s.opts.openSpill(s.txids.Add(1), open)
}

// openSpill calls open to create scratch files in the subdirectory of spillDir that is named by number. The caller
// must choose a number that is not in use.
func (o *Options) openSpill(number uint64, open func(vfs.FS, string, *slog.Logger) (*storage.Scratch, error)) (*storage.Scratch, error) {
	dir := o.FS.PathJoin(o.Dir, spillDir)
	if err := o.FS.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return open(o.FS, o.FS.PathJoin(dir, strconv.FormatUint(number, 10)), o.Logger)
}

// afterCatalog is the first key after the catalog's keys. Those are logged with the decision and not in
// parts, because a catalog is loaded when the record that changes it is applied.
var afterCatalog = []byte{tablecodec.CatalogTag + 1}

// commitResult is the result of a commit or a prepare.
type commitResult struct {
	ts  hlc.Timestamp
	err error
}

// inBackground runs work, which commits or prepares the transaction, on its own goroutine, and waits for its
// answer. If ctx ends first, it returns 40003 and work continues, because parts that were logged must be
// resolved.
func (t *Tx) inBackground(ctx context.Context, work func(answer func(hlc.Timestamp, error))) error {
	done := make(chan commitResult, 1)
	t.e.threads.Go(func() { work(func(ts hlc.Timestamp, err error) { done <- commitResult{ts, err} }) })
	select {
	case end := <-done:
		if end.err == nil {
			t.c.noteCommit(end.ts)
		}
		return end.err
	case <-ctx.Done():
		return types.Errorf("40003", "the outcome of the transaction is unknown: %w", context.Cause(ctx)).
			WithHint("It is being ended; its locks are held until then.")
	}
}

// commitInParts commits a large transaction: it logs the parts, then the decision, then the parts'
// resolution, and passes the result to answer. It rolls back if the client is gone before the decision. If
// this node ceases to be primary, the next one finishes the work according to whether it finds the decision.
func (t *Tx) commitInParts(client context.Context, o *shardproto.CommitRequest, answer func(hlc.Timestamp, error)) {
	s := t.e.Shard
	if o == nil {
		gid, err := s.txns.LocalGID(s.ctx)
		if err != nil {
			t.tx.End()
			answer(0, err)
			return
		}
		o = &shardproto.CommitRequest{GID: gid.String()}
	}
	s.clock.Observe(o.Above)
	var ts hlc.Timestamp
	done, parts, err := t.logParts(client, o.GID)
	defer done()
	if err == nil {
		ts, err = t.logDecision(o)
	}
	t.tx.Clear()
	if err != nil {
		answer(0, err)
		t.dropParts(o.GID, parts, err)
		return
	}
	if parts == 0 {
		t.tx.End()
	} else if err := s.ResolvePrepared(s.ctx, o.GID, twophase.Outcome{State: twophase.Committed, Time: ts}); err != nil {
		s.logger.Debug("parts of a transaction are left to the next primary", "shard", s.opts.ID, "gid", o.GID, "err", err)
	}
	t.wakeListeners()
	answer(ts, nil)
}

// prepareInParts prepares a large transaction: it logs the parts and then the final PREPARE record, and
// passes the result to answer.
func (t *Tx) prepareInParts(client context.Context, gid string, answer func(hlc.Timestamp, error)) {
	var ts hlc.Timestamp
	done, parts, err := t.logParts(client, gid)
	defer done()
	if err == nil {
		ts, err = t.logPrepare(t.e.ctx, gid)
	}
	t.tx.Clear()
	answer(ts, err)
	if err != nil {
		t.dropParts(gid, parts, err)
	}
}

// dropParts aborts the logged parts of a transaction that failed with the error why. Resolving the last part
// releases the transaction's locks; without parts they are released at once. If why is 40003 (outcome unknown), it
// leaves the parts to the next primary.
func (t *Tx) dropParts(gid string, parts int, why error) {
	if parts == 0 {
		t.tx.End()
		return
	}
	if types.CodeOf(why) == "40003" { // this node is no longer primary
		return
	}
	if err := t.e.ResolvePrepared(t.e.ctx, gid, twophase.Outcome{State: twophase.Aborted}); err != nil {
		t.e.logger.Debug("parts of a transaction are left to the next primary", "shard", t.e.opts.ID, "gid", gid, "err", err)
	}
}

// logParts logs all of the transaction's writes except catalog rows as parts, and returns their number. It
// stops if the client is gone. Until done is called, no other transaction can use the gid, and this one is
// not treated as abandoned.
func (t *Tx) logParts(client context.Context, gid string) (done func(), parts int, err error) {
	unclaim, err := t.e.txns.Claim(gid)
	done = func() {
		unclaim()
		t.e.space.wroteAll(&t.reserved)
	}
	if err == nil {
		err = t.reserveSpace()
	}
	if err != nil {
		return done, 0, err
	}
	own, packer := newIndexesOf(t), newPartPacker(cmp.Or(t.draft, t.e.Catalog().In(t.o.Info.DatabaseOID)))
	logPart := func(b *storage.Batch) error {
		if err := client.Err(); err != nil {
			return context.Cause(client)
		}
		pace(client, t, b.Count(), int64(b.Size()))
		b = t.patches.of(t.e.store(), b)
		if !t.isSmallDeletion() {
			if err := t.e.space.checkReserved(&t.reserved, int64(b.Size()), !t.grew); err != nil {
				return err
			}
		}
		if own.covers(b) {
			defer t.e.space.wrote(&t.reserved, int64(b.Size()))
			return logBulk(t.e.ctx, t.e.Shard, t.term, wal.TypeIngest, b)
		}
		if parts == 0 {
			t.logGuard(b)
		}
		if packer.canPack(b) {
			b.Stage()
		}
		part := record.Prepared{GID: record.PartGID(gid, parts), TxID: uint64(t.tx.ID), Batch: b.Encode()}
		if err := t.e.txns.AwaitInheritedParts(client, part.Batch); err != nil { // the client cannot cancel Prepare
			return err
		}
		_, err := t.e.txns.Prepare(t.e.ctx, part, func(bool) error { return t.mayCommit() })
		if err == nil || types.CodeOf(err) == "40003" {
			parts++
		}
		t.e.space.wrote(&t.reserved, int64(b.Size()))
		return err
	}
	if err = t.tx.Parts(afterCatalog, afterRows, t.partSize, logPart); err == nil {
		err = t.tx.Parts(afterRows, nil, t.partSize, logPart)
	}
	return done, parts, err
}

// logDecision logs the commit point of a transaction in parts: the decision, with its catalog rows.
func (t *Tx) logDecision(o *shardproto.CommitRequest) (hlc.Timestamp, error) {
	catalog, err := t.catalogWrites()
	if err != nil {
		return 0, err
	}
	t.c.lease.Await(t.e.ctx)
	return t.e.txns.LogCommit(t.e.ctx, commit.Header{Type: wal.TypeDecision, TxID: t.c.session}, func(ts hlc.Timestamp) ([]byte, error) {
		if err := t.mayDecide(); err != nil {
			return nil, err
		}
		return t.e.txns.CommitLocked(ts, o.GID, o.Participants, catalog)
	}, func() {})
}

// catalogWrites returns the transaction's writes to the catalog as one batch.
func (t *Tx) catalogWrites() (rows storage.Batch, err error) {
	err = t.tx.Parts(nil, afterCatalog, MaxRecordBytes, func(b *storage.Batch) error { rows = *b; return nil })
	return rows, err
}
