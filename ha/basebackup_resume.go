package ha

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/shard/transfer"
	"github.com/heliosdb/helios/wal"
)

// A resumable base backup is staged beside the node's own state and log, and installed only when it is complete.
// The source sends its committed log between the chunks of keys, and the receiver stores that in a second log, the
// spool. The source thus retains little log however long the backup takes.

// resumer is implemented by an Applier whose base backups can be resumed.
type resumer interface {
	// Send is Copier.Export. It continues what the standby has received if it can, and then passes begin the same
	// snapshot number.
	Send(standby string, received transfer.Progress, begin func(at wal.LSN, snapshot uint64) error, has func() (Part, error), to Taker) error
	// RetainLog keeps the log from an LSN on for a standby's backup, until some time after the last call or Sent.
	RetainLog(standby string, from wal.LSN)
	Sent(standby string)

	// Progress returns what Stage has made durable, or the zero value.
	Progress() transfer.Progress
	// Stage receives the keys from p.Next on, and Install then replaces the state; see Copier.Import.
	Stage(p transfer.Progress, take func(has func(give func(Part) error) error, to Taker) error) error
	Install(at wal.LSN) error
	Discard() error
	// Room returns an error unless the disk has space for so many bytes of the spool.
	Room(bytes int64) error
}

// Subdirectories of Options.Dir. The spool is renamed before the node's log shares its files, so that nobody
// writes to it again.
const (
	spoolDir   = "incoming"
	adoptedDir = "incoming.done"
)

var (
	spoolSegmentBytes = threshold.Of[int64]("ha.spoolSegmentBytes", 16<<20, 32<<10, 256<<10)
	// transitBytes bounds the log that a source has sent and a crash of the receiver may lose.
	transitBytes = threshold.Of[wal.LSN]("ha.transitBytes", 64<<20, 1<<20, 8<<20)
)

// sourceWaitTTLs is how long a receiver waits for the source of an interrupted backup to return after a failover.
const sourceWaitTTLs = 6

// sendResumable serves a request from an Applier's checkpoint.
func (c *backupSender) sendResumable(r resumer, req *rpc.BaseCopyRequest) error {
	n := c.node
	var received transfer.Progress
	logEnd := wal.LSN(req.GetLogEnd())
	if chain, ok := n.opts.Log.ChainAt(logEnd); ok && chain == req.GetLogChain() && n.canSendLog(logEnd) {
		received = transfer.Progress{Snapshot: req.GetSnapshot(), Next: req.GetNext(), Complete: req.GetComplete()}
	}
	begin := func(at wal.LSN, snapshot uint64) (err error) {
		if c.snapshot = snapshot; snapshot == received.Snapshot {
			at, err = logEnd, c.wire.Send(&rpc.BaseCopyChunk{Fence: n.fence(c.term), Snapshot: snapshot})
			n.updateBackup(c.to, func(b *baseBackupState) { b.reached = received.Next })
		} else {
			err = c.begin(at)
		}
		c.retain = func(sent wal.LSN) { r.RetainLog(c.to, max(at, sent-min(sent, transitBytes))) }
		if c.retain(at); err == nil && req.GetWithLog() {
			c.records, err = n.opts.Log.ReadFrom(at)
		}
		return err
	}
	if received.Complete {
		return begin(logEnd, received.Snapshot)
	}
	return r.Send(c.to, received, begin, c.nextStandbyPart, c)
}

// sendLog sends the records that are committed now, if the standby has asked for them. It precedes each chunk, so
// the log has priority over the keys.
func (c *backupSender) sendLog() error {
	if c.retain == nil {
		return nil
	} else if c.records == nil {
		c.retain(0)
		return nil
	}
	for commit := c.node.gate.Commit(); ; {
		at := c.records.Pos()
		if c.retain(at); at >= commit {
			return nil
		}
		_, records, err := c.records.NextBytes(c.wire.Context(), int(min(commit-at, rpc.MaxBatchBytes)))
		if err != nil {
			return err
		}
		if err := c.wire.Send(&rpc.BaseCopyChunk{Fence: c.node.fence(c.term), Records: records}); err != nil {
			return err
		}
		c.node.updateBackup(c.to, func(*baseBackupState) {})
	}
}

// stagedBackup is the receiver's side of a resumable base backup. Its user holds Node.staging.
type stagedBackup struct {
	node   *Node
	store  resumer
	spool  *wal.Log
	repair bool // the node keeps streaming, and its own log will continue the spool
}

// withStaged calls use with the staged backup, as soon as no other goroutine has it.
func (n *Node) withStaged(ctx context.Context, use func(*stagedBackup) error) error {
	select {
	case n.staging <- struct{}{}:
		defer func() { <-n.staging }()
	case <-ctx.Done():
		return ctx.Err()
	}
	n.hasStaged.Store(true)
	dir := n.opts.FS.PathJoin(n.opts.Dir, spoolDir)
	spool, err := wal.Open(wal.Options{FS: n.opts.FS, Dir: dir, SegmentBytes: spoolSegmentBytes})
	if err != nil {
		return errors.Join(err, n.opts.FS.RemoveAll(dir))
	}
	defer spool.Close() //nolint:errcheck // install has seen the result, and otherwise the next Open finds what is durable
	return use(&stagedBackup{node: n, store: n.resumer, spool: spool})
}

