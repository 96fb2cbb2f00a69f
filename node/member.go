package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/detour"
	"github.com/heliosdb/helios/internal/cluster/liveness"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/rebuild"
	"github.com/heliosdb/helios/internal/cluster/rowid"
	"github.com/heliosdb/helios/internal/cluster/wallclock"
	"github.com/heliosdb/helios/internal/monitor/diagnostics"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/reshard/driver"
	"github.com/heliosdb/helios/internal/reshard/stream"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/shard/logtail"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// memberOptions describe one node of a shard.
type memberOptions struct {
	world World

	id, cluster string
	shard       cluster.ShardID
	zone        string // in which the shard is when it enters the map
	weight      int    // with which it enters; 0 is defaultWeight
	sql, native string // addresses; port 0 takes a free one
	http        string // of health and metrics; "" for none
	data        string
	store       consensus.Store
	observers   []string // where the store is
	lodger      bool     // the store is the primary's own
	inPrimary   bool     // the store runs inside the shard's first primary, which may be this node
	primary     string   // address where the primary may be, until the map says so
	first       bool     // may be the first primary of its shard
	alone       bool     // its shard is the whole cluster: its first primary founds that
	auto        bool
	mode, class ha.Mode
	upstream    string // the standby to follow; "" for the primary
	count       int    // of ha.Rules, as is the next
	decrees     bool
	profile     ha.Profile
	drain       time.Duration   // of ha.Rules
	backoff     []time.Duration // of ha.Options
	hold        time.Duration   // how long a forwarded statement waits for a primary (30 s)
	database    string
	verifier    string // of user helios, for the first start of the cluster
	founded     func() // told once if that start took the verifier of this node; nil: nobody asks
	secret      string
	slots       int
	door        doorOptions
}

// member is a running node of a shard: log and store, replication, SQL.
//
// Start order: data directory, shard, SQL, replication, map; stop in reverse.
type member struct {
	o          memberOptions
	log        *slog.Logger
	dir        *dataDir
	files      *integrity.Monitor
	shard      *shard.Shard
	engine     *shard.Engine
	changes    changes
	forward    *forwarder
	ha         *ha.Node
	grpc       *grpc.Server
	door       *door
	wire       *pgwire.Server
	sqlAddr    string // where others find it, as are the next two
	nativeAddr string
	web        web
	views      *admin.NodeViews

	current     newest
	serving     atomic.Uint32 // term, 0 when not primary
	registered  atomic.Bool   // in the control store, since this start
	changed     chan struct{} // role or map
	ctx         context.Context
	cancel      context.CancelFunc
	threads     sync.WaitGroup
	failed      chan error
	started     time.Time
	copies      *stream.Target
	retained    *logtail.Retention
	fitness     *fitness
	routers     routerWatch
	keeper      *gatekeeper
	diagnostics *diagnostics.Process
	built       chan struct{} // closed when all parts are there
	stopDetours func()
	running     bool // the threads were started

	users       *forwarder    // forwards what clients of this node write
	wires       wires         // of users
	forwardNow  chan struct{} // holds a token while forwarding is made
	forwarding  atomic.Pointer[router.Router]
	rowIDs      *rowid.Allocator
	incarnation atomic.Uint32 // of forwarding, drawn while the control store is there; 0: not yet
}

