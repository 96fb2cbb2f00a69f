package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Options says how to run a member of the store in this process.
type Options struct {
	Name    string // of this member, as in Members
	Cluster string // only members of one cluster talk to one another
	Dir     string // holds the member's data; made if missing

	// Listen and ListenPeers are host:port for clients and for the other
	// members; port 0 takes a free one, which only a lone member may do.
	Listen, ListenPeers string
	// Members maps each founding member's name to its host:port for peers.
	// Empty: this one is alone.
	Members map[string]string
	// Join says that Members have initialized the store already, and that this member was added to it.
	Join bool
	// Host is how others reach this member; empty: as it listens.
	Host string
	// TLS names certificate files for both ports; nil: no TLS, loopback only.
	TLS *TLSFiles
	// Admit, if set, decides whether the client at an address may call with a token (Credentials).
	// Calls without a token are refused then.
	Admit func(token string, client, server net.Addr) bool
	// Services, if set, adds gRPC services to the port for clients, under the same TLS and Admit.
	Services func(*grpc.Server)
	// Log gets warnings and errors of the store; nil: slog.Default().
	Log *slog.Logger

	quota int64 // bytes of the data; 0: etcd's own, 2 GB
}

// TLSFiles are PEM files. The other side must show a certificate of the CA; members expect
// ServerName in one another's.
type TLSFiles struct{ Cert, Key, CA, ServerName string }

// Embedded is a Store that runs a member of etcd in this process.
type Embedded struct {
	etcdStore
	server *embed.Etcd
	failed chan error
}

// segmentBytes is how much of its log the store lays out in advance. etcd's
// own 64 MB is meant for more than a few writes per second.
const segmentBytes = 4 << 20

// handoverTimeout bounds how long a closing leader waits for a successor. It is about what an
// election takes. etcd would wait 7 s, in vain whenever all members stop together.
const handoverTimeout = time.Second

var setSegment = sync.OnceFunc(func() { wal.SegmentSizeBytes = segmentBytes })

// OpenEmbedded starts a member and waits until it is part of a store that has
// a leader, or until ctx ends.
func OpenEmbedded(ctx context.Context, o Options) (*Embedded, error) {
	setSegment()
	up := new(atomic.Bool)
	cfg, err := o.config()
	if err != nil {
		return nil, err
	}
	clients, hangUp := context.WithCancel(context.Background())
	cfg.GRPCAdditionalServerOptions = []grpc.ServerOption{
		grpc.ChainStreamInterceptor(until(clients)), grpc.StaticStreamWindowSize(windowBytes), grpc.StaticConnWindowSize(windowBytes),
	}
	if o.Admit != nil {
		cfg.GRPCAdditionalServerOptions = append(admitting(o.Admit), cfg.GRPCAdditionalServerOptions...)
	}
	server, err := startEtcd(cfg, o.logger(), up)
	if err != nil {
		hangUp()
		return nil, fmt.Errorf("consensus: start member %s: %w", o.Name, err)
	}
	client := v3client.New(server.Server)
	client.Watcher = &separateWatches{Watcher: client.Watcher}
	e := &Embedded{etcdStore{client: client, prefix: root(o.Cluster)}, server, make(chan error, 2)}
	var keeper sync.WaitGroup
	e.done = func() error {
		up.Store(false)
		hangUp()
		keeper.Wait()
		err := client.Close()
		defer time.AfterFunc(handoverTimeout, server.Server.HardStop).Stop()
		server.Close()
		return err
	}
	keeper.Go(func() { e.awaitFailure(clients) })
	if cfg.ListenPeerUrls == nil {
		keeper.Go(func() {
			if err := servePeersLater(clients, server, o.ListenPeers); err != nil {
				e.failed <- fmt.Errorf("peer port: %w", err)
			}
		})
	}
	select {
	case <-server.Server.ReadyNotify():
		up.Store(true)
		keeper.Go(func() { e.keepRoom(clients, o) })
		return e, nil
	case err = <-e.failed:
		err = fmt.Errorf("consensus: member %s: %w", o.Name, err)
	case <-ctx.Done():
		err = fmt.Errorf("consensus: member %s did not find the others: %w", o.Name, ctx.Err())
	}
	server.Server.HardStop() // Close alone waits for a server of clients, which waits for a leader
	return nil, errors.Join(err, e.Close())
}

// ErrStopped is delivered by Failed when a member has stopped itself, which it does after its removal.
var ErrStopped = errors.New("the member has stopped: it was removed from the control store, or its log says why")

// awaitFailure passes on why the member stops, unless ctx ends first.
func (e *Embedded) awaitFailure(ctx context.Context) {
	select {
	case err := <-e.server.Err():
		e.failed <- err
	case <-e.server.Server.StopNotify():
		e.failed <- ErrStopped
	case <-ctx.Done():
	}
}

