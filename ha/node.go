package ha

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/boottime"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/wal"
)

// Options are the configuration and the dependencies of a Node. Locate, PrimaryHint, FS, SlotBytes, Backoff, Now,
// Logger and Reconnect are optional.
type Options struct {
	Cluster string
	Shard   cluster.ShardID
	Rules   Rules  // Incarnation is filled in
	Address string // host:port where this node serves Replication
	Peers   []Peer // the shard's nodes as far as known
	// Locate returns the host:port of a primary that Peers lacks, as in a shard outside the cluster map, or
	// "". It may be nil.
	Locate func(ctx context.Context, node string) string
	// PrimaryHint is the host:port to try for a primary whose address is unknown.
	PrimaryHint string

	Log       *wal.Log // its OnFlush is Bell.Flushed
	FS        vfs.FS   // vfs.Default if nil
	Dir       string   // holds the identity file; may be the log's directory
	Bell      Bell     // also rung by the applier
	Applier   Applier
	Authority Authority

	// SlotBytes returns the most bytes of log to retain for other nodes. If it is nil, there is no limit.
	SlotBytes func() int64

	Dial    []grpc.DialOption // credentials, and in tests a dialler
	Backoff []time.Duration   // pauses between attempts to reach the primary; nil: 5 s to 60 s
	Now     func() time.Duration
	Logger  *slog.Logger

	// Reconnect ends a standby's backoff, as when a network link is back. It may be nil.
	Reconnect <-chan struct{}
	// Integrity says whether the node's files are damaged. It may be nil.
	Integrity *integrity.Monitor
}

// Node connects a Core to the log, the applier, the control store and the network.
//
// Run starts these goroutines, and waits for all of them:
//   - loop steps the core and carries out its effects;
//   - storeCaller makes the core's calls to the control store, and storeWatcher watches the lease;
//   - follower keeps the stream to the primary open;
//   - watchdog appends heartbeats on a primary, and detects a hung disk;
//   - persistCommits saves the commit LSN periodically;
//   - repairer stages a base backup while the node's files are damaged;
//   - runHooks calls the failover hooks.
//
// Streams, requests for promises, truncations and base backups have goroutines of their own.
type Node struct {
	opts         Options
	log          *slog.Logger
	began        time.Time
	process      uint64 // random; identifies this process in replies to health checks
	gate         *Gate
	metrics      metrics
	wake         chan struct{}
	wakeHooks    chan struct{} // wakes runHooks
	endBackoff   chan struct{} // ends the follower's backoff
	calls        chan Effect   // to storeCaller
	targets      chan string   // the node that follower is to follow; the newest wins
	lastID       atomic.Uint64 // of streams and of requests for promises
	retain       atomic.Uint64 // the LSN that Retain returned last
	lease        atomic.Int64  // validUntil, in nanoseconds of Options.Now; 0: not primary
	previousRole Role          // the role before the last change; owned by loop
	endDrain     func()        // cancels the last drain and waits for it; owned by loop
	backupSource string        // the source of the last base backup; owned by loop
	cancelBackup func()        // cancels that base backup; owned by loop
	damaged      bool          // as the core knows it; owned by loop
	denied       bool          // a primary's rejection of the credentials has been logged; owned by follower

	leaving     atomic.Bool // Leave was called, so this node sends no further hello
	commitsWait atomic.Bool // the watchdog's last heartbeat was not committed in time

	resumer    resumer       // the Applier, or nil if it cannot resume base backups
	staging    chan struct{} // holds a token while a goroutine uses the staged backup
	hasStaged  atomic.Bool   // the disk may have one
	repairFrom atomic.Uint64 // a repair needs this node's log from here on; 0: none does

	threads sync.WaitGroup
	ctx     context.Context // of Run
	cancel  context.CancelCauseFunc

	identityMu syncutil.Mutex // held while the identity is written

	mu struct {
		syncutil.Mutex
		core        *Core
		identity    identity
		events      []Event
		closed      bool               // Run is ending, and no handler may start
		streams     map[uint64]*stream // the open streams, incoming and outgoing
		promises    map[uint64]chan replyPromise
		commands    []*pendingCommand
		lastCommand uint64 // the number of the last command
		hooks       []func(Failover)
		failovers   []Failover // not yet passed to the hooks
		watchers    map[chan struct{}]struct{}
		lag         lagMeter
		grown       struct { // the log's end, and when it was last seen to change
			end wal.LSN
			at  time.Time
		}
		lost          map[string]bool // the nodes whose slots were given up
		sendsBackupTo map[string]*baseBackupState
		follower      followerState
	}
}