// startMember starts a node of a shard. It answers SQL as soon as the shard has a
// catalog, whatever its role.
func startMember(ctx context.Context, o memberOptions) (m *member, err error) {
	o.world = o.world.withDefaults().withResources()
	if o.hold == 0 {
		o.hold = hold
	}
	if o.world.proof, err = auth.Proof(o.secret); err != nil {
		return nil, err
	}
	var stopDetours func()
	o.world, stopDetours = o.world.withDetours(o.configured()...)
	o.world.links.dialer.SetSilence(silenceOf(o.profile.TTL))
	m = &member{
		o: o, log: o.world.Logger.With("node", o.id), changed: make(chan struct{}, 1), forwardNow: make(chan struct{}, 1),
		failed: make(chan error, 4), started: time.Now(), built: make(chan struct{}), retained: logtail.NewRetention(time.Now),
		diagnostics: newDiagnostics(o.world), stopDetours: stopDetours,
	}
	m.ctx, m.cancel = context.WithCancel(context.WithoutCancel(ctx))
	defer func() {
		if err != nil {
			m.files.Stopped(err)
			m.stop()
		}
	}()
	if m.dir, m.files, err = openShardData(ctx, o, m.log); err != nil {
		return m, err
	}
	if m.door, err = openDoor(o.door, m.log); err != nil {
		return m, err
	}
	m.door.trust = o.world.Trust
	sqlListener, err := m.door.listen(o.world, o.sql)
	if err != nil {
		return m, err
	}
	nativeListener, err := listen(o.world, o.native, "replication")
	if err != nil {
		return m, errors.Join(err, sqlListener.Close())
	}
	if m.web, err = openWeb(o.world, o.http); err != nil {
		return m, errors.Join(err, sqlListener.Close(), nativeListener.Close())
	}
	m.sqlAddr, m.nativeAddr = o.world.reachedAt(sqlListener.Addr().String()), o.world.reachedAt(nativeListener.Addr().String())
	m.threads.Go(func() {
		o.world.links.follow(m.ctx, o.store, detour.Member{Name: o.id, Shard: o.shard, SQL: m.sqlAddr, GRPC: m.nativeAddr})
	})
	known := m.dir.id.Slots > 0
	away := known && !answers(ctx, o.store)
	if !away {
		err = m.admitted(ctx)
	}
	if err == nil {
		err = m.build()
	}
	if err != nil {
		return m, errors.Join(err, sqlListener.Close(), nativeListener.Close())
	}
	m.fitness.clock.Start(ctx, m.shard.Visible().Millis())
	m.run(sqlListener, nativeListener)
	handler, err := admin.NewHandler(withSQLMetrics(m.views, m.door, m.wire, m.changes.subscriber.Health, o.world.links.dialer), o.world.HTTPAllow)
	if err != nil {
		return m, err
	}
	m.diagnostics.SetRoutes(handler)
	m.web.serve(withProfiles(handler, m.keeper), m.door.httpTLS(), &m.threads, m.fail)
	return m, m.arrive(ctx, known, away)
}

// build makes the parts and joins their seams.
func (m *member) build() error {
	o := m.o
	bell := ha.NewBell()
	peers, err := newPeers(o.world, o.secret, &m.current)
	if err != nil {
		return err
	}
	m.forward, m.fitness = peers, &fitness{m: m}
	m.fitness.clock = wallclock.New(o.world.wall, m.fitness.peerClocks)
	m.wires.dialer.Connect = o.world.Dial
	forwarded := remote.Options{Settings: map[string]string{shard.ForwardedSetting: "on", liveness.Setting: o.id, liveness.LeaseSetting: "on"}, Dial: m.wires.connect}
	if m.users, err = newForwarder(o.world, o.secret, &m.current, forwarded, o.hold); err != nil {
		return err
	}
	m.shard, err = shard.Open(shard.Options{
		ID: o.shard, Slots: o.slots, FS: o.world.FS, Dir: o.data, Logger: m.log, Peers: peers,
		Wall: m.fitness.clock.Now, Busy: o.world.Busy, Scheduler: o.world.scheduler,
		CacheBytes: o.world.CacheBytes, SegmentBytes: o.world.SegmentBytes, FreeBytesMin: o.world.FreeBytesMin, TxMemory: txMemory(o.world), TxSpillBytes: o.world.TxSpillBytes,
		VectorCacheBytes: vectorMemory(o.world),
		Lease:            func() bool { return m.ha != nil && m.ha.LeaseValid() },
		AskClosed:        m.askClosed,
		OnFlush:          bell.Flushed,
		OnApply:          bell.Ring,
		Fatal:            m.fail, Integrity: m.files,
		Relations: admin.Relations(), Hold: m.hold,
		Undo: func(ctx context.Context, units []placement.Unit) error {
			return driver.Undo(ctx, o.store, o.shard, units)
		},
	})
	if err != nil {
		return err
	}
	m.copies = stream.NewTarget(m.ctx, stream.TargetOptions{
		Cluster: o.cluster, Shard: m.shard, Logger: m.log, Dial: m.dialPrimary, Durable: m.durable, Scheduler: o.world.scheduler,
	})
	resources := resourceViews{world: o.world, name: o.id, peers: peers}
	m.rowIDs = rowid.New(o.store, m.fitness.clock.Now)
	m.engine = shard.NewEngine(m.shard, shard.EngineOptions{
		Views: m.changes.views(linkView{o.world.links, peers, func() ha.Status { return m.ha.Status() }}.before(resources.before(m.viewRows))), Functions: append(m.functions(), m.changes.functions()...), Password: newVerifier, Call: callOf(m.changes.withProcedures(World{}, m.procedures())), Signature: admin.Signature,
		Protocol: o.world.versions.inForce, Async: m.async, Now: o.world.Now, Turns: o.world.Turns,
		Shards: m.current.shards, CatchUp: readBarrier{o.shard, m.shard, m.users, o.hold}.await, NextRowID: m.rowIDs.Next,
	})
	m.changes.open(shard.NewHistory(m.engine), m.shard.Catalog, o.cluster, false, m.log)
	m.ha, err = ha.NewNode(ha.Options{
		Cluster: o.cluster, Shard: o.shard, Address: m.nativeAddr, Locate: registeredAddress(o.store), PrimaryHint: o.primary,
		Rules: ha.Rules{Node: o.id, Mode: o.mode, Class: o.class, Upstream: o.upstream, Auto: o.auto, Bootstrap: o.first, Inherited: m.dir.id.StandaloneTerm, Profile: o.profile, Drain: o.drain, Count: o.count, Decrees: o.decrees},
		Log:   m.shard.Log(), FS: o.world.FS, Dir: o.data, Bell: bell,
		Applier:   &applier{Shard: m.shard, engine: m.engine, serve: m.serve, stepDown: m.stepDown, resumableBackups: resumableBackups{m.shard.Stores}},
		Authority: consensus.Lease[ha.Lease](o.store, o.shard), SlotBytes: m.slotBytes, Integrity: m.files,
		Dial: dialOptions(o.world), Backoff: o.backoff, Reconnect: o.world.links.dialer.Rerouted(), Now: o.world.Now, Logger: o.world.Logger,
	})
	if err != nil {
		return err
	}
	m.views = &admin.NodeViews{
		ID: o.id, Shard: o.shard, SQL: m.sqlAddr, Native: m.nativeAddr, HTTP: m.web.addr, HA: m.ha, DB: m.shard, Terms: m.shard.TermStarts, Lost: m.shard.LostWrites,
		Peers: &admin.ClusterViews{Map: m.oneShard, Ask: func(ctx context.Context, addr, text string) ([]types.Row, error) {
			return peers.ask(ctx, addr, firstDatabase, text)
		}},
		Map: m.current.Load, Jobs: func(ctx context.Context) ([]reshard.Job, error) { return driver.Jobs(ctx, o.store) }, Started: m.started,
		Store: o.store, Problem: m.fitness.problem, Files: m.files,
	}
	close(m.built)
	m.buildNative()
	return m.buildSQL()
}

