package advisor

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
)

const (
	// rolesQuery defines the roles, as far as policies depend on them.
	rolesQuery = `SELECT text FROM (
		SELECT 1, format('CREATE ROLE %I %sSUPERUSER %sBYPASSRLS', rolname, CASE WHEN NOT rolsuper THEN 'NO' END, CASE WHEN NOT rolbypassrls THEN 'NO' END)
			FROM pg_catalog.pg_roles
		UNION ALL SELECT 2, format('GRANT %s TO %s', roleid::regrole, member::regrole) FROM pg_catalog.pg_auth_members) r (step, text) ORDER BY step`
	sizesQuery = `SELECT nspname, relname, reltuples, relpages::float8 * 8192
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind = 'r' AND reltuples >= 0`
	columnsQuery = `SELECT schemaname, tablename, attname, n_distinct, null_frac, most_common_freqs
		FROM pg_catalog.pg_stats WHERE schemaname <> 'pg_catalog' AND NOT inherited`
	viewQuery       = `SELECT oid::regclass FROM pg_catalog.pg_class WHERE relname = 'pg_stat_statements' AND relkind = 'v' LIMIT 1`
	statementsQuery = `SELECT pg_catalog.pg_get_userbyid(userid), queryid, query, calls FROM %s
		WHERE dbid = (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()) ORDER BY calls DESC LIMIT 2000`
)

// FromPostgres describes a PostgreSQL database as it would be in Helios with a default strategy. schema has its
// definitions, of which those that Helios refuses are left out. The statements are those of pg_stat_statements,
// if the database has that.
func FromPostgres(ctx context.Context, conn *pgconn.PgConn, schema []sql.Statement, strategy catalog.Strategy) (Input, error) {
	s := &source{ctx: ctx, conn: conn}
	var roles []sql.Statement
	for _, row := range s.query(rolesQuery) {
		if stmt, err := sql.ParseOne(row[0]); err == nil {
			roles = append(roles, stmt)
		}
	}
	cat, err := define(append(roles, schema...), strategy)
	if err != nil {
		return Input{}, err
	}
	in := Input{Catalog: s.withStatistics(cat)}
	for _, view := range s.query(viewQuery) {
		optional := &source{ctx: ctx, conn: conn} // PostgreSQL refuses the view unless its library is loaded
		for _, row := range optional.query(fmt.Sprintf(statementsQuery, view[0])) {
			id, _ := strconv.ParseInt(row[1], 10, 64) // NULL if the text is hidden too
			key := workload.Key{Role: cat.RoleOID(row[0]), Path: "public", Query: id}
			in.Statements = append(in.Statements, workload.Statement{Key: key, Text: row[2], Calls: float(row[3])})
		}
	}
	return in, s.err
}

// define returns the catalog of a new database after the definitions that succeed.
func define(definitions []sql.Statement, strategy catalog.Strategy) (*catalog.Catalog, error) {
	const superuser = "helios_advisor"
	cat, _, err := catalog.Bootstrap("source", superuser, "")
	if err != nil {
		return nil, err
	}
	settings := func(name string) (string, bool) {
		if name == placement.DefaultStrategySetting {
			return string(strategy), true
		}
		return "", false
	}
	for _, stmt := range definitions {
		for ddl.Is(stmt) {
			functions := &builtin.Context{Settings: settings, Labels: cat}
			change, err := ddl.Apply(cat, stmt, ddl.Env{User: superuser, SearchPath: []string{"public"}, Bind: binder.Env{Builtin: functions}})
			if stmt = nil; err == nil {
				if cat = change.Edit.Finish(cat.Version() + 1); change.Rest != nil {
					stmt = change.Rest
				}
			}
		}
	}
	return cat.In(catalog.DatabaseOID), nil
}

// source reads a PostgreSQL database, and keeps the first error.
type source struct {
	ctx  context.Context
	conn *pgconn.PgConn
	err  error
}

// query returns rows as text. NULL is empty.
func (s *source) query(text string) (rows [][]string) {
	result := s.conn.ExecParams(s.ctx, text, nil, nil, nil, nil).Read()
	if result.Err != nil && s.err == nil {
		s.err = fmt.Errorf("read the catalog: %w", result.Err)
	}
	for _, values := range result.Rows {
		row := make([]string, len(values))
		for i, v := range values {
			row[i] = string(v)
		}
		rows = append(rows, row)
	}
	return rows
}

func float(text string) float64 {
	f, _ := strconv.ParseFloat(text, 64) // NULL counts as 0
	return f
}

// withStatistics gives a catalog the source's statistics. It copies no values: a column gets as many equally
// frequent ones as would be spread like its own.
func (s *source) withStatistics(cat *catalog.Catalog) *catalog.Catalog {
	edit, tables := catalog.NewEdit(cat), map[*catalog.Relation]*catalog.Statistics{}
	for _, row := range s.query(sizesQuery) {
		if rel, ok := cat.Relation(row[0], row[1]); ok {
			tables[rel] = &catalog.Statistics{Table: rel.OID, Rows: float(row[2]), Bytes: int64(float(row[3]))}
		}
	}
	for _, row := range s.query(columnsQuery) {
		rel, _ := cat.Relation(row[0], row[1])
		if tables[rel] == nil {
			continue
		}
		if c, ok := rel.Column(row[2]); ok {
			column := &catalog.ColumnStatistics{Column: c.Num, Type: c.Type, Distinct: float(row[3]), Nulls: float(row[4])}
			rest, squares, others := 1-column.Nulls, 0.0, column.Distincts(tables[rel].Rows)
			for f := range strings.FieldsFuncSeq(row[5], func(r rune) bool { return strings.ContainsRune("{,}", r) }) {
				rest, squares, others = rest-float(f), squares+float(f)*float(f), others-1
			}
			if squares > 0 {
				column.Distinct = (1 - column.Nulls) * (1 - column.Nulls) / (squares + rest*rest/max(others, 1))
			}
			tables[rel].Columns = append(tables[rel].Columns, column)
		}
	}
	for _, stats := range tables {
		edit.PutStatistics(stats)
	}
	return edit.Catalog()
}
