package shard

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/cluster/placement"
)

// TestUnitRows holds that units which are new are counted for the first who asks, others
// every half minute.
func TestUnitRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		c := s.session()
		time.Sleep(2 * time.Second) // the first count is over
		c.run("CREATE TABLE t (id int PRIMARY KEY) WITH (helios.strategy = 'range', helios.split_at = '10')")
		c.run("INSERT INTO t SELECT generate_series(1, 30)")
		counts := func() (rows []int64) {
			rel, _ := s.Catalog().Relation("public", "t")
			text := s.UnitRows(t.Context())
			for n := range uint32(2) {
				if x := s.counted.Load().units[placement.Unit{Space: rel.Space(), N: n}]; x != nil {
					rows = append(rows, x.rows)
				}
			}
			if strings.Count(text, "\n") != len(rows) {
				t.Errorf("%d units, but %q", len(rows), text)
			}
			return rows
		}
		if got := counts(); len(got) != 2 || got[0] != 9 || got[1] != 21 {
			t.Errorf("%v rows in two ranges, want 9 and 21", got)
		}
		c.run("DELETE FROM t WHERE id < 4")
		if got := counts(); got[0] != 9 {
			t.Errorf("%v rows, want those of the last count", got)
		}
		time.Sleep(collectEvery + time.Second)
		if got := counts(); got[0] != 6 {
			t.Errorf("%v rows after half a minute, want 6 in the first range", got)
		}
	})
}

// TestIdleShardReadsNothing: once its rows are counted and their garbage is gone, a shard reads no
// more of its store than the applied position and the pins.
func TestIdleShardReadsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run("CREATE TABLE t (id int PRIMARY KEY, pad text) WITH (helios.strategy = 'range', helios.split_at = '10')")
		c.run("INSERT INTO t SELECT generate_series(1, 3000), repeat('x', 1000)")
		if err := s.store().Flush(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4*collectEvery + collectEvery/2) // between two rounds
		blocks := func() int64 { return s.Stats().Store.CacheHits + s.Stats().Store.CacheMisses }
		before := blocks()
		if _, err := s.store().DurableApplied(); err != nil {
			t.Fatal(err)
		}
		s.garbageHorizon()
		seeks, before := blocks()-before, blocks() // their cost depends on how the files are laid out
		time.Sleep(2 * collectEvery)
		if got := blocks() - before; got > 2*seeks {
			t.Errorf("two idle rounds read %d blocks; the applied position and the pins take %d, and the table about 100", got, seeks)
		}
	})
}