// buildNative makes the server of the port on which the cluster's own processes call.
func (m *member) buildNative() {
	o := m.o
	m.grpc = newGRPCServer(o.world, m.membersOnly()...)
	m.ha.Register(m.grpc)
	rebuild.Register(m.grpc, o.cluster, witness{m})
	diagnostics.Register(m.grpc, m.diagnostics)
	detour.Register(m.grpc, o.world.links.dialer, m.routers.abandon)
	rpc.RegisterReshardServer(m.grpc, stream.NewSource(o.cluster, m.shard, m.retained))
}

func (m *member) askClosed() {
	select {
	case <-m.built:
		m.ha.AskClosed()
	default:
	}
}

// buildSQL makes the server of sessions.
func (m *member) buildSQL() error {
	sessions, err := openWork(m.o.world, m.o.data, m.shard.Room)
	if err != nil {
		return err
	}
	sessions.Notifications = startNotifications(m.ctx, shard.NewNotificationSource(m.engine), &m.threads)
	sessions.Engine, sessions.Standby = m.engineNow, func() bool {
		_, leading := m.shard.Leading()
		return !leading
	}
	host := m.changes.host(m.ctx, m.o.world, m.door, &m.threads, sessions)
	if m.keeper, err = newGatekeeper(m.o.secret, m.door, m.catalog); err != nil {
		return err
	}
	m.wire, err = pgwire.New(pgwire.Options{
		Auth: m.keeper, TLS: m.door.tls(), Log: m.log, Superuser: m.isSuperuser, Limits: m.door.o.connections.wire(),
		Peer:       func(user string) bool { return user == shard.RouterRole },
		NewSession: m.routers.sessions(m.changes.sessions(host)),
	})
	return err
}

