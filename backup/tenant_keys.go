package backup

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/files/tenancy"
	"github.com/heliosdb/helios/internal/sql"
)

// keyCheck checks the foreign keys from and to a tenant's rows, in the transaction that replaces them. It reads no other
// rows than those which reference the tenant's, or are referenced by them.
type keyCheck struct {
	conn *pgclient.Conn
	set  *tenancy.Set
	// deleted has the referenced values of the deleted rows, under the number of each key that needs them. The value of a
	// pair is empty unless the row is back. It is nil until the first.
	deleted *scratch
}

const (
	keyCheckBufferBytes = 4 << 20
	// valuesPerCheck is the number of vanished values for which one query looks.
	valuesPerCheck = 500
)

func (c *keyCheck) close() { c.deleted.close() }

// tenantColumn returns the column by which the rows that reference the tenant's can be found. It is "" if they must be
// found by the referenced values instead, which also passes over the orphans of a key that is not valid.
func (c *keyCheck) tenantColumn(k tenancy.ForeignKey, to tenancy.Table) string {
	if !k.Valid {
		return ""
	}
	return k.Referencing(to.Column)
}

// valuesOf returns the expression for some columns of an alias as a list of SQL literals.
func valuesOf(alias string, columns []string) string {
	literals := make([]string, len(columns))
	for i, name := range columns {
		literals[i] = "quote_nullable(" + alias + "." + sql.QuoteIdent(name) + ")"
	}
	return strings.Join(literals, " || ', ' || ")
}

func columnsOf(alias string, columns []string) string {
	qualified := make([]string, len(columns))
	for i, name := range columns {
		qualified[i] = alias + "." + sql.QuoteIdent(name)
	}
	return strings.Join(qualified, ", ")
}

func keyPrefix(number int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(number)) }

// deleteRows deletes and counts the tenant's rows of a table, and notes their referenced values.
func (c *keyCheck) deleteRows(ctx context.Context, table tenancy.Table) (int64, error) {
	var numbers []int
	var returned []string
	for i, k := range c.set.Keys {
		if k.To.Root == table.Name && c.tenantColumn(k, table) == "" {
			numbers, returned = append(numbers, i), append(returned, valuesOf("t", k.To.Columns))
		}
	}
	statement := "DELETE FROM " + c.set.Rows(table)
	if numbers != nil {
		statement += " RETURNING " + strings.Join(returned, ", ")
	}
	return c.note(ctx, statement, numbers, nil)
}

// note stores the values that a statement returns for some keys, and counts its rows.
func (c *keyCheck) note(ctx context.Context, statement string, numbers []int, mark []byte) (_ int64, err error) {
	if c.deleted == nil && numbers != nil {
		if c.deleted, err = openScratch(keyCheckBufferBytes); err != nil {
			return 0, err
		}
	}
	rows := c.conn.PgConn().ExecParams(ctx, statement, nil, nil, nil, nil)
	for err == nil && rows.NextRow() {
		for i := 0; i < len(numbers) && err == nil; i++ {
			err = c.deleted.set(append(keyPrefix(numbers[i]), rows.Values()[i]...), mark)
		}
	}
	tag, failed := rows.Close()
	if err == nil {
		err = failed
	}
	return tag.RowsAffected(), err
}

// run checks all keys, once the rows are loaded.
func (c *keyCheck) run(ctx context.Context) error {
	for i, k := range c.set.Keys {
		from, references := c.set.Table(k.From.Root)
		to, referenced := c.set.Table(k.To.Root)
		var err error
		if references && k.Valid {
			err = c.checkReferences(ctx, k, from, referenced && k.Referencing(to.Column) == from.Column)
		}
		switch column := c.tenantColumn(k, to); {
		case err != nil || !referenced || references && column == from.Column:
		case column != "":
			err = c.refuseOrphans(ctx, k, c.set.Is("c", column))
		default:
			err = c.checkVanished(ctx, i, to)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkReferences checks the key for the restored rows. Unless they reference only each other, it first locks the rows
// that they do, so that nobody deletes those before the commit.
func (c *keyCheck) checkReferences(ctx context.Context, k tenancy.ForeignKey, from tenancy.Table, within bool) error {
	own := c.set.Is("c", from.Column)
	if !within {
		lock := fmt.Sprintf("SELECT count(*) FROM (SELECT FROM %s p WHERE (%s) IN (SELECT %s FROM %s c WHERE %s) FOR KEY SHARE OF p) locked",
			k.To.Table, columnsOf("p", k.To.Columns), columnsOf("c", k.From.Columns), k.From.Table, own)
		if err := c.conn.Run(ctx, lock); err != nil {
			return fmt.Errorf("check foreign key %q: %w", k.Name, err)
		}
	}
	return c.refuseOrphans(ctx, k, own)
}

// checkVanished checks a key for the referenced values that were deleted, and have not been restored.
func (c *keyCheck) checkVanished(ctx context.Context, number int, to tenancy.Table) error {
	k, prefix := c.set.Keys[number], keyPrefix(number)
	restored := fmt.Sprintf("SELECT %s FROM %s p WHERE %s", valuesOf("p", k.To.Columns), k.To.Table, c.set.Is("p", to.Column))
	if _, err := c.note(ctx, restored, []int{number}, []byte{1}); err != nil {
		return err
	}
	var values []string
	check := func() error {
		list := strings.Join(values, ", ")
		values = values[:0]
		return c.refuseOrphans(ctx, k, fmt.Sprintf("(%s) IN (%s)", columnsOf("c", k.From.Columns), list))
	}
	err := c.deleted.each(prefix, prefixEnd(prefix), func(key, mark []byte) error {
		if len(mark) == 0 {
			values = append(values, "("+string(key[len(prefix):])+")")
		}
		if len(values) < valuesPerCheck {
			return nil
		}
		return check()
	})
	if err != nil || len(values) == 0 {
		return err
	}
	return check()
}

// refuseOrphans fails if a row that meets a condition on the alias c violates a key.
func (c *keyCheck) refuseOrphans(ctx context.Context, k tenancy.ForeignKey, condition string) error {
	equal := make([]string, len(k.From.Columns))
	for i, name := range k.From.Columns {
		condition += " AND c." + sql.QuoteIdent(name) + " IS NOT NULL"
		equal[i] = "p." + sql.QuoteIdent(k.To.Columns[i]) + " = c." + sql.QuoteIdent(name)
	}
	query := fmt.Sprintf("SELECT %s FROM %s c WHERE %s AND NOT EXISTS (SELECT FROM %s p WHERE %s) LIMIT 1",
		valuesOf("c", k.From.Columns), k.From.Table, condition, k.To.Table, strings.Join(equal, " AND "))
	orphans, err := pgclient.Values[string](ctx, c.conn, query, pgx.QueryExecModeExec)
	if err != nil {
		return fmt.Errorf("check foreign key %q: %w", k.Name, err)
	}
	if len(orphans) > 0 {
		return fmt.Errorf("nothing is changed, because foreign key %q would be violated: %s would have (%s) = (%s), which %s would lack",
			k.Name, k.From.Table, pgclient.List(k.From.Columns), orphans[0], k.To.Table)
	}
	return nil
}
