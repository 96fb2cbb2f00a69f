package backup

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/tablediff"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// tableCopy loads one table piece by piece, and compares it with the backup.
type tableCopy struct {
	*restorer
	format  *tableFormat
	oid     types.OID // in the backup
	rows    *tableState
	key     *rangeKey // nil if the table cannot be compared in ranges
	ledger  *ledger   // nil if one transaction loads the whole table
	earlier *tableProgress

	mu struct {
		sync.Mutex
		want tablediff.Checksum // of the pieces that the target has
	}
}

func newTableCopy(ctx context.Context, conn *pgx.Conn, r *restorer, rel *catalog.Relation) (*tableCopy, error) {
	format, err := newTableFormat(ctx, conn, r.state.cat, rel)
	return &tableCopy{
		restorer: r, format: format, oid: rel.OID, rows: r.state.table(rel.OID), key: rangeKeyOf(rel), earlier: &tableProgress{},
	}, err
}

// resume continues after the entries that a ledger has for the table; earlier is nil if there are none. Rows
// without entries are those of an older release or another plan, or have failed a comparison. resume keeps them if
// they are the whole table, and otherwise removes them.
func (t *tableCopy) resume(ctx context.Context, conn *pgx.Conn, l *ledger, earlier *tableProgress) error {
	if t.ledger = l; earlier != nil {
		t.earlier, t.mu.want = earlier, earlier.sum
		return nil
	}
	got, err := t.format.readBack(ctx, conn, "")
	if err != nil || got.Rows == 0 {
		return err
	}
	var whole tablediff.Checksum
	err = t.state.eachPiece(ctx, t.rows, func(p piece) error {
		in, err := t.encode(ctx, p)
		whole.Merge(in.sum)
		return err
	})
	if err != nil {
		return err
	}
	if got == whole {
		t.earlier, t.mu.want = &tableProgress{sum: whole, compared: true}, whole
		return nil
	}
	return pgx.BeginFunc(ctx, conn, func(pgx.Tx) error {
		if _, err := conn.Exec(ctx, "TRUNCATE "+t.format.name); err != nil {
			return err
		}
		return l.forget(ctx, conn, t.oid) // a killed run may have committed a piece since the ledger was read
	})
}

// copyInput is a piece in the format of a binary COPY.
type copyInput struct {
	data   []byte
	sum    tablediff.Checksum
	sample string // of its first row; see rangeKey.sample
}

func (t *tableCopy) encode(ctx context.Context, p piece) (in copyInput, err error) {
	in.data = append(make([]byte, 0, pieceBytesMax/2), copyHeader...)
	row := make(types.Row, len(t.format.types))
	err = t.state.eachRow(ctx, t.rows, p, func(stored []byte) (err error) {
		start := len(in.data)
		if in.data, err = t.format.appendTuple(in.data, stored, row); err != nil {
			return err
		}
		if in.sum.Add(xxhash.Sum64(in.data[start:])); in.sum.Rows == 1 {
			in.sample = t.key.sample(row)
		}
		return nil
	})
	in.data = append(in.data, 0xff, 0xff)
	return in, err
}

// loadPiece copies a piece to the target, unless the ledger has it.
func (t *tableCopy) loadPiece(ctx context.Context, conn *pgx.Conn, p piece) error {
	in, err := t.encode(ctx, p)
	if err != nil || in.sum.Rows == 0 {
		return err
	}
	send := func() error {
		_, err := conn.PgConn().CopyFrom(ctx, bytes.NewReader(in.data), "COPY "+t.format.name+" FROM STDIN (FORMAT binary)")
		return err
	}
	if t.ledger == nil {
		err = send()
	} else {
		err = pgx.BeginFunc(ctx, conn, func(pgx.Tx) error {
			if added, err := t.ledger.enter(ctx, conn, t.oid, p.number, in.sum, in.sample); !added || err != nil {
				return err
			}
			return send()
		})
	}
	if err != nil {
		return fmt.Errorf("load table %s: %w", t.format.name, err)
	}
	t.advance(in.sum.Rows, in.sum.Rows)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.want.Merge(in.sum)
	return nil
}

// copyTables loads tables and compares them, with run executing the tasks of each phase.
func (r *restorer) copyTables(tables []*tableCopy, run func(producer) error) error {
	var estimate, loaded int64
	for _, t := range tables {
		estimate, loaded = estimate+max(t.rows.base.Rows, t.rows.changes), loaded+t.earlier.sum.Rows
	}
	if loaded > 0 {
		r.notice("continuing after the %d rows that an earlier run has loaded", loaded)
	}
	r.begin("loading", estimate)
	r.advance(loaded, loaded)
	err := run(func(ctx context.Context, run func(task) error) (err error) {
		for _, t := range tables {
			if err != nil || t.earlier.compared {
				continue
			}
			err = r.state.eachPiece(ctx, t.rows, func(p piece) error {
				if t.earlier.pieces.Bit(int(p.number)) == 1 {
					return nil
				}
				return run(func(ctx context.Context, conn *pgx.Conn) error { return t.loadPiece(ctx, conn, p) })
			})
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, t := range tables {
		if t.mu.want == t.earlier.sum && t.mu.want.Rows > 0 {
			r.notice("table %s is already loaded", t.format.name)
		}
		r.result.Tables, r.result.Rows = r.result.Tables+1, r.result.Rows+t.mu.want.Rows
	}
	return r.compareTables(slices.DeleteFunc(tables, func(t *tableCopy) bool { return t.earlier.compared }), run)
}
