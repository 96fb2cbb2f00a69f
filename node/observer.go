package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/cluster/detour"
	"github.com/heliosdb/helios/internal/monitor/diagnostics"
	"github.com/heliosdb/helios/internal/net/auth"
	"google.golang.org/grpc"
)

// observer is a member of the control store.
type observer struct {
	dir   *dataDir
	store *consensus.Embedded
	addr  string

	web     web
	threads sync.WaitGroup
	broken  chan error

	stopDetours func()
}

type observerOptions struct {
	world       World
	id, cluster string
	listen      string   // for clients; other observers use the next port
	all         []string // addresses of all observers, this one among them; one or none: it is alone
	data        string
	http        string // address of health; "" for none
	guarded     bool   // on loopback, callers must show the proof of a secret: see proofKeeper
}

// startObserver starts a member of the control store. One of several returns when it has
// found enough of the others to have a leader.
func startObserver(ctx context.Context, o observerOptions) (*observer, error) {
	w := o.world.withDefaults()
	members, err := o.members(w.reachedAt(o.listen))
	if err != nil {
		return nil, err
	}
	if err := sameAuthority(ctx, w, o.all); err != nil {
		return nil, err
	}
	probe, err := listen(w, o.listen, "observer") // words the error of a taken port
	if err != nil {
		return nil, err
	}
	if err := probe.Close(); err != nil {
		return nil, err
	}
	dir, err := openData(w.FS, o.data, identity{Kind: "observer", Node: o.id, Cluster: o.cluster})
	if err != nil {
		return nil, err
	}
	process := newDiagnostics(w)
	carrier, stopDetours := w.withDetours(membersAt(o.all...)...)
	options, err := o.storeOptions(ctx, w, dir, members)
	if err != nil {
		stopDetours()
		return nil, errors.Join(err, dir.close())
	}
	options.Services = func(s *grpc.Server) {
		diagnostics.Register(s, process)
		if o.guarded || w.Trust != nil { // otherwise anybody could ask
			detour.Register(s, carrier.links.dialer, nil)
		}
	}
	store, err := consensus.OpenEmbedded(ctx, options)
	if err != nil {
		stopDetours()
		return nil, errors.Join(fmt.Errorf("control store: %w", err), dir.close())
	}
	b := &observer{dir: dir, store: store, addr: w.reachedAt(named(store.Address(), o.listen)), broken: make(chan error, 1)}
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	b.stopDetours = func() { cancel(); stopDetours() }
	self := detour.Member{Name: o.id, GRPC: b.addr}
	b.threads.Go(func() { carrier.links.follow(running, store, self) })
	if b.web, err = openWeb(w, o.http); err != nil {
		b.stop()
		return nil, err
	}
	handler := admin.NewObserverHandler(o.id, store)
	process.SetRoutes(handler)
	b.web.serve(handler, nil, &b.threads, func(err error) { b.broken <- err })
	if len(members) > 0 {
		if err := errors.Join(becomeVoter(ctx, w, store, b.addr), oneStore(ctx, w, o.all)); err != nil {
			b.stop()
			return nil, fmt.Errorf("--observers: %w", err)
		}
	}
	return b, nil
}

// storeOptions prepares the start of the store. An observer without data waits here for its seat.
func (o observerOptions) storeOptions(ctx context.Context, w World, dir *dataDir, members map[string]string) (options consensus.Options, err error) {
	peers, err := nextPort(o.listen)
	if err != nil {
		return options, err
	}
	name := o.id
	if len(members) > 0 {
		name = memberName(w.reachedAt(o.listen)) // the others know its address alone
	}
	host, _, _ := net.SplitHostPort(w.reachedAt(o.listen))
	options = consensus.Options{
		Name: name, Cluster: o.cluster, Dir: dir.sub("store"), Listen: o.listen, ListenPeers: peers, Host: host, Members: members, Log: w.Logger,
	}
	if o.guarded && w.Trust == nil {
		options.Admit = newProofKeeper(w.proof).admit
	}
	if options.TLS, err = trustFiles(w.Trust, dir.sub("certs")); err == nil && !exists(filepath.Join(options.Dir, "member", "wal")) {
		err = o.awaitSeat(ctx, w, &options)
	}
	return options, err
}

