// Package pgclient is what logical replication needs of a server that may be PostgreSQL or Helios:
// sessions with fixed text formats, table descriptions, copies, sequences and replication slots.
package pgclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/sql"
)

// Server opens sessions in one database.
type Server struct {
	Config *pgx.ConnConfig
}

// settings make both ends print and parse values alike, whatever ALTER ROLE and ALTER DATABASE
// have set. The search path keeps other users' objects out of the session's queries.
var settings = map[string]string{
	"client_encoding": "UTF8", "datestyle": "ISO, MDY", "intervalstyle": "postgres", "timezone": "UTC",
	"extra_float_digits": "3", "bytea_output": "hex", "standard_conforming_strings": "on",
	"search_path": "pg_catalog", "row_security": "off", "check_function_bodies": "off", "synchronous_commit": "on",
	"statement_timeout": "0", "lock_timeout": "0", "idle_in_transaction_session_timeout": "0",
	"default_transaction_isolation": "read committed", "default_transaction_read_only": "off",
}

// Parse reads a URL or a key=value connection string. It refuses the empty one, which would mean
// whichever server the environment names.
func Parse(url, application string) (Server, error) {
	if strings.TrimSpace(url) == "" {
		return Server{}, ErrURL
	}
	config, err := ParseConfig(url)
	if err != nil {
		return Server{}, err
	}
	return New(config, application), nil
}

// New takes ownership of a configuration.
func New(config *pgx.ConnConfig, application string) Server {
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, 10*time.Second)
	config.DefaultQueryExecMode = pgx.QueryExecModeExec // cached statements would not survive replicated DDL
	maps.DeleteFunc(config.RuntimeParams, func(name, _ string) bool { return settings[strings.ToLower(name)] != "" })
	maps.Copy(config.RuntimeParams, settings)
	config.RuntimeParams["application_name"] = cmp.Or(config.RuntimeParams["application_name"], application)
	return Server{config}
}

// Conn is a session.
type Conn struct {
	*pgx.Conn
	Helios bool // false for PostgreSQL
}

// Connect opens a session.
func (s Server) Connect(ctx context.Context) (*Conn, error) {
	conn, err := pgx.ConnectConfig(ctx, s.Config)
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: conn}
	c.Helios, err = Value[bool](ctx, c, "SELECT count(*) > 0 FROM pg_settings WHERE name = 'helios.read_from'")
	if err == nil && c.Helios {
		err = c.Run(ctx, "SET helios.read_from = 'primary'; SET helios.tx_scope = 'cluster'")
	} else if err == nil {
		err = liftTimeouts(ctx, c.PgConn())
	}
	return c.unless(err)
}

// Major returns the version of PostgreSQL that a server is or follows; 0 if it does not say.
func Major(conn *pgconn.PgConn) (major int) {
	_, _ = fmt.Sscanf(conn.ParameterStatus("server_version"), "%d", &major) // an unknown version counts as old
	return major
}

// liftTimeouts turns off the timeouts that not every version has.
func liftTimeouts(ctx context.Context, conn *pgconn.PgConn) error {
	return conn.Exec(ctx, "SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN ('idle_session_timeout', 'transaction_timeout') AND setting <> '0'").Close()
}

// ConnectReplica opens a session whose writes fire neither ordinary triggers nor foreign keys. On
// Helios they run with the privileges of each table's owner.
func (s Server) ConnectReplica(ctx context.Context) (*Conn, error) {
	c, err := s.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return c.unless(c.Run(ctx, "SET session_replication_role = replica; "+RunAsOwners))
}

// RunAsOwners keeps a session that loads rows from running user code with its own privileges, as far as
// the server has the settings for that.
const RunAsOwners = `SELECT pg_catalog.set_config(name, 'on', false) FROM pg_catalog.pg_settings
	WHERE name IN ('helios.run_as_owner', 'helios.restrict_functions')`

// ErrSnapshotLost says that the session which exported a snapshot has ended, and the snapshot with it.
var ErrSnapshotLost = errors.New("the connection that held the snapshot has ended")

