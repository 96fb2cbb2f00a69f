package ha

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/wal"
)

// A standby with damaged files keeps streaming, so commits stay replicated and it remains the shard's last resort.
// Meanwhile it stages a base backup. It then stops the stream for a moment, extends the backup's log to the end of
// its own, and installs both. Its log ends where it did before, so all that it has acknowledged still holds.

// yieldsToHealthy reports whether this node must still leave an election to others, because its files are damaged.
// It waits one TTL beyond the lease's expiry, also after a release, in which a healthy standby takes over or the
// primary restarts. A holder does not wait: others may lack its records, and it hands the role over once it serves.
func (c *Core) yieldsToHealthy() bool {
	chosen := c.holdsLease() || c.promotion != nil || c.lease.Released && c.lease.Target == c.rules.Node
	return c.damaged && c.rev != 0 && !chosen && c.now-c.seen < 2*max(c.lease.TTL, c.rules.Profile.TTL)+c.rules.Profile.Margin
}

// onRepairStaged has a streaming standby install the backup that it has staged.
func (c *Core) onRepairStaged() {
	if !c.relays() {
		return
	}
	c.dropRelayed()
	c.dropStream()
	c.rewriting = true
	c.emit(installRepair{})
}

// onRepairInstalled applies the committed records again, if the state has gone back.
func (c *Core) onRepairInstalled(ev repairInstalled) {
	c.rewriting, c.log.applied, c.commit = false, ev.applied, max(c.commit, ev.applied)
	c.emit(advance{c.commit, min(c.safe, c.commit), c.promise.Term})
	c.hello()
}

// canSendLog reports whether this node has its log from an LSN on, without known damage.
func (n *Node) canSendLog(from wal.LSN) bool {
	return from >= max(n.opts.Log.Start(), wal.LSN(n.opts.Integrity.LogIntactFrom()))
}

// repairRetryTTLs is the longest pause between attempts at a repair, each of which may read the source's whole store.
const repairRetryTTLs = 60

// repairer repairs this node whenever it is damaged. It also deletes a staged backup that is no longer needed.
func (n *Node) repairer() {
	profile := n.opts.Rules.Profile
	for n.resumer != nil && n.ctx.Err() == nil {
		for backoff := retry.NewBackoff(profile.Renew, repairRetryTTLs*profile.TTL); n.opts.Integrity.Damaged(); {
			if err := n.repair(); err != nil && n.ctx.Err() == nil {
				n.log.Error("could not replace the damaged files by a base backup: they are kept", "err", err)
			}
			if n.repairFrom.Store(0); retry.Sleep(n.ctx, backoff.Next()) != nil {
				return
			}
		}
		if n.hasStaged.Load() && (n.relays() || n.LeaseValid()) {
			if err := n.discardStaged(); err != nil {
				n.log.Warn("could not delete an abandoned base backup", "err", err)
			}
		}
		select {
		case <-n.opts.Integrity.Found():
			signal(n.wake) // the loop may rest, and a damaged primary hands its role over
		case <-time.After(profile.TTL):
		case <-n.ctx.Done():
		}
	}
}

// repair waits until this node is a streaming standby, stages a base backup, and asks the core to install it. If the
// core orders a base backup meanwhile, that one waits for this one, and resumes it.
func (n *Node) repair() error {
	var leader string
	if err := n.await(n.ctx, func(c *Core) bool { leader = c.standby.leader; return c.relays() }); err != nil || !n.opts.Integrity.Damaged() {
		return err
	}
	n.log.Warn("copying the shard again, to replace the damaged files", "source", leader)
	err := n.withStaged(n.ctx, func(b *stagedBackup) error {
		b.repair = true
		return b.complete(n.ctx, leader)
	})
	if err != nil {
		return err
	}
	if err := n.await(n.ctx, func(c *Core) bool { return !c.relays() || uint64(c.log.flushed) >= n.repairFrom.Load() }); err != nil {
		return err
	}
	n.post(repairStaged{})
	return retry.Sleep(n.ctx, n.opts.Rules.Profile.Renew) // the hold on the log outlasts the installation's start
}

// installRepair carries out the effect of that name.
func (n *Node) installRepair() {
	err := n.withStaged(n.ctx, func(b *stagedBackup) error {
		if err := b.extendByOwnLog(n.ctx); err != nil {
			return err
		}
		return b.install()
	})
	switch {
	case n.ctx.Err() != nil:
		return
	case errors.Is(err, ErrHalfway):
		n.fail(err)
		return
	case err != nil:
		n.log.Error("could not install the base backup: the damaged files are kept", "err", err)
	}
	n.post(repairInstalled{n.opts.Applier.Applied()})
	signal(n.endBackoff)
}

// extendByOwnLog appends the node's newest records to the spool, and returns an error unless both logs then have the
// same end and history.
func (b *stagedBackup) extendByOwnLog(ctx context.Context) error {
	own := b.node.opts.Log
	if p := b.store.Progress(); !p.Complete || p.At != b.spool.Start() {
		return errors.New("ha: the staged backup is incomplete")
	}
	end := own.End()
	if err := own.WaitFlushed(ctx, end); err != nil {
		return err
	}
	reader, err := own.ReadFrom(b.spool.End())
	if err != nil {
		return err
	}
	defer reader.Close()
	for reader.Pos() < end {
		_, records, err := reader.NextBytes(ctx, rpc.MaxBatchBytes)
		if err == nil {
			err = b.appendRecords(records)
		}
		if err != nil {
			return err
		}
	}
	want, known := own.ChainAt(end)
	if got, ok := b.spool.ChainAt(end); !known || !ok || got != want {
		return fmt.Errorf("ha: the backup's log differs from this node's at %v", end)
	}
	return nil
}