// NewNode reads the node's identity file and returns a node. Nothing runs before Run.
func NewNode(o Options) (*Node, error) {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Now == nil {
		o.Now = boottime.Now
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Backoff == nil {
		o.Backoff = []time.Duration{5 * time.Second, 10 * time.Second, 20 * time.Second, 40 * time.Second, time.Minute}
	}
	if o.Rules.Mode == "" || o.Rules.Class == "" || o.Rules.Node == "" || o.Rules.Profile.TTL == 0 {
		return nil, errors.New("ha: a node needs a name, a mode, a class and a profile")
	}
	id, err := openIdentity(o.FS, o.Dir, o.Log.End() == 0 || o.Log.LastTerm() == o.Rules.Inherited)
	if err != nil {
		return nil, err
	}
	if err := finishBaseBackup(o, &id); err != nil {
		return nil, err
	}
	if err := o.FS.RemoveAll(o.FS.PathJoin(o.Dir, adoptedDir)); err != nil {
		return nil, err
	}
	o.Rules.Incarnation = id.Incarnation
	if applied, end := o.Applier.Applied(), o.Log.End(); applied > end {
		return nil, fmt.Errorf("ha: the state is at %v, the log ends at %v before it", applied, end)
	}
	n := &Node{
		opts: o, log: o.Logger.With("node", o.Rules.Node, "shard", o.Shard), gate: newGate(o.Applier.Applied()),
		wake: make(chan struct{}, 1), wakeHooks: make(chan struct{}, 1), endBackoff: make(chan struct{}, 1), calls: make(chan Effect, 4), targets: make(chan string, 1),
		began: time.Now(), process: rand.Uint64(), previousRole: Standby, endDrain: func() {}, cancelBackup: func() {},
	}
	n.resumer, _ = o.Applier.(resumer)
	n.staging = make(chan struct{}, 1)
	n.hasStaged.Store(true)
	n.mu.identity = id
	n.mu.streams = make(map[uint64]*stream)
	n.mu.promises = make(map[uint64]chan replyPromise)
	n.mu.lost = make(map[string]bool)
	n.mu.sendsBackupTo = make(map[string]*baseBackupState)
	n.mu.watchers = make(map[chan struct{}]struct{})
	promise := id.Promise
	promise.Safe = max(promise.Safe, id.Safe)
	n.mu.core = NewCore(o.Rules, Boot{
		Founder: id.Founder, Promise: promise, Terms: o.Log.Terms(), Flushed: o.Log.Flushed(), Applied: o.Applier.Applied(), Commit: id.Commit,
	}, o.Now())
	n.mu.core.claimNonce = rand.Uint32() | 1
	n.ctx, n.cancel = context.WithCancelCause(context.Background())
	n.post(topology{slices.Clone(o.Peers)})
	return n, nil
}

// finishBaseBackup completes a base backup that a crash interrupted. If its state was installed, so is
// its log.
func finishBaseBackup(o Options, id *identity) error {
	if id.Copy == nil {
		return nil
	}
	if o.Applier.Applied() == id.Copy.LSN {
		if err := installLog(o, *id.Copy); err != nil {
			return fmt.Errorf("ha: start the log at the base backup: %w", err)
		}
	}
	id.Copy = nil
	return id.write(o.FS, o.Dir)
}

// Run runs the node until ctx ends, and then returns nil. After a fatal error it returns that error, and the
// process should exit. All its goroutines have ended when it returns.
func (n *Node) Run(ctx context.Context) error {
	n.opts.Applier.SetRole(Standby, n.mu.core.promise.Term)
	stop := context.AfterFunc(ctx, func() { n.cancel(nil) })
	defer stop()
	for _, thread := range []func(){n.loop, n.storeCaller, n.storeWatcher, n.follower, n.watchdog, n.persistCommits, n.repairer, n.runHooks} {
		n.threads.Go(thread)
	}
	<-n.ctx.Done()
	n.mu.Lock()
	n.mu.closed = true
	n.mu.Unlock()
	n.closeStreams()
	n.threads.Wait()
	n.gate.setTerm(0)
	n.opts.Applier.SetRole(Sealed, 0)
	if cause := context.Cause(n.ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

// trackHandler makes Run wait for a gRPC handler, which must then call threads.Done. It returns false if Run is
// ending.
func (n *Node) trackHandler() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.mu.closed {
		n.threads.Add(1)
	}
	return !n.mu.closed
}

// Stop makes a primary release its lease, so that its successor need not wait for the lease to expire. Run
// continues until its context ends.
func (n *Node) Stop(ctx context.Context) error {
	n.post(stop{})
	return n.await(ctx, func(c *Core) bool { return c.role != Primary && c.pendingRelease == nil && c.op == nil })
}

// Level waits until every connected standby has applied what is committed here. A primary calls it before it shuts
// down, because afterwards no node would send the standbys the commit LSN. It returns context.DeadlineExceeded
// after timeout. The timeout does not run while this node has the only copy of acknowledged records and a member of
// the sync set is connected to receive them.
func (n *Node) Level(ctx context.Context, timeout time.Duration) error {
	began, late := n.opts.Now(), false
	err := n.await(ctx, func(c *Core) bool {
		behind := c.role == Primary && slices.ContainsFunc(c.primary.progress, func(p progress) bool {
			return p.stream != 0 && p.apply < c.commit
		})
		if c.onlyCopy() {
			began = c.now
		}
		late = behind && c.now-began >= timeout
		return !behind || late
	})
	if late {
		return context.DeadlineExceeded
	}
	return err
}

// await waits until all posted events are handled and ok returns true. ok is called with n.mu held.
func (n *Node) await(ctx context.Context, ok func(*Core) bool) error {
	changed, done := n.subscribe()
	defer done()
	for {
		n.mu.Lock()
		reached := len(n.mu.events) == 0 && ok(n.mu.core)
		n.mu.Unlock()
		if reached {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-n.ctx.Done():
			return errors.New("ha: the node has stopped")
		}
	}
}

// subscribe returns a channel that is signalled after every step of the core, and a function that ends the
// subscription. Signals that the subscriber has not received yet merge into one.
func (n *Node) subscribe() (changed chan struct{}, done func()) {
	changed = make(chan struct{}, 1)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.watchers[changed] = struct{}{}
	return changed, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.mu.watchers, changed)
	}
}

