package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/hashring"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/resource/memlimit"
)

// Common are the flags that all processes of a cluster have.
type Common struct {
	Version         string
	Observers       []string // a router has them, and the cluster's name, from its file
	Cluster         string
	SecretFile      string
	TLSCert, TLSKey string
	TLSCA           string
	RulesFile       string
	LogLevel        string
	Features        string   // enabled feature flags, separated by commas; "" for all
	MaxProtocol     int      // highest protocol version to announce; 0 for the newest
	HTTPAllow       []string // networks whose machines may read metrics and nodes over HTTP
	Out             io.Writer

	// Defaults of log_statement, log_min_duration_statement and log_lock_waits; "" keeps PostgreSQL's.
	LogStatement, LogMinDuration string
	LogLockWaits                 bool
}

// world returns the real world with what the common flags say.
func (c Common) world(log *slog.Logger) (w World, err error) {
	w.Logger = log
	if w.versions, err = c.versionGate(); err != nil {
		return w, err
	}
	if w.settings, err = c.logSettings(); err != nil {
		return w, err
	}
	if w.features, err = feature.Parse(c.Features); err != nil {
		return w, fmt.Errorf("--features: %w", err)
	}
	w.HTTPAllow, err = parseNetworks(c.HTTPAllow)
	return w, err
}

// ServerOptions are the flags of "helios server".
type ServerOptions struct {
	Common
	Mode           string // standalone, primary, standby, observer, multi-primary
	DataDir        string
	Listen, Native string
	HTTP           string // of health and metrics; "" for none
	Host           string // how other machines reach this one; "" for its host name
	Primary        string
	Upstream       string // node that a standby follows instead; "" for none
	SyncMode       string
	SyncCount      int // standbys that a commit waits for in sync mode; 0: 1
	QuorumSize     int // copies that a commit needs in quorum mode; 0: a majority
	Failover       string
	Profile        string
	DrainTimeout   time.Duration   // how long open transactions may go on in a switchover
	Backoff        []time.Duration // between attempts to reach the primary; the last one stays
	NodeID         string
	Shard          uint16 // 0: the cluster is this shard alone
	Zone           string // of geo-placed tables, whose rows a new shard may get; "" for none
	Weight         int    // of a new shard: its share of the data; 0 is 100
	Database       string
	PasswordFile   string
	FreeSpaceMin   string           // size such as 512MB; empty for the default, 0 for none
	CacheSize      string           // size; empty for the default
	TxMemory       string           // the same
	SlotSize       string           // the same
	FileCheck      time.Duration    // World.FileCheck
	Turns          *admission.Turns // World.Turns
	Busy           func() bool      // World.Busy
	MaxConnections int              // of SQL clients; 0: 500

	ConvertStandalone bool // make the directory of a standalone server that of this primary

	Region RegionOptions // of the mode multi-primary

	storeAddr string // of a primary that keeps the control store
}

