package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/heliosdb/helios/auth"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
)

// RouterOptions are the flags of "helios router".
type RouterOptions struct {
	Common
	Config  string
	Listen  string
	DataDir string // of certificate, rules and temporary files; "": loopback only, unless the file has a certificate

	MaxConnections int // of SQL clients; 0: as the file says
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

// Router runs a router until ctx ends.
func Router(ctx context.Context, o RouterOptions) error {
	log, err := newLogger(os.Stderr, o.LogLevel)
	if err != nil {
		return fmt.Errorf("--log-level: %w", err)
	}
	if o.Config == "" {
		return errors.New("--config is needed: the cluster file")
	}
	text, err := os.ReadFile(o.Config)
	if err != nil {
		return err
	}
	file, err := cluster.ParseFile(o.Config, text)
	if err != nil {
		return err
	}
	if len(file.Observers) == 0 {
		return fmt.Errorf("%s: observers: a router needs the addresses of the observers", o.Config)
	}
	if _, err := parseConnectionLimit(o.MaxConnections); err != nil {
		return err
	}
	file.Limits.MaxConnections = cmp.Or(o.MaxConnections, file.Limits.MaxConnections)
	secret, err := clusterSecret(o.SecretFile)
	if err != nil {
		return err
	}
	world, err := o.world(log)
	if err != nil {
		return err
	}
	world, err = world.trusting(secret, auth.RouterRole, "router", clusterAddrs(file)...)
	if err != nil {
		return err
	}
	listen := cmp.Or(o.Listen, file.Listen, "127.0.0.1:5432")
	if err := mayOpen(listen, file.TLS.Cert != "", o.DataDir); err != nil {
		return err
	}
	var first *cluster.Map // a file without shards founds no cluster
	if len(file.Shards) > 0 {
		if first, err = firstMap(file.Cluster, file.Slots, file.Shards); err != nil {
			return fmt.Errorf("%s: %w", o.Config, err)
		}
	}
	to := arrival{world, file.Observers, file.Cluster, patience}
	answered := to.waiting(ctx)
	defer answered()
	store, err := to.store(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", o.Config, err)
	}
	defer store.Close()
	if first == nil {
		if err := founded(ctx, store, file.Cluster); err != nil {
			return fmt.Errorf("%s: %w", o.Config, err)
		}
	}
	f, err := startFront(ctx, frontOptions{
		world: world, id: "router", listen: listen, http: file.HTTP, store: store,
		secret: secret, first: first, limits: file.Limits,
		door: doorOptions{cert: file.TLS.Cert, key: file.TLS.Key, ca: file.TLS.CA, rules: o.RulesFile, own: o.DataDir, hosts: serverHosts(listen, "")},
	})
	answered()
	if err != nil {
		return err
	}
	defer f.stop()
	defer f.door.onHangup()()
	fmt.Fprintf(o.Out, "helios %s: router is ready on %s\n", o.Version, f.addr)
	return waitFor(ctx, f.failed)
}

// founded refuses a cluster that nobody has founded yet.
func founded(ctx context.Context, store consensus.Store, name string) error {
	_, _, err := consensus.ClusterMap(store).Load(ctx)
	if errors.Is(err, consensus.ErrNoMap) {
		return fmt.Errorf("the observers know no cluster %q yet: name its shards (shards), and this router founds it", name)
	}
	return err
}
