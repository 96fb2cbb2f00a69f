package router_test

import (
	"context"
	"encoding/binary"
	"testing"

	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// rowCounter counts rows and keeps nothing.
type rowCounter struct {
	client
	n int
}

func (r *rowCounter) RowDescription([]pgwire.Column) error { return nil }
func (r *rowCounter) DataRow(types.Row) error              { r.n++; return nil }
func (r *rowCounter) CommandComplete(string) error         { return nil }

// TestPointCost holds a prepared select by primary key, from Bind to Sync, at twenty
// allocations in router and shard together, and writes of one row at what is listed.
func TestPointCost(t *testing.T) {
	if raced {
		t.Skip("the race detector allocates")
	}
	w := newWorld(t, 2)
	w.tcp = true
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id bigint PRIMARY KEY, v bigint, note text)")
	c.must("INSERT INTO t SELECT i, i * 10, 'note ' || i FROM generate_series(1, 100) i")
	c.must("CREATE TABLE log (id bigint, at timestamptz)")
	c.must("CREATE TABLE jobs (id bigserial PRIMARY KEY, n bigint)")
	for _, x := range []struct {
		sql  string
		most float64
	}{
		{"SELECT v, note FROM t WHERE id = $1", 20},
		{"UPDATE t SET v = v + 1 WHERE id = $1", 95},
		{"INSERT INTO log VALUES ($1::bigint, now())", 95},
		{"INSERT INTO jobs (n) VALUES ($1::bigint)", 110},
	} {
		ctx := context.Background()
		if err := c.s.Parse(ctx, "q", x.sql, nil); err != nil {
			t.Fatal(err)
		}
		params, formats := [][]byte{make([]byte, 8)}, []int16{1}
		id, out := uint64(0), &rowCounter{}
		one := func() {
			id = id%100 + 1
			binary.BigEndian.PutUint64(params[0], id)
			if err := c.s.Bind(ctx, "", "q", formats, params, formats); err != nil {
				t.Fatal(err)
			}
			if err := c.s.Execute(ctx, "", 0, true, out); err != nil {
				t.Fatal(err)
			}
			if err := c.s.Sync(ctx); err != nil {
				t.Fatal(err)
			}
		}
		for range 100 { // connections are made, statements prepared
			one()
		}
		// The count includes the process's background work, such as ANALYZE, which only adds to it.
		got := min(testing.AllocsPerRun(1000, one), testing.AllocsPerRun(1000, one), testing.AllocsPerRun(1000, one))
		if got > x.most {
			t.Errorf("%s: %v allocations", x.sql, got)
		} else {
			t.Logf("%s: %v allocations", x.sql, got)
		}
		if err := c.s.CloseStatement(ctx, "q"); err != nil {
			t.Fatal(err)
		}
	}
}