// Server runs one node until ctx ends.
func Server(ctx context.Context, o ServerOptions) error {
	log, err := newLogger(os.Stderr, o.LogLevel)
	if err != nil {
		return fmt.Errorf("--log-level: %w", err)
	}
	world, err := o.world(log)
	if err != nil {
		return err
	}
	if err := o.checkFeatures(world.features); err != nil {
		return err
	}
	if o.Mode == "standalone" && o.Region.Name != "" {
		return errors.New("--ha-region needs --ha-mode multi-primary")
	}
	world.Turns = o.Turns
	if world.Busy, world.FileCheck = o.Busy, o.FileCheck; o.FileCheck != 0 && o.FileCheck < time.Second {
		return fmt.Errorf("--file-check-interval %v: must be at least 1s", o.FileCheck)
	}
	if world.FreeBytesMin, err = freeSpaceMin(o.FreeSpaceMin); err != nil {
		return err
	}
	if world.CacheBytes, err = cacheSize(o.CacheSize); err != nil {
		return err
	}
	memlimit.LimitHeap(world.CacheBytes + memTableBytes + programBytes)
	if world.TxBytes, err = txSize(o.TxMemory); err != nil {
		return err
	}
	if world.SlotBytes, err = slotSize(o.SlotSize); err != nil {
		return err
	}
	if err := o.ownAddresses(); err != nil {
		return err
	}
	if o.NodeID == "" {
		if o.NodeID = stored(o.DataDir).Node; o.NodeID == "" {
			if o.NodeID, err = defaultNodeID(o); err != nil {
				return err
			}
		}
	}
	switch o.Mode {
	case "standalone":
		return restartOnDamage(func() error { return o.standalone(ctx, world) })
	case "multi-primary":
		return restartOnDamage(func() error { return o.multiPrimary(ctx, world) })
	case "observer":
		return o.observer(ctx, world)
	case "primary", "standby":
		return restartOnDamage(func() error { return o.member(ctx, world) })
	}
	return fmt.Errorf("--ha-mode %q: must be standalone, primary, standby, observer or multi-primary", o.Mode)
}

// stored is what a data directory was made for: a node's name stays when its port changes. It is
// empty for a new directory; openData tells what is wrong with a bad one.
func stored(data string) (have identity) {
	if b, _, err := readNodeFile(vfs.Default, data); err != nil || json.Unmarshal(b, &have) != nil {
		return identity{}
	}
	return have
}

// defaultNodeID is the host's name and the port. The name stays with the data directory, so the
// port must be one that the node can have.
func defaultNodeID(o ServerOptions) (string, error) {
	host, err := os.Hostname()
	if err != nil {
		host = "node"
	}
	addr, what := o.Listen, "SQL"
	if o.Mode == "observer" {
		addr, what = o.Native, "observer"
	}
	l, err := listenAnywhere(World{}.withDefaults(), addr, what)
	if err != nil {
		return "", err
	}
	if err := l.Close(); err != nil {
		return "", err
	}
	_, port, _ := net.SplitHostPort(addr)
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '-' {
			return r
		}
		return '-'
	}, strings.ToLower(host+"-"+port))
	return strings.TrimLeft(name, "-"), nil
}

// door is where the SQL port has certificate and rules from: the files that are given, else
// those of the data directory, which are made at the first start.
func (o ServerOptions) door() (doorOptions, error) {
	if (o.TLSCert == "") != (o.TLSKey == "") {
		return doorOptions{}, errors.New("--tls-cert and --tls-key must be given together")
	}
	connections, err := parseConnectionLimit(o.MaxConnections)
	return doorOptions{
		cert: o.TLSCert, key: o.TLSKey, ca: o.TLSCA, rules: o.RulesFile, own: o.DataDir, hosts: serverHosts(o.Listen, o.Host),
		connections: connections,
	}, err
}

func (o ServerOptions) standalone(ctx context.Context, w World) error {
	door, err := o.door()
	if err != nil {
		return err
	}
	password, drawn, err := o.password()
	if err != nil {
		return err
	}
	verifier, err := newVerifier(password)
	if err != nil {
		return err
	}
	s, err := startStandalone(ctx, standaloneOptions{
		world: w, id: o.NodeID, cluster: o.Cluster, sql: o.Listen, http: o.HTTP, data: o.DataDir,
		database: o.Database, verifier: verifier, door: door,
	})
	if err != nil {
		return err
	}
	defer stopSoon(s.stop, w.Logger)
	defer s.door.onHangup()()
	logMemoryBudget(w.Logger)
	fmt.Fprintf(o.Out, "helios %s is ready on %s\n", o.Version, s.addr)
	switch {
	case !drawn:
		tellOutdated(s.log, s.shard.Catalog(), password)
	case s.founded:
		o.show(password)
	}
	return waitFor(ctx, s.failed)
}

