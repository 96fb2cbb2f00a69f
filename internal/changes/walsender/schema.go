package walsender

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// summarize returns what a commit's changes of the catalog mean for a publication that follows DDL, or
// nil if they mean nothing.
func summarize(c *feed.Commit, database types.OID, publications []string) *history.SchemaMessage {
	if len(c.CatalogRows) == 0 || len(publications) != 1 {
		return nil
	}
	s := summary{before: c.Before.In(database), after: c.Catalog.In(database), logged: len(c.Definitions) > 0}
	var ok bool
	if s.publication, ok = s.after.Publication(publications[0]); !ok || s.publication.Follow == "" {
		return nil
	}
	if _, existed := s.before.Publication(publications[0]); !existed {
		return nil
	}
	for _, row := range c.CatalogRows {
		if catalog.IsRelation(row.Key) {
			s.add(types.OID(binary.BigEndian.Uint32(row.Key[1:])))
		}
	}
	if !s.logged && len(s.Joined)+len(s.Unlogged) == 0 {
		return nil
	}
	return &s.SchemaMessage
}

// countReplaced returns the published tables that have the rows of some rewritten ones, with their former sizes.
func (p *pgoutput) countReplaced(ctx context.Context, c *feed.Commit, rewritten []types.OID) (tables []history.ReplacedTable, _ error) {
	for _, oid := range slices.Compact(slices.Sorted(slices.Values(rewritten))) {
		rel, _ := p.cat.ByOID(oid)
		t, err := p.table(ctx, rel)
		if err != nil {
			return nil, err
		}
		if t == nil {
			continue
		}
		rows, err := c.RowsBefore(ctx, oid)
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(tables, func(r history.ReplacedTable) bool { return r.OID == uint32(t.as.OID) })
		if at < 0 {
			at, tables = len(tables), append(tables, history.ReplacedTable{OID: uint32(t.as.OID)})
		}
		tables[at].Rows += rows
	}
	return tables, nil
}

type summary struct {
	history.SchemaMessage
	before, after *catalog.Catalog
	publication   catalog.Publication
	logged        bool // the commit has statements
}

// visible returns a table or view of the catalog's database.
func visible(cat *catalog.Catalog, oid types.OID) *catalog.Relation {
	rel, ok := cat.ByOID(oid)
	if !ok || rel.Hidden || rel.Kind != catalog.KindTable && rel.Kind != catalog.KindView {
		return nil
	}
	if same, ok := cat.Relation(rel.Schema, rel.Name); !ok || same.OID != oid {
		return nil
	}
	return rel
}

func (s *summary) add(oid types.OID) {
	old, now := visible(s.before, oid), visible(s.after, oid)
	var was, is catalog.PublishedTable
	var wasMember, isMember bool
	if old != nil {
		was, wasMember = s.before.Publishes(s.publication, old)
	}
	if now != nil {
		is, isMember = s.after.Publishes(s.publication, now)
	}
	if hidden, existed := s.before.ByOID(oid); isMember && !wasMember && !(existed && hidden.Hidden) { // a shadow takes its table's place
		s.Joined = append(s.Joined, history.Table{OID: uint32(oid), Schema: now.Schema, Name: now.Name})
	}
	switch {
	case old == nil:
	case now == nil:
		o := history.Object{Schema: old.Schema, Name: old.Name, View: old.Kind == catalog.KindView || old.Materialized()}
		s.Dropped = append(s.Dropped, o)
		if _, replaced := s.after.Relation(old.Schema, old.Name); wasMember && !replaced && !s.logged {
			s.Unlogged = append(s.Unlogged, o)
		}
	case old.Kind == catalog.KindTable:
		listed := func(t catalog.PublishedTable, c *catalog.Column) bool {
			return t.Columns == nil || slices.Contains(t.Columns, c.Num)
		}
		for _, c := range old.Visible() {
			if int(c.Num) > len(now.Columns) || now.Columns[c.Num-1].Dropped || listed(was, c) && !listed(is, c) {
				s.Dropped = append(s.Dropped, history.Object{Schema: old.Schema, Name: old.Name, Column: c.Name})
			}
		}
	}
}
