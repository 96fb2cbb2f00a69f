package schemacopy

import (
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// objectID identifies a table or view, or with a number one of a table's columns, under any name.
type objectID struct {
	Relation int64
	Number   int16
}

// Inventory is the users' tables, views and columns of a database.
type Inventory map[objectID]history.Object

// ReadInventory lists a database as the session sees it.
func ReadInventory(ctx context.Context, conn *pgclient.Conn) (Inventory, error) {
	type row struct {
		Relation int64
		Number   int16
		history.Object
	}
	const from = " FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace"
	rows, err := pgclient.Rows[row](ctx, conn, `SELECT c.oid::int8, 0::int2, nspname::text, relname::text, '', relkind IN ('v', 'm')`+from+`
			WHERE relkind IN ('r', 'p', 'v', 'm') AND `+pgclient.UserSchema+`
		UNION ALL SELECT c.oid::int8, attnum, nspname::text, relname::text, attname::text, false`+from+` JOIN pg_attribute ON attrelid = c.oid
			WHERE relkind IN ('r', 'p') AND attnum > 0 AND NOT attisdropped AND `+pgclient.UserSchema, conn.Helios)
	all := Inventory{}
	for _, r := range rows {
		all[objectID{r.Relation, r.Number}] = r.Object
	}
	return all, err
}

// table returns the name of a table or view, unless it is gone.
func (v Inventory) table(oid int64) (pgclient.Name, bool) {
	o, ok := v[objectID{Relation: oid}]
	return pgclient.Name{Schema: o.Schema, Name: o.Name}, ok
}

// lost returns the objects that a later inventory lacks, without the columns of lost tables.
func (v Inventory) lost(later Inventory) (objects []history.Object) {
	for id, o := range v {
		_, remains := later[id]
		if _, tableRemains := later.table(id.Relation); !remains && (id.Number == 0 || tableRemains) {
			objects = append(objects, o)
		}
	}
	return objects
}

func describe(o history.Object) string {
	name := pgclient.Name{Schema: o.Schema, Name: o.Name}.String()
	switch {
	case o.Column != "":
		return "column " + sql.QuoteIdent(o.Column) + " of " + name
	case o.View:
		return "view " + name
	}
	return "table " + name
}

// partKind orders the parts of tables by what they need.
type partKind int

const (
	notNullPart partKind = iota
	constraintPart
	indexPart
	foreignKeyPart
	replicaIndexPart
)

// part is a rule of a table that its rows can violate, or that depends on such a rule.
type part struct {
	Schema, Table string
	Kind          partKind
	Name          string // of the column, the constraint or the index
	Definition    string
}

func (p part) table() pgclient.Name { return pgclient.Name{Schema: p.Schema, Name: p.Table} }

// readParts returns the parts of all tables in the order of their kinds.
func readParts(ctx context.Context, conn *pgclient.Conn) ([]part, error) {
	return pgclient.Rows[part](ctx, conn, `SELECT nspname::text, relname::text, kind, name, definition FROM (
			SELECT attrelid, 0, attname::text, '' FROM pg_attribute WHERE attnotnull AND attnum > 0 AND NOT attisdropped
			UNION ALL SELECT conrelid, CASE contype::text WHEN 'f' THEN 3 ELSE 1 END, conname::text, pg_get_constraintdef(oid)
				FROM pg_constraint WHERE contype IN ('c', 'f', 'p', 'u', 'x') AND conrelid <> 0
			UNION ALL SELECT indrelid, 2, relname::text, pg_get_indexdef(indexrelid) FROM pg_index JOIN pg_class i ON i.oid = indexrelid
				WHERE indexrelid NOT IN (SELECT conindid FROM pg_constraint WHERE contype IN ('p', 'u', 'x'))
			UNION ALL SELECT indrelid, 4, relname::text, '' FROM pg_index JOIN pg_class i ON i.oid = indexrelid WHERE indisreplident
		) p (rel, kind, name, definition) JOIN pg_class c ON c.oid = rel JOIN pg_namespace n ON n.oid = relnamespace
		WHERE `+pgclient.UserSchema+` ORDER BY 3, 1, 2, 4`, conn.Helios)
}

// statements returns the SQL that adds the part, and the SQL that removes it.
func (p part) statements() (add, remove string) {
	alter, name := fmt.Sprintf("ALTER TABLE %s ", p.table()), sql.QuoteIdent(p.Name)
	switch p.Kind {
	case notNullPart:
		return alter + "ALTER " + name + " SET NOT NULL", alter + "ALTER " + name + " DROP NOT NULL"
	case indexPart:
		return p.Definition, "DROP INDEX " + pgclient.Name{Schema: p.Schema, Name: p.Name}.String()
	case replicaIndexPart:
		return alter + "REPLICA IDENTITY USING INDEX " + name, alter + "REPLICA IDENTITY DEFAULT"
	}
	return alter + "ADD CONSTRAINT " + name + " " + p.Definition, alter + "DROP CONSTRAINT " + name
}

// reconcile returns the statements that turn one set of parts into another, for some tables.
func reconcile(have, want []part, tables []pgclient.Name) (list []string) {
	for _, p := range slices.Backward(have) {
		if _, remove := p.statements(); slices.Contains(tables, p.table()) && !slices.Contains(want, p) {
			list = append(list, remove)
		}
	}
	for _, p := range want {
		if add, _ := p.statements(); slices.Contains(tables, p.table()) && !slices.Contains(have, p) {
			list = append(list, add)
		}
	}
	return list
}
