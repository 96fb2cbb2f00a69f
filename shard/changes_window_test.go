package shard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

func historyFor(s *Shard) history.Source {
	return NewHistory(NewEngine(s, EngineOptions{Alone: true}))
}

// readChanges returns all chunks of the window from after to the present, and the number of items.
func readChanges(ctx context.Context, s *Shard, after hlc.Timestamp) (all []byte, items int, err error) {
	cursors, err := historyFor(s).Open(ctx, history.Request{After: after, Until: s.Visible()})
	if err != nil {
		return nil, 0, err
	}
	defer cursors[0].Close()
	for more := true; more && err == nil; {
		var chunk []byte
		chunk, more, err = cursors[0].Next(ctx)
		for all = append(all, chunk...); len(chunk) > 0 && err == nil; items++ {
			_, chunk, err = history.ReadItem(chunk)
		}
	}
	return all, items, err
}

// TestPinHoldsUntilDiskIsFull checks that a pin keeps a hot row's versions, that the journal and a
// scan agree, and that a nearly full disk turns reading into an error while writes go on.
func TestPinHoldsUntilDiskIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 5 << 30, TotalBytes: 10 << 30})
		s := openSQL(t, disk)
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
		pin := history.Pin{Name: "p", Kind: history.Range, At: s.Visible(), MaxAgeMs: time.Hour.Milliseconds()}
		if err := historyFor(s.Shard).UpdatePin(t.Context(), "p", true, func(*history.Pin, hlc.Timestamp) (*history.Pin, error) { return &pin, nil }); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			c.run("UPDATE t SET n = n + 1")
		}
		time.Sleep(3 * time.Minute)
		s.Collect()
		scanned, n, err := readChanges(t.Context(), s.Shard, pin.At)
		if n != 10 || err != nil {
			t.Fatalf("%d changes, want 10: %v", n, err)
		}
		middle := s.Visible()
		c.run("UPDATE t SET n = n + 1; INSERT INTO t VALUES (2, 0)")
		listed, n, _ := readChanges(t.Context(), s.Shard, middle)
		if whole, _, _ := readChanges(t.Context(), s.Shard, pin.At); n != 2 || !bytes.Equal(whole, append(scanned, listed...)) {
			t.Errorf("the journal's %d changes differ from those of a scan", n)
		}

		disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 700 << 20, TotalBytes: 10 << 30})
		time.Sleep(spaceEvery)
		s.Collect()
		c.run("UPDATE t SET n = n + 1")
		if _, _, err := readChanges(t.Context(), s.Shard, pin.At); types.CodeOf(err) != "55000" {
			t.Errorf("reading a pin that was given up: %v, want 55000", err)
		}
	})
}

// TestEventsAreSmallAndExpire counts what writes store for the change stream, and what remains of it.
func TestEventsAreSmallAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		want := func(events, bytes int) {
			t.Helper()
			prefix, count, size := []byte(tablecodec.EventPrefix), 0, 0
			it := s.ExportUnits(prefix, tablecodec.PrefixEnd(prefix))
			defer it.Close()
			for ; it.Next(); count++ {
				size += len(it.Version().Value)
			}
			if count != events || size != bytes {
				t.Errorf("%d events with %d bytes of values, want %d with %d", count, size, events, bytes)
			}
		}
		c := s.session()
		c.run("CREATE TABLE t (id int PRIMARY KEY, x text); CREATE TABLE private (LIKE t INCLUDING ALL); CREATE PUBLICATION p FOR TABLE t")
		for i, table := range []string{"private", "t"} {
			c.run("INSERT INTO " + table + " SELECT g, repeat('x', 1000) FROM generate_series(1, 100) g")
			c.run("UPDATE " + table + " SET x = x || 'y'")
			want(200*i, 200*i)
		}
		time.Sleep(3 * time.Minute)
		s.Collect()
		want(0, 0)
	})
}

