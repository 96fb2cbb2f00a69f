// Package subscription runs a server's subscriptions: their work at the publisher, an applier for
// each enabled one, and their views.
//
// An applier is an ordinary SQL client of its own process, over connections in memory.
package subscription

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/cluster/pgenv"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// Manager connects subscriptions to a process. It is safe for concurrent use.
//
// Goroutines: Run has one for each running applier.
type Manager struct {
	// Catalog returns the newest catalog that the process knows, or nil while it starts.
	Catalog func() *catalog.Catalog
	// Dial connects to the process's own SQL server, which asks for no password on this connection.
	Dial func(context.Context) (net.Conn, error)
	// Eligible reports whether the process can write all tables now.
	Eligible func() bool
	// Exclusive runs work while no other process of the cluster does.
	Exclusive func(ctx context.Context, work func(context.Context) error) error
	// Work holds the transactions that a publisher streams before they commit.
	Work   *exec.Workspace
	Logger *slog.Logger
	Health *Health
}

const (
	idleEvery  = 500 * time.Millisecond // replaces watchEvery while no subscription is enabled
	watchEvery = 200 * time.Millisecond
	retryEvery = 2 * time.Second
)

// subscription is a subscription with its database.
type subscription struct {
	catalog.Subscription
	database types.OID
}

// enabled lists the subscriptions that this process would run.
func (m *Manager) enabled() (list []subscription) {
	cat := m.Catalog()
	if cat == nil {
		return nil
	}
	for _, db := range cat.Databases() {
		for _, s := range db.Subscriptions {
			if s.Enabled && m.Eligible() {
				list = append(list, subscription{s, db.OID})
			}
		}
	}
	return list
}

// current reports whether a subscription is enabled and unchanged.
func (m *Manager) current(s subscription) bool {
	return slices.ContainsFunc(m.enabled(), func(now subscription) bool { return now.OID == s.OID && now.Revision == s.Revision })
}

// Run runs the appliers until ctx ends. It competes for the lock only while there is one to run.
// The lock only saves work: two appliers of one subscription would still apply each commit once.
func (m *Manager) Run(ctx context.Context) {
	for retry.Tick(ctx, idleEvery) == nil {
		if m.enabled() == nil {
			continue
		}
		if err := m.Exclusive(ctx, m.supervise); err != nil && ctx.Err() == nil {
			m.Logger.Info("subscriptions are interrupted", "err", err)
			_ = retry.Sleep(ctx, retryEvery) // the loop notices the end
		}
	}
}

// supervise keeps the appliers in step with the catalog, until none is left.
func (m *Manager) supervise(ctx context.Context) error {
	type worker struct {
		subscription
		stop context.CancelFunc
	}
	workers := map[types.OID]worker{}
	var running sync.WaitGroup
	defer running.Wait()
	for {
		for oid, w := range workers {
			if !m.current(w.subscription) {
				w.stop()
				delete(workers, oid)
			}
		}
		for _, s := range m.enabled() {
			if _, ok := workers[s.OID]; !ok {
				ctx, stop := context.WithCancel(ctx)
				workers[s.OID] = worker{s, stop}
				running.Go(func() { m.work(ctx, s) })
			}
		}
		if err := retry.Sleep(ctx, watchEvery); err != nil || len(workers) == 0 {
			return err
		}
	}
}

// work runs one applier until ctx ends. As in PostgreSQL, it retries every error.
func (m *Manager) work(ctx context.Context, s subscription) {
	log := m.Logger.With("subscription", s.Name)
	up := true
	report := func(err error) {
		up = err == nil
		m.Health.set(s, health{up: up})
	}
	report(nil)
	defer func() { m.Health.set(s, health{up: up, ended: true}) }()
	for logged := ""; ; {
		err := types.Guarded(func() error { return m.apply(ctx, s, log, report) })
		if ctx.Err() != nil || !m.current(s) && errors.Is(err, applier.ErrNoStream) {
			return
		}
		if errors.Is(err, applier.ErrNoStream) {
			err = errors.New("it has no tables: run ALTER SUBSCRIPTION ... REFRESH PUBLICATION")
		} else if s.DisableOnError && m.current(s) {
			err = errors.Join(err, m.withStore(ctx, s, func(store applier.Store) error { return disable(ctx, store, s) }))
		}
		if report(err); err.Error() != logged {
			logged = err.Error()
			log.Warn("the subscription has stopped", "err", logged)
		}
		if retry.Sleep(ctx, retryEvery) != nil {
			return
		}
	}
}

func disable(ctx context.Context, store applier.Store, s subscription) error {
	return store.Conn.Run(ctx, "ALTER SUBSCRIPTION "+sql.QuoteIdent(s.Name)+" DISABLE")
}

func (m *Manager) apply(ctx context.Context, s subscription, log *slog.Logger, report func(error)) error {
	source, err := publisher(s)
	destination, localErr := m.local(s)
	if err = cmp.Or(err, localErr); err != nil {
		return err
	}
	a := applier.Applier{
		Source: source, Destination: destination, Name: s.Stream, Slot: s.Slot, Publications: s.Publications, Skip: pgclient.LSN(s.Skip),
		Notice: func(text string) { log.Info(text) }, Superseded: func() bool { return !m.current(s) }, Health: report,
		SkipAdvice: "ALTER SUBSCRIPTION ... SKIP (lsn = '%s')", RestartAdvice: "drop the subscription or abort the migration, empty its tables, and begin again",
	}
	if s.Binary {
		a.Binary = func(table pgclient.Name, column string) types.OID {
			return columnType(m.Catalog().In(s.database), table, column)
		}
	}
	if s.Streaming {
		a.Streaming = m.Work
	}
	return a.Run(ctx)
}

// columnType returns the base type of a column, or 0 if it does not exist.
func columnType(cat *catalog.Catalog, table pgclient.Name, column string) types.OID {
	if rel, ok := cat.Relation(table.Schema, table.Name); ok {
		if c, ok := rel.Column(column); ok {
			return c.Type.OID
		}
	}
	return 0
}

// publisher reads a subscription's connection string, without regard to the process's environment.
func publisher(s subscription) (pgclient.Server, error) {
	server, err := pgenv.Without(func(text string) (pgclient.Server, error) { return pgclient.Parse(text, s.Name) }, s.Conninfo)
	if err != nil {
		return server, types.Errorf("42601", "%w", err)
	}
	return server, nil
}

// local returns the subscription's own database, as its owner.
func (m *Manager) local(s subscription) (pgclient.Server, error) {
	config, err := pgenv.Without(pgx.ParseConfig, "host=memory sslmode=disable password=none")
	owner, ok := m.Catalog().RoleByOID(s.Owner)
	if err != nil || !ok {
		return pgclient.Server{}, cmp.Or(err, errors.New("the subscription's owner was dropped"))
	}
	config.User, config.Database = owner.Name, catalog.Address(s.database)
	config.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	config.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) { return m.Dial(ctx) }
	return pgclient.New(config, "helios subscription "+s.Name), nil
}

// withStore calls f with the subscription's state, on a new session.
func (m *Manager) withStore(ctx context.Context, s subscription, f func(applier.Store) error) error {
	server, err := m.local(s)
	if err != nil {
		return err
	}
	conn, err := server.Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return f(applier.Store{Conn: conn, Name: s.Stream})
}
