package pgclient

import (
	"cmp"
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/sql"
)

// AddColumn returns the SQL that gives another server a column of c's table, under the name as.
// Existing rows get the value that they got on c, if its catalog still has that value.
func (c *Conn) AddColumn(ctx context.Context, table Name, column, as string) (string, error) {
	missing := "(attmissingval::text::text[])[1]"
	if c.Helios {
		missing = "NULL::text"
	}
	var declared, value, identity string
	var notNull, generated bool
	var initial *string
	err := c.QueryRow(ctx, `SELECT format_type(atttypid, atttypmod) || coalesce((SELECT ' COLLATE ' || quote_ident(collname)
			FROM pg_collation o WHERE o.oid = attcollation AND collname <> 'default'), ''),
		coalesce(pg_get_expr(adbin, adrelid), ''), CASE attidentity::text WHEN 'a' THEN 'ALWAYS' WHEN 'd' THEN 'BY DEFAULT' ELSE '' END,
		attnotnull, attgenerated <> '', `+missing+` FROM pg_attribute LEFT JOIN pg_attrdef ON attrelid = adrelid AND attnum = adnum
		WHERE attrelid = to_regclass($1) AND attname = $2`, table.String(), column).Scan(&declared, &value, &identity, &notNull, &generated, &initial)
	if err != nil {
		return "", err
	}
	add := fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s %s", table, sql.QuoteIdent(as), declared)
	alter := fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s", table, sql.QuoteIdent(as))
	var constraint, setDefault string
	if notNull {
		constraint = " NOT NULL"
	}
	if value != "" {
		setDefault = " SET DEFAULT " + value
	}
	switch {
	case generated:
		return add + " GENERATED ALWAYS AS (" + value + ") STORED" + constraint, nil
	case identity != "":
		return add + " GENERATED " + identity + " AS IDENTITY", nil
	case initial != nil && *initial != value:
		return add + " DEFAULT " + sql.QuoteLiteral(*initial) + constraint + "; " + alter + cmp.Or(setDefault, " DROP DEFAULT"), nil
	case value != "":
		return add + " DEFAULT " + value + constraint, nil
	case notNull:
		return add + " /* and once its values have arrived: " + alter + " SET NOT NULL */", nil
	}
	return add, nil
}
