package ha

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/wal"
)

// perform carries out one effect. A slow effect is only started here.
func (n *Node) perform(e Effect) {
	switch e := e.(type) {
	case persist:
		n.persist(e.promise)
	case persistFounder:
		if err := n.updateIdentity(func(id *identity) { id.Founder = e.founder }); err != nil {
			n.fail(fmt.Errorf("ha: note whose log this is: %w", err))
		}
	case loadLease, swapLease:
		n.calls <- e
	case follow:
		if e.node != "" && e.node != n.backupSource {
			n.cancelBackup() // its source is no longer the primary
		}
		n.retarget(e.node)
	case drop:
		n.closeStream(e.stream)
	case sendHello:
		n.enqueue(e.stream, e)
	case sendAck:
		n.enqueue(e.stream, e)
	case replyHello:
		n.enqueue(e.stream, e)
	case startSending:
		n.enqueue(e.stream, e)
	case sendHeartbeat:
		n.enqueue(e.stream, e)
	case requestPromise:
		n.threads.Go(func() { n.requestPromise(e) })
	case probe:
		n.threads.Go(func() { n.probe(e) })
	case replyPromise:
		n.mu.Lock()
		answer := n.mu.promises[e.token]
		delete(n.mu.promises, e.token)
		n.mu.Unlock()
		if answer != nil {
			answer <- e
		}
	case failedOver:
		n.failedOver(e.failover)
	case report:
		n.report(e)
	case commandRefused:
		n.log.Info("refused", "why", e.reason)
		n.replyToCommand(e.command, &Refusal{Reason: e.reason, Later: e.reason == LeaseValid || e.reason == confirmedPrimary || e.reason == lagsBehind})
	case commandDone:
		n.replyToCommand(e.command, nil)
	case halt:
		n.fail(errors.New("ha: " + e.reason))
	default:
		n.performLocal(e)
	}
}

// performLocal carries out the effects on the log and the applier.
func (n *Node) performLocal(e Effect) {
	switch e := e.(type) {
	case writeRecords:
		n.write(e)
	case truncate:
		n.threads.Go(func() { n.truncateLog(e) })
	case baseBackup:
		ctx, stop := context.WithCancel(n.ctx)
		n.backupSource, n.cancelBackup = e.peer, stop
		n.threads.Go(func() {
			defer stop()
			if n.keepLost(e.lsn, e.lossy) {
				n.takeBaseBackup(ctx, e.peer)
			}
		})
	case installRepair:
		n.threads.Go(n.installRepair)
	case appendTermStart:
		n.startTerm(e)
	case appendSyncSet:
		n.appendJSON(e.lease.Term, wal.TypeSyncSet, e.lease)
	case appendHandover:
		if end, ok := n.appendJSON(e.term, wal.TypeHandover, HandoverNote{e.target}); ok {
			n.post(handoverAppended{e.term, end})
		}
	case advance:
		n.gate.advance(e.lsn, e.safe)
		n.opts.Applier.Advance(e.lsn, e.term)
	case setRole:
		n.setRole(e)
	case serve:
		n.opts.Applier.Serve(e.term)
		n.log.Info("serving", "term", e.term)
	case drain:
		n.drain(e.term)
	case resume:
		n.endDrain()
		n.opts.Applier.Resume()
	default:
		n.fail(fmt.Errorf("ha: effect %T is carried out by nobody", e))
	}
}

func (n *Node) persist(p Promise) {
	if err := n.updateIdentity(func(id *identity) { id.Promise, id.Safe = p, p.Safe }); err != nil {
		n.fail(fmt.Errorf("ha: promise term %d: %w", p.Term, err))
	}
}

// updateIdentity changes the identity, and returns when it is on disk. change is called with n.mu held.
func (n *Node) updateIdentity(change func(*identity)) error {
	n.identityMu.Lock()
	defer n.identityMu.Unlock()
	n.mu.Lock()
	change(&n.mu.identity)
	id := n.mu.identity
	n.mu.Unlock()
	return id.write(n.opts.FS, n.opts.Dir)
}

