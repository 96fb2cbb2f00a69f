package ha

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/heliosdb/helios/internal/retry"
	"github.com/heliosdb/helios/rpc"
	"github.com/heliosdb/helios/wal"
)

// perform carries out one effect. What may take long is only begun here.
func (n *Node) perform(e Effect) {
	switch e := e.(type) {
	case persist:
		n.persist(e.promise)
	case join:
		if err := n.remember(func(id *identity) { id.Founder = e.founder }); err != nil {
			n.fail(fmt.Errorf("ha: note whose log this is: %w", err))
		}
	case loadLease, swapLease:
		n.calls <- e
	case follow:
		if e.node != "" && e.node != n.copied {
			n.endCopy() // of who is no primary any more
		}
		n.retarget(e.node)
	case drop:
		n.closeStream(e.stream)
	case sendHello:
		n.tell(e.stream, e)
	case sendAck:
		n.tell(e.stream, e)
	case replyHello:
		n.tell(e.stream, e)
	case startSending:
		n.tell(e.stream, e)
	case sendHeartbeat:
		n.tell(e.stream, e)
	case sendSeal:
		n.threads.Go(func() { n.askSeal(e) })
	case lookAt:
		n.threads.Go(func() { n.lookAt(e) })
	case replySeal:
		n.mu.Lock()
		answer := n.mu.seals[e.token]
		delete(n.mu.seals, e.token)
		n.mu.Unlock()
		if answer != nil {
			answer <- e
		}
	case failedOver:
		n.failedOver(e.failover)
	case report:
		n.report(e)
	case refused:
		n.log.Info("refused", "why", e.reason)
		n.answer(e.order, &Refusal{Reason: e.reason, Later: e.reason == LeaseValid})
	case obeyed:
		n.answer(e.order, nil)
	case halt:
		n.fail(errors.New("ha: " + e.reason))
	default:
		n.performLocal(e)
	}
}

// performLocal carries out what concerns log and applier.
func (n *Node) performLocal(e Effect) {
	switch e := e.(type) {
	case writeRecords:
		n.write(e)
	case truncate:
		n.threads.Go(func() { n.cut(e) })
	case baseCopy:
		ctx, stop := context.WithCancel(n.ctx)
		n.copied, n.endCopy = e.peer, stop
		n.threads.Go(func() {
			defer stop()
			if n.keepLost(e.lsn, e.lossy) {
				n.copyFrom(ctx, e.peer)
			}
		})
	case appendTermStart:
		n.startTerm(e)
	case appendSyncSet:
		n.note(e.lease.Term, wal.TypeSyncSet, e.lease)
	case appendHandover:
		if end, ok := n.note(e.term, wal.TypeHandover, HandoverNote{e.target}); ok {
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
	if err := n.remember(func(id *identity) { id.Promise, id.Safe = p, p.Safe }); err != nil {
		n.fail(fmt.Errorf("ha: promise term %d: %w", p.Term, err))
	}
}

// remember changes the identity and returns when it is on disk.
func (n *Node) remember(change func(*identity)) error {
	n.noting.Lock()
	defer n.noting.Unlock()
	n.mu.Lock()
	change(&n.mu.identity)
	id := n.mu.identity
	n.mu.Unlock()
	return id.write(n.opts.FS, n.opts.Dir)
}

// noter writes down up to where the log is committed, so that a node which starts while nobody
// can tell it shows at least that: often at first, then now and then, and when the node stops.
func (n *Node) noter() {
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
		// What holds now: the log may have been cut since.
		err := n.remember(func(id *identity) {
			id.Safe = n.mu.core.safe
			if !n.mu.core.busy {
				id.Commit = n.mu.core.commit
			}
		})
		if err != nil {
			n.fail(fmt.Errorf("ha: note what is committed: %w", err))
		}
		noted = max(commit, safe)
	}
}

// forgetCommit takes back what noter wrote of a log that is about to lose all from an LSN on.
func (n *Node) forgetCommit(from wal.LSN) error {
	return n.remember(func(id *identity) { id.Commit = min(id.Commit, from) })
}

// setRole lets the applier leave its old role before anything else follows
// from the new one.
func (n *Node) setRole(e setRole) {
	if e.role != Primary {
		n.gate.enter(0)
	}
	n.opts.Applier.SetRole(e.role, e.term)
	if e.role == Primary {
		n.gate.enter(e.term)
	} else if n.was == Primary {
		n.endDrain() // or it would end transactions of a later term
		n.post(logEnd{n.opts.Log.End()})
	}
	n.was = e.role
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

// note appends a record with a JSON payload, if this node may still append.
func (n *Node) note(term uint32, typ wal.Type, note any) (wal.LSN, bool) {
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

// drain lets transactions end, until endDrain is called at the latest.
func (n *Node) drain(term uint32) {
	patience := n.opts.Rules.Drain
	ctx, stop := context.WithTimeout(n.ctx, patience+switchoverLimit)
	ended := make(chan struct{})
	n.endDrain = func() { stop(); <-ended }
	n.threads.Go(func() {
		defer close(ended)
		defer stop()
		if err := n.opts.Applier.Drain(ctx, patience); err != nil {
			n.log.Warn("transactions did not end in time", "err", err)
			return // the core undoes the switchover
		}
		n.post(drained{term})
	})
}

// cut undoes what was applied above lsn and cuts the log there. Appends that a
// former primary still had under way may come between; they end.
func (n *Node) cut(e truncate) {
	if !n.keepLost(e.lsn, e.lossy) {
		return
	}
	lsn := e.lsn
	if err := n.forgetCommit(lsn); err != nil {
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

// keepLost puts answered records aside that the log is to lose. Without that
// the node stops: it has their only copy.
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
	n.mu.news = append(n.mu.news, f)
	n.mu.Unlock()
	n.log.Info("failover", "old", f.Old, "new", f.New, "term", f.Term, "lsn", f.LSN, "planned", f.Planned)
	signal(n.told)
}

// teller calls the hooks.
func (n *Node) teller() {
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-n.told:
		}
		n.mu.Lock()
		news, hooks := n.mu.news, n.mu.hooks
		n.mu.news = nil
		n.mu.Unlock()
		for _, f := range news {
			for _, hook := range hooks {
				hook(f)
			}
		}
	}
}

// signal leaves one token in c.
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

// storeWatcher tells the core of every change of the lease.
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
