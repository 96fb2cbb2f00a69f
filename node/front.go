package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/hashring"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/detour"
	"github.com/heliosdb/helios/internal/cluster/liveness"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/redundancy"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/cluster/rowid"
	"github.com/heliosdb/helios/internal/monitor/console"
	"github.com/heliosdb/helios/internal/monitor/diagnostics"
	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/internal/monitor/sqlmetrics"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/reshard/driver"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// frontOptions describe a router's process.
type frontOptions struct {
	world  World
	id     string
	listen string
	http   string // address of health and metrics; "" for none
	store  consensus.Store
	// observers are the addresses of store as configured; none if it runs in this process or in a primary.
	observers   []string
	secret      string
	first       *cluster.Map // founds the cluster if nobody has
	limits      cluster.Limits
	door        doorOptions
	hold        time.Duration // how long a statement waits for a primary (30 s)
	cells       time.Duration // how often the keeper of cells looks at the tables (cellsEvery)
	strictZones bool          // router.Options.StrictZones
	looseZones  bool          // router.Options.LooseZones
	proxy       bool          // the cluster is one shard, and all its nodes answer reads
	// addShards starts the pairs of further shards where this process can (the demo); nil
	// elsewhere: they must have been started.
	addShards func(ctx context.Context, ids []cluster.ShardID) error
}

// front is a running router: the cluster map, the router over the shards, SQL, and the
// driver of reshard jobs if this router holds the lease on them.
type front struct {
	o       frontOptions
	log     *slog.Logger
	peers   *forwarder // for the operators' commands
	wires   wires      // of data
	data    *forwarder // the router's: its connections know an ownership version
	router  *router.Router
	changes changes
	door    *door
	wire    *pgwire.Server
	host    *session.Host
	keeper  *gatekeeper
	beats   liveness.Heartbeats
	group   *routers.Group // the other routers
	web     web
	console *console.Console
	fleet   *fleet // of a proxy; else nil
	addr    string
	number  uint32 // tells its sessions from other routers'
	routers whereabouts
	started time.Time
	turns   atomic.Uint64 // of exclusive work

	diagnostics *diagnostics.Process
	stopDetours func()

	current newest
	ctx     context.Context
	cancel  context.CancelFunc
	threads sync.WaitGroup
	failed  chan error
}

// startFront starts a router or proxy as soon as there is a node to read the catalog from; it answers
// SQL when it returns.
func startFront(ctx context.Context, o frontOptions) (*front, error) {
	o.world = o.world.withDefaults().withResources()
	for {
		f, err := tryFront(ctx, o)
		if types.CodeOf(err) != "57P03" || ctx.Err() != nil {
			return f, err
		}
		o.world.Logger.Warn("no node of a shard can be reached yet", "err", err)
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return nil, err
		}
	}
}

// tryFront is one attempt of startFront.
func tryFront(ctx context.Context, o frontOptions) (f *front, err error) {
	if o.hold == 0 {
		o.hold = hold
	}
	if o.world.proof, err = auth.Proof(o.secret); err != nil {
		return nil, err
	}
	var stopDetours func()
	o.world, stopDetours = o.world.withDetours(membersAt(o.observers...)...)
	f = &front{o: o, log: o.world.Logger.With("node", o.id), failed: make(chan error, 1), started: time.Now(), stopDetours: stopDetours}
	f.ctx, f.cancel = context.WithCancel(context.WithoutCancel(ctx))
	defer func() {
		if err != nil {
			f.stop()
		}
	}()
	o.door.connections = connectionLimit(o.limits.MaxConnections)
	if f.door, err = openDoor(o.door, f.log); err != nil {
		return f, err
	}
	f.door.trust = o.world.Trust
	if err := (fullStop{o.world, o.store}).raise(ctx); err != nil {
		return f, err
	}
	l, err := f.door.listen(o.world, o.listen)
	if err != nil {
		return f, err
	}
	f.addr = l.Addr().String()
	name := o.world.reachedAt(f.addr)
	f.threads.Go(func() { o.world.links.follow(f.ctx, o.store, routerAt(name)) })
	if err := o.world.versions.announce(ctx, o.store, protocol.Router, name); err != nil {
		return f, errors.Join(err, l.Close())
	}
	f.threads.Go(func() { o.world.versions.renew(f.ctx, o.store, protocol.Router, name, f.fail) })
	if err := f.open(ctx); err != nil {
		return f, errors.Join(err, l.Close())
	}
	f.changes.subscriber.join(o.store, o.id+"-"+name)
	f.changes.subscriber.start(f.ctx, o.world, f.wire, &f.threads)
	f.threads.Go(func() { f.serve(l) })
	routerRebuilder(f).start(f.ctx, o.world, &f.threads)
	f.threads.Go(f.keepNumber)
	f.threads.Go(func() { repairHost{f}.repairer().Run(f.ctx) })
	f.threads.Go(func() { driver.New(driverOptions(f)).Run(f.ctx, f.lockHolder(), jobTTL) })
	if !o.proxy && !o.world.Quiet {
		f.threads.Go(f.keepCells)
	}
	if !o.world.Quiet {
		f.threads.Go(f.keepPlacements)
	}
	return f, nil
}