// fail ends Run with an error.
func (n *Node) fail(err error) {
	n.log.Error("node stops", "err", err)
	n.cancel(err)
}

// post queues events for the core, and wakes the loop.
func (n *Node) post(events ...Event) {
	n.postQuietly(events...)
	signal(n.wake)
}

// postQuietly queues events without waking the loop. It suits events that need no prompt handling, and must only
// reach the core before the events that are posted after them.
func (n *Node) postQuietly(events ...Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.events = append(n.mu.events, events...)
}

// loop steps the core with posted events, with the progress of the log and the applier, and with ticks.
func (n *Node) loop() {
	ticks := newTicker(tickEvery(n.opts.Rules.Profile), n.opts.Now())
	defer ticks.timer.Stop()
	for {
		fired := false
		select {
		case <-n.ctx.Done():
			return
		case <-n.opts.Bell:
			n.stepPosted() // the core must know what was sent before it commits it
			n.stepProgress()
		case <-n.wake:
		case <-ticks.timer.C:
			fired = true
		}
		n.stepPosted()
		now, until := n.rest()
		if fired || ticks.overdue(now) {
			n.stepTick()
			now, until = n.rest()
			ticks.restart(now, until)
		} else {
			ticks.hasten(now, until)
		}
	}
}

// rest returns the time of the core's last step, and until when it needs no tick.
func (n *Node) rest() (now, until time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.core.now, n.mu.core.restsUntil()
}

