package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/resource/memlimit"
)

// RouterOptions are the flags of "helios router".
type RouterOptions struct {
	Common
	Config  string
	Listen  string
	DataDir string // of certificate, rules and temporary files; "": loopback only, unless the file has a certificate

	MaxConnections int  // of SQL clients; 0: as the file says
	Check          bool // check the file and compare it with the running cluster; serve nothing

	Region RegionOptions
}

// clusterAddrs are the addresses that a router talks to.
func clusterAddrs(f *cluster.File) []string {
	addrs := slices.Clone(f.Observers)
	for _, s := range f.Shards {
		for _, n := range s.Nodes {
			addrs = append(addrs, n.SQL, n.Native)
		}
	}
	return addrs
}

// readFile reads the cluster file, and applies the flags that override it.
func (o RouterOptions) readFile() (*cluster.File, error) {
	if o.Config == "" {
		return nil, errors.New("--config is required: the path of the cluster file")
	}
	text, err := os.ReadFile(o.Config)
	if err != nil {
		return nil, err
	}
	file, err := cluster.ParseFile(o.Config, text)
	if err != nil {
		return nil, err
	}
	if len(file.Observers) == 0 {
		return nil, fmt.Errorf("%s: observers: a router needs the addresses of the observers", o.Config)
	}
	if _, err := parseConnectionLimit(o.MaxConnections); err != nil {
		return nil, err
	}
	file.Limits.MaxConnections = cmp.Or(o.MaxConnections, file.Limits.MaxConnections)
	file.Listen = cmp.Or(o.Listen, file.Listen, "127.0.0.1:5432")
	return file, nil
}

// foundingMap returns the map with which the file founds a cluster, nil for a file without shards.
func (o RouterOptions) foundingMap(file *cluster.File) (*cluster.Map, error) {
	if len(file.Shards) == 0 {
		return nil, nil
	}
	first, err := firstMap(file.Cluster, file.Slots, file.Shards)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.Config, err)
	}
	return first, nil
}

func (o RouterOptions) door(file *cluster.File) doorOptions {
	return doorOptions{cert: file.TLS.Cert, key: file.TLS.Key, ca: file.TLS.CA, rules: o.RulesFile, own: o.DataDir, hosts: serverHosts(file.Listen, "")}
}

// takeAdvertisedHost returns the host at which other routers reach this one, or "" for its host name.
// In a region --advertise keeps its other meaning: it may name a load balancer that all routers share.
func (o *RouterOptions) takeAdvertisedHost() (string, error) {
	if o.Region.Name != "" {
		return "", nil
	}
	host := o.Region.Advertise
	if _, _, err := net.SplitHostPort(host); err == nil {
		return "", fmt.Errorf("--advertise %s: a port needs --ha-region; other routers use the port of --listen", host)
	}
	o.Region.Advertise = ""
	return host, nil
}

// Router runs a router until ctx ends. With Check it only checks the cluster file.
func Router(ctx context.Context, o RouterOptions) error {
	log, err := newLogger(os.Stderr, o.LogLevel)
	if err != nil {
		return fmt.Errorf("--log-level: %w", err)
	}
	file, err := o.readFile()
	if err != nil {
		return err
	}
	first, err := o.foundingMap(file)
	if err != nil {
		return err
	}
	world, err := o.worldOf(log, file, first)
	if err != nil {
		return err
	}
	if o.Check {
		return o.check(ctx, world, file)
	}
	memlimit.LimitHeap(programBytes + parserBytes())
	secret, err := clusterSecret(o.SecretFile)
	if err != nil {
		return err
	}
	if world, err = world.trusting(secret, auth.RouterRole, "router", clusterAddrs(file)...); err != nil {
		return err
	}
	if err := mayOpen(file.Listen, file.TLS.Cert != "", o.DataDir); err != nil {
		return err
	}
	world, stopDetours := world.withDetours(membersOf(file)...)
	defer stopDetours()
	to := arrival{world, file.Observers, file.Cluster, patience, false}
	answered := to.waiting(ctx)
	defer answered()
	store, err := to.store(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", o.Config, err)
	}
	defer store.Close()
	if err := refuseLostStore(ctx, world, store, file); err != nil {
		return fmt.Errorf("%s: %w", o.Config, err)
	}
	if first == nil {
		if err := founded(ctx, store, file.Cluster); err != nil {
			return fmt.Errorf("%s: %w", o.Config, err)
		}
	}
	f, err := startFront(ctx, frontOptions{
		world: world, id: "router", listen: file.Listen, http: file.HTTP, store: store, observers: file.Observers,
		secret: secret, first: first, limits: file.Limits, strictZones: file.StrictZones, looseZones: file.LooseZones, door: o.door(file),
	})
	answered()
	if err != nil {
		return err
	}
	defer f.stop()
	defer f.door.onHangup()()
	for _, d := range file.Differences(f.current.Load()) {
		log.Warn("the cluster file differs from the running cluster; the running cluster's setting stays in effect", "difference", d.Error())
	}
	logMemoryBudget(log)
	fmt.Fprintf(o.Out, "helios %s: router is ready on %s\n", o.Version, f.addr)
	return waitFor(ctx, f.failed)
}

// worldOf returns the world that the flags and the cluster file describe, and completes the flags from the file. first is
// the map with which the router would found the cluster.
func (o *RouterOptions) worldOf(log *slog.Logger, file *cluster.File, first *cluster.Map) (World, error) {
	o.Features = cmp.Or(o.Features, strings.Join(file.Features, ","))
	world, err := o.world(log)
	if err = cmp.Or(err, checkMapFeatures(world.features, first)); err != nil {
		return World{}, err
	}
	if world.Host, err = o.takeAdvertisedHost(); err != nil {
		return World{}, err
	}
	if world.region, err = o.Region.config(world, file.Cluster, o.SecretFile); err != nil {
		return World{}, err
	}
	return world.withDefaultStrategy(file.DefaultStrategy)
}

// founded refuses a cluster that nobody has founded yet.
func founded(ctx context.Context, store consensus.Store, name string) error {
	_, _, err := consensus.ClusterMap(store).Load(ctx)
	if errors.Is(err, consensus.ErrNoMap) {
		return fmt.Errorf("the observers have no cluster %q yet: list its shards under shards, and this router initializes it", name)
	}
	return err
}
