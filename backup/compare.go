package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/tablediff"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A table of at least rangedPieces full pieces is read back in ranges of its key's first column, which the ledger
// records one by one. There are about rangesMin of them, or more so that each has at most rangePiecesMax pieces. An
// interruption thus undoes little, and no read outlasts its snapshot.
const (
	rangedPieces   = 16
	rangesMin      = 32
	rangePiecesMax = 512
)

func (t *tableState) isLarge() bool { return t.base.Bytes+t.changedBytes >= rangedPieces*pieceBytesMax }

// rangeKey is the column by which a table is divided. Any ascending bounds divide it correctly. They are chosen among
// samples, one for each piece, so that the ranges are about equal.
type rangeKey struct {
	*catalog.Column
	collate string // makes text compare as its index does
}

// rangeKeyOf returns nil unless the first column of a table's key has a type whose text every session reads alike.
func rangeKeyOf(rel *catalog.Relation) *rangeKey {
	num := rel.PrimaryKey.Keys[0].Column
	if num == 0 {
		return nil
	}
	switch c := &rel.Columns[num-1]; c.Type.OID {
	case types.TextOID, types.VarcharOID:
		return &rangeKey{c, ` COLLATE "C"`}
	case types.Int2OID, types.Int4OID, types.Int8OID, types.NumericOID, types.UUIDOID, types.DateOID, types.TimestampOID, types.TimestampTZOID:
		return &rangeKey{Column: c}
	}
	return nil
}

// sampleBytesMax leaves out long values, which would make the ledger large.
const sampleBytesMax = 200

// sample returns an SQL expression for the text of the key in a row of a piece. The target draws new row IDs, from
// the source of its transaction IDs. k may be nil.
func (k *rangeKey) sample(row types.Row) string {
	switch {
	case k != nil && k.Hidden:
		return "txid_current()::text"
	case k == nil || row[k.Num-1].IsNull():
		return "NULL"
	}
	if text := types.ToText(k.Type, row[k.Num-1]); len(text) <= sampleBytesMax {
		return sql.QuoteLiteral(text)
	}
	return "NULL"
}

// conditions returns the ranges between some ascending bounds, for the table under the alias t.
func (k *rangeKey) conditions(bounds []string) (all []string) {
	column := "t." + sql.QuoteIdent(k.Name) // only a qualified name finds a row ID
	from := ""
	for _, bound := range bounds {
		all = append(all, from+column+k.collate+" < "+sql.QuoteLiteral(bound))
		from = column + k.collate + " >= " + sql.QuoteLiteral(bound) + " AND "
	}
	all = append(all, from+column+" IS NOT NULL")
	if !k.NotNull { // a shard key in front of a row ID
		all = append(all, column+" IS NULL")
	}
	return all
}

// comparison reads a table back, after all its pieces are loaded.
type comparison struct {
	*tableCopy
	ranges []string             // nil if one read covers the table
	sums   []tablediff.Checksum // of each range
}

// divide chooses the ranges of a large table.
func (c *comparison) divide(ctx context.Context, conn *pgx.Conn) error {
	size := c.rows.base.Bytes + c.rows.changedBytes
	stride := min(max(size/pieceBytesMax, piecesPerTable)/rangesMin, rangePiecesMax)
	bounds, err := c.ledger.samples(ctx, conn, c.oid, stride, "::"+types.T(c.key.Type.OID).String()+c.key.collate)
	c.ranges = c.key.conditions(slices.Compact(bounds))
	c.sums = make([]tablediff.Checksum, len(c.ranges))
	return err
}

func (c *comparison) readRange(ctx context.Context, conn *pgx.Conn, i int) (err error) {
	var known bool
	if c.sums[i], known = c.earlier.ranges[rangePiece(i)]; !known {
		if _, err := conn.Exec(ctx, "SET enable_seqscan = off"); err != nil { // whatever the statistics say
			return err
		}
		if c.sums[i], err = c.format.readBack(ctx, conn, c.ranges[i]); err != nil {
			return err
		}
		if _, err := c.ledger.enter(ctx, conn, c.oid, rangePiece(i), c.sums[i], "NULL"); err != nil {
			return err
		}
	}
	c.advance(c.sums[i].Rows, c.sums[i].Rows)
	return nil
}

// conclude compares the rows of all ranges with the backup's. If they differ, the next run loads the table again.
func (c *comparison) conclude(ctx context.Context, conn *pgx.Conn) (err error) {
	var got tablediff.Checksum
	for _, sum := range c.sums {
		got.Merge(sum)
	}
	if c.ranges == nil {
		if got, err = c.format.readBack(ctx, conn, ""); err != nil {
			return err
		}
		c.advance(got.Rows, got.Rows)
	}
	want := c.mu.want
	switch {
	case c.ledger == nil:
	case got != want:
		err = c.ledger.forget(ctx, conn, c.oid)
	case got.Rows > 0:
		_, err = c.ledger.enter(ctx, conn, c.oid, comparedPiece, got, "NULL")
	}
	if err == nil && got != want {
		return fmt.Errorf("table %s differs from the backup after loading: it has %d rows with digest %016x, but should have %d with %016x",
			c.format.name, got.Rows, got.Sum, want.Rows, want.Sum)
	}
	return err
}

// compareTables reads tables back, with run executing the tasks of each step.
func (r *restorer) compareTables(tables []*tableCopy, run func(producer) error) error {
	var all []*comparison
	var divisions, reads, conclusions []task
	var rows int64
	for _, t := range tables {
		c := &comparison{tableCopy: t}
		all, conclusions, rows = append(all, c), append(conclusions, c.conclude), rows+t.mu.want.Rows
		if t.rows.isLarge() && t.key != nil && t.ledger != nil {
			divisions = append(divisions, c.divide)
		}
	}
	r.begin("comparing", rows)
	if err := run(taskList(divisions)); err != nil {
		return err
	}
	for _, c := range all {
		for i := range c.ranges {
			reads = append(reads, func(ctx context.Context, conn *pgx.Conn) error { return c.readRange(ctx, conn, i) })
		}
	}
	if err := run(taskList(reads)); err != nil {
		return err
	}
	return run(taskList(conclusions))
}