// trusting gives the world trust in the cluster's other processes, if some may be on other
// machines.
func (o ServerOptions) trusting(w World, role auth.Role) (World, string, error) {
	w.Host = o.Host
	addrs := append([]string{o.Native, o.Primary}, o.Observers...)
	if role == auth.ObserverRole && !networked(addrs...) && o.SecretFile == "" && os.Getenv("HELIOS_CLUSTER_SECRET") == "" {
		return w, "", nil
	}
	secret, err := clusterSecret(o.SecretFile)
	if err != nil {
		return w, "", err
	}
	w, err = w.trusting(secret, role, o.NodeID, addrs...)
	return w, secret, err
}

func (o ServerOptions) observer(ctx context.Context, w World) error {
	w, _, err := o.trusting(w, auth.ObserverRole)
	if err != nil {
		return err
	}
	b, err := startObserver(ctx, observerOptions{
		world: w, id: o.NodeID, cluster: o.Cluster, listen: o.Native, all: o.Observers, data: o.DataDir, http: o.HTTP, guarded: true,
	})
	if err != nil {
		return err
	}
	defer stopSoon(b.stop, w.Logger)
	if w.Trust == nil && w.proof == "" {
		w.Logger.Warn("without --cluster-secret-file this observer trusts the first secret that a node presents")
	}
	b.register(ctx, o.NodeID, w.Logger)
	logMemoryBudget(w.Logger)
	fmt.Fprintf(o.Out, "helios %s: observer is listening on %s\n", o.Version, b.addr)
	select {
	case err := <-b.broken:
		return err
	case err := <-b.store.Failed():
		return err
	case <-ctx.Done():
		return nil
	}
}

func (o ServerOptions) member(ctx context.Context, w World) error {
	own := len(o.Observers) == 0
	if own {
		if err := o.withoutObservers(); err != nil {
			return err
		}
	}
	m, err := o.memberOptions()
	if err != nil {
		return err
	}
	if own && m.first {
		if err := o.ownSecret(); err != nil {
			return err
		}
	}
	w, secret, err := o.trusting(w, auth.NodeRole)
	if err != nil {
		return err
	}
	if own && m.first {
		b, err := startObserver(ctx, observerOptions{
			world: w, id: o.NodeID, cluster: o.Cluster, listen: o.storeAddr, data: filepath.Join(o.DataDir, "store"), guarded: true,
		})
		if err != nil {
			return fmt.Errorf("control store of this primary: %w", err)
		}
		defer stopSoon(b.stop, w.Logger)
	}
	m.secret, m.observers, m.lodger, m.inPrimary = secret, o.Observers, own && !m.first, own
	w, stopDetours := w.withDetours(m.configured()...)
	defer stopDetours()
	m.world = w
	to := arrival{world: w, observers: o.Observers, name: o.Cluster, inPrimary: own}
	if m.slots = stored(o.DataDir).Slots; !m.first && m.slots == 0 {
		to.patience = patience
	}
	answered := to.waiting(ctx)
	defer answered()
	if m.store, err = to.store(ctx); err != nil {
		return err
	}
	defer m.store.Close()
	if o.ConvertStandalone {
		answered()
		if err := convertStandalone(ctx, m, o.Out); err != nil {
			return fmt.Errorf("--convert-standalone: %w", err)
		}
		m.slots = stored(o.DataDir).Slots
	}
	if m.slots == 0 {
		m.slots, err = slotCount(ctx, m.store)
	}
	if err != nil {
		if m.lodger {
			err = fmt.Errorf("%w. %s", err, keptByPrimary)
		}
		return err
	}
	return o.runMember(ctx, m, answered)
}

