package shard

import (
	"fmt"
	"math"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/session"
)

// TestSampleOfUnequalUnits compares a sample's totals and the share of tenant 0 with the truth, however the
// rows are spread over the slots. A table in a group is like one with a single tenant.
func TestSampleOfUnequalUnits(t *testing.T) {
	const rows = 30_000
	for name, tenant := range map[string]string{
		"one slot":         "0",
		"three slots":      "CASE WHEN i % 10 < 7 THEN 0 ELSE i % 2 + 1 END",
		"one large tenant": "CASE WHEN i % 10 < 7 THEN 0 ELSE i END",
		"a long tail":      "floor(power(500, i * 7919 % 1000 / 1000.0))::int - 1",
		"equal slots":      "i",
	} {
		t.Run(name, func(t *testing.T) {
			s := sqlOn(t, openSlots(t, vfs.NewMem(), 256))
			defer closeShard(t, s.Shard)
			c := s.session()
			c.run("CREATE TABLE t (tenant int, id int, pad text, PRIMARY KEY (tenant, id)) WITH (helios.shard_key = 'tenant')")
			c.run(fmt.Sprintf("INSERT INTO t SELECT %s, i, md5(i::text) || md5((-i)::text) FROM generate_series(1, %d) i", tenant, rows))
			var first float64
			if _, err := fmt.Sscan(c.run("SELECT count(*) FROM t WHERE tenant = 0"), &first); err != nil {
				t.Fatal(err)
			}
			if err := s.store().Flush(); err != nil {
				t.Fatal(err)
			}
			rel, _ := s.Catalog().Relation("public", "t")
			tx, err := NewEngine(s.Shard, EngineOptions{Alone: true}).Begin(t.Context(), session.TxOptions{Info: c.Info()})
			if err != nil {
				t.Fatal(err)
			}
			defer tx.Rollback(t.Context()) //nolint:errcheck // nothing was written
			for range 4 {
				got, err := tx.(*Tx).sample(t.Context(), rel, 1000)
				if err != nil {
					t.Fatal(err)
				}
				share := 0.0
				for _, row := range got.Rows {
					if row[0].AsInt() == 0 {
						share += 1 / float64(len(got.Rows))
					}
				}
				if math.Abs(got.Total/rows-1) > 0.25 || math.Abs(share-first/rows) > 0.1 || len(got.Rows) < 500 {
					t.Fatalf("%d rows of %.0f, %.2f of them tenant 0; the table has %d, and %.2f", len(got.Rows), got.Total, share, rows, first/rows)
				}
			}
		})
	}
}