// run starts the threads.
func (m *member) run(sqlListener, nativeListener net.Listener) {
	m.running = true
	startMemberSubscriber(m)
	memberRebuilder(m).start(m.ctx, m.o.world, &m.threads)
	m.threads.Go(func() {
		if err := m.grpc.Serve(nativeListener); err != nil && m.ctx.Err() == nil {
			m.fail(fmt.Errorf("replication port: %w", err))
		}
	})
	m.threads.Go(func() {
		if err := m.wire.Serve(m.ctx, sqlListener); err != nil && m.ctx.Err() == nil {
			m.fail(fmt.Errorf("SQL port: %w", err))
		}
	})
	m.threads.Go(func() {
		if err := m.ha.Run(m.ctx); err != nil {
			m.fail(err)
		}
	})
	m.threads.Go(m.watchMap)
	m.threads.Go(func() { m.rowIDs.Run(m.ctx) })
	m.threads.Go(m.govern)
	m.threads.Go(func() { checkFiles(m.ctx, m.o.world, m.files) })
	m.threads.Go(func() { m.fitness.clock.Run(m.ctx) })
	m.threads.Go(func() { m.fitness.run(m.ctx) })
	m.threads.Go(func() { m.routers.run(m.ctx, m.shard, m.log) })
	m.threads.Go(func() { renewLeases(m.ctx, m.users, m.forward) })
	m.threads.Go(func() {
		sendHeartbeats(m.ctx, new(liveness.Heartbeats), m.forward, m.o.id, func() []cluster.ShardID {
			if m.forwarding.Load() == nil { // it has forwarded nothing
				return nil
			}
			return []cluster.ShardID{m.o.shard}
		})
	})
	m.threads.Go(func() { m.wires.guard(m.ctx, m.forward.there, m.o.hold) })
}

// answering returns true when clients are served, false when the node stops before. It logs
// what is waited for when that takes long.
func (m *member) answering() bool {
	told := ""
	for began := time.Now(); ; {
		err := m.views.Ready()
		if err == nil {
			return true
		}
		if why := types.AsError(err).Message; why != told && time.Since(began) > waitingAfter {
			m.log.Warn("not ready yet", "why", why)
			told = why
		}
		if retry.Sleep(m.ctx, 100*time.Millisecond) != nil {
			return false
		}
	}
}

// engineNow gives what sessions talk to, once the shard is set up.
func (m *member) engineNow() (session.Engine, error) {
	if m.shard.Catalog() == nil {
		return nil, errStarting()
	}
	return &routed{Engine: m.engine, m: m}, nil
}

func (m *member) catalog() *catalog.Catalog { return m.shard.Catalog() }

func (m *member) isSuperuser(user string) bool {
	cat := m.catalog()
	if cat == nil {
		return false
	}
	role, ok := cat.Role(user)
	return ok && role.Superuser
}

// serve is called when this node's term has begun for good; govern does the work.
func (m *member) serve(term uint32) {
	m.serving.Store(term)
	m.wake()
}

func (m *member) stepDown() {
	m.serving.Store(0)
	m.wake()
}

func (m *member) wake() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

func (m *member) watchMap() {
	err := consensus.ClusterMap(m.o.store).Watch(m.ctx, func(next *cluster.Map) {
		if _, _, listed := next.Node(m.o.id); !listed && wasRemoved(m.ctx, m.o) {
			m.fail(errShardRemoved)
		}
		if old, ok := m.current.take(next); ok {
			m.ha.SetPeers(peersOf(next, m.o.shard))
			m.wires.leave(old, next)
			m.wake()
			if err := m.dir.settle(next.SlotCount()); err != nil {
				m.log.Warn("could not record the slot count: the next startup will need the control store", "err", err)
			}
		}
	})
	if err != nil && m.ctx.Err() == nil {
		m.fail(fmt.Errorf("cluster map: %w", err)) // it cannot be read; serving by the last one would be wrong
	}
}

// govern does what a change of role or map demands: a new primary opens the shard, takes
// over its units, sets it up at the first start of all and tells the cluster.
func (m *member) govern() {
	var led uint32
	for {
		term := m.serving.Load()
		if err := m.rule(term, &led); integrity.IsDamage(err) {
			m.fail(err)
		} else if err != nil && m.ctx.Err() == nil {
			m.log.Warn("promotion is not complete yet", "term", term, "err", err)
			select {
			case <-time.After(200 * time.Millisecond):
				m.wake()
			case <-m.ctx.Done():
			}
		}
		select {
		case <-m.changed:
		case <-m.ctx.Done():
			return
		}
	}
}