// TestWindowDuringResolve opens a window while the applier is inside a RESOLVE record: the outcome
// is noted, and the store still has intents in place of the versions.
func TestWindowDuringResolve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, vfs.NewMem())
		defer closeShard(t, s.Shard)
		const gid = "hx:1:1:2"
		s.session().run("CREATE TABLE t (id int PRIMARY KEY)")
		after := s.Visible()
		s.sessionOf(RouterRole).run("BEGIN; INSERT INTO t VALUES (1); PREPARE TRANSACTION '" + gid + "'")
		outcome := twophase.Outcome{State: twophase.Committed, Time: s.Visible()}
		s.txns.BeginResolution(gid, outcome.Time)

		var reader sync.WaitGroup
		defer reader.Wait()
		reader.Go(func() {
			if _, n, err := readChanges(t.Context(), s.Shard, after); n != 1 || err != nil {
				t.Errorf("%d changes, want 1: %v", n, err)
			}
		})
		synctest.Wait()
		if err := s.ResolvePrepared(t.Context(), gid, outcome); err != nil {
			t.Error(err)
		}
	})
}

func TestKeySorterSpills(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	sorter := keySorter{spill: s.spill}
	defer sorter.close()
	const distinct = 100
	key := func(i int) []byte { return fmt.Appendf(nil, "%03d%s", i, make([]byte, keySorterBytes/distinct)) }
	for i := range distinct + 20 {
		if err := sorter.add(key(i * 37 % distinct)); err != nil {
			t.Fatal(err)
		}
	}
	err := sorter.finish()
	for i := 0; i < distinct && err == nil; i++ {
		if !bytes.Equal(sorter.current(), key(i)) {
			t.Fatalf("key %d is %.3s", i, sorter.current())
		}
		err = sorter.advance()
	}
	if err != nil || sorter.current() != nil || sorter.files == nil {
		t.Errorf("error %v, key %.3s after the last, spilled %v", err, sorter.current(), sorter.files != nil)
	}
}

// TestKeySortersShareMemory fills the sorters of change streams that together would take twice the transactions' memory.
func TestKeySortersShareMemory(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	memory, sorters := txn.NewBudget(int64(4*keySorterBytes)), make([]keySorter, 8)
	kept := 0
	for i := range sorters {
		sorters[i] = newKeySorter(s.spill, memory)
		for n := range 60 {
			succeed(t, sorters[i].add(fmt.Appendf(nil, "%03d%s", n, make([]byte, keySorterBytes/64))))
		}
		kept += sorters[i].bytes
	}
	if int64(kept) > memory.Limit() || memory.Held() < int64(kept) {
		t.Errorf("the sorters keep %d bytes of keys, and are charged %d of %d", kept, memory.Held(), memory.Limit())
	}
	for i := range sorters {
		sorters[i].close()
	}
	if memory.Held() != 0 {
		t.Errorf("closed sorters are charged %d bytes", memory.Held())
	}
}

// BenchmarkBacklog reads 360,000 flushed versions, an hour at 100 changes a second, of few or many rows.
func BenchmarkBacklog(b *testing.B) {
	const versions = 360_000
	for _, rows := range []int{10, versions} {
		b.Run(fmt.Sprintf("rows=%d", rows), func(b *testing.B) {
			s := openSQL(b, vfs.NewMem())
			defer closeShard(b, s.Shard)
			s.session().run(fmt.Sprintf("CREATE TABLE t (id int PRIMARY KEY, x text); INSERT INTO t SELECT i, repeat('x', 100) FROM generate_series(1, %d) i", rows))
			var stored []storage.Version
			it := s.store().Versions(storage.Export{Lo: []byte("r"), Hi: []byte("s")})
			for it.Next() {
				stored = append(stored, storage.Version{Key: bytes.Clone(it.Version().Key), Value: bytes.Clone(it.Version().Value)})
			}
			after := s.Visible()
			var batch storage.Batch
			for i := range versions {
				v := stored[i*7919%rows]
				v.Time = after + hlc.Timestamp(1+i)
				batch.PutVersion(v)
			}
			s.clock.Observe(after + versions)
			_, err := s.pipeline.Log(b.Context(), wal.TypeIngest, func(hlc.Timestamp) ([]byte, error) { return batch.Encode(), nil })
			if err := errors.Join(err, it.Close(), s.store().Flush()); err != nil {
				b.Fatal(err)
			}
			for b.Loop() {
				if _, n, err := readChanges(b.Context(), s.Shard, after); n != versions || err != nil {
					b.Fatal(n, err)
				}
			}
			b.ReportMetric(float64(b.N)*versions/b.Elapsed().Seconds(), "changes/s")
		})
	}
}