// discardStaged deletes a staged backup that is not in use.
func (n *Node) discardStaged() error {
	select {
	case n.staging <- struct{}{}:
		defer func() { <-n.staging }()
	default:
		return nil
	}
	n.hasStaged.Store(false)
	return errors.Join(n.resumer.Discard(), n.opts.FS.RemoveAll(n.opts.FS.PathJoin(n.opts.Dir, spoolDir)))
}

// received returns the progress of the keys, provided that the spool belongs to them.
func (b *stagedBackup) received() transfer.Progress {
	if p := b.store.Progress(); p.Snapshot != 0 && p.At == b.spool.Start() {
		return p
	}
	return transfer.Progress{}
}

// complete receives what is missing of the backup. Only the node that began it has its checkpoint, so that node is
// asked first even if it has lost the primary role. The end of the log always comes from leader.
func (b *stagedBackup) complete(ctx context.Context, leader string) error {
	n, profile := b.node, b.node.opts.Rules.Profile
	for began := time.Now(); time.Since(began) < sourceWaitTTLs*profile.TTL; {
		p := b.received()
		if p.Complete || p.Source == leader || len(p.Next) == 0 || n.peer(p.Source).Address == "" {
			break
		}
		if err := b.receiveFrom(ctx, p.Source); err != nil {
			n.log.Info("waiting for the source of an interrupted base backup", "source", p.Source, "err", err)
			if err := retry.Sleep(ctx, profile.Renew); err != nil {
				return err
			}
		}
	}
	return b.receiveFrom(ctx, leader)
}

// receiveFrom runs one stream, which continues the backup or, if the source cannot, begins another. Even then the
// source leaves out the parts that have arrived and not changed.
func (b *stagedBackup) receiveFrom(ctx context.Context, source string) error {
	n, p := b.node, b.received()
	chain, _ := b.spool.ChainAt(b.spool.End()) // without it the source begins anew
	req := &rpc.BaseCopyRequest{
		WithLog: true, Snapshot: p.Snapshot, Next: p.Next, Complete: p.Complete, LogEnd: uint64(b.spool.End()), LogChain: chain,
	}
	return n.requestBackup(ctx, source, req, func(c *backupReceiver, first *rpc.BaseCopyChunk) error {
		if p.Snapshot != 0 && first.GetSnapshot() == p.Snapshot {
			n.log.Info("resuming a base backup", "source", source, "lsn", p.At)
		} else if err := b.restart(source, first); err != nil {
			return err
		} else {
			p = transfer.Progress{Source: source, Snapshot: first.GetSnapshot(), At: b.spool.Start()}
		}
		c.records = b.appendRecords
		if b.holdOwnLog(); p.Complete {
			return c.receiveAll(nil)
		}
		return b.store.Stage(p, c.run)
	})
}

// restart empties the spool for the new backup that a first message describes.
func (b *stagedBackup) restart(source string, first *rpc.BaseCopyChunk) error {
	if err := b.node.checkBackupPosition(source, first); err != nil && !b.repair {
		return err
	}
	return b.spool.Reset(baseOf(first))
}

// holdOwnLog keeps the part of a damaged node's log that will continue the spool.
func (b *stagedBackup) holdOwnLog() {
	if b.repair {
		b.node.repairFrom.Store(uint64(b.spool.End()))
	}
}

// appendRecords adds records to the spool. It first waits for the disk if that lags, which bounds the memory.
func (b *stagedBackup) appendRecords(records []byte) error {
	if err := b.store.Room(int64(len(records))); err != nil {
		return errors.Join(err, b.spool.Reset(wal.Base{}))
	}
	end := b.spool.End()
	if err := b.spool.WaitFlushed(b.node.ctx, end-min(end, transitBytes/8)); err != nil {
		return err
	}
	defer b.holdOwnLog()
	return b.spool.AppendRaw(end, records)
}

// install replaces the node's state and log by the complete backup.
func (b *stagedBackup) install() error {
	n := b.node
	base, err := b.spool.BaseAt(b.spool.Start())
	if err != nil {
		return errors.Join(err, b.spool.Reset(wal.Base{}))
	}
	if err := b.spool.Close(); err != nil {
		return err
	}
	return n.installBackup(base, func() error { return b.store.Install(base.LSN) })
}

// installLog gives a node the log of the base backup whose state it has installed. It can be repeated.
func installLog(o Options, base wal.Base) error {
	adopted := o.FS.PathJoin(o.Dir, adoptedDir)
	if _, err := o.FS.Stat(adopted); errors.Is(err, os.ErrNotExist) {
		if err := o.FS.Rename(o.FS.PathJoin(o.Dir, spoolDir), adopted); errors.Is(err, os.ErrNotExist) {
			return o.Log.Reset(base)
		} else if err != nil {
			return err
		}
	}
	if err := integrity.SyncDir(o.FS, o.Dir); err != nil {
		return err
	}
	if err := o.Log.Adopt(base, adopted); errors.Is(err, wal.ErrDamaged) {
		return &integrity.Error{File: adopted, Cause: err}
	} else if err != nil {
		return fmt.Errorf("adopt %s: %w", adopted, err)
	}
	return nil
}
