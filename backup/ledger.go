package backup

import (
	"context"
	"fmt"
	"math/big"

	"github.com/cespare/xxhash/v2"
	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/tablediff"
	"github.com/heliosdb/helios/types"
)

// ledger is the table in which the restore of a database or a large table records its progress. It is in the target
// database, so a piece and its entry commit together, and no piece is loaded twice. The last transaction drops it.
type ledger struct {
	schema string // named after the import
	table  string // qualified; named after the plan, because the pieces of another plan mean other rows
}

// comparedPiece is the number of the entry that says that a table was read back, and matched the backup.
const comparedPiece = -1

// rangePiece returns the number of the entry that has the digest of a range of the table in the target.
func rangePiece(i int) int64 { return comparedPiece - 1 - int64(i) }

func newLedger(importID, plan string) ledger {
	schema := fmt.Sprintf("restore_%016x", xxhash.Sum64String(importID))
	return ledger{schema, fmt.Sprintf("%s.pieces_%016x", schema, xxhash.Sum64String(plan))}
}

func (l ledger) create(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "CREATE SCHEMA IF NOT EXISTS "+l.schema+"; CREATE TABLE IF NOT EXISTS "+l.table+
		" (relation bigint, piece bigint, row_count bigint, digest bigint, sample text, PRIMARY KEY (relation, piece))")
	return err
}

func (l ledger) exists(ctx context.Context, conn *pgx.Conn) (found bool, err error) {
	err = conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_namespace WHERE nspname::text = $1)", l.schema).Scan(&found)
	return found, err
}

// wholeMark is an empty table in the ledger's schema. It says that the restore of all databases has begun this one,
// and so had found the others empty.
const wholeMark = "all_databases"

func (l ledger) markWhole(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "CREATE TABLE IF NOT EXISTS "+l.schema+"."+wholeMark+" (unused bigint PRIMARY KEY)")
	return err
}

func (l ledger) isMarkedWhole(ctx context.Context, conn *pgx.Conn) (found bool, err error) {
	const query = "SELECT EXISTS (SELECT FROM pg_tables WHERE schemaname::text = $1 AND tablename::text = $2)"
	err = conn.QueryRow(ctx, query, l.schema, wholeMark).Scan(&found)
	return found, err
}

func (l ledger) drop(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "DROP SCHEMA "+l.schema+" CASCADE")
	return err
}

// conclude runs the transaction that drops the ledger. It does not repeat one that has committed without an answer.
func (l ledger) conclude(ctx context.Context, c *session, last func(pgx.Tx) error) error {
	committing := false
	return c.do(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		if committing {
			if unfinished, err := l.exists(ctx, conn); err != nil || !unfinished {
				return err
			}
		}
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			err := last(tx)
			committing = committing || err == nil
			return err
		})
	})
}

// enter adds an entry, and reports false if it exists. It waits for a transaction that is adding the same entry,
// such as one whose client has lost its connection during the commit.
// sample is an SQL expression.
func (l ledger) enter(
	ctx context.Context, conn *pgx.Conn, table types.OID, piece int64, sum tablediff.Checksum, sample string,
) (added bool, err error) {
	const insert = "INSERT INTO %s VALUES (%d, %d, %d, '%d', %s) ON CONFLICT DO NOTHING"
	results, err := conn.PgConn().Exec(ctx, fmt.Sprintf(insert, l.table, table, piece, sum.Rows, int64(sum.Sum), sample)).ReadAll()
	return err == nil && results[0].CommandTag.RowsAffected() > 0, err
}

// samples returns every stride-th of a table's samples, in ascending order. It counts them in that order and not by
// piece, because the samples of row IDs ascend in the order in which the workers happened to load the pieces.
func (l ledger) samples(ctx context.Context, conn *pgx.Conn, table types.OID, stride int64, cast string) ([]string, error) {
	ranked := "SELECT sample, row_number() OVER (ORDER BY sample" + cast + ", piece) AS n FROM " + l.table +
		" WHERE relation = $1 AND sample IS NOT NULL"
	rows, _ := conn.Query(ctx, "SELECT sample FROM ("+ranked+") s WHERE n % $2 = 0 ORDER BY n", int64(table), stride) // CollectRows reports the error
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// forget removes the entries of a table.
func (l ledger) forget(ctx context.Context, conn *pgx.Conn, table types.OID) error {
	_, err := conn.Exec(ctx, "DELETE FROM "+l.table+" WHERE relation = $1", int64(table))
	return err
}

// tableProgress is what earlier runs have done for one table.
type tableProgress struct {
	pieces   big.Int                      // a bit for each that is loaded
	sum      tablediff.Checksum           // of their rows; of all rows if compared
	ranges   map[int64]tablediff.Checksum // that are read back, by rangePiece
	compared bool
}

// read returns the progress of the tables that have entries, by their OIDs in the backup.
func (l ledger) read(ctx context.Context, conn *pgx.Conn) (map[types.OID]*tableProgress, error) {
	all := map[types.OID]*tableProgress{}
	var table, piece, count, digest int64
	rows, _ := conn.Query(ctx, "SELECT relation, piece, row_count, digest FROM "+l.table) // ForEachRow reports the error
	_, err := pgx.ForEachRow(rows, []any{&table, &piece, &count, &digest}, func() error {
		p, sum := all[types.OID(table)], tablediff.Checksum{Rows: count, Sum: uint64(digest)}
		if p == nil {
			p = &tableProgress{ranges: map[int64]tablediff.Checksum{}}
			all[types.OID(table)] = p
		}
		switch {
		case piece == comparedPiece:
			p.sum, p.compared = sum, true
		case piece < 0:
			p.ranges[piece] = sum
		case !p.compared:
			p.pieces.SetBit(&p.pieces, int(piece), 1)
			p.sum.Merge(sum)
		}
		return nil
	})
	return all, err
}
