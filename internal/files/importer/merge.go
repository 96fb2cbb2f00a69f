package importer

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/internal/sql"
)

// The values of Options.OnConflict.
const update, skip = "update", "skip"

// uniqueKey is a key of plain columns that ON CONFLICT can name.
type uniqueKey struct {
	name    string
	primary bool
	columns []*column
}

func (t *table) describeKeys(ctx context.Context, c *pgclient.Conn) error {
	type part struct {
		Key, Column string
		Primary     bool
	}
	parts, err := pgclient.Rows[part](ctx, c, `SELECT relname::text, attname::text, indisprimary
		FROM pg_catalog.pg_index JOIN pg_catalog.pg_class c ON c.oid = indexrelid
			JOIN pg_catalog.pg_attribute ON attrelid = indrelid AND attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1])
		WHERE indrelid = $1::int8::oid AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL AND indexprs IS NULL
		ORDER BY c.oid, attnum`, t.oid)
	for i, p := range parts {
		if i == 0 || parts[i-1].Key != p.Key {
			t.keys = append(t.keys, uniqueKey{name: p.Key, primary: p.Primary})
		}
		if key, c := &t.keys[len(t.keys)-1], t.find(p.Column); c != nil {
			key.columns = append(key.columns, c)
		}
	}
	return err
}

// conflictKey returns the columns of the key that has the given columns or name, or of the primary key for nil.
func (t *table) conflictKey(names []string) ([]*column, error) {
	for _, key := range t.keys {
		unnamed := func(c *column) bool {
			return !slices.ContainsFunc(names, func(name string) bool { return t.find(name) == c })
		}
		if names == nil && key.primary || slices.Equal(names, []string{key.name}) || len(names) == len(key.columns) && !slices.ContainsFunc(key.columns, unnamed) {
			return key.columns, nil
		}
	}
	if names == nil {
		return nil, fmt.Errorf("--on-conflict: table %s has no primary key, or a deferrable one: add one with ALTER TABLE, name a unique key with --conflict-key, or pass --primary-key for a new table", t.name)
	}
	return nil, fmt.Errorf("--conflict-key: table %s has no unique key %s; it must not be partial, deferrable or on an expression", t.name, strings.Join(names, ","))
}

// stage is the temporary table that COPY fills in place of the target, since COPY has no ON CONFLICT.
const stage = "pg_temp.helios_import_stage"

// merge moves a batch's rows from the stage to the table.
type merge struct {
	prepare string // creates the stage for one transaction
	table   *table
	key     []*column
	action  string
	partial bool // the file lacks columns of the table
}

func newMerge(m *mapping, t *table, o *Options) (*merge, error) {
	key, err := t.conflictKey(o.ConflictKey)
	if err != nil {
		return nil, err
	}
	filled := m.filled()
	for _, c := range key {
		if !slices.Contains(filled, c) || slices.Contains(m.unfilled(t), c) {
			return nil, fmt.Errorf("%s has no column for %s, by which --on-conflict finds rows: pass --rename FILE_COLUMN=%[2]s or --conflict-key", m.source.file.Name, c.name)
		}
	}
	var definitions []string
	for _, c := range filled {
		definitions = append(definitions, sql.QuoteIdent(c.name)+" "+c.typeName)
	}
	g := &merge{table: t, key: key, action: o.OnConflict, partial: len(m.unfilled(t)) > 0}
	g.prepare = fmt.Sprintf("CREATE TEMP TABLE %s (%s) ON COMMIT DROP", stage, strings.Join(definitions, ", "))
	if g.action == update && len(g.updated(filled)) == 0 {
		return nil, fmt.Errorf("%s has only the key's columns, so there is nothing to update: pass --on-conflict skip", m.source.file.Name)
	}
	return g, nil
}

// updated returns those of a row's columns that an update sets.
func (g *merge) updated(columns []*column) []*column {
	return slices.DeleteFunc(slices.Clone(columns), func(c *column) bool { return c.identity || slices.Contains(g.key, c) })
}

