package node

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/cluster/rebuild"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/types"
)

// repairHost is what a repair needs of a router process.
type repairHost struct{ f *front }

// repairer returns a Repairer of the process. The router must exist.
func (h repairHost) repairer() *repair.Repairer {
	f := h.f
	return repair.New(repair.Options{
		Store: f.o.store, Logger: f.log, Map: f.current.Load, MapChanged: f.current.moved, Catalog: f.router.Catalog,
		Shards: router.NewRepairs(f.placements()), Nodes: h, Connect: h.connect,
		Exclusive: func(ctx context.Context, work func(context.Context) error) error {
			return f.exclusive(ctx, "repair", work)
		},
	})
}

// connect implements repair.Options.Connect with a connection inside the process.
func (h repairHost) connect(ctx context.Context, database types.OID, as string) (*pgclient.Conn, error) {
	config, err := h.f.changes.subscriber.ownConfig(catalog.Address(database))
	if err != nil {
		return nil, err
	}
	if as != "" {
		config.RuntimeParams["helios.login_as"] = as
	}
	return pgclient.New(config, "helios repair").Connect(ctx)
}

// Inspect implements repair.Nodes.
func (h repairHost) Inspect(ctx context.Context, n cluster.Node) (self ha.Member, empty bool, err error) {
	w := h.f.o.world
	if w.proof, err = auth.Proof(h.f.o.secret); err != nil {
		return self, false, err
	}
	client := rebuild.Client{Cluster: h.f.current.Load().ClusterID, Dial: dialOptions(w)}
	reports, _ := client.Reports(ctx, []string{n.Native}) // a silent node has no report
	for _, r := range reports {
		if r.Self.Node == n.ID {
			return r.Self, r.Position == ha.Position{}, nil
		}
	}
	return self, false, errors.New("the node does not answer")
}

// Query implements repair.Nodes. The arguments are of type text or bytea, whose binary form they have.
func (h repairHost) Query(ctx context.Context, n cluster.Node, text string, args ...[]byte) (string, error) {
	conn, err := h.f.peers.shards.At(ctx, n.SQL)
	if err != nil {
		return "", err
	}
	defer conn.Release()
	st := remote.Statement{SQL: text}
	for _, a := range args {
		st.Params = append(st.Params, remote.Param{Format: remote.Binary, Value: append([]byte{}, a...)})
	}
	return valueOf(ctx, conn, st)
}
