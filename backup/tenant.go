package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/tablediff"
	"github.com/heliosdb/helios/internal/files/tenancy"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// The restore of one tenant matches today's tables with the backup's (tenant_table.go), and extracts the tenant's rows to a
// temporary file (tenant_rows.go). Only then does it write: one transaction deletes the tenant's rows and loads those of the
// file. It suspends triggers and foreign keys, whose actions would change other rows, and checks the keys itself
// (tenant_keys.go).

// Tenant selects the rows that have one value of the shard key, in all colocated tables. Tables are named as in SQL.
type Tenant struct {
	Value         string   // in its text form
	ColocatedWith []string // tables of the tenant; needed if the database has several colocation groups
	Exclude       []string // tables to leave as they are
	DryRun        bool     // change nothing
	// Plan, which may be nil, is told before any change what the restore will replace.
	Plan func(at Point, tables []Replacement)
}

// Replacement counts a tenant's rows in one table.
type Replacement struct {
	Table    string `json:"table"`
	Present  int64  `json:"present"`
	Restored int64  `json:"restored"`
}

// tenantRestore is the restore of one tenant.
type tenantRestore struct {
	*restorer
	database string // in the backup
	set      *tenancy.Set
	tables   []*tenantTable // in the order of set.Tables
	spool    *os.File       // their rows
}

const (
	// tenantAttemptsMax bounds the transactions, which a failover or the tenant's own writers may end.
	tenantAttemptsMax = 10
	// deletionsMax bounds the passes over the tables that delete rows which writers have added meanwhile.
	deletionsMax = 3
)

// restoreTenant is called with a state that has the catalog alone.
func (r *restorer) restoreTenant(ctx context.Context, database, as string, o *Tenant) (err error) {
	t := &tenantRestore{restorer: r, database: database}
	c := &session{server: r.server, database: cmp.Or(as, database)}
	r.result.Databases = []string{c.database}
	defer c.close()
	if err := c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error { return t.match(ctx, conn, o) }); err != nil {
		return err
	}
	if t.spool, err = os.CreateTemp("", "helios-restore-"); err != nil {
		return fmt.Errorf("cannot create a temporary file: %w", err)
	}
	defer t.spool.Close()
	if err := errors.Join(os.Remove(t.spool.Name()), t.extract(ctx)); err != nil {
		return err
	}
	if r.result.Rows == 0 {
		return fmt.Errorf("the backup has no row of tenant %s at %s", sql.QuoteLiteral(o.Value), r.state.at)
	}
	if err := c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error { return t.announce(ctx, conn, o) }); err != nil || o.DryRun {
		return err
	}
	attempts := 0
	err = c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		err := pgx.BeginFunc(ctx, conn, func(pgx.Tx) error { return t.replace(ctx, &pgclient.Conn{Conn: conn, Helios: true}) })
		if attempts++; err != nil && attempts >= tenantAttemptsMax {
			return permanent{err}
		}
		return err
	})
	if pgclient.HasCode(err, "23", "22") {
		return fmt.Errorf("nothing is changed, because the tenant's former rows do not fit today's: %w", withDetail(err))
	}
	return err
}

// match finds the tenant's tables, and their sources in the backup.
func (t *tenantRestore) match(ctx context.Context, conn *pgx.Conn, o *Tenant) error {
	objects, err := t.export(t.database)
	if err != nil {
		return err
	}
	target := &pgclient.Conn{Conn: conn, Helios: true}
	if t.set, err = tenancy.Find(ctx, target, tenancy.Choice{Value: o.Value, ColocatedWith: o.ColocatedWith, Exclude: o.Exclude}); err != nil {
		return err
	}
	cat := t.state.cat.In(objects.Database.OID)
	vanished, err := t.vanishedTables(ctx, target, cat)
	if err != nil {
		return err
	}
	lineage, err := readLineage(ctx, target, cat)
	if err != nil {
		return err
	}
	t.tables = nil
	notices := slices.Clone(t.set.LeftOut)
	for _, table := range t.set.Tables {
		m := tableMatch{conn: target, cat: cat, set: t.set, at: t.state.at, vanished: vanished, lineage: lineage}
		matched, err := m.run(ctx, table)
		if err != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
		t.tables, notices = append(t.tables, matched), append(notices, m.notices...)
	}
	for _, name := range vanished {
		notices = append(notices, fmt.Sprintf("table %s is left out, because it no longer exists", name))
	}
	for _, text := range notices {
		t.notice("%s", text)
	}
	return nil
}

