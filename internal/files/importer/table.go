package importer

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// tableName is a table's name, whose schema may be left to the search path.
type tableName struct{ schema, name string }

func (n tableName) String() string {
	if n.schema == "" {
		return sql.QuoteIdent(n.name)
	}
	return sql.QuoteIdent(n.schema) + "." + sql.QuoteIdent(n.name)
}

var qualifiedName = regexp.MustCompile(`^(?:("(?:[^"]|"")+"|[^".]+)\.)?("(?:[^"]|"")+"|[^".]+)$`)

func parseTableName(text string) (tableName, error) {
	parts := qualifiedName.FindStringSubmatch(text)
	if parts == nil {
		return tableName{}, fmt.Errorf("--table %q: give NAME or SCHEMA.NAME", text)
	}
	unquote := func(part string) string {
		if strings.HasPrefix(part, `"`) {
			return strings.ReplaceAll(part[1:len(part)-1], `""`, `"`)
		}
		return strings.ToLower(part)
	}
	return tableName{unquote(parts[1]), types.TruncateName(unquote(parts[2]))}, nil
}

// table is the target of an import.
type table struct {
	name          tableName
	oid           int64 // 0 until the table exists
	columns       []*column
	keys          []uniqueKey    // read only for --on-conflict
	zone          *time.Location // the session's
	selfReference bool           // a foreign key refers to the table itself
	readable      bool           // the role sees all its rows
}

type column struct {
	name, typeName string
	typ            types.Type // of a domain, the base type; of an enum, text
	notNull        bool
	hasDefault     bool
	generated      bool
	identity       bool // GENERATED ALWAYS AS IDENTITY, so no UPDATE may set it
}

// describe returns nil if the table does not exist.
func (o *Options) describe(ctx context.Context, c *pgclient.Conn, name tableName) (*table, error) {
	type relation struct {
		OID                     int64
		Schema, Kind            string
		SelfReference, Readable bool
	}
	found, err := pgclient.Rows[relation](ctx, c, `SELECT c.oid::int8, nspname::text, relkind::text,
			EXISTS (SELECT FROM pg_catalog.pg_constraint WHERE conrelid = c.oid AND confrelid = c.oid),
			pg_catalog.has_table_privilege(c.oid, 'SELECT'::text) AND NOT relrowsecurity
		FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE c.oid = pg_catalog.to_regclass($1::text)::oid`, name.String())
	if err != nil || len(found) == 0 {
		return nil, err
	}
	r := found[0]
	if r.Kind != "r" && r.Kind != "p" {
		return nil, fmt.Errorf("%s is not a table", name)
	}
	t := &table{name: tableName{r.Schema, name.name}, oid: r.OID, selfReference: r.SelfReference, readable: r.Readable}
	if t.zone, err = types.LoadLocation(c.PgConn().ParameterStatus("TimeZone")); err != nil {
		return nil, fmt.Errorf("the session's time zone: %w", err)
	}
	type attribute struct {
		Name, Type                               string
		OID, Mod                                 int64
		NotNull, HasDefault, Generated, Identity bool
	}
	attributes, err := pgclient.Rows[attribute](ctx, c, `SELECT attname::text, pg_catalog.format_type(atttypid, atttypmod),
			CASE typtype::text WHEN 'd' THEN typbasetype::int8 WHEN 'e' THEN 25 ELSE atttypid::int8 END,
			CASE typtype::text WHEN 'd' THEN typtypmod::int8 ELSE atttypmod::int8 END,
			attnotnull, atthasdef OR attidentity::text <> '' OR typdefault IS NOT NULL, attgenerated::text <> '', attidentity::text = 'a'
		FROM pg_catalog.pg_attribute JOIN pg_catalog.pg_type y ON y.oid = atttypid
		WHERE attrelid = $1::int8::oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum`, r.OID)
	for _, a := range attributes {
		typ := types.Type{OID: types.OID(a.OID), Mod: int32(a.Mod)}
		t.columns = append(t.columns, &column{a.Name, a.Type, typ, a.NotNull, a.HasDefault, a.Generated, a.Identity})
	}
	if err == nil && o.OnConflict != "" {
		err = t.describeKeys(ctx, c)
	}
	return t, err
}

// find returns the column with a name, or else the only one with its key or its label, or nil.
func (t *table) find(name string) *column {
	var alike []*column
	key := datafile.Key(name)
	for _, c := range t.columns {
		if c.name == name {
			return c
		} else if datafile.Key(c.name) == key || c.name == columnName(name) {
			alike = append(alike, c)
		}
	}
	if len(alike) > 1 {
		alike = slices.DeleteFunc(alike, func(c *column) bool { return datafile.Label(c.name) != datafile.Label(name) })
	}
	if len(alike) != 1 {
		return nil
	}
	return alike[0]
}

func (t *table) vectors() []*column {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool { return !types.IsVector(c.typ.OID) })
}

// builtIn reports whether the importer can parse and send the column's values in binary form.
func (c *column) builtIn() bool {
	info := types.Lookup(c.typ.OID)
	return info != nil && !types.IsUserDefined(c.typ.OID) && !strings.HasPrefix(strings.TrimPrefix(info.Name, "_"), "reg")
}
