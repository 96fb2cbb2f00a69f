package shard

import (
	"cmp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// BenchmarkRecording reports how much longer a read by key takes inside the process when statements are recorded,
// for the placement advisor and pg_stat_statements together. The ratio is the median of interleaved pairs.
func BenchmarkRecording(b *testing.B) {
	db := sqlOn(b, openSlots(b, vfs.NewMem(), 1))
	on, off := db.session(), db.session()
	on.run(`CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT g, g FROM generate_series(1, 1000) g;
		CREATE FUNCTION n_of(k int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT n FROM t WHERE id = k); END'`)
	off.run("SET pg_stat_statements.track = none")
	for _, s := range []*sqlSession{on, off} {
		if err := cmp.Or(s.Parse(b.Context(), "prepared", "SELECT n FROM t WHERE id = $1", nil), s.Parse(b.Context(), "function", "SELECT n_of($1)", nil)); err != nil {
			b.Fatal(err)
		}
	}
	for _, name := range []string{"prepared", "function", "text"} {
		b.Run("item="+name, func(b *testing.B) {
			const calls = 20
			ctx, out, n := b.Context(), &rowCounter{}, 0
			timed := func(s *sqlSession) float64 {
				began := time.Now()
				for range calls {
					n++
					if key := strconv.Itoa(n%1000 + 1); name == "text" {
						s.run("SELECT n FROM t WHERE id = " + key + " AND n > -" + strconv.Itoa(n))
					} else if err := cmp.Or(s.Bind(ctx, "", name, nil, [][]byte{[]byte(key)}, nil), s.Execute(ctx, "", 0, true, out), s.Sync(ctx)); err != nil {
						b.Fatal(err)
					}
				}
				return float64(time.Since(began)) / calls
			}
			var ratios, added []float64
			for b.Loop() {
				with, without := timed(on), timed(off)
				ratios, added = append(ratios, with/without), append(added, with-without)
			}
			slices.Sort(ratios)
			slices.Sort(added)
			b.ReportMetric(ratios[len(ratios)/2], "on/off")
			b.ReportMetric(added[len(added)/2], "added-ns/call")
		})
	}
}