// shape says which fields a record lacks: it has a byte for each, which is 1 if so. It is "" if none is lacking.
type shape string

// shapeOf returns the shape of a record. Only an update tells a key that is absent from one that is null.
func (m *mapping) shapeOf(r datafile.Record) shape {
	if m.merge == nil || m.merge.action != update || r.Fault != nil {
		return ""
	}
	var lacking []byte
	for i, f := range m.fields {
		if m.lacks(r, f.from) && !slices.Contains(m.merge.key, f.column) {
			if lacking == nil {
				lacking = make([]byte, len(m.fields))
			}
			lacking[i] = 1
		}
	}
	return shape(lacking)
}

// keyOf returns a record's conflict key without the usual differences of spelling, or "" if it has none.
func (m *mapping) keyOf(r datafile.Record) (key string) {
	if m.merge == nil || r.Fault != nil {
		return ""
	}
	for _, f := range m.fields {
		if !slices.Contains(m.merge.key, f.column) {
			continue
		} else if r.Values[f.from].Kind == datafile.Null {
			return ""
		}
		key += strings.ToLower(strings.TrimLeft(strings.TrimSpace(r.Values[f.from].Text), "+0")) + "\x00"
	}
	return key
}

// refuseRepeats fails as an upsert does if the stage has a key twice, in spellings that keyOf tells apart. An UPDATE
// would take either row. The caller then loads the rows in halves.
func (g *merge) refuseRepeats(ctx context.Context, c *pgclient.Conn) error {
	tag, err := c.Exec(ctx, fmt.Sprintf("SELECT 1 FROM %s WHERE %s GROUP BY %s HAVING count(*) > 1 LIMIT 1",
		stage, spellColumns(g.key, "%s IS NOT NULL", " AND "), listColumns(g.key)))
	if err == nil && tag.RowsAffected() > 0 {
		return &pgconn.PgError{Code: "21000", Message: "two rows have the same key"}
	}
	return err
}

// statements returns those for staged rows of one shape.
func (g *merge) statements(m *mapping, s shape) []string {
	var given []*column
	for i, f := range m.fields {
		if s == "" || s[i] == 0 {
			given = append(given, f.column)
		}
	}
	name, values := g.table.name, g.updated(given)
	insert := fmt.Sprintf("INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %[2]s FROM %s s", name, listColumns(given), stage)
	conflict := fmt.Sprintf(" ON CONFLICT (%s) DO ", listColumns(g.key))
	if g.action == skip {
		return []string{insert + conflict + "NOTHING"}
	}
	var list []string
	if g.partial || s != "" { // ON CONFLICT would check the constraints and draw the defaults of a row that lacks the other columns
		same := spellColumns(g.key, "t.%s = s.%[1]s", " AND ")
		insert += fmt.Sprintf(" WHERE NOT EXISTS (SELECT FROM %s t WHERE %s)", name, same)
		if len(values) == 0 {
			return []string{insert + conflict + "NOTHING"}
		}
		list = []string{fmt.Sprintf("UPDATE %s t SET %s FROM %s s WHERE %s", name, spellColumns(values, "%s = s.%[1]s", ", "), stage, same)}
	}
	return append(list, insert+conflict+"UPDATE SET "+spellColumns(values, "%s = excluded.%[1]s", ", "))
}

// run empties the stage, whose rows have one shape, into the table. It returns how many it has inserted or updated.
func (g *merge) run(ctx context.Context, c *pgclient.Conn, m *mapping, s shape) (rows int64, err error) {
	if g.action == update && (g.partial || s != "") {
		if err := g.refuseRepeats(ctx, c); err != nil {
			return 0, err
		}
	}
	for _, statement := range g.statements(m, s) {
		tag, err := c.Exec(ctx, statement)
		if err != nil {
			return 0, err
		}
		rows += tag.RowsAffected()
	}
	return rows, c.Run(ctx, "DELETE FROM "+stage)
}