// runMember runs a shard node until ctx ends or it fails. It calls answered once the node has started, or has failed to.
func (o ServerOptions) runMember(ctx context.Context, m memberOptions, answered func()) error {
	n, err := startMember(ctx, m)
	answered()
	if err != nil {
		return err
	}
	defer stopSoon(n.stop, m.world.Logger)
	defer n.door.onHangup()()
	n.threads.Go(func() {
		if n.answering() {
			logMemoryBudget(m.world.Logger)
			fmt.Fprintf(o.Out, "helios %s: node %s of shard %d is ready on %s\n", o.Version, o.NodeID, m.shard, n.sqlAddr)
			o.checkPassword(n)
		}
	})
	if err = waitFor(ctx, n.failed); err == nil {
		n.fitness.retire()
	}
	return exitAfterRemoval(err, n.log)
}

// withoutObservers lets a primary keep the control store itself, at the port after --ha-bind,
// and a standby look for it there. Nobody could decide then whether a primary that is silent
// is gone, so no standby takes over by itself.
func (o *ServerOptions) withoutObservers() error {
	if o.Failover == "" {
		o.Failover = "manual"
	}
	if o.Failover == "auto" {
		return errors.New("--failover auto needs --observers: without them the control store runs inside the primary and fails with it")
	}
	near := o.Primary
	if o.Mode == "primary" {
		near = o.Native
	}
	if near == "" {
		return errors.New("a standby needs --observers, or --ha-primary if its primary has none")
	}
	addr, err := nextPort(near)
	if err != nil {
		return fmt.Errorf("address %q: %w", near, err)
	}
	if o.Mode != "primary" {
		o.Observers = []string{addr}
		return nil
	}
	if err := o.besideStore(addr); err != nil {
		return err
	}
	o.storeAddr = addr
	o.Observers = []string{World{Host: o.Host, Trust: &auth.Trust{}}.reachedAt(addr)}
	if !networked(o.Native) {
		o.Observers = []string{addr}
	}
	return nil
}

// ownSecret has a primary without observers draw the cluster's secret, unless it was given one.
func (o *ServerOptions) ownSecret() error {
	if o.SecretFile != "" || os.Getenv("HELIOS_CLUSTER_SECRET") != "" {
		return nil
	}
	if err := os.MkdirAll(o.DataDir, 0o700); err != nil {
		return err
	}
	o.SecretFile = filepath.Join(o.DataDir, "cluster-secret")
	_, drawn, err := secretFile(o.SecretFile, "cluster secret")
	if drawn {
		fmt.Fprintf(o.Out, "Standbys of this primary need its secret: --cluster-secret-file with a copy of %s.\n", o.SecretFile)
	}
	return err
}

// besideStore refuses addresses of a primary that its own control store takes: it has one port for
// clients and the next for members.
func (o *ServerOptions) besideStore(clients string) error {
	members, err := nextPort(clients)
	if err != nil {
		return err
	}
	for _, given := range [][2]string{{"--http", o.HTTP}, {"--listen", o.Listen}} {
		for _, taken := range []string{clients, members} {
			if samePort(given[1], taken) {
				return fmt.Errorf("%s %s: without --observers this primary runs the control store on the two ports after --ha-bind, %s and %s: choose another",
					given[0], given[1], clients, members)
			}
		}
	}
	return nil
}

// samePort tells whether two addresses cannot both be listened on; port 0 takes a free one.
func samePort(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	return errA == nil && errB == nil && portA == portB && portA != "0" && (hostA == hostB || everywhere(hostA) || everywhere(hostB))
}

// everywhere tells whether a host to listen on stands for all addresses of the machine.
func everywhere(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// slotCount is the size of the cluster's slot table. It is fixed when the cluster is
// founded; until then nodes expect the usual one.
func slotCount(ctx context.Context, store consensus.Store) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	m, _, err := consensus.ClusterMap(store).Load(ctx)
	if errors.Is(err, consensus.ErrNoMap) {
		return cluster.DefaultSlots, nil
	}
	if err != nil {
		return 0, fmt.Errorf("control store: %w", err)
	}
	return m.SlotCount(), nil
}

