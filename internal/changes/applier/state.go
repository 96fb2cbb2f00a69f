package applier

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
	"github.com/heliosdb/helios/internal/sql"
)

// stateSchema is described in docs/format/applier.md.
const stateSchema = `CREATE SCHEMA helios_replication;
CREATE TABLE helios_replication.streams (
	name text PRIMARY KEY, format int NOT NULL DEFAULT 1, slot text NOT NULL, config text NOT NULL, rules text NOT NULL DEFAULT '{}',
	lsn pg_lsn NOT NULL DEFAULT '0/0', commits bigint NOT NULL DEFAULT 0, source_time timestamptz, applied_time timestamptz,
	pid int NOT NULL DEFAULT 0, hold_lsn pg_lsn, hold_until timestamptz, last_error text, apply_errors bigint NOT NULL DEFAULT 0, copy_errors bigint NOT NULL DEFAULT 0);
CREATE TABLE helios_replication.tables (
	stream text, schema_name text, table_name text, lsn pg_lsn, copied_rows bigint NOT NULL DEFAULT 0,
	PRIMARY KEY (stream, schema_name, table_name));
CREATE TABLE helios_replication.statements (
	stream text, number int, statement text NOT NULL, optional boolean NOT NULL, PRIMARY KEY (stream, number))`

const stateFormat = 1

// Store is the state of one stream, in ordinary tables of its destination.
type Store struct {
	Conn *pgclient.Conn
	Name string
}

// Progress is a stream's row.
type Progress struct {
	Format      int
	Slot        string
	Config      string // the creator's own description of the stream
	Rules       schemacopy.Rules
	LSN         pgclient.LSN // all commits before it are applied; 0 before the stream has begun
	Commits     int64
	SourceTime  *time.Time // when the source was at LSN
	AppliedTime *time.Time
	PID         int64         // of the session that last moved LSN
	Hold        *pgclient.LSN // which the applier does not pass
	LastError   string
	ApplyErrors int64
	CopyErrors  int64
	Statements  int // that wait for the end of the copy
}

// TableState is the state of a table's first copy.
type TableState struct {
	pgclient.Name
	LSN  *pgclient.LSN // the copy has the commits before it; nil until it is complete
	Rows int64
}

// State is everything that is stored about a stream.
type State struct {
	Progress
	Tables []TableState
}

// Uncopied lists the tables whose first copy is not complete.
func (s *State) Uncopied() (names []pgclient.Name) {
	for _, t := range s.Tables {
		if t.LSN == nil {
			names = append(names, t.Name)
		}
	}
	return names
}

// consistentAt returns the position from which all tables show the same moment of the source.
func (s *State) consistentAt() (lsn pgclient.LSN) {
	for _, t := range s.Tables {
		if t.LSN != nil {
			lsn = max(lsn, *t.LSN)
		}
	}
	return lsn
}

// Phases of a stream.
const (
	Copying   = "copying"
	Indexing  = "indexing"
	Streaming = "streaming"
)

// Phase returns how far the stream has come.
func (s *State) Phase() string {
	switch {
	case s.LSN == 0 || s.Uncopied() != nil || s.LSN < s.consistentAt():
		return Copying
	case s.Statements > 0:
		return Indexing
	}
	return Streaming
}

// ErrNoStream is returned for a stream that the destination does not have.
var ErrNoStream = errors.New("the destination has no replication state of that name")

// installed refuses tables that another user could have filled with statements to run.
func (s Store) installed(ctx context.Context) (bool, error) {
	trusted, err := pgclient.Values[bool](ctx, s.Conn, `SELECT rolsuper OR rolname = current_user
		FROM pg_namespace JOIN pg_roles r ON r.oid = nspowner WHERE nspname = 'helios_replication'`)
	if len(trusted) > 0 && !trusted[0] {
		err = errors.New("schema helios_replication must belong to a superuser or to the user that replicates")
	}
	return len(trusted) > 0, err
}

// Create adds the stream unless it exists. The first stream of a database creates the tables.
func (s Store) Create(ctx context.Context, slot, config string) error {
	ok, err := s.installed(ctx)
	if err == nil && !ok {
		var protect string
		if protect, err = protection(ctx, s.Conn); err != nil {
			return err
		}
		if err = s.Conn.Run(ctx, stateSchema+"; "+protect); pgclient.HasCode(err, "42P06", "23505") { // created concurrently
			_, err = s.installed(ctx)
		}
	}
	if err != nil {
		return err
	}
	return s.Conn.Run(ctx, "INSERT INTO helios_replication.streams (name, slot, config) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING", s.Name, slot, config)
}

// Load reads the stream's state, or returns ErrNoStream.
func (s Store) Load(ctx context.Context) (*State, error) {
	if ok, err := s.installed(ctx); err != nil || !ok {
		return nil, cmp.Or(err, ErrNoStream)
	}
	rows, err := pgclient.Rows[Progress](ctx, s.Conn, `SELECT format, slot, config, rules::json, lsn, commits, source_time, applied_time, pid,
		CASE WHEN hold_until > now() THEN hold_lsn END, coalesce(last_error, ''), apply_errors, copy_errors,
		(SELECT count(*) FROM helios_replication.statements WHERE stream = $1) FROM helios_replication.streams WHERE name = $1`, s.Name)
	if err != nil || len(rows) == 0 {
		return nil, cmp.Or(err, ErrNoStream)
	}
	if rows[0].Format != stateFormat {
		return nil, fmt.Errorf("the replication state has format %d: use a newer helios binary", rows[0].Format)
	}
	tables, err := pgclient.Rows[TableState](ctx, s.Conn,
		"SELECT schema_name, table_name, lsn, copied_rows FROM helios_replication.tables WHERE stream = $1 ORDER BY 1, 2", s.Name)
	return &State{rows[0], tables}, err
}

