package rowsync

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Convert returns a row of a table as conversions leave it; nil stays nil. ok is false if the row's
// values do not convert, or if a conversion uses a type or function that has since been dropped.
func (db *DB) Convert(ctx context.Context, t *Table, conversions []catalog.Conversion, row conflict.Row) (_ conflict.Row, ok bool, err error) {
	for _, c := range conversions {
		next := slices.Clone(row)
		for _, column := range c.Columns {
			if int(column.Num) > len(row) {
				continue
			}
			if slices.ContainsFunc(column.Reads, func(num int16) bool { return int(num) > len(row) }) {
				return nil, false, nil
			}
			err := db.Attempt(ctx, func() error {
				result, err := db.queryAsOwner(ctx, t, column.Query, pick(row, column.Reads)...)
				if err == nil {
					next[column.Num-1] = result[0][0]
				}
				return err
			})
			if IsViolation(err) || IsMisfit(err) {
				return nil, false, nil
			} else if err != nil {
				return nil, false, err
			}
		}
		row = next
	}
	return row, true, nil
}

// IsMisfit reports whether an error says that a statement does not fit the database's schema.
func IsMisfit(err error) bool {
	return err != nil && slices.Contains([]string{"0A", "2B", "3F", "42"}, types.AsError(err).Code[:2])
}