// open founds or finds the cluster, waits for its shards and makes the router.
func (f *front) open(ctx context.Context) error {
	if f.o.first != nil {
		if _, err := consensus.ClusterMap(f.o.store).Found(ctx, f.o.first); err != nil {
			return fmt.Errorf("cluster map: %w", err)
		}
	}
	f.wires.dialer.Connect = f.o.world.Dial
	maps := consensus.ClusterMap(f.o.store) // shared, so that an edit starts from what the watch has read
	f.threads.Go(func() { f.watchMap(maps) })
	m, err := f.refresh(ctx, 0)
	if err = cmp.Or(err, checkMapFeatures(f.o.world.features, m)); err != nil {
		return err
	}
	if f.o.proxy && len(m.Shards) > 1 {
		return fmt.Errorf("the cluster has %d shards: a proxy serves one, use a router", len(m.Shards))
	}
	reads, err := f.reach()
	if err != nil {
		return err
	}
	incarnation, err := consensus.NextIncarnation(ctx, f.o.store)
	if err != nil {
		return fmt.Errorf("router incarnation: %w", err)
	}
	if err := f.takeNumber(ctx, incarnation); err != nil {
		return err
	}
	procedures := f.changes.withProcedures(f.o.world, f.procedures())
	views := f.clusterViews()
	f.changes.adviser.router = f
	resources := resourceViews{world: f.o.world, peers: f.peers}
	rowIDs := rowid.New(f.o.store, f.o.world.wall)
	f.threads.Go(func() { rowIDs.Run(f.ctx) })
	o := router.Options{
		Map: f.current.Load, Refresh: f.refresh, Shards: f.data.shards, Incarnation: incarnation, NextRowID: rowIDs.Next,
		AssignUnits: f.assigner(maps), Exclusive: f.exclusive, Password: newVerifier, Procedures: routerProcedures(procedures), Signature: admin.Signature, Functions: setFunctions(append(procedures.Functions(), views.CentroidsFunction())),
		Relations: admin.Relations(), Virtual: f.changes.views(linkView{links: f.o.world.links, peers: f.peers}.before(resources.before(views.Rows))), Logger: f.log, Reads: reads,
		Protocol: f.o.world.versions.inForce, CutQuiet: f.wires.cutQuiet, Scheduler: f.o.world.scheduler,
		Limits: router.Limits{FanoutMax: f.o.limits.MaxFanout, Hold: f.o.hold},
	}
	f.group, o.Repairs, o.Heartbeats, o.StrictZones = f.routerGroup(), repair.NewGate(f.o.store), &f.beats, f.o.strictZones
	o.LooseZones = f.o.looseZones
	o.Routers, o.Metrics, o.Functions = f.group, sqlmetrics.NewRouter(f.pools), append(append(o.Functions, f.routerRequest(), wallClockFunction(f.o.world)), f.changes.functions()...)
	f.diagnostics = newDiagnostics(f.o.world)
	o.Functions = append(o.Functions, routerDiagnostics(f)...)
	o.KeepsCopies = func(ctx context.Context, from, to []cluster.ShardID) error {
		return redundancy.Check(ctx, f.o.store, from, to)
	}
	if f.fleet != nil {
		o.Led = f.fleet.led
	}
	if f.router, err = router.New(ctx, o); err != nil {
		return f.refusedAs(ctx, err)
	}
	f.changes.open(router.NewHistory(f.router), f.router.Catalog, m.ClusterID, false, f.log)
	views.Catalog, views.Cells = f.router.Catalog, f.router.CellStats
	views.Traffic = func() admin.Traffic { return admin.Traffic(f.router.Stats()) }
	if f.fleet != nil {
		views.State = f.fleet.state
	}
	f.threads.Go(func() { views.Follow(f.ctx) })
	if err := f.openSQL(); err != nil {
		return err
	}
	if err := startRouterRegion(ctx, f); err != nil {
		return err
	}
	return f.openHTTP(views, o.Metrics)
}

