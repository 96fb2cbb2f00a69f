package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
)

// tableAttemptsMax bounds the transactions of a single table, each of which makes the same progress again.
const tableAttemptsMax = 10

// restoreTable restores one table, and creates the target database if need be. Clients see the table whole or not at all.
func (r *restorer) restoreTable(ctx context.Context, database, as, table string) error {
	target := cmp.Or(as, database)
	r.result.Databases = []string{target}
	objects, err := r.export(database)
	if err != nil {
		return err
	}
	rel, err := r.findTable(objects, table)
	if err != nil {
		return err
	}
	c := &session{server: r.server, database: target}
	defer c.close()
	err = r.main.do(ctx, func(ctx context.Context, main *pgx.Conn) (err error) {
		if c.conn, err = r.connect(ctx, target); pgclient.HasCode(err, "3D000") {
			_, err = main.Exec(ctx, "CREATE DATABASE "+sql.QuoteIdent(target)+localeClause(objects.Database.Locale))
		}
		return err
	})
	staged, stages := newStagedTable(r, database, target, rel), false
	if err == nil {
		err = c.do(ctx, func(ctx context.Context, conn *pgx.Conn) (err error) {
			stages, err = staged.applies(ctx, conn)
			return err
		})
	}
	if err != nil {
		return err
	}
	if stages {
		return staged.run(ctx, c)
	}
	attempts := 0
	return c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		r.result.Tables, r.result.Rows = 0, 0
		err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return r.loadTable(ctx, tx, database, target, rel) })
		if attempts++; err != nil && attempts >= tableAttemptsMax {
			return permanent{err}
		}
		return err
	})
}

// tableDefinition is what the target needs to create one table.
type tableDefinition struct {
	catalogcopy.Request
	rel     *catalog.Relation
	foreign []catalog.Constraint // its keys to other tables, which the request lacks
	renamed [][2]string
	avoided []pgclient.Name // that its indexes and sequences would otherwise have
}

// defineTable returns a table's definition, under names that are free in the target and not among avoided.
func (r *restorer) defineTable(
	ctx context.Context, conn *pgx.Conn, database, target string, rel *catalog.Relation, avoided []pgclient.Name,
) (tableDefinition, error) {
	objects, err := r.export(database)
	if err != nil {
		return tableDefinition{}, err
	}
	foreign := append(inheritedForeignKeys(r.state.cat, rel), objects.KeepTable(rel.OID)...)
	objects.KeepUsedRoles()
	d := tableDefinition{Request: catalogcopy.Request{Database: target, Objects: objects}, rel: rel, foreign: foreign}
	r.pauseRetention(d.Request)
	err = d.renameTaken(ctx, conn, avoided)
	return d, err
}

// completeTable gives a loaded table the rest of its definition.
func (r *restorer) completeTable(ctx context.Context, tx pgx.Tx, d tableDefinition) error {
	if err := r.finishImport(ctx, tx.Conn(), d.Request); err != nil {
		return err
	}
	for _, pair := range d.renamed {
		r.notice("%q is restored as %q, because the target has a relation of that name", pair[0], pair[1])
	}
	if err := r.setSequences(ctx, tx.Conn(), d.Objects.Relations); err != nil {
		return err
	}
	return r.addForeignKeys(ctx, tx, d.rel, d.foreign)
}

// localeClause returns the options of CREATE DATABASE that give text the order of a locale.
func localeClause(l catalog.Locale) string {
	if l.Order.Bytewise() {
		return ""
	}
	collate, ctype := l.Names()
	text := " TEMPLATE template0 LC_COLLATE " + sql.QuoteLiteral(collate) + " LC_CTYPE " + sql.QuoteLiteral(ctype)
	if l.ICU != "" {
		text += " LOCALE_PROVIDER icu ICU_LOCALE " + sql.QuoteLiteral(l.ICU)
	}
	return text
}

func (r *restorer) findTable(objects *catalogcopy.Objects, table string) (*catalog.Relation, error) {
	e, _ := sql.ParseExpr(table) // a qualified name parses as a column's
	name := sql.Name{table}      // a reserved word, or a name that SQL would quote
	if ref, ok := e.(*sql.ColumnRef); ok {
		name = ref.Parts
	}
	rel, err := r.state.cat.In(objects.Database.OID).Resolve([]string{"public"}, name)
	if err == nil && rel.Partitioned() {
		return nil, fmt.Errorf("%s is a partitioned table: restore its partitions one by one, or the database under another name", table)
	}
	if err != nil || !isUserTable(rel) {
		return nil, fmt.Errorf("the backup has no table %s in database %q at %s", table, objects.Database.Name, r.state.at)
	}
	if rel.Materialized() {
		return nil, fmt.Errorf("%s is a materialized view: restore its database, or create it again", table)
	}
	return rel, nil
}