// until ends the streams of a server with ctx: Close would wait seconds for clients that
// watch.
func until(ctx context.Context) grpc.StreamServerInterceptor {
	return func(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		both, cancel := context.WithCancel(stream.Context())
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		err := handler(server, boundStream{stream, both})
		if ctx.Err() != nil {
			return status.Error(codes.Unavailable, "the member is stopping") // clients try the next
		}
		return err
	}
}

type boundStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s boundStream) Context() context.Context { return s.ctx }

// SendMsg sends nothing once the context has ended, as gRPC's own stream does. etcd may then refuse a watch that
// it is creating. Its client would lose track of that watch, which neither a cancellation nor Close ends.
func (s boundStream) SendMsg(m any) error {
	if err := s.ctx.Err(); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(m)
}

// Address is where clients reach this member, as host:port.
func (e *Embedded) Address() string { return e.server.Clients[0].Addr().String() }

// Failed delivers the error that stopped the member by itself, such as a full
// disk. A process that hosts a member should end when it comes.
func (e *Embedded) Failed() <-chan error { return e.failed }

func (o Options) config() (*embed.Config, error) {
	scheme := "http"
	cfg := embed.NewConfig()
	if o.TLS != nil {
		scheme = "https"
		files := transport.TLSInfo{
			CertFile: o.TLS.Cert, KeyFile: o.TLS.Key, TrustedCAFile: o.TLS.CA, ClientCertAuth: true,
			ServerName: o.TLS.ServerName, SkipClientSANVerify: o.TLS.ServerName != "", // which is no host's
		}
		cfg.ClientTLSInfo, cfg.PeerTLSInfo = files, files
	}
	clients, err := address(scheme, o.Listen)
	if err != nil {
		return nil, err
	}
	peers, err := address(scheme, o.ListenPeers)
	if err != nil {
		return nil, err
	}
	cfg.Name, cfg.Dir = o.Name, o.Dir
	cfg.AdvertiseClientUrls, cfg.AdvertisePeerUrls = at(o.Host, clients), at(o.Host, peers)
	if cfg.ListenClientUrls, err = resolved(clients); err != nil {
		return nil, err
	}
	if cfg.ListenPeerUrls, err = resolved(peers); err != nil {
		return nil, err
	}
	if len(o.Members) == 0 && o.TLS == nil { // see servePeersLater
		cfg.ListenPeerUrls = nil
	}
	if o.Join {
		cfg.ClusterState = embed.ClusterStateFlagExisting
	}
	cfg.MaxLearners, cfg.ServiceRegister = 8, o.Services
	cfg.InitialClusterToken = o.Cluster
	cfg.InitialCluster = o.Name + "=" + cfg.AdvertisePeerUrls[0].String()
	for _, name := range slices.Sorted(maps.Keys(o.Members)) {
		if name != o.Name {
			cfg.InitialCluster += fmt.Sprintf(",%s=%s://%s", name, scheme, o.Members[name])
		}
	}
	// Old revisions serve only watchers that were away: one that was for longer lists anew.
	cfg.AutoCompactionMode, cfg.AutoCompactionRetention = embed.CompactorModePeriodic, "5m"
	cfg.QuotaBackendBytes = o.quota
	cfg.SnapshotCount = 5000
	cfg.BackendBatchInterval = time.Second // a write is durable once it is in the log; each batch costs two more syncs
	cfg.PreVote = true
	cfg.WarningApplyDuration = time.Second
	cfg.WarningUnaryRequestDuration = time.Second
	cfg.EnableGRPCGateway = false // JSON over HTTP, for any origin
	return cfg, nil
}

func address(scheme, hostport string) ([]url.URL, error) {
	u, err := url.Parse(scheme + "://" + hostport)
	if err != nil || u.Host == "" || u.Port() == "" {
		return nil, fmt.Errorf("consensus: address %q is not host:port", hostport)
	}
	return []url.URL{*u}, nil
}

// resolved replaces the host of a URL by the IP address that listening on it would take: etcd binds
// to no names.
func resolved(urls []url.URL) ([]url.URL, error) {
	addr, err := net.ResolveTCPAddr("tcp", urls[0].Host)
	if err != nil {
		return nil, fmt.Errorf("consensus: address %q: %w", urls[0].Host, err)
	}
	if addr.IP == nil {
		addr.IP = net.IPv4zero
	}
	return at(addr.IP.String(), urls), nil
}

// at gives the URLs with another host.
func at(host string, urls []url.URL) []url.URL {
	if host == "" {
		return urls
	}
	out := slices.Clone(urls)
	for i := range out {
		out[i].Host = net.JoinHostPort(host, out[i].Port())
	}
	return out
}

func (o Options) logger() *slog.Logger {
	if o.Log != nil {
		return o.Log
	}
	return slog.Default()
}