// routerProcedures returns the procedures in the form in which a router calls them.
func routerProcedures(procedures *admin.Procedures) map[string]router.Procedure {
	byName := map[string]router.Procedure{}
	for _, name := range procedures.Names() {
		byName[name] = func(ctx context.Context, info *session.Info, args []session.Arg) (*exec.Result, error) {
			_, err := procedures.Call(ctx, info, name, args)
			return nil, err
		}
	}
	return byName
}

// clusterViews returns the views, without the fields that need the router.
func (f *front) clusterViews() *admin.ClusterViews {
	return &admin.ClusterViews{
		Map: f.current.Load, Started: f.started, Ask: f.ask, Store: f.o.store,
		Jobs:  func(ctx context.Context) ([]reshard.Job, error) { return driver.Jobs(ctx, f.o.store) },
		Nodes: func(ctx context.Context) ([]consensus.Node, error) { return registered(ctx, f.o.store) },
		Observer: func(ctx context.Context, addr string) error {
			return f.o.world.storeCredentials().Alive(ctx, addr)
		},
	}
}

// reach makes the connections to shards; a proxy has others for reads, nil for a router.
func (f *front) reach() (reads *remote.Shards, err error) {
	if f.peers, err = newPeers(f.o.world, f.o.secret, &f.current); err != nil {
		return nil, err
	}
	f.threads.Go(func() { f.o.world.links.adoptProfile(f.ctx, f.o.store, &f.current) })
	f.threads.Go(func() { hearsay{f.o.store, f.peers, &f.current, &f.wires, f.log}.run(f.ctx) })
	name := f.addr + " " + rand.Text() // the address alone may be 0.0.0.0 on every machine
	f.threads.Go(func() {
		sendHeartbeats(f.ctx, &f.beats, f.peers, name, func() []cluster.ShardID { return servingShards(f.current.Load()) })
	})
	bounds := remote.Options{Settings: map[string]string{liveness.Setting: name}, ConnsMax: f.o.limits.PoolSize, Dial: f.wires.connect, DialShared: f.wires.share}
	leased := bounds
	leased.Settings = map[string]string{liveness.Setting: name, liveness.LeaseSetting: "on"}
	if f.data, err = newForwarder(f.o.world, f.o.secret, &f.current, leased, f.o.hold); err != nil {
		return nil, err
	}
	f.threads.Go(func() { renewLeases(f.ctx, f.data, f.peers) })
	if f.o.proxy {
		if f.fleet, err = newFleet(f, bounds); err != nil {
			return nil, err
		}
		f.threads.Go(f.fleet.run)
		reads = f.fleet.reads.shards
	}
	f.threads.Go(func() { f.wires.guard(f.ctx, f.peers.there, f.o.hold) })
	return reads, nil
}

func (f *front) openSQL() error {
	sessions, err := openWork(f.o.world, f.o.door.own, nil)
	if err != nil {
		return err
	}
	source := router.NewNotificationSource(router.NewHistory(f.router))
	sessions.Notifications = startNotifications(f.ctx, source, &f.threads)
	sessions.Routers, sessions.Engine = f.group, func() (session.Engine, error) { return f.router, nil }
	sessions.LargestShare = func() float64 { return f.current.Load().LargestShare() }
	f.host = f.changes.host(f.ctx, f.o.world, f.door, &f.threads, sessions)
	f.threads.Go(f.renewStatistics)
	keeper, err := newGatekeeper(f.o.secret, f.door, f.router.Catalog)
	if err != nil {
		return err
	}
	keeper.renew, f.keeper = f.renewRoles, keeper
	port := detour.NewPort()
	f.threads.Go(func() { carryAt(f.ctx, f.o.world, port) })
	f.wire, err = pgwire.New(pgwire.Options{
		Requests: map[uint32]func(context.Context, net.Conn, func()){detour.Request: port.Serve},
		Auth:     keeper, TLS: f.door.tls(), Log: f.log, Superuser: f.isSuperuser, Limits: f.door.o.connections.wire(),
		Node: f.number, ForwardCancel: f.forwardCancel, Peer: func(user string) bool { return user == shard.RouterRole },
		NewSession: f.changes.sessions(f.host),
	})
	return err
}

