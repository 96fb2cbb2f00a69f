package pgclient

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// Name is the name of a table or sequence.
type Name struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
}

// String returns the name as SQL.
func (n Name) String() string { return sql.QuoteIdent(n.Schema) + "." + sql.QuoteIdent(n.Name) }

// List quotes identifiers and joins them with commas.
func List(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = sql.QuoteIdent(name)
	}
	return strings.Join(quoted, ", ")
}

// Table describes a table.
type Table struct {
	Name
	Columns      []Column
	Key          []string // of the primary key, unless it is deferrable
	Identity     []string // of the replica identity's index
	FullIdentity bool     // changes carry the whole old row
	Partitioned  bool
	Unlogged     bool
	Triggers     bool // some fire under session_replication_role = replica
}

// Column describes a column.
type Column struct {
	Name      string
	Type      string // without its modifier, so that a cast to it never truncates
	Declared  string // with its modifier
	Equals    string // the type's equality operator
	Generated bool
	Virtual   bool // generated, and not stored
	Always    bool // GENERATED ALWAYS AS IDENTITY
	NotNull   bool
}

// Column finds a column by name.
func (t *Table) Column(name string) (Column, bool) {
	if i := slices.IndexFunc(t.Columns, func(c Column) bool { return c.Name == name }); i >= 0 {
		return t.Columns[i], true
	}
	return Column{}, false
}

// Stored names the columns that are not generated.
func (t *Table) Stored() (names []string) {
	for _, c := range t.Columns {
		if !c.Generated {
			names = append(names, c.Name)
		}
	}
	return names
}

// Only returns the table as a FROM item that leaves out the tables which inherit from it.
func (t *Table) Only() string {
	if t.Partitioned {
		return t.String()
	}
	return "ONLY " + t.String()
}

// Tables lists the users' tables that store rows.
func (c *Conn) Tables(ctx context.Context) ([]Name, error) { return c.relations(ctx, "r") }

// UserSchema is a condition on nspname that leaves out the system's schemas. Its parameter $1 is Conn.Helios.
const UserSchema = "nspname !~ '^pg_' AND nspname::text NOT IN ('information_schema', '" + catalog.ReplicationSchema + "') AND NOT (nspname = 'helios' AND $1::bool)"

func (c *Conn) relations(ctx context.Context, kind string) ([]Name, error) {
	return Rows[Name](ctx, c, `SELECT nspname::text, relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE relkind::text = $2 AND `+UserSchema+`
		AND c.oid NOT IN (SELECT objid FROM pg_depend WHERE deptype = 'e' AND classid = 'pg_class'::regclass) ORDER BY 1, 2`, c.Helios, kind)
}

// ErrNoTable is wrapped by the error of Describe for a missing table.
var ErrNoTable = errors.New("does not exist")

// Describe reads a table's definition.
func (c *Conn) Describe(ctx context.Context, name Name) (*Table, error) {
	type class struct {
		OID                             int64
		Identity                        string
		Partitioned, Unlogged, Triggers bool
	}
	found, err := Rows[class](ctx, c, `SELECT c.oid::int8, relreplident::text, relkind = 'p', relpersistence = 'u',
		EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgenabled IN ('A', 'R'))
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = $1 AND relname = $2 AND relkind IN ('r', 'p')`, name.Schema, name.Name)
	if err != nil || len(found) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("table %s %w", name, ErrNoTable))
	}
	r := found[0]
	t := &Table{Name: name, Partitioned: r.Partitioned, Unlogged: r.Unlogged, Triggers: r.Triggers}
	equals := "'='" // Helios finds the operators of extensions on any search path
	if !c.Helios {
		equals = `coalesce((SELECT format('OPERATOR(%s.=)', oprnamespace::regnamespace) FROM pg_operator JOIN pg_type y ON typnamespace = oprnamespace
			WHERE y.oid = atttypid AND oprname = '=' AND oprleft = y.oid AND oprright = y.oid), '=')`
	}
	t.Columns, err = Rows[Column](ctx, c, `SELECT attname::text, format_type(atttypid, -1), format_type(atttypid, atttypmod), `+equals+`,
		attgenerated <> '', attgenerated = 'v', attidentity = 'a', attnotnull
		FROM pg_attribute WHERE attrelid = $1::oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum`, r.OID)
	if err != nil {
		return nil, err
	}
	const key = `SELECT attname::text FROM pg_index, generate_series(0, indnkeyatts - 1) i, pg_attribute
		WHERE indrelid = $1::oid AND attrelid = $1::oid AND attnum = indkey[i] AND indimmediate AND %s ORDER BY i`
	if t.Key, err = Values[string](ctx, c, fmt.Sprintf(key, "indisprimary"), r.OID); err != nil {
		return nil, err
	}
	switch r.Identity {
	case "d":
		t.Identity, t.FullIdentity = t.Key, c.Helios && len(t.Key) == 0
	case "f":
		t.FullIdentity = true
	case "i":
		t.Identity, err = Values[string](ctx, c, fmt.Sprintf(key, "indisreplident"), r.OID)
	}
	return t, err
}

// HasRows reports whether a table has a row.
func (c *Conn) HasRows(ctx context.Context, table Name) (bool, error) {
	return Value[bool](ctx, c, "SELECT EXISTS (SELECT FROM "+table.String()+")")
}

// CopyInto returns the COPY statement that loads columns of a table.
func CopyInto(table Name, columns []string) string {
	if len(columns) == 0 {
		return "COPY " + table.String() + " FROM STDIN"
	}
	return "COPY " + table.String() + " (" + List(columns) + ") FROM STDIN"
}

// Copy streams the rows of a query on one session into a table on another, and counts them.
func Copy(ctx context.Context, from *Conn, query string, to *Conn, table Name, columns []string) (rows int64, err error) {
	err = CopyOut(ctx, from.PgConn(), "COPY ("+query+") TO STDOUT", func(r io.Reader) error {
		tag, err := to.PgConn().CopyFrom(ctx, r, CopyInto(table, columns))
		rows = tag.RowsAffected()
		return err
	})
	return rows, err
}

// CopyOut runs COPY … TO STDOUT and has consume read its output meanwhile. If both fail, it returns
// the source's error, which is then the cause.
func CopyOut(ctx context.Context, from *pgconn.PgConn, statement string, consume func(io.Reader) error) error {
	r, w := io.Pipe()
	read := make(chan error, 1)
	go func() {
		buffered := bufio.NewWriterSize(w, 60<<10)
		_, err := from.CopyTo(ctx, buffered, statement)
		err = cmp.Or(err, buffered.Flush())
		w.CloseWithError(err)
		read <- err
	}()
	err := consume(r)
	r.CloseWithError(err)
	return cmp.Or(<-read, err)
}
