package regionsync

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// viewContents returns statements that give the materialized views which a commit has filled the
// trunk's rows, if the commit also writes tables. A region replays REFRESH before those writes, and
// the commit does not say in which order they came.
func viewContents(ctx context.Context, c *feed.Commit) ([]history.Definition, error) {
	views := filledViews(c)
	if len(views) == 0 {
		return nil, nil
	}
	rows := map[types.OID][]string{}
	writes := slices.ContainsFunc(c.Truncated, func(oid types.OID) bool { rel, _ := c.Catalog.ByOID(oid); return rel.Region.ID != 0 })
	err := c.NetChanges(ctx, func(ch feed.Change) error {
		writes = writes || ch.Table.Rel.Region.ID != 0
		return nil
	})
	if err != nil || !writes {
		return nil, err
	}
	err = c.NetChanges(ctx, func(ch feed.Change) error {
		if !ch.Table.Rel.Materialized() || ch.New == nil {
			return nil
		}
		row, err := ch.Table.Decode(ch.New, nil)
		if err == nil {
			rows[ch.Table.Rel.OID] = append(rows[ch.Table.Rel.OID], rowLiteral(ch.Table.Rel, row))
		}
		return err
	})
	const rowsPerStatement = 100
	var out []history.Definition
	for _, view := range views {
		owner, _ := c.Catalog.RoleByOID(view.Owner)
		out = append(out, history.Definition{Role: owner.Name, Statement: "DELETE FROM " + rowsync.Name(view)})
		for some := range slices.Chunk(rows[view.OID], rowsPerStatement) {
			out = append(out, history.Definition{Role: owner.Name, Statement: "INSERT INTO " + rowsync.Name(view) + " VALUES " + strings.Join(some, ", ")})
		}
	}
	return out, err
}

// filledViews returns the region's materialized views that a commit has created or refreshed.
func filledViews(c *feed.Commit) (views []*catalog.Relation) {
	oids := slices.Clone(c.Truncated)
	for _, row := range c.CatalogRows {
		if catalog.IsRelation(row.Key) {
			if oid := types.OID(binary.BigEndian.Uint32(row.Key[1:])); !c.Before.Given(oid) {
				oids = append(oids, oid)
			}
		}
	}
	slices.Sort(oids)
	for _, oid := range slices.Compact(oids) {
		if rel, ok := c.Catalog.ByOID(oid); ok && rel.Materialized() && !rel.Unfilled && c.Catalog.RegionOf(rel) != nil {
			views = append(views, rel)
		}
	}
	return views
}

func rowLiteral(rel *catalog.Relation, row types.Row) string {
	var values []string
	for _, c := range rel.Visible() {
		text := "NULL"
		if v := row[c.Num-1]; !v.IsNull() {
			text = sql.QuoteLiteral(types.ToText(c.Type, v))
		}
		values = append(values, text)
	}
	return "(" + strings.Join(values, ", ") + ")"
}
