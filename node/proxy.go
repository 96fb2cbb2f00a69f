package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/resource/memlimit"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// ProxyOptions are the flags of "helios proxy".
type ProxyOptions struct {
	Common
	Listen         string
	Admin          string   // HTTP address; "" for none
	Nodes          []string // SQL addresses of nodes that tell who the observers are, if Observers is empty
	WriteTimeout   time.Duration
	MaxConnections int
	DataDir        string // of certificate and rules; "": loopback only, unless TLSCert is given
}

// Proxy runs a proxy until ctx ends: a router over one shard, whose nodes all answer reads.
func Proxy(ctx context.Context, o ProxyOptions) error {
	log, err := newLogger(os.Stderr, o.LogLevel)
	if err != nil {
		return fmt.Errorf("--log-level: %w", err)
	}
	if len(o.Observers) == 0 && len(o.Nodes) == 0 {
		return errors.New("either --observers (the addresses of the cluster's observers) or --primary and --standby are required")
	}
	if o.WriteTimeout <= 0 {
		return errors.New("--write-timeout must be positive")
	}
	if _, err := parseConnectionLimit(o.MaxConnections); err != nil {
		return err
	}
	if (o.TLSCert == "") != (o.TLSKey == "") {
		return errors.New("--tls-cert and --tls-key must be given together")
	}
	memlimit.LimitHeap(programBytes + parserBytes())
	secret, err := clusterSecret(o.SecretFile)
	if err != nil {
		return err
	}
	world, err := o.world(log)
	if err != nil {
		return err
	}
	world, err = world.trusting(secret, auth.RouterRole, "proxy", append(o.Nodes, o.Observers...)...)
	if err != nil {
		return err
	}
	if err := mayOpen(o.Listen, o.TLSCert != "", o.DataDir); err != nil {
		return err
	}
	asked := len(o.Observers) == 0
	if asked {
		if o.Observers, err = askObservers(ctx, world, secret, o.Nodes); err != nil {
			return err
		}
	}
	world, stopDetours := world.withDetours(membersAt(o.Observers...)...)
	defer stopDetours()
	to := arrival{world, o.Observers, o.Cluster, patience, asked && len(o.Observers) == 1}
	answered := to.waiting(ctx)
	defer answered()
	store, err := to.store(ctx)
	if err != nil {
		return err
	}
	defer store.Close()
	if to.inPrimary {
		o.Observers = nil
	}
	limits := cluster.DefaultLimits
	limits.MaxConnections = o.MaxConnections
	f, err := startFront(ctx, frontOptions{
		world: world, id: "proxy", listen: o.Listen, http: o.Admin, store: store, observers: o.Observers,
		secret: secret, limits: limits, hold: o.WriteTimeout, proxy: true,
		door: doorOptions{cert: o.TLSCert, key: o.TLSKey, ca: o.TLSCA, rules: o.RulesFile, own: o.DataDir, hosts: serverHosts(o.Listen, "")},
	})
	answered()
	if err != nil {
		return err
	}
	defer f.stop()
	defer f.door.onHangup()()
	logMemoryBudget(log)
	fmt.Fprintf(o.Out, "helios %s: proxy is ready on %s\n", o.Version, f.addr)
	return waitFor(ctx, f.failed)
}

// askObservers asks the nodes of a shard, one after another until one answers, where the
// cluster's observers are.
func askObservers(ctx context.Context, w World, secret string, nodes []string) ([]string, error) {
	peers, err := newForwarder(w, secret, new(newest), remote.Options{}, 0)
	if err != nil {
		return nil, err
	}
	defer peers.close()
	for try := 0; ; try++ {
		addr := nodes[try%len(nodes)]
		limited, cancel := context.WithTimeout(ctx, checkLimit)
		rows, err := peers.ask(limited, addr, firstDatabase, "SELECT helios.observers()")
		cancel()
		if err == nil && len(rows) == 1 {
			return strings.Split(rows[0][0].AsText(), ","), nil
		}
		if types.CodeOf(err) == "28P01" || strange(err) {
			return nil, otherSecret("the node", addr)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		w.Logger.Warn("could not get the observers' addresses from a node", "address", addr, "err", err)
		if err := retry.Sleep(ctx, checkEvery); err != nil {
			return nil, err
		}
	}
}
