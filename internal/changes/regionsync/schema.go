package regionsync

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// schema caches what the applier derives from one catalog.
type schema struct {
	cat       *catalog.Catalog
	oids      map[uint64]types.OID // by catalog.RegionTable.ID
	sequences []*catalog.Relation
	engines   map[types.OID]*conflict.MergeEngine
}

func (t *txn) currentSchema() *schema {
	if cat := t.db.Catalog(); cat != t.schema.cat {
		t.schema = schema{cat: cat, oids: map[uint64]types.OID{}, engines: map[types.OID]*conflict.MergeEngine{}}
		for rel := range cat.Relations() {
			if rel.Region.ID != 0 && !rel.Hidden {
				t.schema.oids[rel.Region.ID] = rel.OID
			} else if rel.Sequence != nil {
				t.schema.sequences = append(t.schema.sequences, rel)
			}
		}
	}
	return &t.schema
}

// table returns the table with an identity, or nil.
func (t *txn) table(ctx context.Context, id uint64) (*rowsync.Table, error) {
	oid, ok := t.currentSchema().oids[id]
	if !ok {
		return nil, nil
	}
	return t.db.Table(ctx, oid)
}

// tableFor returns the table to which a batch's rows apply by column number, or nil if it has been
// dropped or rewritten. Column numbers mean nothing if they come from a deposed trunk's definitions.
func (t *txn) tableFor(ctx context.Context, b *batch, id uint64) (*rowsync.Table, error) {
	table, err := t.table(ctx, id)
	was := b.Tables[id]
	if table == nil || was.Generation != table.Rel.Region.Generation || len(was.Columns) > len(table.Rel.Columns) ||
		!t.Group.contains(b.Schema) && !slices.Equal(was.Columns, shapeOf(table).Columns[:len(was.Columns)]) {
		return nil, err
	}
	return table, err
}

// converted returns a batch's change under the present types of its table. The table is nil if the
// change no longer applies.
func (t *txn) converted(ctx context.Context, b *batch, c change) (*rowsync.Table, change, error) {
	table, err := t.tableFor(ctx, b, c.Table)
	if table != nil || err != nil {
		return table, c, err
	}
	was := b.Tables[c.Table]
	if table, err = t.table(ctx, c.Table); table == nil || !t.Group.contains(b.Schema) || len(was.Columns) > len(table.Rel.Columns) {
		return nil, c, err
	}
	since := slices.DeleteFunc(slices.Clone(table.Rel.Conversions), func(x catalog.Conversion) bool { return x.Generation < was.Generation })
	if len(since) == 0 || len(since) != table.Rel.Region.Generation-was.Generation || c.Ask { // the primary key has changed, too
		return nil, c, nil
	}
	if seeded("a merge converts a region's rows") {
		return nil, c, nil
	}
	next := c
	for _, row := range []*conflict.Row{&next.Old, &next.New} {
		var ok bool
		if *row, ok, err = t.db.Convert(ctx, table, since, *row); !ok {
			return nil, c, err
		}
	}
	return table, next, nil
}

// mergeChange merges a region's change into a version of its row.
func (t *txn) mergeChange(ctx context.Context, table *rowsync.Table, ours conflict.Version, c change, region int) (out conflict.Outcome, err error) {
	s := t.currentSchema()
	if s.engines[table.Rel.OID] == nil {
		if s.engines[table.Rel.OID], err = table.Engine(ctx, s.cat, t.o.Functions); err != nil {
			return out, err
		}
	}
	engine := *s.engines[table.Rel.OID]
	if engine.Strategy = cmp.Or(engine.Strategy, t.Group.Strategy); engine.Strategy == conflict.BranchWins {
		engine.Regions = t.Group.names()
	}
	theirs, err := t.db.Complete(ctx, table, c.New, ours.Row)
	if err != nil {
		return out, err
	}
	return engine.Merge(table.Base(c.Old, c.New, ours.Row), ours, conflict.Version{Row: theirs, Stamp: conflict.Stamp{Time: c.Time, Region: region}}), nil
}

// raiseSequences moves sequences past the values of this region's stripe that other regions have
// inserted explicitly, as the restore of a dump does.
func (t *txn) raiseSequences(ctx context.Context, set *rowsync.Set) error {
	inserted := map[*rowsync.Table][]conflict.Row{}
	for _, c := range set.Changes {
		if c.Old == nil && c.Stored != nil {
			inserted[c.Table] = append(inserted[c.Table], c.Stored)
		}
	}
	s := t.currentSchema()
	for table, rows := range inserted {
		for _, sequence := range s.sequences {
			value, found := farthest(s.cat.RegionOf(sequence), sequence, table.Rel, rows)
			if !found {
				continue
			}
			if err := t.db.RaiseSequence(ctx, sequence, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// farthest returns the region's last value among the columns that draw from a sequence.
func farthest(region *catalog.Region, sequence, table *catalog.Relation, rows []conflict.Row) (value int64, found bool) {
	q := sequence.Sequence
	for i := range table.Columns {
		c := &table.Columns[i]
		owner := q.OwnerTable == table.OID && q.OwnerColumn == c.Num
		if !owner && !(strings.Contains(c.Default, "nextval(") && mentions(c.Default, sequence)) {
			continue
		}
		for _, row := range rows {
			v, err := strconv.ParseInt(*cmp.Or(row[i], new("")), 10, 64)
			if err == nil && region.Owns(q, v) && (!found || v > value == (q.Increment > 0)) {
				value, found = v, true
			}
		}
	}
	return value, found
}

func mentions(expression string, sequence *catalog.Relation) bool {
	return strings.Contains(expression, sql.QuoteLiteral(rowsync.Name(sequence))) || strings.Contains(expression, sql.QuoteLiteral(sql.QuoteIdent(sequence.Name)))
}