// loadTable restores a table within one transaction.
func (r *restorer) loadTable(ctx context.Context, tx pgx.Tx, database, target string, rel *catalog.Relation) error {
	conn := tx.Conn()
	definition, err := r.defineTable(ctx, conn, database, target, rel, nil)
	if err != nil {
		return err
	}
	if err := r.beginImport(ctx, conn, definition.Request); err != nil {
		return err
	}
	load := func() error {
		t, err := newTableCopy(ctx, conn, r, rel)
		if err != nil {
			return err
		}
		return r.copyTables([]*tableCopy{t}, func(produce producer) error {
			return produce(ctx, func(t task) error { return t(ctx, conn) })
		})
	}
	if slices.ContainsFunc(rel.Indexes, isComputedKey) {
		load = anywayInTransaction(ctx, r, tx, load)
	}
	if err := load(); err != nil {
		return err
	}
	return r.completeTable(ctx, tx, definition)
}

// anywayInTransaction returns an anywayLoad that tries load under a savepoint.
func anywayInTransaction(ctx context.Context, r *restorer, tx pgx.Tx, load func() error) func() error {
	l := anywayLoad{
		restorer: r,
		load:     func() error { return pgx.BeginFunc(ctx, tx, func(pgx.Tx) error { return load() }) },
		onTarget: func(ctx context.Context, t task) error { return t(ctx, tx.Conn()) },
	}
	return func() error { return l.run(ctx) }
}

// renameTaken avoids the names that other relations of the target have, and some more. It sets d.renamed and d.avoided.
func (d *tableDefinition) renameTaken(ctx context.Context, conn *pgx.Conn, more []pgclient.Name) error {
	rows, _ := conn.Query(ctx, "SELECT nspname::text, relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace") // CollectRows reports the error
	names, err := pgx.CollectRows(rows, pgx.RowToStructByPos[pgclient.Name])
	if err != nil || slices.Contains(names, nameOf(d.rel)) { // which the import refuses
		return err
	}
	names = append(names, more...)
	d.renamed = d.Objects.RenameTaken(d.rel.OID, func(schema, name string) bool {
		wanted := pgclient.Name{Schema: schema, Name: name}
		taken := slices.Contains(names, wanted)
		if taken && !slices.Contains(d.avoided, wanted) {
			d.avoided = append(d.avoided, wanted)
		}
		return taken
	})
	return nil
}

// inheritedForeignKeys returns the foreign keys of a partition's ancestors of which it has no copy, in
// terms of its own columns.
func inheritedForeignKeys(cat *catalog.Catalog, rel *catalog.Relation) (keys []catalog.Constraint) {
	for _, ancestor := range cat.Ancestors(rel) {
		own := func(nums []int16) (out []int16) {
			for _, num := range nums {
				c, _ := rel.Column(ancestor.Columns[num-1].Name)
				out = append(out, c.Num)
			}
			return out
		}
		for _, k := range ancestor.Constraints {
			if k.Kind == 'f' && k.Parent == 0 && !slices.ContainsFunc(rel.Constraints, func(c catalog.Constraint) bool { return c.Parent == k.OID }) {
				k.Columns, k.SetColumns = own(k.Columns), own(k.SetColumns)
				keys = append(keys, k)
			}
		}
	}
	return keys
}

// addForeignKeys adds the keys to other tables that the target's present rows satisfy, and reports
// the others.
func (r *restorer) addForeignKeys(ctx context.Context, tx pgx.Tx, rel *catalog.Relation, keys []catalog.Constraint) error {
	for _, key := range keys {
		parent, _ := r.state.cat.ByOID(key.RefTable)
		statement := foreignKeyStatement(rel, parent, key)
		err := pgx.BeginFunc(ctx, tx, func(savepoint pgx.Tx) error {
			_, err := savepoint.Exec(ctx, statement)
			return err
		})
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && (strings.HasPrefix(refusal.Code, "42") || refusal.Code == "23503" || refusal.Code == "3F000") {
			r.notice("foreign key %q is not restored: %s. To add it later: %s", key.Name, refusal.Message, statement)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func foreignKeyStatement(rel, parent *catalog.Relation, key catalog.Constraint) string {
	names := func(of *catalog.Relation, nums []int16) (all []string) {
		for _, num := range nums {
			all = append(all, of.Columns[num-1].Name)
		}
		return all
	}
	return sql.Print(&sql.AlterTable{Kind: "table", Name: sql.Name{rel.Schema, rel.Name}, Cmds: []sql.AlterCmd{{Kind: "add constraint", Constraint: &sql.Constraint{
		Kind: "foreign key", Name: key.Name, Columns: names(rel, key.Columns), RefTable: sql.Name{parent.Schema, parent.Name}, RefColumns: names(parent, key.RefColumns),
		Match: key.Match, OnDelete: key.OnDelete, OnUpdate: key.OnUpdate, SetColumns: names(rel, key.SetColumns),
		Deferrable: key.Deferrable, InitiallyDeferred: key.InitiallyDeferred, NotValid: !key.Valid,
	}}}})
}
