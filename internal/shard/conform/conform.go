// Package conform converts rows to a later definition of their table, without the statements that led
// there. A shard needs that when it has lost those statements in a failover, or gets rows from a backup
// that is older than the catalog.
//
// Columns are matched by number. A column whose type has changed is converted as ALTER COLUMN TYPE does
// without USING, or else through its text form. The result may differ from what the lost statement
// computed, so a Converter reports every column that it had to compute or leave NULL.
package conform

import (
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/standin"
	"github.com/heliosdb/helios/types"
)

// Converter converts the rows of one table. It is for one goroutine.
type Converter struct {
	to    *tablecodec.Table
	old   int // how many columns the rows have
	casts []cast
	rows  int64 // that were kept

	retypes bool
	drawID  IDSource              // nil unless the rows get a row id
	stale   []*catalog.Column     // that a statement has converted to their own type
	bound   func(types.Row) error // of a partition; nil for another table
}

// IDSource draws hidden row IDs.
type IDSource func(context.Context) (int64, error)

// cast converts one column.
type cast struct {
	column *catalog.Column
	eval   func(types.Row) (types.Value, error)
	failed bool  // in the last row
	lost   int64 // values of kept rows that became NULL
}

// New returns a Converter from rows with columns of the types old to the table to, which cat defines.
// nextID draws the shard's row ids, for a table that has lost its primary key.
func New(ctx context.Context, cat *catalog.Catalog, old []types.Type, to *tablecodec.Table, nextID IDSource) *Converter {
	c := &Converter{to: to, old: min(len(old), len(to.Rel.Columns))}
	if id, ok := to.Rel.RowID(); ok && int(id.Num) > c.old && !placedBy(to.Rel, id) {
		c.drawID = func(ctx context.Context) (int64, error) {
			id, err := nextID(ctx)
			return cat.RegionOf(to.Rel).RowID(id), err
		}
	}
	if to.Rel.Partition != nil {
		var err error
		if c.bound, err = exec.NewRule(ctx, to.Rel, to.Rel, 0, "", tablecodec.IndexEnv(cat, to.Rel)); err != nil {
			c.bound = func(types.Row) error { return err }
		}
	}
	for i := range c.old {
		now := &to.Rel.Columns[i]
		if ddl.SameStored(old[i], now.Type) || old[i] == standin.Type(now.Type, now.Dropped) {
			continue
		}
		if c.retypes = true; !now.Dropped {
			c.casts = append(c.casts, cast{column: now, eval: compile(ctx, tablecodec.IndexEnv(cat, to.Rel), i, old[i], now.Type)})
		}
	}
	return c
}

// placedBy reports whether a table's row id may decide the shard of a row.
func placedBy(rel *catalog.Relation, id *catalog.Column) bool {
	switch p := rel.Placement; p.Strategy {
	case catalog.Single, catalog.Reference:
		return false
	case catalog.Hash, catalog.Range:
		return len(p.KeyColumns) == 0 || slices.Contains(p.KeyColumns, id.Num)
	}
	return true
}

func compile(ctx context.Context, env binder.Env, at int, from, to types.Type) func(types.Row) (types.Value, error) {
	const name = "value"
	one := &catalog.Relation{Kind: catalog.KindTable, Columns: []catalog.Column{{Num: 1, Name: name, Type: from}}}
	if e, err := binder.BindExpr(&sql.ColumnRef{Parts: sql.Name{name}}, one, to, env); err == nil {
		if f, err := exec.CompileExpr(ctx, e, &exec.Env{Builtin: &builtin.Context{Labels: env.Catalog}}); err == nil {
			return func(row types.Row) (types.Value, error) { return f(row[at : at+1]) }
		}
	}
	return func(row types.Row) (types.Value, error) {
		if row[at].IsNull() {
			return types.Null, nil
		}
		return types.ParseText(to, string(types.AppendText(nil, from, row[at], nil)), nil)
	}
}

