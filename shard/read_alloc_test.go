package shard

import (
	"context"
	"encoding/binary"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// rowCounter counts rows and keeps nothing.
type rowCounter struct {
	resultText
	n int
}

func (r *rowCounter) RowDescription([]pgwire.Column) error { return nil }
func (r *rowCounter) DataRow(types.Row) error              { r.n++; return nil }
func (r *rowCounter) CommandComplete(string) error         { return nil }

// costOf runs a prepared select again and again, from Bind to Sync, with the parameter that next
// writes. It returns the allocations of one run, and the rows of all.
func (s *sqlSession) costOf(runs int, text string, param types.OID, width int, next func(b []byte)) (allocations float64, rows int) {
	s.t.Helper()
	ctx := context.Background()
	if err := s.Parse(ctx, "q", text, []types.OID{param}); err != nil {
		s.t.Fatal(err)
	}
	params, formats, out := [][]byte{make([]byte, width)}, []int16{1}, &rowCounter{}
	allocations = testing.AllocsPerRun(runs, func() {
		next(params[0])
		if err := s.Bind(ctx, "", "q", formats, params, formats); err != nil {
			s.t.Fatal(err)
		}
		if err := s.Execute(ctx, "", 0, true, out); err != nil {
			s.t.Fatal(err)
		}
		if err := s.Sync(ctx); err != nil {
			s.t.Fatal(err)
		}
	})
	return allocations, out.n
}

// TestPointCost holds a prepared select by primary key at ten allocations.
func TestPointCost(t *testing.T) {
	if raced {
		t.Skip("the race detector allocates")
	}
	s := openSQL(t, vfs.NewMem()).session()
	s.run("CREATE TABLE t (id bigint PRIMARY KEY, v bigint, note text)")
	s.run("INSERT INTO t SELECT i, i * 10, 'note ' || i FROM generate_series(1, 100) i")
	id := uint64(0)
	got, rows := s.costOf(1000, "SELECT v, note FROM t WHERE id = $1", types.Int8OID, 8, func(b []byte) {
		id = id%100 + 1
		binary.BigEndian.PutUint64(b, id)
	})
	if got > 10 || rows != 1001 {
		t.Errorf("a select of one row takes %v allocations; %d rows in all", got, rows)
	}
}

// TestRangeCost holds a prepared select of 100 rows by a secondary index at no more than one
// allocation a row.
func TestRangeCost(t *testing.T) {
	if raced {
		t.Skip("the race detector allocates")
	}
	s := sqlOn(t, openSlots(t, vfs.NewMem(), 1)).session()
	s.run("CREATE TABLE t (id bigint PRIMARY KEY, k integer NOT NULL, v bigint)")
	s.run("INSERT INTO t SELECT i, i, i * 10 FROM generate_series(1, 2000) i")
	s.run("CREATE INDEX t_k ON t (k)")
	s.run("VACUUM ANALYZE t")
	low := uint32(0)
	got, rows := s.costOf(500, "SELECT id, v FROM t WHERE k BETWEEN $1 AND $1 + 99 ORDER BY k", types.Int4OID, 4, func(b []byte) {
		low = low%1900 + 1
		binary.BigEndian.PutUint32(b, low)
	})
	if got > 100 || rows != 501*100 {
		t.Errorf("a select of 100 rows takes %v allocations; %d rows in all", got, rows)
	}
}
