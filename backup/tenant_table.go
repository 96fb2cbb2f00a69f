package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/tablediff"
	"github.com/heliosdb/helios/internal/files/tenancy"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// tenantTable is one of a tenant's tables today, with what the backup has for it.
type tenantTable struct {
	tenancy.Table
	loaded  []string        // the columns that get their values from the backup
	sources []*tenantSource // the backup's table, or its partitions

	offset, bytes int64 // of its rows in the temporary file, as a binary COPY
	sum           tablediff.Checksum
}

func (t *tenantTable) hasSource(name pgclient.Name) bool {
	return slices.ContainsFunc(t.sources, func(s *tenantSource) bool { return nameOf(s.rel) == name })
}

// tableMatch decides how the backup's rows fit one of today's tables. Tables and columns are matched by name. It refuses
// a difference that may stem from a renaming, since the restore would then lose values.
type tableMatch struct {
	conn     *pgclient.Conn
	cat      *catalog.Catalog // of the backup's database
	set      *tenancy.Set
	at       Point
	vanished []pgclient.Name
	lineage  lineage
	notices  []string
}

const restoreBeside = "restore the database under another name with --as and copy the rows from there, or --exclude the table"

func (m *tableMatch) run(ctx context.Context, table tenancy.Table) (*tenantTable, error) {
	t := &tenantTable{Table: table}
	today, err := m.conn.Describe(ctx, table.Name)
	if err != nil {
		return nil, err
	}
	if err := m.checkTriggers(ctx, table); err != nil {
		return nil, err
	}
	old, err := m.cat.Resolve(nil, sql.Name{table.Schema, table.Name.Name})
	var former []*catalog.Relation
	if err == nil && (isUserTable(old) || old.Partitioned()) {
		former = append(m.cat.Descendants(old), old)
	}
	if err := m.lineage.check(table.Name, former); err != nil {
		return nil, err
	}
	if former == nil {
		if len(m.vanished) > 0 {
			return nil, fmt.Errorf("the backup lacks it at %s, and it may be the former %s: %s", m.at, m.vanished[0], restoreBeside)
		}
		m.notices = append(m.notices, fmt.Sprintf("table %s is newer than the backup, so the tenant will have no rows in it", table))
		return t, nil
	}
	if t.loaded, err = m.commonColumns(today, old); err != nil {
		return nil, fmt.Errorf("%w: %s", err, restoreBeside)
	}
	if !slices.Contains(t.loaded, table.Column) {
		return nil, fmt.Errorf("the backup lacks its column %q: %s", table.Column, restoreBeside)
	}
	for _, rel := range former {
		if rel.Partitioned() {
			continue
		}
		source, err := m.source(ctx, t, rel)
		if err != nil {
			return nil, err
		}
		t.sources = append(t.sources, source)
	}
	return t, nil
}

// checkTriggers refuses a table whose triggers, or those of a partition, would fire during the restore.
func (m *tableMatch) checkTriggers(ctx context.Context, table tenancy.Table) error {
	names, err := pgclient.Values[string](ctx, m.conn, `SELECT tgname::text FROM pg_trigger WHERE tgenabled IN ('A', 'R') AND NOT tgisinternal
		AND coalesce(pg_partition_root(tgrelid), tgrelid::regclass)::oid = $1::text::regclass::oid`, table.String())
	if len(names) > 0 {
		return fmt.Errorf("trigger %q is enabled for replicas, and would act on the restored rows: disable it meanwhile", names[0])
	}
	return err
}

// commonColumns returns the columns that can be loaded.
func (m *tableMatch) commonColumns(today *pgclient.Table, old *catalog.Relation) (loaded []string, _ error) {
	var dropped, added, before, now []string
	for _, c := range old.Visible() {
		if _, ok := today.Column(c.Name); ok {
			before = append(before, c.Name)
		} else {
			dropped = append(dropped, c.Name)
		}
	}
	for _, c := range today.Columns {
		saved := slices.Contains(before, c.Name)
		if saved {
			now = append(now, c.Name)
		}
		switch {
		case c.Generated:
		case saved:
			loaded = append(loaded, c.Name)
		default:
			added = append(added, c.Name)
		}
	}
	switch {
	case dropped != nil && added != nil:
		return nil, fmt.Errorf("it has lost column %q and gained %q since the backup, which may be the same", dropped[0], added[0])
	case !slices.Equal(before, now):
		return nil, errors.New("its columns have another order than in the backup, so some have been renamed or replaced")
	case dropped != nil:
		m.notices = append(m.notices, fmt.Sprintf("table %s no longer has these columns: %s", today.Name, pgclient.List(dropped)))
	case added != nil:
		m.notices = append(m.notices,
			fmt.Sprintf("these columns of %s are newer than the backup, and get their defaults: %s", today.Name, pgclient.List(added)))
	}
	return loaded, nil
}

// source prepares the reading of a table or partition of the backup, with the columns in today's order.
func (m *tableMatch) source(ctx context.Context, t *tenantTable, rel *catalog.Relation) (*tenantSource, error) {
	format, err := newTableFormatOf(ctx, m.conn.Conn, m.cat, rel, t.loaded)
	if err != nil {
		return nil, err
	}
	d, err := m.conn.PgConn().Prepare(ctx, "", "SELECT "+pgclient.List(t.loaded)+" FROM "+t.String(), nil)
	if err != nil {
		return nil, err
	}
	for i, c := range format.columns {
		if !c.fits(d.Fields[i]) {
			return nil, fmt.Errorf("column %q had another type at %s: %s", c.Name, m.at, restoreBeside)
		}
	}
	key := slices.Index(t.loaded, t.Column)
	s := &tenantSource{rel: rel, format: format, key: format.columns[key].Column}
	s.tenant, err = m.storedValue(ctx, t, format.columns[key])
	return s, err
}

// fits reports whether a column of the target takes the column's values as they are. The target refuses a text that is
// too long.
func (c loadColumn) fits(f pgconn.FieldDescription) bool {
	oid := types.OID(f.DataTypeOID)
	isText := func(oid types.OID) bool { return oid == types.TextOID || oid == types.VarcharOID }
	switch {
	case c.labels != nil:
		return oid == c.target+c.Type.OID&1
	case c.composite != nil:
		return oid == c.composite.targets[c.Type.OID]
	}
	return isText(oid) && isText(c.Type.OID) || oid == c.Type.OID && (f.TypeModifier == c.Type.Mod || f.TypeModifier < 0)
}

// storedValue returns the tenant as the backup's rows have it. The server reads its text, as it does for the condition.
func (m *tableMatch) storedValue(ctx context.Context, t *tenantTable, key loadColumn) (types.Value, error) {
	query := fmt.Sprintf("SELECT %s FROM %s WHERE false UNION ALL SELECT %s", sql.QuoteIdent(t.Column), t, sql.QuoteLiteral(m.set.Value))
	result := m.conn.PgConn().ExecParams(ctx, query, nil, nil, nil, []int16{1}).Read()
	if result.Err != nil {
		return types.Null, result.Err
	}
	if key.labels == nil && !types.IsUserDefined(key.Type.OID) {
		return types.ParseBinary(types.T(key.Type.OID), result.Rows[0][0])
	}
	for order, label := range key.labels {
		if label == string(result.Rows[0][0]) {
			return types.Int(order), nil
		}
	}
	return types.Null, fmt.Errorf("column %q had no such value at %s", key.Name, m.at)
}

// withDetail adds the detail of a server's error to its text.
func withDetail(err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Detail != "" {
		return fmt.Errorf("%w: %s", err, e.Detail)
	}
	return err
}
