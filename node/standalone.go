package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/monitor/console"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
)

// standalone is a shard that is a cluster of its own: one node, no replication.
type standalone struct {
	log     *slog.Logger
	dir     *dataDir
	files   *integrity.Monitor
	door    *door
	shard   *shard.Shard
	changes changes
	wire    *pgwire.Server
	web     web
	console *console.Console
	addr    string
	secret  string // as that of a cluster
	founded bool   // at this start, with the password that it was given
	cancel  context.CancelFunc
	threads sync.WaitGroup
	failed  chan error
}

type standaloneOptions struct {
	world              World
	id, cluster        string
	sql, data          string
	http               string // address of health and metrics; "" for none
	database, verifier string
	door               doorOptions
}

func startStandalone(ctx context.Context, o standaloneOptions) (s *standalone, err error) {
	o.world = o.world.withDefaults().withResources()
	s = &standalone{log: o.world.Logger, failed: make(chan error, 1)}
	ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	defer func() {
		if err != nil {
			s.files.Stopped(err)
			s.stop()
		}
	}()
	if s.dir, err = openData(o.world.FS, o.data, identity{Kind: "standalone", Node: o.id, Cluster: o.cluster}); err != nil {
		return s, err
	}
	if s.files, err = integrity.Open(o.world.FS, o.data, s.log); err != nil {
		return s, err
	}
	if s.secret, _, err = secretFile(s.dir.sub("secret"), "secret"); err != nil {
		return s, err
	}
	if s.door, err = openDoor(o.door, s.log); err != nil {
		return s, err
	}
	l, err := s.door.listen(o.world, o.sql)
	if err != nil {
		return s, err
	}
	s.addr = l.Addr().String()
	if s.web, err = openWeb(o.world, o.http); err != nil {
		return s, errors.Join(err, l.Close())
	}
	if err := s.open(ctx, o); err != nil {
		return s, errors.Join(err, l.Close())
	}
	s.changes.subscriber.start(ctx, o.world, s.wire, &s.threads)
	s.threads.Go(func() { s.serve(ctx, l) })
	s.threads.Go(func() { checkFiles(ctx, o.world, s.files) })
	return s, nil
}

func (s *standalone) open(ctx context.Context, o standaloneOptions) error {
	var err error
	s.shard, err = shard.Open(shard.Options{
		ID: 1, FS: o.world.FS, Dir: o.data, Logger: s.log,
		Wall: o.world.Wall, Busy: o.world.Busy, Scheduler: o.world.scheduler,
		CacheBytes: o.world.CacheBytes, SegmentBytes: o.world.SegmentBytes, FreeBytesMin: o.world.FreeBytesMin, TxMemory: txMemory(o.world), TxSpillBytes: o.world.TxSpillBytes,
		VectorCacheBytes: vectorMemory(o.world),
		Fatal:            s.fail, Relations: admin.Relations(), Integrity: s.files,
	})
	if err != nil {
		return err
	}
	if err := s.shard.Start(ctx); err != nil {
		return err
	}
	s.founded = s.shard.Catalog() == nil
	if err := s.shard.Bootstrap(ctx, o.database, "helios", o.verifier, true); err != nil {
		return err
	}
	if err := s.shard.OwnAll(ctx, nil); err != nil {
		return err
	}
	views := &admin.NodeViews{ID: o.id, Shard: 1, SQL: s.addr, HTTP: s.web.addr, DB: s.shard, Started: time.Now()}
	views.Files = s.files
	debug := diagnostician{name: o.id, self: newDiagnostics(o.world)}
	engine := s.engine(o.world, views, debug)
	s.changes.open(shard.NewHistory(engine), s.shard.Catalog, o.cluster, true, s.log)
	sessions, err := openWork(o.world, o.data, s.shard.Room)
	if err != nil {
		return err
	}
	sessions.Notifications = startNotifications(ctx, shard.NewNotificationSource(engine), &s.threads)
	sessions.Engine = func() (session.Engine, error) { return engine, nil }
	host := s.changes.host(ctx, o.world, s.door, &s.threads, sessions)
	standaloneRebuilder(o.world, engine, host).start(ctx, o.world, &s.threads)
	keeper, err := newGatekeeper(s.secret, s.door, func() *catalog.Catalog { return s.shard.Catalog() })
	if err != nil {
		return err
	}
	s.wire, err = pgwire.New(pgwire.Options{
		Auth: keeper, TLS: s.door.tls(), Log: s.log, Superuser: s.isSuperuser, Limits: s.door.o.connections.wire(),
		NewSession: s.changes.sessions(host),
	})
	if err != nil {
		return err
	}
	if err := s.changes.startRegion(ctx, o.world, s.secret, nil, &s.threads, s.fail); err != nil {
		return err
	}
	handler, err := admin.NewHandler(withSQLMetrics(views, s.door, s.wire, s.changes.pins, s.changes.region, s.changes.subscriber.Health), o.world.HTTPAllow)
	if err == nil {
		s.console = console.New(console.Options{
			Authenticate: keeper.checkPassword, Recheck: keeper.recheck,
			Open: func(ctx context.Context, conn *pgwire.ConnInfo, client pgwire.Client) (pgwire.Session, error) {
				return host.Open(ctx, conn, client)
			},
		})
		debug.self.SetRoutes(handler)
		s.web.serve(consoleRoutes(s.console, withProfiles(handler, keeper)), s.door.httpTLS(), &s.threads, s.fail)
	}
	return err
}