// memberOptions checks the flags of a node of a shard. It writes nothing: a start that is refused
// leaves no data behind.
func (o ServerOptions) memberOptions() (memberOptions, error) {
	m := memberOptions{
		id: o.NodeID, cluster: o.Cluster, shard: o.Shard, sql: o.Listen, native: o.Native, data: o.DataDir,
		http: o.HTTP, first: o.Mode == "primary", alone: o.Shard == 0, primary: o.Primary, database: o.Database, zone: o.Zone,
		weight: o.Weight,
	}
	if o.Weight < 0 || o.Weight > hashring.MaxWeight {
		return m, fmt.Errorf("--weight %d: use 1 to %d", o.Weight, hashring.MaxWeight)
	}
	if m.alone {
		m.shard = 1
	}
	mode := ha.SemiSync
	var err error
	if m.door, err = o.door(); err != nil {
		return m, err
	}
	if o.SyncMode != "" {
		if mode, err = ha.ParseMode(o.SyncMode); err != nil {
			return m, fmt.Errorf("--ha-sync-mode: %w", err)
		}
	}
	m.mode, m.class = mode, mode
	if mode == ha.Quorum || mode == ha.Async && m.first { // the latter gets the role back when it was away
		m.class = ha.SemiSync
	}
	if m.upstream = o.Upstream; m.upstream != "" {
		if o.SyncMode != "" && mode != ha.Async {
			return m, errors.New("--ha-upstream: commits never wait for a cascading standby, so its --ha-sync-mode can only be async")
		}
		m.mode, m.class = ha.SemiSync, ha.Async
	}
	if m.profile, err = ha.ParseProfile(o.Profile); err != nil {
		return m, fmt.Errorf("--ha-profile: %w", err)
	}
	if slices.ContainsFunc(o.Backoff, func(d time.Duration) bool { return d < 100*time.Millisecond }) {
		return m, errors.New("--reconnect-backoff: each delay must be at least 100ms")
	}
	m.backoff = o.Backoff
	if o.DrainTimeout < 0 || o.DrainTimeout > drainMost {
		return m, fmt.Errorf("--drain-timeout must be between 0 and %v, because new transactions wait during the drain", drainMost)
	}
	m.drain = o.DrainTimeout
	if m.first { // a standby that takes over goes on with its primary's rule
		if o.SyncCount < 0 || o.SyncCount > 0 && mode != ha.Sync {
			return m, errors.New("--ha-sync-count requires --ha-sync-mode sync, and must be at least 1")
		}
		if o.QuorumSize < 0 || o.QuorumSize > 0 && mode != ha.Quorum {
			return m, errors.New("--ha-quorum-size requires --ha-sync-mode quorum, and must be at least 1")
		}
		m.count, m.decrees = o.SyncCount+o.QuorumSize, o.SyncMode != ""
	}
	switch o.Failover {
	case "", "auto":
		m.auto = true
	case "manual":
	default:
		return m, fmt.Errorf("--failover %q: must be auto or manual", o.Failover)
	}
	password, drawn, err := o.password()
	if err != nil {
		return m, err
	}
	if drawn {
		m.founded = func() { o.show(password) }
	}
	m.verifier, err = newVerifier(password)
	return m, err
}

// clusterSecret reads what nodes and routers know one another by.
func clusterSecret(path string) (string, error) {
	if env := os.Getenv("HELIOS_CLUSTER_SECRET"); path == "" && env != "" {
		return env, nil
	}
	if path == "" {
		return "", errors.New("--cluster-secret-file is required: a file that only its owner can read, with the secret that all nodes and routers of the cluster share")
	}
	secret, err := readSecret(path, "cluster secret")
	if err != nil {
		err = fmt.Errorf("--cluster-secret-file: %w", err)
	}
	return secret, err
}

// waitFor returns nil when ctx ends, which is how a node is stopped, or what failed.
func waitFor(ctx context.Context, failed <-chan error) error {
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return nil
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
