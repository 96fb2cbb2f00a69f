// Package migrate moves a live PostgreSQL database into Helios, as an SQL client of both.
//
// A migration is a subscription, so it runs inside Helios and no command has to stay alive. Every
// step can be run again after an interruption.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/net/conninfo"
	"github.com/heliosdb/helios/internal/sql"
)

// Names of the subscriptions in Helios and, for the way back, in PostgreSQL. The publication of
// each is named like its slot.
const (
	forward = "helios_migration"
	reverse = "helios_reverse"
)

// Migration holds sessions on both databases.
type Migration struct {
	source, target pgclient.Server
	from, to       *pgclient.Conn
	store          applier.Store
	notice         func(string)
}

// Open connects to PostgreSQL and to Helios, as superusers.
func Open(ctx context.Context, from, to string, notice func(string)) (m *Migration, err error) {
	m = &Migration{notice: notice}
	if m.source, err = pgclient.Parse(from, "helios migrate"); err == nil {
		m.from, err = m.source.Connect(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	if m.target, err = pgclient.Parse(to, "helios migrate"); err == nil {
		m.to, err = m.target.Connect(ctx)
	}
	if err != nil {
		m.from.Close()
		return nil, fmt.Errorf("target: %w", err)
	}
	m.store = applier.Store{Conn: m.to, Name: forward}
	switch {
	case m.from.Helios || !m.to.Helios:
		err = errors.New("--from must name PostgreSQL and --url Helios; helios pipeline connects other pairs")
	case m.to.PgConn().ParameterStatus("is_superuser") != "on":
		err = errors.New("the user of --url must be a superuser")
	default:
		return m, nil
	}
	m.Close()
	return nil, err
}

// Close ends the sessions.
func (m *Migration) Close() {
	m.from.Close()
	m.to.Close()
}

// lock keeps a second command from changing the migration until Close.
func (m *Migration) lock(ctx context.Context) error {
	const key = 0x48454c494f534d47
	if free, err := m.to.TryLock(ctx, key); err != nil || free {
		return err
	}
	m.notice("waiting for another helios migrate command")
	return m.to.Lock(ctx, key)
}

var errNotStarted = errors.New("no migration into this database is running")

// sourceID tells apart the databases of all PostgreSQL servers.
const sourceID = "SELECT system_identifier || '/' || oid FROM pg_control_system(), pg_database WHERE datname = current_database()"

// state reads the migration's state, whose Config is the sourceID, the accessDigest and the digest of the schema.
func (m *Migration) state(ctx context.Context) (*applier.State, error) {
	state, err := m.store.Load(ctx)
	if errors.Is(err, applier.ErrNoStream) {
		return nil, errNotStarted
	}
	id, idErr := pgclient.Value[string](ctx, m.from, sourceID)
	if err = cmp.Or(err, idErr); err == nil && !strings.HasPrefix(state.Config, id+" ") {
		err = errors.New("--from names another database than the one that is being migrated")
	}
	return state, err
}

// link describes a subscription.
type link struct {
	Slot    string
	Enabled bool
}

// findLink returns nil if the session's database has no subscription of that name.
func findLink(ctx context.Context, conn *pgclient.Conn, name string) (*link, error) {
	found, err := pgclient.Rows[link](ctx, conn, `SELECT coalesce(subslotname::text, ''), subenabled FROM pg_subscription
		JOIN pg_database d ON d.oid = subdbid WHERE subname = $1 AND datname = current_database()`, name)
	if len(found) == 0 {
		return nil, err
	}
	return &found[0], err
}

// unpublish drops a slot and the publication of the same name, if they exist.
func unpublish(ctx context.Context, conn *pgclient.Conn, slot string) error {
	if err := conn.DropSlot(ctx, slot); err != nil {
		return err
	}
	return conn.Run(ctx, "DROP PUBLICATION IF EXISTS "+sql.QuoteIdent(slot))
}

// tablesWithGenerated describes PostgreSQL's tables that have generated columns.
func tablesWithGenerated(ctx context.Context, conn *pgclient.Conn) (tables []*pgclient.Table, _ error) {
	names, err := pgclient.Rows[pgclient.Name](ctx, conn, `SELECT nspname::text, relname::text
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind = 'r'
		AND c.oid IN (SELECT attrelid FROM pg_attribute WHERE attgenerated <> '') AND `+pgclient.UserSchema+" ORDER BY 1, 2", false)
	for _, name := range names {
		t, err := conn.Describe(ctx, name)
		if err != nil {
			return nil, err
		}
		tables = append(tables, t)
	}
	return tables, err
}

// publication returns the statement that publishes tables on a server of some version. generated describes those of
// them that have generated columns.
func publication(name string, tables []pgclient.Name, major int, generated []*pgclient.Table) (string, error) {
	text, separator := "CREATE PUBLICATION "+sql.QuoteIdent(name), " FOR TABLE ONLY "
	for _, t := range tables {
		text, separator = text+separator+t.String(), ", ONLY "
	}
	option, err := pgclient.GeneratedOption(major, generated...)
	if option != "" {
		text += " WITH (" + option + ")"
	}
	return text, err
}

// subscribe has subscriber follow the source's tables at publisher, which it reaches as server. It
// first removes what an interrupted attempt has left.
func (m *Migration) subscribe(ctx context.Context, subscriber, publisher *pgclient.Conn, server pgclient.Server, name, slot, option string) error {
	tables, err := m.from.Tables(ctx)
	if err = cmp.Or(err, unpublish(ctx, publisher, slot)); err != nil {
		return err
	}
	var generated []*pgclient.Table
	if !publisher.Helios {
		if generated, err = tablesWithGenerated(ctx, publisher); err != nil {
			return err
		}
	}
	text, err := publication(slot, tables, pgclient.Major(publisher.PgConn()), generated)
	if err == nil {
		err = publisher.Run(ctx, text)
	}
	if err != nil {
		return err
	}
	if publisher.Helios {
		if err := recordShapes(ctx, publisher, slot); err != nil {
			return err
		}
	}
	c := server.Config
	return subscriber.Run(ctx, fmt.Sprintf("CREATE SUBSCRIPTION %s CONNECTION %s PUBLICATION %s WITH (slot_name = %s, %s)", name,
		sql.QuoteLiteral(conninfo.WithLogin(c.ConnString(), c.User, c.Password)), sql.QuoteIdent(slot), sql.QuoteLiteral(slot), option))
}

// Start creates the roles and the schema, and has Helios copy and follow the source. It changes
// nothing if Check finds an obstacle, and then returns ErrObstacles with the findings.
func (m *Migration) Start(ctx context.Context, o Options) (findings []Finding, err error) {
	if err := m.lock(ctx); err != nil {
		return nil, err
	}
	state, err := m.state(ctx)
	if errors.Is(err, errNotStarted) {
		if findings, err = m.define(ctx, o); err == nil {
			state, err = m.state(ctx)
		}
	}
	if err != nil {
		return findings, err
	}
	switch l, err := findLink(ctx, m.to, forward); {
	case err != nil || l != nil:
		return findings, err
	case state.LSN != 0: // a new slot would leave a gap
		return findings, errors.New("the migration's subscription is gone: run helios migrate abort, and start again in an empty database")
	}
	return findings, m.subscribe(ctx, m.to, m.from, m.source, forward, state.Slot, "stream = "+forward)
}

// define creates the schema and the migration's state in one transaction.
func (m *Migration) define(ctx context.Context, o Options) ([]Finding, error) {
	c := checker{Migration: m, Options: o}
	if err := c.run(ctx); err != nil {
		return c.findings, err
	}
	id, err := pgclient.Value[string](ctx, m.from, sourceID)
	if err != nil {
		return c.findings, err
	}
	return c.findings, m.to.Transaction(ctx, func() error {
		if err := m.store.Create(ctx, pgclient.UniqueName(forward), id+" "+c.rules+" "+c.digest); err != nil {
			return err
		}
		if err := m.store.Define(ctx, c.accepted, m.notice); err != nil {
			return err
		}
		return m.spreadLarge(ctx, c.accepted)
	})
}

// Status is how far a migration has come.
type Status struct {
	// Phase is copying, indexing, streaming, stopped, or reversed after a cutover with a way back.
	Phase        string `json:"phase"`
	Tables       int    `json:"tables"`
	TablesCopied int    `json:"tables_copied"`
	RowsCopied   int64  `json:"rows_copied"`
	Transactions int64  `json:"transactions"`
	LagBytes     int64  `json:"lag_bytes"` // of PostgreSQL's log
	LagMs        int64  `json:"lag_ms"`
	Error        string `json:"error,omitempty"`

	state *applier.State
}

// Status reports on the migration.
func (m *Migration) Status(ctx context.Context) (s Status, err error) {
	if back, err := findLink(ctx, m.from, reverse); err != nil {
		return s, err
	} else if back != nil {
		w, err := findWorker(ctx, m.from, back.Slot)
		if err != nil {
			return s, err
		}
		s.Phase, s.Error = "reversed", w.problem()
		if err := checkWayBack(ctx, m.to, back.Slot); errors.Is(err, errWayBackLost) {
			s.Error = err.Error()
			return s, nil
		}
		s.LagMs, err = pgclient.Value[int64](ctx, m.to, "SELECT 1000 * lag_seconds FROM helios.replication_slots WHERE slot_name = $1", back.Slot)
		return s, err
	}
	state, err := m.state(ctx)
	l, linkErr := findLink(ctx, m.to, forward)
	if err = cmp.Or(err, linkErr); err != nil {
		return s, err
	}
	s = Status{Phase: state.Phase(), Tables: len(state.Tables), Transactions: state.Commits, Error: state.LastError, state: state}
	s.TablesCopied = s.Tables - len(state.Uncopied())
	for _, t := range state.Tables {
		s.RowsCopied += t.Rows
	}
	if l == nil || !l.Enabled {
		s.Phase, s.Error = "stopped", "subscription "+forward+" is disabled or missing"
	}
	if state.SourceTime != nil {
		s.LagMs = max(0, time.Since(*state.SourceTime).Milliseconds())
	}
	s.LagBytes, err = pgclient.Value[int64](ctx, m.from,
		"SELECT coalesce(max(pg_current_wal_lsn() - confirmed_flush_lsn), 0)::int8 FROM pg_replication_slots WHERE slot_name = $1", state.Slot)
	return s, err
}

// failuresMax is how often the applier may fail in a row while a command waits. That outlasts a failover.
const failuresMax = 15

// stall notices an error that recurs. One error alone stays visible during a long retry that succeeds.
type stall struct {
	watching bool
	failures int64 // when the present series began
}

func (s *stall) check(state *applier.State) error {
	failures := state.ApplyErrors + state.CopyErrors
	if state.LastError == "" || !s.watching {
		*s = stall{true, failures}
	}
	if failures-s.failures >= failuresMax {
		return errors.New("the migration keeps failing: " + state.LastError)
	}
	return nil
}

// AwaitCopy waits until the tables are copied and indexed.
func (m *Migration) AwaitCopy(ctx context.Context, progress func(Status)) (Status, error) {
	for stalled := new(stall); ; {
		s, err := m.Status(ctx)
		if err != nil || s.Phase == applier.Streaming {
			return s, err
		} else if s.Phase != applier.Copying && s.Phase != applier.Indexing {
			return s, fmt.Errorf("the migration is %s", s.Phase)
		}
		progress(s)
		if err := cmp.Or(stalled.check(s.state), retry.Sleep(ctx, 250*time.Millisecond)); err != nil {
			return s, err
		}
	}
}

// Abort ends replication in either direction, and keeps the rows on both sides.
func (m *Migration) Abort(ctx context.Context) error {
	if err := m.lock(ctx); err != nil {
		return err
	}
	back, err := findLink(ctx, m.from, reverse)
	if err == nil && back != nil {
		if err = m.dropReverse(ctx, back); err == nil {
			err = m.to.Run(ctx, schemacopy.LiftFence) // of an interrupted rollback
		}
	}
	if err != nil {
		return err
	}
	switch state, err := m.state(ctx); {
	case err == nil:
		if l, err := findLink(ctx, m.to, forward); err != nil {
			return err
		} else if back == nil && l != nil && l.Slot != "" { // a cutover may have been interrupted
			if err := m.from.Run(ctx, schemacopy.LiftFence); err != nil {
				return err
			}
		}
		return m.dropForward(ctx, state.Slot)
	case back != nil && errors.Is(err, errNotStarted):
		return nil
	default:
		return err
	}
}

// dropForward removes the state last, so that it can be repeated.
func (m *Migration) dropForward(ctx context.Context, slot string) error {
	l, err := findLink(ctx, m.to, forward)
	if l != nil {
		err = m.to.Run(ctx, "ALTER SUBSCRIPTION "+forward+" DISABLE; ALTER SUBSCRIPTION "+forward+" SET (slot_name = NONE)")
	}
	if err == nil {
		err = unpublish(ctx, m.from, slot)
	}
	if err == nil {
		err = m.to.Run(ctx, "DROP SUBSCRIPTION IF EXISTS "+forward)
	}
	if err != nil {
		return err
	}
	return m.store.Drop(ctx)
}

func (m *Migration) dropReverse(ctx context.Context, back *link) error {
	if ours, err := pgclient.Value[bool](ctx, m.to, "SELECT count(*) > 0 FROM pg_publication WHERE pubname = $1", back.Slot); err != nil || !ours {
		return cmp.Or(err, errors.New("--url names another database than the one that PostgreSQL follows"))
	}
	if err := m.from.Run(ctx, "DROP SUBSCRIPTION "+reverse); err != nil {
		return err
	}
	return unpublish(ctx, m.to, back.Slot)
}