// named returns the address that is listened on with the host name that it was asked for by, if any.
func named(listening, asked string) string {
	host, _, _ := net.SplitHostPort(asked)
	_, port, _ := net.SplitHostPort(listening)
	if host == "" || host == "localhost" || net.ParseIP(host) != nil {
		return listening
	}
	return net.JoinHostPort(host, port)
}

// register has the views of the cluster show this observer, which no map tells of. It observes
// all the same if that fails.
func (b *observer) register(ctx context.Context, id string, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, observerCheck)
	defer cancel()
	_, err := consensus.Nodes(b.store).At(id).Update(ctx, func(n *consensus.Node) error {
		if n.Shard != cluster.None {
			return fmt.Errorf("a node of shard %d has the same name", n.Shard)
		}
		*n = consensus.Node{ID: id, State: consensus.Joined, Native: b.addr, HTTP: b.web.addr}
		return nil
	})
	if err != nil {
		log.Warn("could not register this observer in the list of nodes", "observer", id, "err", err)
	}
}

// members are the founding members of the store by name, with their addresses for one
// another; none if there is only one.
func (o observerOptions) members(self string) (map[string]string, error) {
	if len(o.all) < 2 && (len(o.all) == 0 || sameHostPort(o.all[0], self)) {
		return nil, nil
	}
	members, used := map[string]string{}, map[string]bool{}
	mine := false
	for _, addr := range o.all {
		peers, err := nextPort(addr)
		if err != nil {
			return nil, fmt.Errorf("--observers: %q is not host:port", addr)
		}
		if used[hostPort(addr)] || used[hostPort(peers)] {
			return nil, fmt.Errorf("--observers: %s or its peer port (the next port) is used twice", addr)
		}
		used[hostPort(addr)], used[hostPort(peers)] = true, true
		members[memberName(addr)] = peers
		mine = mine || sameHostPort(addr, self)
	}
	if !mine {
		return nil, fmt.Errorf("--observers: %s does not include this observer (--ha-bind %s): every observer needs the same, complete list", strings.Join(o.all, ","), self)
	}
	if n := len(members); n%2 == 0 {
		o.world.withDefaults().Logger.Warn("an even number of observers tolerates no more failures than the next smaller odd number", "observers", n)
	}
	return members, nil
}

func (b *observer) stop() {
	b.stopDetours()
	b.web.close()
	b.threads.Wait()
	_ = errors.Join(b.store.Close(), b.dir.close())
}

// trustFiles writes the certificate of this start where the store reads it.
func trustFiles(t *auth.Trust, dir string) (*consensus.TLSFiles, error) {
	if t == nil {
		return nil, nil
	}
	files := &consensus.TLSFiles{
		Cert: filepath.Join(dir, "cluster.crt"), Key: filepath.Join(dir, "cluster.key"), CA: filepath.Join(dir, "cluster-ca.crt"),
		ServerName: auth.ClusterName,
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return files, errors.Join(writeFile(files.Key, t.Pair.Key), writeFile(files.Cert, t.Pair.Cert), writeFile(files.CA, t.CA))
}

// nextPort is the address for other observers: the port after the clients'.
func nextPort(addr string) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", err
	}
	n, err := net.LookupPort("tcp", port)
	if err != nil {
		return "", err
	}
	if n == 0 {
		return net.JoinHostPort(host, "0"), nil
	}
	return net.JoinHostPort(host, fmt.Sprint(n+1)), nil
}

// hostPort is one spelling of an address.
func hostPort(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(strings.ToLower(host), port)
}

func sameHostPort(a, b string) bool { return hostPort(a) == hostPort(b) }

// memberName names one of several observers by its address.
func memberName(addr string) string { return "observer-" + hostPort(addr) }