// NoteConverted tells the Converter that statements have converted columns. It reports those whose type is
// the same again, since it cannot know what their USING has computed.
func (c *Converter) NoteConverted(nums []int16) {
	for _, num := range nums {
		if int(num) > len(c.to.Rel.Columns) { // a branch lacks the columns that its parent has added since
			continue
		}
		column := &c.to.Rel.Columns[num-1]
		isCast := slices.ContainsFunc(c.casts, func(x cast) bool { return x.column == column })
		if !column.Dropped && !isCast && !slices.Contains(c.stale, column) {
			c.stale = append(c.stale, column)
		}
	}
}

// MayDamage reports whether Damage lists columns even if no value is cast.
func (c *Converter) MayDamage() bool { return len(c.stale) > 0 || len(c.Computed()) > 0 }

// Admits reports whether a converted row is within the table's bounds as a partition.
func (c *Converter) Admits(row types.Row) bool { return c.bound == nil || c.bound(row) == nil }

// Retypes reports whether the old rows are unreadable by the new types. That includes those of dropped
// columns, whose values a reader must step over.
func (c *Converter) Retypes() bool { return c.retypes }

// Row returns a row of the new definition. A value that cannot be converted becomes NULL.
func (c *Converter) Row(ctx context.Context, old types.Row) (types.Row, error) {
	row := slices.Concat(old[:c.old], c.to.Missing[c.old:])
	for i := range row {
		if column := &c.to.Rel.Columns[i]; column.Dropped {
			row[i] = types.Null
		} else if column.Hidden && c.drawID != nil {
			id, err := c.drawID(ctx)
			if err != nil {
				return nil, err
			}
			row[i] = types.Int(id)
		}
	}
	for i := range c.casts {
		x := &c.casts[i]
		v, err := x.eval(old)
		if x.failed = err != nil; x.failed {
			v = types.Null
		}
		row[x.column.Num-1] = v
	}
	return row, nil
}

// Failed reports whether a value of the last row could not be converted.
func (c *Converter) Failed() bool {
	return slices.ContainsFunc(c.casts, func(x cast) bool { return x.failed })
}

// HasKey reports whether a converted row has its primary key. It has none if a lost statement computed the
// key, or drew row ids that place the rows, and then nobody can tell on which shard the row belongs.
func (c *Converter) HasKey(row types.Row) bool {
	return !slices.ContainsFunc(c.to.Rel.PrimaryKey.Keys, func(k catalog.IndexKey) bool { return k.Column > 0 && row[k.Column-1].IsNull() })
}

// Kept tells the Converter that the caller has stored the last row, so that it counts for Damage.
func (c *Converter) Kept() {
	c.rows++
	for i := range c.casts {
		if c.casts[i].failed {
			c.casts[i].lost++
		}
	}
}

// Computed lists the new columns whose values a statement computed for each row. Row leaves them NULL.
func (c *Converter) Computed() (columns []*catalog.Column) {
	for i := c.old; i < len(c.to.Rel.Columns); i++ {
		if x := &c.to.Rel.Columns[i]; !x.Dropped && !x.Hidden && x.Missing == "" && (x.Default != "" || x.Identity != 0 || x.NotNull) {
			columns = append(columns, x)
		}
	}
	return columns
}

// Damage lists the columns that a person has to look at in the rows that were kept.
func (c *Converter) Damage() (list []shardproto.Damage) {
	add := func(column *catalog.Column, rows int64, format string, args ...any) {
		if rows > 0 {
			list = append(list, shardproto.Damage{Table: c.to.Rel.OID, Name: column.Name, Rows: rows, Detail: fmt.Sprintf(format, args...)})
		}
	}
	for _, x := range c.casts {
		add(x.column, c.rows-x.lost, "values were cast to %s, without any USING expression", types.FormatType(x.column.Type))
		add(x.column, x.lost, "values could not be cast to %s, and are NULL", types.FormatType(x.column.Type))
	}
	for _, column := range c.stale {
		add(column, c.rows, "values may be from before an ALTER COLUMN TYPE, whose USING expression was not applied")
	}
	for _, column := range c.Computed() {
		add(column, c.rows, "rows are older than the column, and have NULL in it")
	}
	return list
}