// stepTick steps the core with a tick, and samples the progress of the log.
func (n *Node) stepTick() {
	n.step(tick{})
	n.mu.Lock()
	n.mu.lag.sample(n.mu.core.committed(), n.opts.Now())
	if end := n.opts.Log.End(); end != n.mu.grown.end {
		n.mu.grown.end, n.mu.grown.at = end, time.Now()
	}
	n.mu.Unlock()
	n.stepPosted()
}

// stepPosted steps the core with every posted event, after any change of the damaged state.
func (n *Node) stepPosted() {
	if now := n.opts.Integrity.Damaged(); now != n.damaged {
		n.damaged = now
		n.step(damageChanged{now})
	}
	for n.ctx.Err() == nil {
		n.mu.Lock()
		events := n.mu.events
		n.mu.events = nil
		n.mu.Unlock()
		if len(events) == 0 {
			return
		}
		for _, ev := range events {
			n.step(ev)
		}
	}
}

// stepProgress steps the core with the flushed and applied LSNs. It reads them itself, so that a position
// from before a truncation cannot arrive after it.
func (n *Node) stepProgress() {
	n.mu.Lock()
	wasFlushed, wasApplied := n.mu.core.log.flushed, n.mu.core.log.applied
	n.mu.Unlock()
	if lsn := n.opts.Log.Flushed(); lsn > wasFlushed {
		n.step(flushed{lsn, n.opts.Log.Terms()})
	}
	if lsn := n.opts.Applier.Applied(); lsn > wasApplied {
		n.step(applied{lsn})
	}
}

// step passes an event to the core, and carries out the effects.
func (n *Node) step(ev Event) {
	n.mu.Lock()
	effects := n.mu.core.Step(n.opts.Now(), ev)
	n.publish()
	n.mu.Unlock()
	for _, e := range effects {
		if n.ctx.Err() != nil {
			return // later effects may depend on one that has failed
		}
		n.perform(e)
	}
}

// publish updates the lease's deadline, which is read without the lock, and wakes the subscribers. n.mu is
// held.
func (n *Node) publish() {
	c := n.mu.core
	n.lease.Store(int64(c.servesUntil()))
	for w := range n.mu.watchers {
		signal(w)
	}
}

// LeaseValid reports whether this node is a primary that may serve at this moment. A read checks it after
// choosing its snapshot.
func (n *Node) LeaseValid() bool { return int64(n.opts.Now()) < n.lease.Load() }

// Gate returns the gate at which commits wait.
func (n *Node) Gate() *Gate { return n.gate }

// SetPeers sets the nodes of the shard. If the primary's address has changed, the node reconnects.
func (n *Node) SetPeers(peers []Peer) {
	n.mu.Lock()
	leader := n.mu.core.standby.leader
	n.mu.Unlock()
	was := n.peer(leader)
	n.mu.Lock()
	n.opts.Peers = peers
	n.mu.Unlock()
	n.post(topology{slices.Clone(peers)})
	if now := n.peer(leader); leader != "" && now.Address != was.Address {
		n.retarget(leader)
	}
}

func (n *Node) peer(name string) Peer {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.opts.Peers {
		if p.Node == name {
			return p
		}
	}
	return Peer{Node: name}
}

// locatePrimary returns the named primary with its address: from the peers, from Options.Locate, or else
// Options.PrimaryHint.
func (n *Node) locatePrimary(ctx context.Context, name string) Peer {
	p := n.peer(name)
	if p.Address == "" && n.opts.Locate != nil {
		p.Address = n.opts.Locate(ctx, name)
	}
	if p.Address == "" {
		p.Address = n.opts.PrimaryHint
	}
	return p
}

// OnFailover registers a hook that is called once for every change of primary. Hooks are called one at a
// time.
func (n *Node) OnFailover(hook func(Failover)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.hooks = append(n.mu.hooks, hook)
}