func (m *member) rule(term uint32, led *uint32) error {
	current := m.current.Load()
	if term == 0 {
		*led = 0
		if current == nil {
			return nil
		}
		if err := m.shard.Adopt(m.ctx, current); err != nil {
			return err
		}
		return m.enlist(m.ctx, current)
	}
	ctx, cancel := context.WithTimeout(m.ctx, 10*time.Second)
	defer cancel()
	if *led != term {
		if err := m.shard.Lead(ctx, term); err != nil {
			return err
		}
		*led = term
	}
	if current == nil {
		return nil
	}
	if err := m.shard.Adopt(ctx, current); err != nil {
		return err
	}
	if m.shard.Catalog() == nil { // after Adopt, because a node with a catalog admits clients
		first, err := m.firstStart(ctx, current)
		if err != nil {
			return err
		}
		if err := m.shard.Bootstrap(ctx, first.Database, "helios", first.Verifier, first.OneShard); err != nil {
			return err
		}
	}
	if err := m.enlist(ctx, current); err != nil {
		return err
	}
	if s, ok := current.Shard(m.o.shard); ok && (s.Term < term || s.Primary != m.o.id) {
		_, err := consensus.ClusterMap(m.o.store).RecordPrimary(ctx, m.o.shard, m.o.id, term, nil)
		return err
	}
	return nil
}

func (m *member) fail(err error) {
	m.files.Stopped(err)
	select {
	case m.failed <- fmt.Errorf("node %s: %w", m.o.id, err):
	default:
	}
}

// stopDrain is how long a primary that stops waits for transactions that are open, and once more
// for those that it does not end at once, and then for its standbys to show what was committed,
// stopLevel how long for the first of them to have it at all, stopLimit for the control store. All
// of it is less than the ten seconds after which Docker kills.
const (
	stopDrain = 500 * time.Millisecond
	stopLevel = 5 * time.Second
	stopLimit = 2 * time.Second
)

// handOver lets a primary that is stopped give its lease away: a standby need not wait
// until it has run out, and knows whether it has everything. Where no standby takes over by
// itself, the role is still there for the primary when it is back.
func (m *member) handOver() {
	if _, leading := m.shard.Leading(); leading {
		ctx, cancel := context.WithTimeout(m.ctx, 2*stopDrain)
		_ = m.engine.Drain(ctx, stopDrain) // what is open still fails, as in any failover
		cancel()
		ctx, cancel = context.WithTimeout(m.ctx, stopLevel)
		if err := m.ha.Level(ctx, stopDrain); err != nil {
			m.log.Warn("a standby may not show the last commits until there is a primary", "err", err)
		}
		cancel()
	}
	ctx, cancel := context.WithTimeout(m.ctx, stopLimit)
	defer cancel()
	if err := m.ha.Stop(ctx); err != nil && m.ctx.Err() == nil {
		m.log.Warn("could not release the lease: a standby has to wait until it expires", "err", err)
	}
}

// stop ends the node: its role first, then sessions, replication, and the store.
func (m *member) stop() {
	if m.running {
		m.handOver()
	}
	m.cancel()
	if m.copies != nil {
		m.copies.Close()
	}
	m.web.close()
	if m.wire != nil {
		m.wire.Close()
	}
	if m.grpc != nil {
		m.grpc.Stop()
	}
	m.threads.Wait()
	if f := m.forwarding.Load(); f != nil {
		f.Close()
	}
	if m.users != nil {
		m.users.close()
	}
	if m.shard != nil {
		if err := m.shard.Close(); err != nil {
			m.log.Warn("close", "err", err)
		}
	}
	if m.forward != nil {
		m.forward.close()
	}
	if m.dir != nil {
		if err := m.dir.close(); err != nil {
			m.log.Warn("close", "err", err)
		}
	}
	m.stopDetours()
}

// peersOf lists the nodes of a shard for replication.
func peersOf(m *cluster.Map, id cluster.ShardID) []ha.Peer {
	s, ok := m.Shard(id)
	if !ok {
		return nil
	}
	var out []ha.Peer
	for _, n := range s.Nodes {
		class := ha.Mode(n.Class)
		if class == "" { // it has not said yet: count it, so that no commit waits for too few
			class = ha.SemiSync
		}
		out = append(out, ha.Peer{Node: n.ID, Address: n.Native, Class: class, Upstream: n.Upstream})
	}
	return out
}

// async reports whether a failover may lose acknowledged commits. It says so until replication has started.
func (m *member) async() bool { return m.ha == nil || m.ha.Mode() == ha.Async }
