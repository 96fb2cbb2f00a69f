package importer

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/sql"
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

// merge holds the statements that move a batch's rows from the stage to the table.
type merge struct {
	prepare    string // creates the stage for one transaction
	statements []string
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
	g := &merge{prepare: fmt.Sprintf("CREATE TEMP TABLE %s (%s) ON COMMIT DROP", stage, strings.Join(definitions, ", "))}
	insert := fmt.Sprintf("INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT * FROM %s s", t.name, listColumns(filled), stage)
	conflict := fmt.Sprintf(" ON CONFLICT (%s) DO ", listColumns(key))
	values := slices.DeleteFunc(slices.Clone(filled), func(c *column) bool { return slices.Contains(key, c) })
	switch {
	case o.OnConflict == skip:
		g.statements = []string{insert + conflict + "NOTHING"}
		return g, nil
	case len(values) == 0:
		return nil, fmt.Errorf("%s has only the key's columns, so there is nothing to update: pass --on-conflict skip", m.source.file.Name)
	}
	if len(m.unfilled(t)) > 0 { // ON CONFLICT would check the constraints and draw the defaults of a row that lacks the other columns
		same := spellColumns(key, "t.%s = s.%[1]s", " AND ")
		g.statements = []string{fmt.Sprintf("UPDATE %s t SET %s FROM %s s WHERE %s", t.name, spellColumns(values, "%s = s.%[1]s", ", "), stage, same)}
		insert += fmt.Sprintf(" WHERE NOT EXISTS (SELECT FROM %s t WHERE %s)", t.name, same)
	}
	g.statements = append(g.statements, insert+conflict+"UPDATE SET "+spellColumns(values, "%s = excluded.%[1]s", ", "))
	return g, nil
}

// run empties the stage into the table, and returns how many rows it has inserted or updated.
func (g *merge) run(ctx context.Context, c *pgclient.Conn) (rows int64, err error) {
	for _, statement := range g.statements {
		tag, err := c.Exec(ctx, statement)
		if err != nil {
			return 0, err
		}
		rows += tag.RowsAffected()
	}
	return rows, c.Run(ctx, "DELETE FROM "+stage)
}