// Drop removes the stream's state, which also keeps its applier from committing again. The last
// stream of a database removes the tables.
func (s Store) Drop(ctx context.Context) error {
	if ok, err := s.installed(ctx); err != nil || !ok {
		return err
	}
	return s.Conn.Transaction(ctx, func() error {
		err := s.Conn.Run(ctx, fmt.Sprintf(`LOCK helios_replication.streams; DELETE FROM helios_replication.streams WHERE name = %s;
			DELETE FROM helios_replication.tables WHERE stream = %[1]s; DELETE FROM helios_replication.statements WHERE stream = %[1]s`, sql.QuoteLiteral(s.Name)))
		if err != nil {
			return err
		}
		if others, err := pgclient.Value[int](ctx, s.Conn, "SELECT count(*) FROM helios_replication.streams"); err != nil || others > 0 {
			return err
		}
		err = s.Conn.Attempt(ctx, func() error {
			return s.Conn.Run(ctx, `DROP TABLE helios_replication.streams, helios_replication.tables, helios_replication.statements;
				DROP FUNCTION IF EXISTS helios_replication.refuse_others(); DROP SCHEMA helios_replication`)
		})
		if pgclient.Code(err) == "2BP01" { // a user's view reads them
			return nil
		}
		return err
	})
}

// set updates the stream's row. The arguments are $2 and up.
func (s Store) set(ctx context.Context, assignments string, args ...any) error {
	return s.Conn.Run(ctx, "UPDATE helios_replication.streams SET "+assignments+" WHERE name = $1", append([]any{s.Name}, args...)...)
}

// Begin sets the position from which the stream is applied.
func (s Store) Begin(ctx context.Context, lsn pgclient.LSN) error {
	return s.change(ctx, "UPDATE helios_replication.streams SET lsn = $2::pg_lsn WHERE name = $1 AND lsn = '0/0'", lsn.String())
}

// SetRules stores the table filter and the column mapping.
func (s Store) SetRules(ctx context.Context, rules *schemacopy.Rules) error {
	text, err := json.Marshal(rules)
	if err != nil {
		return err
	}
	return s.set(ctx, "rules = $2", string(text))
}

// SetTables makes these the stream's tables. If copyRows is set, the applier first copies the new ones.
func (s Store) SetTables(ctx context.Context, tables []pgclient.Name, copyRows bool) error {
	var schemas, names []string
	for _, t := range tables {
		schemas, names = append(schemas, t.Schema), append(names, t.Name)
	}
	err := s.Conn.Run(ctx, `DELETE FROM helios_replication.tables WHERE stream = $1
		AND (schema_name, table_name) NOT IN (SELECT * FROM unnest($2::text[], $3::text[]))`, s.Name, schemas, names)
	if err != nil {
		return err
	}
	return s.Conn.Run(ctx, `INSERT INTO helios_replication.tables SELECT DISTINCT $1::text, s, n, CASE WHEN NOT $4::bool THEN '0/0'::pg_lsn END
		FROM unnest($2::text[], $3::text[]) t (s, n) WHERE (s, n) NOT IN (SELECT schema_name, table_name FROM helios_replication.tables WHERE stream = $1)`,
		s.Name, schemas, names, copyRows)
}

// Define runs a schema's statements in the open transaction, except for the late ones. It stores
// those for the applier, which runs them after the copy.
func (s Store) Define(ctx context.Context, schema []schemacopy.Statement, notice func(string)) (err error) {
	for i, stmt := range schema {
		if !stmt.Late {
			err = stmt.Run(ctx, s.Conn, notice)
		} else if err = stmt.Admit(ctx, s.Conn); err == nil {
			err = s.Conn.Run(ctx, "INSERT INTO helios_replication.statements VALUES ($1, $2, $3, $4)", s.Name, i, stmt.Text, stmt.Optional)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Hold keeps the applier from passing a position. The hold expires, so that it does not outlive a
// client that crashes; a duration of 0 ends it.
func (s Store) Hold(ctx context.Context, lsn pgclient.LSN, d time.Duration) error {
	return s.set(ctx, "hold_lsn = $2::pg_lsn, hold_until = now() + nullif($3::float8, 0) * interval '1 s'", lsn.String(), d.Seconds())
}

// errSuperseded makes the applier read the state again.
var errSuperseded = errors.New("the replication state was changed by another session")

// change runs a statement that must find its row as the applier last saw it.
func (s Store) change(ctx context.Context, text string, args ...any) error {
	tag, err := s.Conn.Exec(ctx, text, append([]any{s.Name}, args...)...)
	if err == nil && tag.RowsAffected() != 1 {
		return errSuperseded
	}
	return err
}

// advance moves the position by compare-and-set, in the transaction that applies the commits. So
// no commit is applied twice, even by two appliers or after a COMMIT of unknown outcome.
func (s Store) advance(ctx context.Context, from, to pgclient.LSN, commits int, sourceTime time.Time) error {
	return s.change(ctx, `UPDATE helios_replication.streams SET lsn = $3::pg_lsn, commits = commits + $4, source_time = $5, applied_time = now(),
		pid = $6, last_error = NULL WHERE name = $1 AND lsn = $2::pg_lsn AND (hold_until > now() AND hold_lsn < $3::pg_lsn) IS NOT TRUE`,
		from.String(), to.String(), commits, sourceTime, int32(s.Conn.PgConn().PID()))
}