// renewStatistics takes over what ANALYZE has found out through other routers: no version
// tells of it.
func (f *front) renewStatistics() {
	if f.o.world.Quiet {
		return
	}
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for {
		select {
		case <-f.ctx.Done():
			return
		case <-tick.C:
			err := optional.Step(f.log, "statistics", func() error { return f.router.RenewStatistics(f.ctx) })
			if err != nil && f.ctx.Err() == nil {
				f.log.Debug("could not refresh statistics", "err", err)
			}
		}
	}
}

func (f *front) isSuperuser(user string) bool {
	role, ok := f.router.Catalog().Role(user)
	return ok && role.Superuser
}

func (f *front) serve(l net.Listener) {
	if err := f.wire.Serve(f.ctx, l); err != nil && f.ctx.Err() == nil {
		f.fail(fmt.Errorf("SQL port: %w", err))
	}
}

// fail tells what ended the router; the first failure counts.
func (f *front) fail(err error) {
	select {
	case f.failed <- err:
	default:
	}
}

func (f *front) watchMap(maps consensus.Map) {
	err := maps.Watch(f.ctx, func(next *cluster.Map) {
		if old, ok := f.current.take(next); ok {
			f.wires.leave(old, next)
		}
	})
	if err != nil && f.ctx.Err() == nil {
		f.fail(fmt.Errorf("cluster map: %w", err)) // it cannot be read; routing by the last one would be wrong
	}
}

// refresh waits for a map newer than a version; at the end of ctx it gives the newest.
func (f *front) refresh(ctx context.Context, newerThan uint64) (*cluster.Map, error) {
	for {
		moved := f.current.moved()
		if m := f.current.Load(); m != nil && m.Version > newerThan {
			return m, nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			if m := f.current.Load(); m != nil {
				return m, nil
			}
			return nil, fmt.Errorf("no cluster map: %w", context.Cause(ctx))
		}
	}
}

// assigner returns the function that stores who owns a table's units, and waits until this router
// has heard of it.
func (f *front) assigner(maps consensus.Map) func(context.Context, uint32, cluster.CellSet) error {
	return func(ctx context.Context, table uint32, set cluster.CellSet) error {
		m, err := storeCells(ctx, maps, table, set)
		if err != nil {
			return err
		}
		_, err = f.refresh(ctx, m.Version-1)
		return err
	}
}

// storeCells writes the owners of a table's units into the map; 54000 if they do not fit, and
// 40001 if a reshard has outdated them.
func storeCells(ctx context.Context, maps consensus.Map, table uint32, set cluster.CellSet) (*cluster.Map, error) {
	m, err := maps.Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) { return now.WithCells(table, set) })
	if errors.Is(err, consensus.ErrTooLarge) {
		return nil, types.Errorf("54000", "the table has too many cells or ranges: %w", err).
			WithHint("Use fewer ranges or centroids.")
	}
	if errors.Is(err, cluster.ErrStale) {
		return nil, types.Errorf("40001", "could not place the table, because its rows moved to another shard meanwhile").WithHint("Run the transaction again.")
	}
	if errors.Is(err, cluster.ErrInvalid) && ownedByLeaver(ctx, maps, set) {
		return nil, types.Errorf("40001", "could not place the table: a shard has left the cluster").WithHint("Run the transaction again.")
	}
	return m, err
}

// ask runs a query on one node.
func (f *front) ask(ctx context.Context, addr, text string) ([]types.Row, error) {
	return f.askIn(ctx, addr, 0, text)
}

