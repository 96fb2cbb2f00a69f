package node

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/internal/monitor/sqlmetrics"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
)

// logSettings checks the flags that set statement logging for all sessions of a process, and
// returns them as defaults of settings.
func (c Common) logSettings() (map[string]string, error) {
	settings := map[string]string{}
	if c.LogLockWaits {
		settings["log_lock_waits"] = "on"
	}
	for name, value := range map[string]string{"log_statement": c.LogStatement, "log_min_duration_statement": c.LogMinDuration} {
		if value == "" {
			continue
		}
		var err error
		if settings[name], err = session.CheckDefault(name, value); err != nil {
			return nil, fmt.Errorf("--%s: %w", strings.ReplaceAll(name, "_", "-"), err)
		}
	}
	return settings, nil
}

// openHost returns the session host of a SQL port, and runs its background work until ctx ends.
func openHost(ctx context.Context, w World, d *door, threads *sync.WaitGroup, o session.Options) *session.Host {
	o = d.sessions(o)
	o.Logger, o.Metrics, o.Recall, o.Scheduler = d.log, d.metrics, d.recall, w.scheduler
	maps.Copy(o.Defaults, w.settings)
	o.Defaults[feature.Setting] = w.features.String()
	host := session.NewHost(o)
	keepStatistics(ctx, w, threads, host)
	if !w.Quiet {
		threads.Go(func() { host.LogLockWaits(ctx) })
		threads.Go(func() { d.recall.Run(ctx, w.scheduler) })
	}
	return host
}

// measured is an admin.Source with further collectors.
type measured struct {
	admin.Source
	more []prometheus.Collector
}

// withSQLMetrics adds the metrics of a SQL port, and others, to those of source.
func withSQLMetrics(source admin.Source, d *door, server *pgwire.Server, more ...prometheus.Collector) admin.Source {
	connections := sqlmetrics.Connections(func() sqlmetrics.ConnectionCounts {
		s := server.Status()
		return sqlmetrics.ConnectionCounts{
			Clients: s.Conns - s.Peers, Peers: s.Peers, Limit: d.o.connections.clients(), Accepted: s.Accepted, Refused: s.Refused,
		}
	})
	return measured{source, append(more, d.metrics, d.recall, sqlmetrics.Certificates(d.expiries), connections)}
}

// Synced passes on the source's answer to /ready?synced, which embedding the interface would hide.
func (m measured) Synced() error {
	if node, ok := m.Source.(*admin.NodeViews); ok {
		return node.Synced()
	}
	return m.Ready()
}

// Dispensable passes on the source's answer to /dispensable.
func (m measured) Dispensable() error {
	if node, ok := m.Source.(*admin.NodeViews); ok {
		return node.Dispensable()
	}
	return nil
}

// Describe implements prometheus.Collector.
func (m measured) Describe(to chan<- *prometheus.Desc) {
	m.Source.Describe(to)
	for _, c := range m.more {
		c.Describe(to)
	}
}

// Collect implements prometheus.Collector.
func (m measured) Collect(to chan<- prometheus.Metric) {
	m.Source.Collect(to)
	for _, c := range m.more {
		c.Collect(to)
	}
}

// pools lists the connection pools that carry clients' statements.
func (f *front) pools() []remote.PoolStatus {
	all := f.data.client.Status()
	if f.fleet != nil {
		all = append(all, f.fleet.reads.client.Status()...)
	}
	return all
}

// openHTTP serves the HTTP port of a router, whose SQL port is open.
func (f *front) openHTTP(views *admin.ClusterViews, metrics *sqlmetrics.Router) error {
	handler, err := admin.NewHandler(withSQLMetrics(views, f.door, f.wire, metrics, f.changes.pins, f.changes.region, f.changes.subscriber.Health, repairHost{f}.repairer(), f.o.world.links.dialer), f.o.world.HTTPAllow)
	if err != nil {
		return err
	}
	if f.web, err = openWeb(f.o.world, f.o.http); err != nil {
		return err
	}
	f.diagnostics.SetRoutes(handler)
	f.web.serve(f.withConsole(withProfiles(handler, f.keeper)), f.door.httpTLS(), &f.threads, f.fail)
	return nil
}
