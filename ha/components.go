package ha

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/wal"
)

// Replicator gives access to a primary's log and to the state of its replication.
type Replicator struct{ node *Node }

// Replicator returns the node's replicator.
func (n *Node) Replicator() Replicator { return Replicator{n} }

// Records yields every record from an LSN on, in order and as soon as it is appended, until ctx ends or the
// log is truncated below the reader.
func (r Replicator) Records(ctx context.Context, from wal.LSN) iter.Seq2[wal.Record, error] {
	return func(yield func(wal.Record, error) bool) {
		reader, err := r.node.opts.Log.ReadFrom(from)
		if err != nil {
			yield(wal.Record{}, err)
			return
		}
		defer reader.Close()
		for {
			record, err := reader.Next(ctx)
			if !yield(record, err) || err != nil {
				return
			}
		}
	}
}

// Standbys returns the status of each standby that follows this node, or should. It omits standbys that
// follow another standby.
func (r Replicator) Standbys() []StandbyStatus { return r.node.Standbys() }

// Wait returns when a record that ends at end is committed; see Gate.
func (r Replicator) Wait(ctx context.Context, term uint32, end wal.LSN) error {
	return r.node.gate.Wait(ctx, term, end)
}

// Applicator passes a log's committed records to a function, in order. An Applier can embed one for its
// Advance and Applied.
type Applicator struct {
	log   *wal.Log
	bell  Bell
	apply func(wal.Record) error
	wake  chan struct{}
	mu    struct {
		syncutil.Mutex
		commit  wal.LSN
		applied wal.LSN
		begun   wal.LSN // end of the last record whose application has begun
	}
}

// NewApplicator returns an applicator that starts at the LSN applied. It rings bell after each record.
func NewApplicator(log *wal.Log, bell Bell, applied wal.LSN, apply func(wal.Record) error) *Applicator {
	a := &Applicator{log: log, bell: bell, apply: apply, wake: make(chan struct{}, 1)}
	a.mu.commit, a.mu.applied, a.mu.begun = applied, applied, applied
	return a
}

// Advance reports that the records below commit are committed.
func (a *Applicator) Advance(commit wal.LSN, _ uint32) {
	a.mu.Lock()
	a.mu.commit = max(a.mu.commit, commit)
	a.mu.Unlock()
	signal(a.wake)
}

// Applied returns the LSN below which all records are applied.
func (a *Applicator) Applied() wal.LSN {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.applied
}

// Rewind lowers the commit LSN to the given one. It fails if a record beyond that LSN has been applied.
func (a *Applicator) Rewind(_ context.Context, to wal.LSN) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mu.commit = min(a.mu.commit, to)
	if a.mu.begun > to {
		return fmt.Errorf("ha: records up to %v are applied and cannot be undone", a.mu.begun)
	}
	return nil
}

// Jump sets the applied and commit LSNs to the given LSN, so that applying resumes there. Call it after the state
// was rewound or replaced by a base backup.
func (a *Applicator) Jump(to wal.LSN) {
	a.mu.Lock()
	a.mu.commit, a.mu.applied, a.mu.begun = to, to, to
	a.mu.Unlock()
	a.bell.Ring()
}

// Run applies records until ctx ends, and then returns nil. It returns the error if the log or apply fails.
func (a *Applicator) Run(ctx context.Context) error {
	for {
		err := a.drain(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, wal.ErrTruncated):
			// Wait for the Jump that follows a truncation.
		case err != nil:
			return err
		}
		select {
		case <-a.wake:
		case <-ctx.Done():
			return nil
		}
	}
}

// drain applies what is committed now.
func (a *Applicator) drain(ctx context.Context) (err error) {
	at, commit := a.position()
	if at >= commit {
		return nil
	}
	reader, err := a.log.ReadFrom(at)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	for {
		record, err := reader.Next(ctx)
		if err != nil {
			return err
		}
		if !a.begin(record) {
			return nil // after a Jump, or at the commit LSN
		}
		if err := a.apply(record); err != nil {
			return err
		}
		a.mu.Lock()
		if a.mu.applied == record.LSN {
			a.mu.applied = record.End()
		}
		done := a.mu.applied >= a.mu.commit
		a.mu.Unlock()
		a.bell.Ring()
		if done {
			return nil
		}
	}
}

// begin reports whether a record is committed and the next to apply. If so, it marks the record as begun.
func (a *Applicator) begin(r wal.Record) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.applied != r.LSN || r.End() > a.mu.commit {
		return false
	}
	a.mu.begun = r.End()
	return true
}

func (a *Applicator) position() (applied, commit wal.LSN) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.applied, a.mu.commit
}

// FailoverWatcher reports changes of the primary.
type FailoverWatcher struct{ node *Node }

// FailoverWatcher returns the node's watcher.
func (n *Node) FailoverWatcher() FailoverWatcher { return FailoverWatcher{n} }

// OnFailover registers a hook that is called once for every change of primary.
func (w FailoverWatcher) OnFailover(hook func(Failover)) { w.node.OnFailover(hook) }

// LSNManager reports the positions of this node's log. They normally only grow. They can fall when the node
// truncates its log or installs a base backup after a failover, and across a restart.
type LSNManager struct{ node *Node }

// LSNManager returns the node's positions.
func (n *Node) LSNManager() LSNManager { return LSNManager{n} }

// Current is the end of the log.
func (m LSNManager) Current() wal.LSN { return m.node.opts.Log.End() }

// Flushed is the LSN up to which the log is on disk.
func (m LSNManager) Flushed() wal.LSN { return m.node.opts.Log.Flushed() }

// Committed is the LSN up to which this node knows the log to be committed.
func (m LSNManager) Committed() wal.LSN { return m.node.gate.Commit() }

// Applied is the LSN up to which the log is applied and visible.
func (m LSNManager) Applied() wal.LSN { return m.node.opts.Applier.Applied() }

// SplitBrainProtector reports whether this node may act as primary.
type SplitBrainProtector struct{ node *Node }

// SplitBrainProtector returns the node's protector.
func (n *Node) SplitBrainProtector() SplitBrainProtector { return SplitBrainProtector{n} }

// ErrNotPrimary says that this node may not serve writes or fresh reads now.
var ErrNotPrimary = errors.New("ha: this node is not the primary, or its lease has expired")

// Token returns the fencing token, which is the shard's term. A node that has seen a token refuses requests
// with a lower one.
func (p SplitBrainProtector) Token() uint32 { return p.node.Term() }

// Check returns nil while this node is the only one that may serve. A read must call it after choosing its
// snapshot, not before.
func (p SplitBrainProtector) Check() error {
	if p.node.LeaseValid() {
		return nil
	}
	return ErrNotPrimary
}