// persistCommits saves the commit LSN in the identity file, so that a node that restarts without a primary
// can apply at least that much. It does so often at first, then periodically, and at shutdown.
func (n *Node) persistCommits() {
	profile := n.opts.Rules.Profile
	noted, backoff := wal.LSN(0), retry.NewBackoff(profile.Heartbeat, profile.TTL/2)
	for over := false; !over; {
		over = retry.Sleep(n.ctx, backoff.Next()) != nil
		n.mu.Lock()
		commit, safe := n.mu.core.commit, n.mu.core.safe
		n.mu.Unlock()
		if max(commit, safe) == noted || over && !errors.Is(context.Cause(n.ctx), context.Canceled) {
			continue
		}
		// Read the positions again: the log may have been truncated meanwhile.
		err := n.updateIdentity(func(id *identity) {
			id.Safe = n.mu.core.safe
			if !n.mu.core.rewriting {
				id.Commit = n.mu.core.commit
			}
		})
		if err != nil {
			n.fail(fmt.Errorf("ha: note what is committed: %w", err))
		}
		noted = max(commit, safe)
	}
}

// lowerPersistedCommit lowers the saved commit LSN, before the log is truncated at from.
func (n *Node) lowerPersistedCommit(from wal.LSN) error {
	return n.updateIdentity(func(id *identity) { id.Commit = min(id.Commit, from) })
}

// setRole returns only after the applier has left its old role, so that later effects find the new one.
func (n *Node) setRole(e setRole) {
	if e.role != Primary {
		n.gate.setTerm(0)
	}
	n.opts.Applier.SetRole(e.role, e.term)
	if e.role == Primary {
		n.gate.setTerm(e.term)
	} else if n.previousRole == Primary {
		n.endDrain() // otherwise it would end transactions of a later term
		n.post(logEnd{n.opts.Log.End()})
	}
	n.previousRole = e.role
	n.log.Info("role", "role", e.role, "term", e.term)
}

func (n *Node) write(e writeRecords) {
	switch err := n.opts.Log.AppendRaw(e.lsn, e.records); {
	case errors.Is(err, wal.ErrRefused):
		n.log.Warn("records refused", "lsn", e.lsn, "err", err)
		n.post(logEnd{n.opts.Log.End()})
	case err != nil:
		n.fail(fmt.Errorf("ha: write the log: %w", err))
	default:
		n.metrics.replicated(e.records, time.Now())
	}
}

// appendJSON appends a record with a JSON payload, and returns its end. It returns false if this node may no
// longer append in term.
func (n *Node) appendJSON(term uint32, typ wal.Type, note any) (wal.LSN, bool) {
	payload, err := json.Marshal(note)
	if err == nil {
		var end wal.LSN
		end, err = n.opts.Log.Append(term, typ, 0, 0, func(wal.LSN) (uint64, []byte, error) { return 0, payload, nil })
		if err == nil {
			return end, true
		}
	}
	if !errors.Is(err, wal.ErrRefused) {
		n.fail(fmt.Errorf("ha: append %v: %w", typ, err))
	}
	return 0, false
}

func (n *Node) startTerm(e appendTermStart) {
	floor := n.opts.Applier.Lead(e.term, e.lossy, e.ceiling)
	payload, err := json.Marshal(TermNote{
		Node: n.opts.Rules.Node, Planned: e.planned, Lossy: e.lossy, Forced: e.forced, Floor: floor, At: time.Now().UTC(),
	})
	if err != nil {
		n.fail(err)
		return
	}
	var start wal.LSN
	var flags uint8
	if e.lossy {
		flags = wal.FlagLossy
	}
	end, err := n.opts.Log.Append(e.term, wal.TypeTermStart, flags, 0, func(lsn wal.LSN) (uint64, []byte, error) {
		start = lsn
		return floor, payload, nil
	})
	if err != nil {
		n.fail(fmt.Errorf("ha: begin term %d: %w", e.term, err))
		return
	}
	n.post(termStarted{e.term, start, end})
}

// drain starts waiting for open transactions to end, and posts drained when they have. endDrain cancels the
// wait.
func (n *Node) drain(term uint32) {
	grace := n.opts.Rules.Drain
	ctx, stop := context.WithTimeout(n.ctx, grace+switchoverLimit)
	ended := make(chan struct{})
	n.endDrain = func() { stop(); <-ended }
	n.threads.Go(func() {
		defer close(ended)
		defer stop()
		if err := n.opts.Applier.Drain(ctx, grace); err != nil {
			n.log.Warn("transactions did not end in time", "err", err)
			return // the core undoes the switchover
		}
		n.post(drained{term})
	})
}