// askIn runs a query on one node in a database; 0 is the first.
func (f *front) askIn(ctx context.Context, addr string, database types.OID, text string) ([]types.Row, error) {
	name := firstDatabase
	if database != 0 {
		name = catalog.Address(database)
	}
	return f.peers.ask(ctx, addr, name, text)
}

// decodeRow reads a row that came in binary form.
func decodeRow(rows *remote.Rows) (types.Row, error) {
	raw := rows.Raw()
	row := make(types.Row, len(raw))
	for i, c := range rows.Columns() {
		if raw[i] == nil {
			continue
		}
		v, err := types.ParseBinary(c.Type, slices.Clone(raw[i]))
		if err != nil {
			return nil, err
		}
		row[i] = v
	}
	return row, nil
}

// procedures are what operators CALL.
func (f *front) procedures() *admin.Procedures {
	jobs := driver.New(driverOptions(f))
	return &admin.Procedures{
		Superuser:  func(info *session.Info) bool { return f.isSuperuser(info.User()) },
		Switchover: f.switchover, Failover: f.failover, Remove: f.remove, Verify: f.verify, Check: f.check,
		Observers: newObserverAdmin(f.o.world, f.o.store, f.o.observers, f.current.Load), Drill: drill{f.peers, f.current.Load}.run,
		Reshard: jobs.Start, Abort: jobs.Abort, Plan: jobs.Plan, Mover: moverOf(f, jobs),
		Placements: f.placements, AutoPlacement: f.o.store, Repairer: repairHost{f}.repairer,
		Train: func(ctx context.Context, info *session.Info, table string, cells int) error {
			return f.router.Train(ctx, info, table, cells)
		},
	}
}

// stopCommits is how long a stopping router waits for the commits of its sessions and jobs.
const stopCommits = 2 * time.Second

// stop ends sessions, jobs, then the router.
func (f *front) stop() {
	f.cancel()
	if f.router != nil {
		overdue := time.AfterFunc(stopCommits, f.router.Interrupt)
		defer overdue.Stop()
	}
	if f.wire != nil {
		f.wire.Close()
	}
	f.web.close()
	if f.console != nil {
		f.console.Close()
	}
	f.threads.Wait()
	f.group.Close()
	if f.router != nil {
		f.router.Close()
	}
	if f.fleet != nil {
		f.fleet.reads.close()
	}
	for _, p := range []*forwarder{f.data, f.peers} {
		if p != nil {
			p.close()
		}
	}
	f.wires.dialer.Wait()
	f.stopDetours()
}

// firstMap makes the map that founds a cluster: slots by the exact planner from the
// ring's proposal.
func firstMap(name string, slots int, shards []cluster.Shard) (*cluster.Map, error) {
	var members []hashring.Shard
	for _, s := range shards {
		members = append(members, hashring.Shard{ID: s.ID, Weight: s.Weight})
	}
	table, _, err := hashring.Plan(make([]cluster.ShardID, slots), members)
	if err != nil {
		return nil, err
	}
	return cluster.New(name, slices.Clone(shards), table)
}

// registered lists the nodes that have registered.
func registered(ctx context.Context, store consensus.Store) ([]consensus.Node, error) {
	entries, err := consensus.Nodes(store).List(ctx)
	var out []consensus.Node
	for _, e := range entries {
		out = append(out, e.Value)
	}
	return out, err
}

// moveIn brings the map of a cluster that ran before up to date with where its nodes live
// now: a demo's nodes take new ports at every start. A new cluster is founded.
func moveIn(ctx context.Context, store consensus.Store, first *cluster.Map) error {
	_, err := consensus.ClusterMap(store).Found(ctx, first)
	if err != nil {
		return fmt.Errorf("cluster map: %w", err)
	}
	_, err = consensus.ClusterMap(store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		return now.Edit(func(next *cluster.Map) error {
			for i := range next.Shards {
				for j := range next.Shards[i].Nodes {
					n := &next.Shards[i].Nodes[j]
					if fresh, _, ok := first.Node(n.ID); ok {
						n.SQL, n.Native, n.HTTP, n.Class = fresh.SQL, fresh.Native, fresh.HTTP, fresh.Class
					}
				}
			}
			return nil
		})
	})
	return err
}