// engine serves sessions, with those of the operators' procedures that one node has a use for.
func (s *standalone) engine(w World, views *admin.NodeViews, debug diagnostician) (e *shard.Engine) {
	procedures := &admin.Procedures{
		Superuser: func(info *session.Info) bool { return s.isSuperuser(info.User()) },
		Check: func(ctx context.Context) ([]admin.Checked, error) {
			return checkShard(ctx, s.shard.Catalog(), e, s.changes.branches.Host, e.CheckTable)
		},
	}
	resources := resourceViews{world: w, name: views.ID}
	return shard.NewEngine(s.shard, shard.EngineOptions{
		Protocol: func() protocol.Version { return w.versions.supported }, Turns: w.Turns,
		Alone: true, Views: s.changes.views(resources.before(views.Rows)), Password: newVerifier, Signature: admin.Signature,
		Call: callOf(s.changes.withProcedures(w, procedures)), Functions: append(append(setFunctions(procedures.Functions()), debug.function()), s.changes.functions()...),
	})
}

func (s *standalone) isSuperuser(user string) bool {
	role, ok := s.shard.Catalog().Role(user)
	return ok && role.Superuser
}

// callOf answers CALL on a node: the operators' procedures exist there, too, and say that
// they need a router.
func callOf(procedures *admin.Procedures) func(context.Context, *session.Info, sql.Name, []session.Arg) (*exec.Result, error) {
	return func(ctx context.Context, info *session.Info, name sql.Name, args []session.Arg) (*exec.Result, error) {
		_, err := procedures.Call(ctx, info, strings.Join(name, "."), args)
		return nil, err
	}
}

func (s *standalone) serve(ctx context.Context, l net.Listener) {
	if err := s.wire.Serve(ctx, l); err != nil && ctx.Err() == nil {
		s.fail(fmt.Errorf("SQL port: %w", err))
	}
}

func (s *standalone) fail(err error) {
	s.files.Stopped(err)
	select {
	case s.failed <- err:
	default:
	}
}

// stop ends sessions, then the shard.
func (s *standalone) stop() {
	s.cancel()
	s.web.close()
	if s.console != nil {
		s.console.Close()
	}
	if s.wire != nil {
		s.wire.Close()
	}
	s.threads.Wait()
	if s.shard != nil {
		if err := s.shard.Close(); err != nil {
			s.log.Warn("close", "err", err)
		}
	}
	if s.dir != nil {
		if err := s.dir.close(); err != nil {
			s.log.Warn("close", "err", err)
		}
	}
}

// stopPatience is how long a node may take to stop before its process ends all the same.
const stopPatience = 30 * time.Second

// stopSoon stops a node whose process ends then. Calls to a disk that has failed or hangs may never
// return; what was answered is safe without them.
func stopSoon(stop func(), log *slog.Logger) {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		stop()
	}()
	select {
	case <-stopped:
	case <-time.After(stopPatience):
		log.Error("shutdown timed out: the process exits without waiting for the node", "waited", stopPatience)
	}
}