// vanishedTables returns the backup's tables that the target lacks, and that are like one of the tenant's.
func (t *tenantRestore) vanishedTables(ctx context.Context, target *pgclient.Conn, cat *catalog.Catalog) (names []pgclient.Name, _ error) {
	present, err := pgclient.Rows[pgclient.Name](ctx, target,
		"SELECT nspname::text, relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p')")
	for rel := range cat.Relations() {
		hasTenant := func(table tenancy.Table) bool {
			_, ok := rel.Column(table.Column)
			return ok
		}
		if isRootTable(rel) && !slices.Contains(present, nameOf(rel)) && slices.ContainsFunc(t.set.Tables, hasTenant) {
			names = append(names, nameOf(rel))
		}
	}
	return names, err
}

func isRootTable(rel *catalog.Relation) bool {
	return (isUserTable(rel) || rel.Partitioned()) && rel.Partition == nil && !rel.Materialized() && !rel.Local()
}

// announce tells the caller what the restore will replace.
func (t *tenantRestore) announce(ctx context.Context, conn *pgx.Conn, o *Tenant) error {
	var plan []Replacement
	for _, table := range t.tables {
		r := Replacement{Table: table.String(), Restored: table.sum.Rows}
		if err := conn.QueryRow(ctx, "SELECT count(*) FROM "+t.set.Rows(table.Table)).Scan(&r.Present); err != nil {
			return err
		}
		plan = append(plan, r)
	}
	if o.Plan != nil {
		o.Plan(t.state.at, plan)
	}
	return nil
}

// replace does the work of the transaction. Deleting a row locks it, so a writer of that row, or of one that references it,
// either commits first and is replaced, or waits and then finds the restored rows.
func (t *tenantRestore) replace(ctx context.Context, conn *pgclient.Conn) error {
	const settings = "SET LOCAL session_replication_role = replica; SET LOCAL row_security = off; SET LOCAL lock_timeout = 0"
	if err := conn.Run(ctx, settings); err != nil {
		return err
	}
	keys := &keyCheck{conn: conn, set: t.set}
	defer keys.close()
	t.begin("replacing", t.result.Rows)
	for pass, deleted := 0, int64(1); pass < deletionsMax && deleted > 0; pass++ {
		deleted = 0
		for _, table := range t.tables {
			rows, err := keys.deleteRows(ctx, table.Table)
			if err != nil {
				return fmt.Errorf("delete from %s: %w", table, err)
			}
			deleted += rows
			t.advance(0, 0)
		}
	}
	for _, table := range t.tables {
		if err := t.load(ctx, conn, table); err != nil {
			return fmt.Errorf("load table %s: %w", table, err)
		}
	}
	if err := keys.run(ctx); err != nil {
		return err
	}
	return t.advanceSequences(ctx, conn)
}

// load copies a table's rows from the file, and reads them back. It cannot compare them if a writer has added others.
func (t *tenantRestore) load(ctx context.Context, conn *pgclient.Conn, table *tenantTable) error {
	if table.sum.Rows == 0 {
		return nil
	}
	rows, list := io.NewSectionReader(t.spool, table.offset, table.bytes), pgclient.List(table.loaded)
	if _, err := conn.PgConn().CopyFrom(ctx, rows, pgclient.CopyInto(table.Name, table.loaded)+" (FORMAT binary)"); err != nil {
		return err
	}
	t.advance(table.sum.Rows, table.sum.Rows)
	got, err := readDigest(ctx, conn.Conn, "(SELECT "+list+" FROM "+t.set.Rows(table.Table)+")")
	if err == nil && got.Rows <= table.sum.Rows && got != table.sum {
		return errNotAsSaved(got, table.sum)
	}
	return err
}

func errNotAsSaved(got, want tablediff.Checksum) error {
	return fmt.Errorf("nothing is changed, because the %d rows that were read back differ from the backup's %d", got.Rows, want.Rows)
}

// advanceSequences brings the sequences of the tenant's tables at least to their marks, in case they were set back.
func (t *tenantRestore) advanceSequences(ctx context.Context, conn *pgclient.Conn) error {
	objects, err := t.export(t.database)
	if err != nil {
		return err
	}
	var drawn []pgclient.Name
	for _, c := range serialColumns(objects.Relations) {
		if slices.ContainsFunc(t.tables, func(table *tenantTable) bool { return table.hasSource(c.Table) }) {
			drawn = append(drawn, c.Sequence)
		}
	}
	sequences := slices.DeleteFunc(objects.Relations, func(rel *catalog.Relation) bool { return !slices.Contains(drawn, nameOf(rel)) })
	return t.setSequences(ctx, conn.Conn, sequences)
}
