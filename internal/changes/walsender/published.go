package walsender

import (
	"context"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// publishedTable is what a subscriber's publications together send of one table.
type publishedTable struct {
	rel        *catalog.Relation
	columns    []*catalog.Column
	identity   identity
	filters    map[feed.Op][]rowFilter // a row is sent if any accepts it
	truncates  bool
	identifies bool // the columns include the replica identity's key

	as *catalog.Relation // whose name and OID the subscriber sees: rel, or a table of which it is a partition
}

// publishesAllWrites reports whether inserts, updates and deletes are all published.
func (t *publishedTable) publishesAllWrites() bool {
	return t.filters[feed.Insert] != nil && t.filters[feed.Update] != nil && t.filters[feed.Delete] != nil
}

type rowFilter func(types.Row) (bool, error)

// newPublishedTable returns nil if none of the publications has the table. One that does not exist
// in this catalog has none, so a slot may be older than its publication.
func newPublishedTable(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation, publications []string) (t *publishedTable, err error) {
	for _, name := range publications {
		p, exists := cat.Publication(name)
		member, published := cat.Publishes(p, rel)
		if !exists || !published {
			continue
		}
		columns := slices.DeleteFunc(rel.Visible(), func(c *catalog.Column) bool {
			return c.Generated != 0 || member.Columns != nil && !slices.Contains(member.Columns, c.Num)
		})
		if t == nil {
			t = &publishedTable{rel: rel, as: rel, columns: columns, identity: identityOf(rel), filters: map[feed.Op][]rowFilter{}}
			t.identifies = !p.ByName || member.Columns == nil || !slices.ContainsFunc(t.identity.key, func(num int16) bool {
				return rel.Columns[num-1].Generated == 0 && !slices.Contains(member.Columns, num)
			})
		} else if !slices.Equal(columns, t.columns) {
			return nil, types.Errorf("0A000", "cannot use different column lists for table \"%s.%s\" in different publications", rel.Schema, rel.Name)
		}
		if as := cat.PublishedAs(p, rel); len(cat.Ancestors(as)) < len(cat.Ancestors(t.as)) {
			t.as = as
		}
		filter, err := compileFilter(ctx, cat, rel, member)
		if err != nil {
			return nil, err
		}
		for _, op := range []feed.Op{feed.Insert, feed.Update, feed.Delete} {
			if strings.IndexByte(p.Actions, byte(op)) >= 0 {
				t.filters[op] = append(t.filters[op], filter)
			}
		}
		t.truncates = t.truncates || strings.Contains(p.Actions, "T")
	}
	return t, nil
}

func compileFilter(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation, member catalog.PublishedTable) (rowFilter, error) {
	if member.Where == "" {
		return func(types.Row) (bool, error) { return true, nil }, nil
	}
	env := tablecodec.IndexEnv(cat, rel)
	env.Kept = true
	condition, err := binder.BindExpr(member.Filter(), rel, types.T(types.BoolOID), env)
	if err != nil {
		return nil, err
	}
	return exec.CompileFilter(ctx, condition, &exec.Env{Builtin: env.Builtin})
}

// filtered returns the operation that a subscriber gets for a change, or 0 for none. An update
// that moves a row into the filter is an insert, and one that moves it out is a delete.
func (t *publishedTable) filtered(op feed.Op, before, after types.Row) (feed.Op, error) {
	var passes [2]bool
	for i, row := range [2]types.Row{before, after} {
		for _, filter := range t.filters[op] {
			if row == nil || passes[i] {
				break
			}
			var err error
			if passes[i], err = filter(row); err != nil {
				return 0, err
			}
		}
	}
	switch passes {
	case [2]bool{true, true}:
		return feed.Update, nil
	case [2]bool{true, false}:
		return feed.Delete, nil
	case [2]bool{false, true}:
		return feed.Insert, nil
	}
	return 0, nil
}
