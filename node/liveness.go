package node

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/liveness"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// routerWatch ends the sessions of routers that have gone silent, and those that another process has
// given up behind a cut link, on a node of a shard.
type routerWatch struct {
	routers liveness.Routers
	sources sync.Map // the source address of each session of another process, by its pgwire.Client
}

// abandon ends the sessions that have come from some addresses.
func (w *routerWatch) abandon(sources []string) {
	for client, source := range w.sources.Range {
		if slices.Contains(sources, source.(string)) {
			client.(pgwire.Client).Terminate(types.Errorf("57P01", "terminating connection: its network link was cut"))
		}
	}
}

type newSession = func(context.Context, *pgwire.ConnInfo, pgwire.Client) (pgwire.Session, error)

// sessions registers the sessions that open begins for routers.
func (w *routerWatch) sessions(open newSession) newSession {
	return func(ctx context.Context, info *pgwire.ConnInfo, client pgwire.Client) (pgwire.Session, error) {
		s, err := open(ctx, info, client)
		if err == nil && info.User == shard.RouterRole && info.Remote != nil {
			w.sources.Store(client, info.Remote.String())
			context.AfterFunc(ctx, func() { w.sources.Delete(client) })
		}
		i := slices.IndexFunc(info.Settings, func(p pgwire.Parameter) bool { return p.Name == liveness.Setting })
		if err == nil && i >= 0 && info.User == shard.RouterRole {
			context.AfterFunc(ctx, w.routers.Join(info.Settings[i].Value, func() {
				client.Terminate(types.Errorf("57P01", "terminating connection: its router has been silent for %v", liveness.Limit))
			}))
		}
		return s, err
	}
}

// function is helios.router_alive(name).
func (w *routerWatch) function() *builtin.Func {
	return shard.RouterFunction("router_alive", types.VoidOID, []types.OID{types.TextOID}, func(_ context.Context, a []types.Value) (types.Value, error) {
		w.routers.Heard(a[0].AsText())
		return types.Text(""), nil
	})
}

func (w *routerWatch) run(ctx context.Context, s *shard.Shard, log *slog.Logger) {
	for retry.Sleep(ctx, liveness.Every) == nil {
		_, leading := s.Leading()
		for _, name := range w.routers.Tick(leading) {
			log.Warn("a router has gone silent: its transactions are rolled back", "router", name)
		}
	}
}

// sendHeartbeats tells the primaries of some shards that the router of a name is alive, until ctx ends.
func sendHeartbeats(ctx context.Context, h *liveness.Heartbeats, to *forwarder, name string, shards func() []cluster.ShardID) {
	h.Run(ctx, shards, func(ctx context.Context, id cluster.ShardID) bool {
		_, err := to.one(ctx, id, liveness.Query, name)
		_, refused := errors.AsType[*pgconn.PgError](err)
		return err == nil || refused
	})
}

// renewLeases renews the commit leases of the sessions of one forwarder until ctx ends. It uses the connections
// of another, via, on which no statement of a client can hold it up.
func renewLeases(ctx context.Context, of, via *forwarder) {
	liveness.Renewer{
		Sessions: func() map[string][]string { return of.client.Reported(liveness.LeaseParameter) },
		Connect: func(ctx context.Context, addr string) (run func(string) error, release func(), err error) {
			conn, err := via.client.Pool(addr, firstDatabase).GetMore(ctx)
			if err != nil {
				return nil, nil, err
			}
			return func(sql string) error {
				_, err := conn.Run(ctx, remote.Statement{SQL: sql, Once: true})
				return err
			}, conn.Release, nil
		},
	}.Run(ctx)
}

// servingShards lists the shards to which a router may have connections.
func servingShards(m *cluster.Map) (ids []cluster.ShardID) {
	for _, s := range m.Shards {
		if s.Serves() {
			ids = append(ids, s.ID)
		}
	}
	return ids
}
