package rowsync

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// WriteEvicting writes rows that were checked elsewhere. It deletes any row that holds one of their
// unique values, and does not look at foreign keys.
func (s *Set) WriteEvicting(ctx context.Context) error {
	for _, c := range s.Changes {
		c.Stored = c.New
	}
	if err := s.removeOld(ctx); err != nil {
		return err
	}
	if err := s.insertNew(ctx, false, func(c *Change, err *types.Error) error { return s.evictFor(ctx, c, err) }); err != nil {
		return err
	}
	return s.insertNew(ctx, true, func(c *Change, err *types.Error) error {
		c.Stored, c.Violation = nil, err
		return nil
	})
}

// evictFor deletes the rows that caused a unique violation, and inserts the change's row again.
func (s *Set) evictFor(ctx context.Context, c *Change, violation *types.Error) error {
	t := c.Table
	at := slices.IndexFunc(t.Rel.Indexes, func(x *catalog.Index) bool { return x.Name == violation.Constraint })
	switch {
	case violation.Code != "23505":
		return violation
	case at < 0:
		return errConcurrent()
	case seeded("a row that blocks the trunk's is evicted"):
		return nil
	}
	condition, args := t.collides(t.Rel.Indexes[at], c.Stored)
	holders, err := s.db.queryAsOwner(ctx, t, t.Select()+" WHERE "+condition+" FOR UPDATE", args...)
	if err != nil || len(holders) == 0 {
		return cmp.Or(err, errConcurrent())
	}
	for _, row := range holders {
		evicted := s.addStored(t, row)
		if evicted == c {
			return errConcurrent()
		}
		evicted.Stored, evicted.Violation = nil, violation
		if err := s.db.Delete(ctx, t, []conflict.Row{row}); err != nil {
			return err
		}
	}
	return s.db.InsertValid(ctx, t, []conflict.Row{c.Stored}, func(_ conflict.Row, err *types.Error) error { return s.evictFor(ctx, c, err) })
}

// collides returns the condition that a row has the same entry in an index as the given one.
func (t *Table) collides(x *catalog.Index, row conflict.Row) (condition string, args []*string) {
	terms, equal := []string{"(" + cmp.Or(x.Where, "true") + ")"}, " = "
	if x.NullsNotDistinct {
		equal = " IS NOT DISTINCT FROM "
	}
	for _, k := range x.Keys {
		if k.Column != 0 {
			args = append(args, row[k.Column-1])
			terms = append(terms, fmt.Sprintf("%s%s$%d", t.column(k.Column), equal, len(args)))
			continue
		}
		value := sql.Rewrite(k.ParsedExpr(), func(e sql.Expr) sql.Expr {
			ref, ok := e.(*sql.ColumnRef)
			if !ok {
				return e
			}
			c, _ := t.Rel.Column(ref.Parts[len(ref.Parts)-1])
			args = append(args, row[c.Num-1])
			// The arm that is never taken gives the parameter the column's type.
			typed, _ := sql.ParseExpr(fmt.Sprintf("CASE WHEN false THEN %s ELSE $%d END", t.column(c.Num), len(args)))
			return typed
		})
		terms = append(terms, "("+k.Expr+")"+equal+"("+sql.PrintExpr(value)+")")
	}
	return strings.Join(terms, " AND "), args
}
