package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/branch"
	"github.com/heliosdb/helios/internal/changes/regionsync"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// RegionOptions make a server or router part of a multi-primary region.
type RegionOptions struct {
	Name       string // "" for none
	Bind       string // address for the other regions; a server takes ServerOptions.Native instead
	Advertise  string // HOST or HOST:PORT at which they reach it; a server takes ServerOptions.Host instead
	Peers      string // comma-separated addresses of other regions
	SecretFile string // "" for the cluster secret
	Conflict   string // default strategy of a new group
	MaxRegions int    // of a new group; 0 for 8

	// Functions are the rules that tables name as helios.resolve = 'go:NAME'. Every process of every
	// region needs the same.
	Functions map[string]conflict.Func
}

// regionConfig is a checked RegionOptions.
type regionConfig struct {
	regionsync.Options
	bind, advertise string
	manual          bool // a test takes the agent's steps
}

// trunkSilence is longer than a failover inside the trunk's own cluster.
const trunkSilence = 20 * time.Second

// config returns nil if the options name no region.
func (o RegionOptions) config(w World, clusterName, clusterSecretFile string) (*regionConfig, error) {
	if o.Name == "" {
		if o.Bind+o.Advertise+o.Peers+o.SecretFile+o.Conflict != "" || o.MaxRegions != 0 {
			return nil, errors.New("the flags of a region need --ha-region")
		}
		return nil, nil
	}
	if err := w.features.Require(feature.Regions, "--ha-region"); err != nil {
		return nil, err
	}
	c := &regionConfig{advertise: o.Advertise, Options: regionsync.Options{
		Name: o.Name, Cluster: clusterName, Stride: o.MaxRegions, Strategy: conflict.Strategy(o.Conflict), Functions: o.Functions, Silence: trunkSilence,
		Peers: strings.Fields(strings.ReplaceAll(o.Peers, ",", " ")),
	}}
	if !nodeName.MatchString(o.Name) {
		return nil, fmt.Errorf("--ha-region %q: use lower-case letters, digits and hyphens", o.Name)
	}
	if o.MaxRegions != 0 && (o.MaxRegions < 2 || o.MaxRegions > catalog.MaxRegions) {
		return nil, fmt.Errorf("--ha-max-regions %d: use 2 to %d", o.MaxRegions, catalog.MaxRegions)
	}
	if err := regionsync.CheckStrategy(cmp.Or(c.Strategy, conflict.LastWriteWins)); err != nil {
		return nil, fmt.Errorf("--ha-conflict: %w", err)
	}
	for _, peer := range c.Peers {
		if err := regionsync.CheckEndpoint(peer); err != nil {
			return nil, fmt.Errorf("--ha-peers: %w", err)
		}
	}
	if c.bind = cmp.Or(o.Bind, "127.0.0.1:5433"); o.Bind == "" && networked(c.Peers...) {
		c.bind = "0.0.0.0:5433"
	}
	secret, err := o.secret(clusterSecretFile)
	if err != nil {
		return nil, err
	}
	if c.Trust, err = auth.NewTrust(secret, auth.NodeRole, o.Name, time.Now()); err != nil {
		return nil, fmt.Errorf("regions always use TLS: %w", err)
	}
	return c, nil
}

func (o RegionOptions) secret(clusterSecretFile string) (string, error) {
	switch {
	case o.SecretFile != "":
		return readSecret(o.SecretFile, "regions' secret")
	case clusterSecretFile == "" && os.Getenv("HELIOS_CLUSTER_SECRET") == "":
		return "", errors.New("regions authenticate each other with a secret: give all of them the same --ha-secret-file, or HELIOS_CLUSTER_SECRET")
	}
	return clusterSecret(clusterSecretFile)
}

// multiPrimary runs a standalone server that is a region.
func (o ServerOptions) multiPrimary(ctx context.Context, w World) (err error) {
	if o.Region.Name == "" {
		return errors.New("--ha-mode multi-primary needs --ha-region, the name of this region")
	}
	o.Region.Bind, o.Region.Advertise = o.Native, o.Host
	if host, _, err := net.SplitHostPort(o.Host); err == nil {
		o.Host = host
	}
	if w.region, err = o.Region.config(w, o.Cluster, o.SecretFile); err != nil {
		return err
	}
	return o.standalone(ctx, w)
}

