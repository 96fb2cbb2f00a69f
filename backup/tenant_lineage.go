package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// descent pairs one of today's tables or partitions with a relation of the backup that it may have been.
type descent struct {
	table, root pgclient.Name // root is table, or the partitioned table that it is part of
	former      *catalog.Relation
}

// lineage has all such pairs of a database.
type lineage []descent

// readLineage pairs relations by their names, and by their OIDs. Since the target may be another cluster than the
// backup's, an OID counts only if the first column is the same too.
func readLineage(ctx context.Context, target *pgclient.Conn, cat *catalog.Catalog) (l lineage, _ error) {
	type row struct {
		OID                                 int64
		Schema, Name, RootSchema, Root, Key string
	}
	rows, err := pgclient.Rows[row](ctx, target, `SELECT c.oid::int8, n.nspname::text, c.relname::text, rn.nspname::text, r.relname::text,
			coalesce((SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum LIMIT 1), '')
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		JOIN pg_class r ON r.oid = coalesce(pg_partition_root(c.oid)::oid, c.oid) JOIN pg_namespace rn ON rn.oid = r.relnamespace
		WHERE c.relkind IN ('r', 'p') ORDER BY 2, 3`)
	byName, byOID := map[pgclient.Name]*catalog.Relation{}, map[int64]*catalog.Relation{}
	for rel := range cat.Relations() {
		if isUserTable(rel) || rel.Partitioned() {
			byName[nameOf(rel)], byOID[int64(rel.OID)] = rel, rel
		}
	}
	for _, r := range rows {
		table, root := pgclient.Name{Schema: r.Schema, Name: r.Name}, pgclient.Name{Schema: r.RootSchema, Name: r.Root}
		if former := byName[table]; former != nil {
			l = append(l, descent{table, root, former})
		}
		if former := byOID[r.OID]; former != nil && len(former.Visible()) > 0 && former.Visible()[0].Name == r.Key {
			l = append(l, descent{table, root, former})
		}
	}
	return l, err
}

// check refuses one of today's tables if rows have joined or left it since the backup, by a renaming or with a partition.
// They would be lost, or restored twice. former has the backup's table of that name, with its partitions.
func (l lineage) check(table pgclient.Name, former []*catalog.Relation) error {
	for _, d := range l {
		switch {
		case (d.root == table) == slices.Contains(former, d.former):
		case d.table != nameOf(d.former):
			return fmt.Errorf("%s may be the former %s: %s", d.table, nameOf(d.former), restoreBeside)
		default:
			return fmt.Errorf("%s has been attached or detached since the backup: %s", d.table, restoreBeside)
		}
	}
	return nil
}