// truncateLog removes the records from e.lsn on. Before that, it saves them with keepLost if e.lossy is set, lowers
// the commit LSN in the identity file, and has the applier undo them. It retries the truncation while a deposed
// primary's last appends are in progress, and posts the outcome.
func (n *Node) truncateLog(e truncate) {
	if !n.keepLost(e.lsn, e.lossy) {
		return
	}
	lsn := e.lsn
	if err := n.lowerPersistedCommit(lsn); err != nil {
		n.fail(fmt.Errorf("ha: note what is committed: %w", err))
		return
	}
	err := n.opts.Applier.Rewind(n.ctx, lsn)
	for err == nil {
		err = n.opts.Log.TruncateTo(lsn)
		if !errors.Is(err, wal.ErrRefused) {
			break
		}
		err = retry.Sleep(n.ctx, time.Millisecond)
	}
	if n.ctx.Err() != nil {
		return
	}
	if err == nil {
		commit, safe := n.gate.commits()
		n.gate.advance(min(commit, lsn), min(safe, lsn))
	}
	n.post(truncated{lsn: lsn, terms: n.opts.Log.Terms(), err: err})
}

// keepLost has the applier save the records from an LSN on, if lossy says that they may have been acknowledged to
// clients. It reports whether the caller may discard those records from the log. If saving fails it stops the node,
// which may have their only copy.
func (n *Node) keepLost(from wal.LSN, lossy bool) bool {
	if !lossy {
		return true
	}
	err := n.opts.Applier.KeepLost(n.ctx, from)
	if err != nil && n.ctx.Err() == nil {
		n.fail(fmt.Errorf("ha: keep what a failover lost: %w", err))
	}
	return err == nil
}

func (n *Node) report(e report) {
	if e.level == levelWarn {
		n.log.Warn(e.message)
		return
	}
	n.log.Info(e.message)
}

func (n *Node) failedOver(f Failover) {
	n.mu.Lock()
	n.mu.failovers = append(n.mu.failovers, f)
	n.mu.Unlock()
	n.log.Info("failover", "old", f.Old, "new", f.New, "term", f.Term, "lsn", f.LSN, "planned", f.Planned)
	signal(n.wakeHooks)
}

// runHooks calls the failover hooks, outside the loop so that they may block.
func (n *Node) runHooks() {
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-n.wakeHooks:
		}
		n.mu.Lock()
		failovers, hooks := n.mu.failovers, n.mu.hooks
		n.mu.failovers = nil
		n.mu.Unlock()
		for _, f := range failovers {
			for _, hook := range hooks {
				hook(f)
			}
		}
	}
}

// signal puts a token into c, unless it has one. It never blocks.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// storeCaller makes the core's calls to the store, one at a time.
func (n *Node) storeCaller() {
	for {
		select {
		case <-n.ctx.Done():
			return
		case call := <-n.calls:
			ctx, stop := context.WithTimeout(n.ctx, n.opts.Rules.Profile.Renew)
			switch call := call.(type) {
			case loadLease:
				lease, rev, err := n.opts.Authority.Load(ctx)
				n.post(leaseLoaded{lease, rev, err})
			case swapLease:
				n.post(n.swapLease(ctx, call))
			}
			stop()
		}
	}
}

// storeWatcher posts every change of the lease to the core.
func (n *Node) storeWatcher() {
	for n.ctx.Err() == nil {
		err := n.opts.Authority.Watch(n.ctx, func(lease Lease, rev int64) { n.post(leaseSeen{lease, rev}) })
		if n.ctx.Err() == nil {
			n.log.Warn("watch of the lease broke", "err", err)
			_ = retry.Sleep(n.ctx, n.opts.Rules.Profile.Heartbeat)
		}
	}
}

func (n *Node) fence(term uint32) *rpc.Fence {
	return &rpc.Fence{Cluster: n.opts.Cluster, Shard: uint32(n.opts.Shard), Term: term}
}
