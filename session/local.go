package session

import (
	"cmp"
	"context"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// Local is a session that the process runs for itself, without a connection. Values are text in
// the default formats, and nil is NULL. It is for one goroutine.
type Local struct{ s *Session }

// RegionApplierName is the application_name of the Local that applies other regions' changes. It
// alone changes the schema of a region that is not the trunk.
const RegionApplierName = "helios region"

// localSearchPath keeps users' overloads from capturing the calls of a Local (CVE-2018-1058).
const localSearchPath = "pg_catalog"

// OpenLocal begins a session in a database. The empty user is the first superuser, under
// restrictFunctionsSetting. The settings of the role and the database that would disturb background
// work are overridden.
func (h *Host) OpenLocal(ctx context.Context, database types.OID, user, application string) (*Local, error) {
	engine, err := h.options.Engine()
	if err != nil {
		return nil, err
	}
	conn := &pgwire.ConnInfo{User: user, Database: catalog.Address(database)}
	if first, ok := engine.Catalog().RoleByOID(catalog.SuperuserOID); ok && user == "" {
		conn.User, conn.Settings = first.Name, []pgwire.Parameter{{Name: restrictFunctionsSetting, Value: "on"}}
	}
	for name, value := range map[string]string{
		"application_name": application, "search_path": localSearchPath, "DateStyle": "ISO, MDY", "IntervalStyle": "postgres", "TimeZone": "UTC",
		"extra_float_digits": "1", "bytea_output": "hex", // RawDataRow gets text in the formats of the session
		"enable_seqscan":    "off", // its lookups by key must not depend on statistics
		"statement_timeout": "0", "lock_timeout": "0", "idle_in_transaction_session_timeout": "0",
		"default_transaction_isolation": "read committed", "default_transaction_read_only": "off",
	} {
		conn.Settings = append(conn.Settings, pgwire.Parameter{Name: name, Value: value})
	}
	s, err := h.Open(ctx, conn, silent{})
	if err != nil {
		return nil, err
	}
	return &Local{s}, nil
}

// Close rolls back an open transaction and ends the session.
func (l *Local) Close() { l.s.Close() }

// Caller describes the session.
func (l *Local) Caller() Caller { return callerOf(l.s) }

// Catalog returns the database's catalog, with the definitions of the open transaction.
func (l *Local) Catalog() *catalog.Catalog { return l.s.catalog() }

// Exec runs statements without parameters.
func (l *Local) Exec(ctx context.Context, text string) error {
	return l.s.SimpleQuery(ctx, text, silent{})
}

// Each runs one statement and calls f, which must not use the session, with each row.
func (l *Local) Each(ctx context.Context, text string, args []*string, f func([]*string) error) error {
	params := make([][]byte, len(args))
	for i, a := range args {
		if a != nil {
			params[i] = []byte(*a)
		}
	}
	err := l.s.Parse(ctx, "", text, nil)
	if err == nil {
		err = l.s.Bind(ctx, "", "", nil, params, nil)
	}
	if err == nil {
		err = l.s.Execute(ctx, "", 0, true, &textRows{each: f})
	}
	return cmp.Or(err, l.s.Sync(ctx))
}

// Query runs one statement and returns its rows.
func (l *Local) Query(ctx context.Context, text string, args ...*string) (rows [][]*string, err error) {
	err = l.Each(ctx, text, args, func(row []*string) error {
		rows = append(rows, row)
		return nil
	})
	return rows, err
}

// AsRole runs f, which must not end the transaction, as a restricted operation of a role. The settings
// that f changes are restored.
func (l *Local) AsRole(role string, f func() error) error {
	r, ok := l.Catalog().Role(role)
	if !ok {
		return types.Errorf("22023", "role %q does not exist", role)
	}
	return l.s.restrictor.run(r.OID, f)
}

// AsOwner is AsRole for queries that evaluate the stored expressions of a table.
func (l *Local) AsOwner(rel *catalog.Relation, f func() error) error {
	return l.s.restrictor.runForOwner(rel, f)
}

// ValidateKey checks a key or an exclusion constraint against all rows, in the open transaction.
func (l *Local) ValidateKey(ctx context.Context, key catalog.ForeignRef) error {
	return l.s.validateKeys(ctx, []catalog.ForeignRef{key})
}

// Attempt runs f under a savepoint, which it rolls back to if f fails.
func (l *Local) Attempt(ctx context.Context, f func() error) error {
	if err := l.Exec(ctx, "SAVEPOINT attempt"); err != nil {
		return err
	}
	if err := f(); err != nil {
		return cmp.Or(l.Exec(ctx, "ROLLBACK TO attempt; RELEASE attempt"), err)
	}
	return l.Exec(ctx, "RELEASE attempt")
}

// textRows passes a result to a function.
type textRows struct {
	silent
	columns []pgwire.Column
	each    func([]*string) error
}

func (w *textRows) RowDescription(columns []pgwire.Column) error {
	w.columns = columns
	return nil
}

func (w *textRows) DataRow(row types.Row) error {
	out := make([]*string, len(row))
	for i, v := range row {
		if !v.IsNull() {
			out[i] = new(types.ToText(w.columns[i].Type, v))
		}
	}
	return w.each(out)
}

func (w *textRows) RawDataRow(cells [][]byte) error {
	out := make([]*string, len(cells))
	for i, cell := range cells {
		if cell != nil {
			out[i] = new(string(cell))
		}
	}
	return w.each(out)
}