// ConnectAt opens a session in a read-only transaction at an exported snapshot, or fails with ErrSnapshotLost.
func (s Server) ConnectAt(ctx context.Context, snapshot string) (*Conn, error) {
	c, err := s.Connect(ctx)
	if err != nil {
		return nil, err
	}
	err = c.Run(ctx, BeginSnapshot+"; SET TRANSACTION SNAPSHOT "+sql.QuoteLiteral(snapshot))
	// PostgreSQL reports 55000 while the exporter is ending, and then 22023, or from version 17 on 42704.
	if HasCode(err, "22023", "42704", "55000") {
		err = fmt.Errorf("%w: %v", ErrSnapshotLost, err) // without the SQLSTATE, which would also mean a lost slot
	}
	return c.unless(err)
}

// BeginSnapshot starts a transaction that reads one snapshot.
const BeginSnapshot = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"

// unless returns c, or closes it if there is an error.
func (c *Conn) unless(err error) (*Conn, error) {
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close ends the session, which rolls back an open transaction.
func (c *Conn) Close() { Disconnect(c.PgConn()) }

// Disconnect closes a connection within five seconds.
func Disconnect(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	conn.Close(ctx) //nolint:errcheck // the work is done, or has failed with a better error
}

// Run executes a statement, or several if there are no arguments.
func (c *Conn) Run(ctx context.Context, text string, args ...any) error {
	_, err := c.Exec(ctx, text, args...)
	return err
}

// Transaction commits what f does on c, or rolls it back if f fails. It calls f again, a few
// times, after a deadlock or a conflict with other DDL.
func (c *Conn) Transaction(ctx context.Context, f func() error) (err error) {
	for range 5 {
		if err = pgx.BeginFunc(ctx, c.Conn, func(pgx.Tx) error { return f() }); !HasCode(err, "40001", "40P01") {
			break
		}
	}
	return err
}

// Attempt runs f under a savepoint, so that the open transaction survives its failure.
func (c *Conn) Attempt(ctx context.Context, f func() error) error {
	if err := c.Run(ctx, "SAVEPOINT attempt"); err != nil {
		return err
	}
	switch err := f(); {
	case err == nil:
		return c.Run(ctx, "RELEASE attempt")
	case Transient(err):
		return err
	default:
		return cmp.Or(c.Run(ctx, "ROLLBACK TO attempt; RELEASE attempt"), err)
	}
}

// Value returns the single value of a query.
func Value[T any](ctx context.Context, c *Conn, query string, args ...any) (v T, err error) {
	err = c.QueryRow(ctx, query, args...).Scan(&v)
	return v, err
}

// Values returns the single column of a query.
func Values[T any](ctx context.Context, c *Conn, query string, args ...any) ([]T, error) {
	rows, _ := c.Query(ctx, query, args...) // rows reports the error
	return pgx.CollectRows(rows, pgx.RowTo[T])
}

// Rows returns the rows of a query as structs, whose fields match the columns by position.
func Rows[T any](ctx context.Context, c *Conn, query string, args ...any) ([]T, error) {
	rows, _ := c.Query(ctx, query, args...) // rows reports the error
	return pgx.CollectRows(rows, pgx.RowToStructByPos[T])
}

// Code returns the SQLSTATE of a server's error, and "" for other errors.
func Code(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// HasCode reports whether err is a server's error with one of the SQLSTATEs or classes.
func HasCode(err error, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(Code(err), p) })
}

// Transient reports whether the same work may succeed on new connections: after a failover, a
// restart, a deadlock, or a shortage of resources.
func Transient(err error) bool {
	if Code(err) != "" {
		return HasCode(err, "08", "40", "53", "57", "72000", "55006", "55P03", "25006")
	}
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, ErrSnapshotLost) || pgconn.SafeToRetry(err) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// Poll calls done every 50 ms until it reports true or fails.
func Poll(ctx context.Context, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if err := retry.Sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}
