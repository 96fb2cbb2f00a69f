package router

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// Many new rows go to a shard by binary COPY, in the same round trip as an INSERT would: the shard then
// neither parses nor evaluates a value. copyHead is the header of that format.

const copyHead = "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00"

var (
	copyMin = threshold.Of("router.copyMin", 32, 2, 8) // rows; fewer go by INSERT
	// loadRowsMin is the number of rows from which a bulk load's commit is acknowledged only once all
	// participants have stored the rows. The next statement that uses the table would otherwise have to wait
	// for them.
	loadRowsMin = threshold.Of("router.loadRowsMin", 4096, 8, 128)
	// These bound one COPY request, so that the shard executes it as one statement.
	copyRows  = threshold.Of("router.copyRows", 1000, 8, 128)
	copyCells = threshold.Of("router.copyCells", 50_000, 64, 1<<10)
	copyBytes = threshold.Of("router.copyBytes", 1<<20, 1<<10, 32<<10)
)

// InsertRows returns how many rows of a bulk insert the executor should pass at a time. It implements
// exec.BulkSource.
func (s *statement) InsertRows() int { return loadRows(s.m) }

// loadRows returns how many rows of a load to send in one round trip: a little less than one full COPY for
// each shard, since their shares vary.
func loadRows(m *cluster.Map) int { return copyRows * 9 / 10 * len(m.Shards) }

// copyStatements returns binary COPY statements that insert rows, or nil if they are too few. moved says that
// the rows are only being relocated. Such rows always use COPY if the table has domains or NOT VALID checks,
// because a COPY can tell the shard to skip those checks.
func (t tableSQL) copyStatements(rows []types.Row, moved bool) (out []rowsRequest) {
	moved = moved && (slices.ContainsFunc(t.rel.Columns, func(c catalog.Column) bool { return c.Domain != 0 && !c.Dropped }) ||
		slices.ContainsFunc(t.rel.Constraints, func(c catalog.Constraint) bool { return c.Kind == 'c' && !c.Valid }))
	if len(rows) < copyMin && !moved {
		return nil
	}
	if len(rows) > copyRows/2 {
		throttle.NoteBulk()
	}
	text := t.copyText(moved)
	most := max(min(copyRows, copyCells/len(t.rel.Columns)), 1)
	for len(rows) > 0 {
		data, n := []byte(copyHead), 0
		for n < len(rows) && n < most && len(data) < copyBytes {
			data = t.appendCopy(data, rows[n])
			if n++; n == 1 { // growing by append would copy the data five times
				row := len(data) - len(copyHead)
				data = slices.Grow(data, min(min(len(rows), most)*row, copyBytes)/8*9)
			}
		}
		out = append(out, rowsRequest{remote.Statement{SQL: text, Copy: binary.BigEndian.AppendUint16(data, 1<<16-1)}, n})
		rows = rows[n:]
	}
	return out
}

func (t tableSQL) copyText(moved bool) string {
	names := make([]string, len(t.cols))
	for i, c := range t.cols {
		names[i] = sql.QuoteIdent(t.rel.Columns[c].Name)
	}
	options := "FORMAT binary"
	if moved {
		options += ", helios_moved"
	}
	return "COPY " + t.name + " (" + strings.Join(names, ", ") + ") FROM STDIN (" + options + ")"
}

// appendCopy appends a row in COPY's binary format.
func (t tableSQL) appendCopy(data []byte, row types.Row) []byte {
	data = binary.BigEndian.AppendUint16(data, uint16(len(t.cols)))
	for _, c := range t.cols {
		at := len(data)
		data = binary.BigEndian.AppendUint32(data, 1<<32-1)
		if v := row[c]; !v.IsNull() {
			data = types.AppendBinary(data, t.rel.Columns[c].Type, types.Relabel(t.rel.Columns[c].Type, v, nil))
			binary.BigEndian.PutUint32(data[at:], uint32(len(data)-at-4))
		}
	}
	return data
}

// withoutLines removes the context of an internal COPY from an error, since its line numbers mean nothing to
// the client.
func withoutLines(err error) error {
	var e *types.Error
	if !errors.As(err, &e) || !strings.HasPrefix(e.Where, "COPY ") {
		return err
	}
	bare := *e
	bare.Where = ""
	return &bare
}