// regionPart is a process's agent. Sessions and procedures take it before it is started.
type regionPart struct{ *regionsync.Agent }

// soleRunner runs work while no other process of the cluster does any of that name.
type soleRunner func(ctx context.Context, name string, work func(context.Context) error) error

// startRegion starts the agent, if the world has a region. seed is secret, and stays with the data.
func (c *changes) startRegion(ctx context.Context, w World, seed string, sole soleRunner, threads *sync.WaitGroup, fail func(error)) error {
	if w.region == nil {
		if c.pins.Catalog().Database().Region != nil {
			w.Logger.Warn("the database belongs to a region, but this process has no --ha-region: it does not replicate")
		}
		return nil
	}
	l, err := listenAnywhere(w, w.region.bind, "--ha-bind")
	if err != nil {
		return err
	}
	o := w.region.Options
	o.ID, o.Endpoint = fmt.Sprintf("%.8x", sha256.Sum256([]byte("region "+seed))), w.region.endpoint(l.Addr().String())
	o.Dial, o.Host, o.Pins, o.Logger = w.Dial, c.branches.Host, c.pins, w.Logger
	agent, err := regionsync.New(ctx, o)
	if c.region.Agent = agent; err != nil {
		return errors.Join(err, l.Close())
	}
	threads.Go(func() {
		var workers sync.WaitGroup
		defer agent.Close()
		defer workers.Wait()
		if !w.region.manual {
			workers.Go(func() { agent.Watch(ctx) })
			workers.Go(func() { runAgent(ctx, agent, sole) })
		}
		if err := agent.Serve(ctx, l); err != nil {
			fail(fmt.Errorf("region port: %w", err))
		}
	})
	return nil
}

func (c *regionConfig) endpoint(listening string) string {
	if regionsync.CheckEndpoint(c.advertise) == nil {
		return c.advertise
	}
	if _, port, _ := net.SplitHostPort(listening); c.advertise != "" {
		return net.JoinHostPort(c.advertise, port)
	}
	return World{Trust: c.Trust}.reachedAt(listening)
}

// runAgent takes the agent's steps until ctx ends. sole is nil in the only process.
func runAgent(ctx context.Context, agent *regionsync.Agent, sole soleRunner) {
	if sole == nil {
		agent.Run(ctx)
	}
	for ctx.Err() == nil {
		_ = sole(ctx, "region", func(ctx context.Context) error { // it only fails by losing the lock
			agent.Run(ctx)
			return nil
		})
		_ = retry.Sleep(ctx, time.Second)
	}
}

// startRouterRegion is startRegion for a router. All routers of a cluster share one seed.
func startRouterRegion(ctx context.Context, f *front) (err error) {
	type document struct {
		Seed string `json:"seed"`
	}
	var stored document
	if f.o.world.region != nil {
		stored, err = consensus.At[document](f.o.store, "region-seed").Update(ctx, func(d *document) error {
			d.Seed = cmp.Or(d.Seed, rand.Text())
			return nil
		})
	}
	if err != nil {
		return err
	}
	return f.changes.startRegion(f.ctx, f.o.world, stored.Seed, f.exclusive, &f.threads, f.fail)
}

// withProcedures adds those of branches and regions.
func (c *changes) withProcedures(w World, p *admin.Procedures) *admin.Procedures {
	if p.Branches = &c.branches; w.region != nil {
		p.Regions = &c.region
	}
	return p
}

// regionViews returns the rows of helios.branches and helios.regions.
func (c *changes) regionViews(ctx context.Context, info *session.Info, rel *catalog.Relation) (rows []types.Row, ok bool, err error) {
	switch strings.TrimPrefix(rel.Name, "helios_") {
	case "branches":
		return branch.Rows(c.pins.Catalog()), true, nil
	case "regions":
		if superuser, _ := info.Setting("is_superuser"); c.region.Agent != nil {
			rows, err = c.region.Rows(ctx, superuser == "on")
		}
		return rows, true, err
	}
	return nil, false, nil
}
