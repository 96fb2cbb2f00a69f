package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// slots are all slots of a test's shard.
func slots() []placement.Unit {
	var all []placement.Unit
	for n := range testSlots {
		all = append(all, placement.Unit{N: uint32(n)})
	}
	return all
}

// TestDrainedOfLocks holds that a prepared transaction which only locked rows keeps its
// units from moving: the new owner would not know of the locks.
func TestDrainedOfLocks(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY)")
	a.run("INSERT INTO t VALUES (1)")
	for i, c := range []struct {
		text string
		want bool
	}{
		{"SELECT FROM t FOR KEY SHARE", false},
		{"SELECT FROM t FOR UPDATE", false},
		{"UPDATE t SET id = 2", false},
		{"SELECT FROM t", true},
	} {
		a.run("BEGIN; " + c.text + "; PREPARE TRANSACTION 'a'")
		if err := s.setState(t.Context(), wal.TypeSeal, slots(), record.UnitOwned, record.UnitSealed); err != nil { // no deadline
			t.Fatal(err)
		}
		got, err := s.Drained(slots())
		for tries := 0; c.want && !got && err == nil && tries < 1000; tries++ { // records of the shard's own may be in flight
			time.Sleep(10 * time.Millisecond)
			got, err = s.Drained(slots())
		}
		if got != c.want || err != nil {
			t.Errorf("%d: with a prepared %s drained is %v, %v", i, c.text, got, err)
		}
		if err := s.setState(t.Context(), wal.TypeSeal, slots(), record.UnitSealed, record.UnitOwned); err != nil {
			t.Fatal(err)
		}
		a.run("ROLLBACK PREPARED 'a'")
	}
}

// TestWaiterForMovedRow moves a row away while a statement waits for its lock. The statement must not take the row
// for deleted, and report that it changed none, nor return it as locked.
func TestWaiterForMovedRow(t *testing.T) {
	for _, text := range []string{
		"UPDATE t SET n = 2 WHERE id = 1", "BEGIN; UPDATE t SET n = 2", "DELETE FROM t", "BEGIN; DELETE FROM t WHERE id = 1",
		"INSERT INTO t VALUES (1, 2) ON CONFLICT (id) DO UPDATE SET n = 2", "SELECT n FROM t LIMIT 1 FOR UPDATE",
		"BEGIN; SELECT n FROM t WHERE id = 1 FOR SHARE", "SELECT n FROM t ORDER BY n FOR UPDATE",
		"BEGIN; SELECT helios.walk_rows('t'::regclass, (SELECT helios_slot FROM t), '', 10, true, false)",
	} {
		t.Run(text, func(t *testing.T) {
			s := openSQL(t, syncedRoot(t))
			defer closeShard(t, s.Shard)
			holder := s.session()
			holder.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
			holder.run("BEGIN; UPDATE t SET n = 1")
			done := s.session().start(s, text)
			s.moveAway()
			holder.run("ROLLBACK")
			if err := <-done; types.CodeOf(err) != shardproto.StaleMap && types.CodeOf(err) != "40001" {
				t.Errorf("got %v, want an error that makes the router or the client retry", err)
			}
		})
	}
}

// TestReturnVoidsTransactions brings a unit back before a transaction that has written or locked a row there commits.
func TestReturnVoidsTransactions(t *testing.T) {
	for _, text := range []string{"UPDATE t SET n = n + 1", "SELECT FROM t FOR UPDATE"} {
		s := openSQL(t, syncedRoot(t))
		a := s.session()
		a.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
		a.run("BEGIN; " + text)
		if err := s.Ingest(t.Context(), s.moveAway()); err != nil {
			t.Fatal(err)
		}
		s.turnUnits(3, record.UnitOwned)
		if _, err := a.try(t.Context(), "COMMIT"); types.CodeOf(err) != "40001" {
			t.Errorf("%s: got %v, want 40001", text, err)
		}
		a.run("BEGIN; " + text + "; COMMIT")
		closeShard(t, s.Shard)
	}
}

// TestMoveVoidsLocks commits a transaction that has only locked a row, which the new owner has let others lock since.
func TestMoveVoidsLocks(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	a.run("BEGIN; SELECT FROM t FOR UPDATE")
	s.turnUnits(1, record.UnitSealed)
	a.run("COMMIT") // a seal gives nobody else the row
	s.turnUnits(1, record.UnitOwned)
	a.run("BEGIN; SELECT FROM t FOR UPDATE")
	s.moveAway()
	if _, err := a.try(t.Context(), "COMMIT"); types.CodeOf(err) != "40001" {
		t.Errorf("got %v, want 40001", err)
	}
}

// TestSealOutlivesProcess holds that what a dead process had sealed comes back under the
// next primary, which has no driver either.
func TestSealOutlivesProcess(t *testing.T) {
	fs := syncedRoot(t)
	s := openShard(t, fs)
	sealed, off := []placement.Unit{{N: 1}, {N: 2}}, []placement.Unit{{N: 3}}
	for _, units := range [][]placement.Unit{sealed, off} {
		if err := s.setState(t.Context(), wal.TypeSeal, units, record.UnitOwned, record.UnitSealed); err != nil { // no deadline
			t.Fatal(err)
		}
	}
	if _, err := s.ReadsOff(t.Context(), off, SealDeadline); err != nil {
		t.Fatal(err)
	}
	after := crashed(fs)
	closeShard(t, s)

	undone := make(chan []placement.Unit, 1)
	s, err := Open(Options{
		ID: 1, Slots: testSlots, FS: after, Dir: "data", Wall: func() int64 { return time.Now().UnixMilli() },
		Undo: func(_ context.Context, units []placement.Unit) error {
			select {
			case undone <- units:
			default:
			}
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer closeShard(t, s)
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := s.pipeline.Wait(ctx, func() (bool, error) {
		return s.mu.units.state[sealed[0]].State == record.UnitOwned && s.mu.units.state[sealed[1]].State == record.UnitOwned, nil
	}); err != nil {
		t.Errorf("the seal stands: %v", err)
	}
	select {
	case got := <-undone:
		if !slices.Equal(got, off) {
			t.Errorf("the control store is asked for %v", got)
		}
	case <-ctx.Done():
		t.Error("nobody asks the control store for the units whose reads are off")
	}
}

// TestUnitsOfLostRecords holds that a node which leads again owns what its log says, not
// what it was about to log when it led last.
func TestUnitsOfLostRecords(t *testing.T) {
	s := openShard(t, syncedRoot(t))
	defer closeShard(t, s)
	u := placement.Unit{N: 1}
	s.mu.Lock()
	s.mu.units.set(record.OwnedUnit{Unit: u, Epoch: 7, State: record.UnitGone})
	version := s.mu.units.version
	s.mu.Unlock()
	s.StepDown()
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := s.mu.units.state[u]; got.State != record.UnitOwned || got.Epoch != 1 || s.mu.units.version != version {
		t.Errorf("the unit is %+v, the version %d; want %d", got, s.mu.units.version, version)
	}
}

// TestRetriedCutoverKeepsDeadline: the timers of an abandoned cutover do not end the next one.
func TestRetriedCutoverKeepsDeadline(t *testing.T) {
	for _, state := range []record.UnitState{record.UnitSealed, record.UnitReadsOff} {
		synctest.Test(t, func(t *testing.T) {
			units := []placement.Unit{{N: 1}}
			var s *Shard
			undo := func(ctx context.Context, units []placement.Unit) error {
				return s.setState(ctx, wal.TypeSeal, units, state, record.UnitOwned)
			}
			s = openSlots(t, syncedRoot(t), testSlots, func(o *Options) { o.Undo = undo })
			defer closeShard(t, s)
			begin := func(deadline time.Duration) error {
				_, err := s.Seal(t.Context(), units, []uint32{1}, deadline)
				if err == nil && state == record.UnitReadsOff {
					_, err = s.ReadsOff(t.Context(), units, deadline)
				}
				return err
			}
			if err := errors.Join(begin(SealDeadline), undo(t.Context(), units), begin(SealDeadlineMax)); err != nil {
				t.Fatal(err)
			}
			if time.Sleep(2 * SealDeadline); s.Owns(units) {
				t.Errorf("state %v ended before its deadline", state)
			}
			if time.Sleep(SealDeadlineMax); !s.Owns(units) {
				t.Errorf("state %v outlasted its deadline", state)
			}
		})
	}
}

// TestSealIsWhole holds that a seal which is refused for one unit leaves the others as they
// are: nobody would ever give them back.
func TestSealIsWhole(t *testing.T) {
	s := openShard(t, syncedRoot(t))
	defer closeShard(t, s)
	if err := s.setState(t.Context(), wal.TypeSeal, []placement.Unit{{N: 2}}, record.UnitOwned, record.UnitSealed); err != nil { // no deadline
		t.Fatal(err)
	}
	if _, err := s.Seal(t.Context(), []placement.Unit{{N: 1}, {N: 2}}, []uint32{1, 1}, SealDeadline); !errors.Is(err, errUnitState) {
		t.Errorf("a second seal: %v", err)
	}
	if !s.Owns([]placement.Unit{{N: 1}}) {
		t.Error("the refused seal took effect")
	}
}

// TestDrainedAmidWrites holds that units are drained though other units of the shard are written to
// without a pause.
func TestDrainedAmidWrites(t *testing.T) {
	s := openShard(t, syncedRoot(t))
	defer closeShard(t, s)
	units := []placement.Unit{{N: 1}}
	seal := func() error { return s.setState(t.Context(), wal.TypeSeal, units, record.UnitOwned, record.UnitSealed) } // no deadline
	if err := seal(); err != nil {
		t.Fatal(err)
	}
	s.pauseApplier() // what is logged from here on stays in flight
	defer s.resumeApplier()
	if _, _, err := s.pipeline.Append(commit.Header{Type: wal.TypeTxn}, nothing, nil); err != nil {
		t.Fatal(err)
	}
	if ok, err := s.Drained(units); !ok || err != nil {
		t.Errorf("with a commit in flight drained is %v, %v", ok, err)
	}
	units = []placement.Unit{{N: 2}}
	answer := make(chan error, 1)
	if _, _, err := s.pipeline.Append(commit.Header{Type: wal.TypeSeal}, func(ts hlc.Timestamp) ([]byte, error) {
		return s.changeUnitState(units, record.UnitOwned, record.UnitSealed, ts)
	}, func(err error) { answer <- err }); err != nil {
		t.Fatal(err)
	}
	if ok, err := s.Drained(units); ok || err != nil {
		t.Errorf("ahead of the seal drained is %v, %v", ok, err)
	}
}

// nothing is the payload of a transaction without rows.
func nothing(hlc.Timestamp) ([]byte, error) { return new(storage.Batch).Encode(), nil }

// TestSealOfLostCaller holds that units come back though whoever sealed them, or turned their
// reads off, went while the record waited for the standby.
func TestSealOfLostCaller(t *testing.T) {
	undone := make(chan struct{}, 1)
	s := openSlots(t, syncedRoot(t), testSlots, func(o *Options) {
		o.Undo = func(context.Context, []placement.Unit) error {
			select {
			case undone <- struct{}{}:
			default:
			}
			return nil
		}
	})
	defer closeShard(t, s)
	sealed, off := []placement.Unit{{N: 1}}, []placement.Unit{{N: 2}}
	if err := s.setState(t.Context(), wal.TypeSeal, off, record.UnitOwned, record.UnitSealed); err != nil { // no deadline
		t.Fatal(err)
	}
	s.pauseApplier()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := s.Seal(ctx, sealed, []uint32{1}, SealDeadline)
	_, offErr := s.ReadsOff(ctx, off, SealDeadline)
	s.resumeApplier()
	if types.CodeOf(err) != "40003" || types.CodeOf(offErr) != "40003" {
		t.Fatalf("the calls ended with %v and %v", err, offErr)
	}
	limit, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := s.pipeline.Wait(limit, func() (bool, error) {
		return s.mu.units.state[sealed[0]].State == record.UnitOwned && s.Applied() == s.log.End(), nil
	}); err != nil {
		t.Errorf("the seal stands: %v", err)
	}
	select {
	case <-undone:
	case <-limit.Done():
		t.Error("nobody asks the control store for the units whose reads are off")
	}
}

// TestUnitsAheadOfTheLog holds that a primary's records do not take back, when they are applied,
// what it has logged after them.
func TestUnitsAheadOfTheLog(t *testing.T) {
	s := openShard(t, syncedRoot(t))
	defer closeShard(t, s)
	units := []placement.Unit{{N: 1}}
	turn := func(from, to record.UnitState) {
		t.Helper()
		if _, _, err := s.pipeline.Append(commit.Header{Type: wal.TypeSeal}, func(ts hlc.Timestamp) ([]byte, error) { return s.changeUnitState(units, from, to, ts) }, nil); err != nil {
			t.Fatal(err)
		}
	}
	s.pauseApplier()
	defer s.resumeApplier()
	begin := s.log.End()
	turn(record.UnitOwned, record.UnitSealed)
	turn(record.UnitSealed, record.UnitOwned) // at its deadline
	turn(record.UnitOwned, record.UnitSealed) // by the next try
	r, err := s.log.ReadFrom(begin)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for range 3 {
		rec, err := r.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		change, err := s.changeOf(rec)
		if err != nil {
			t.Fatal(err)
		}
		s.mu.Lock()
		err = errors.Join(change.after(), s.mu.units.checkAccess(units[0], true))
		s.mu.Unlock()
		if types.CodeOf(err) != "ZH001" {
			t.Errorf("a write after the last seal: %v", err)
		}
	}
}

// TestDropInParts holds that a drop of many index entries is logged in small records, and
// leaves nothing of the units.
func TestDropInParts(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, b text)")
	a.run("CREATE INDEX tb ON t (b)")
	a.run("INSERT INTO t SELECT g, repeat('x', 1000) || g FROM generate_series(1, 3000) g")
	s.turnUnits(2, record.UnitGone)
	before := s.Log().End()
	if err := s.DropUnits(t.Context(), slots()); err != nil {
		t.Fatal(err)
	}
	drops := dropsSince(t, s.Shard, before)
	if drops < 3 {
		t.Errorf("%d records for all", drops)
	}
	sn := s.store().Snapshot(s.Visible(), nil)
	defer sn.Close()
	for _, prefix := range []byte{tablecodec.RowTag, 'i'} {
		it := sn.Scan([]byte{prefix}, []byte{prefix + 1}, false)
		if it.Next() {
			t.Errorf("%q is left", it.Version().Key)
		}
		if err := it.Close(); err != nil {
			t.Error(err)
		}
	}
}

// TestDropVectorEntries holds that a drop of units leaves no entry of a vector index there, not even
// one without a row, and that none of them is written after it because its row was there before.
func TestDropVectorEntries(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	a.run("INSERT INTO v SELECT g, ARRAY[g, g]::vector FROM generate_series(1, 100) g")
	ix := s.ready("near")
	cat := s.Catalog()
	rel, err := cat.Resolve([]string{"public"}, []string{"v"})
	if err != nil {
		t.Fatal(err)
	}
	tb, err := s.table(t.Context(), cat, rel)
	if err != nil {
		t.Fatal(err)
	}
	x := tb.Vectors[0]
	since := s.Visible()
	var ops []vecindex.Op // as upkeep chooses them
	var late storage.Batch
	for _, v := range s.versions() {
		op := vecindex.Op{Key: v.Key[5:], Value: ix.View().Entry([]float32{1, 1}), Time: uint64(v.Time)}
		ops = append(ops, op)
		late.PutVersion(storage.Version{Key: append(tablecodec.IndexPrefix(x.StorageID()), op.Key...), Value: op.Value, Time: v.Time, WriteTime: v.Time})
	}
	empty := func(when string) {
		t.Helper()
		prefix := tablecodec.IndexPrefix(x.StorageID())
		it := s.ExportUnits(prefix, binary.BigEndian.AppendUint32(prefix, vecindex.Meta))
		left := 0
		for it.Next() {
			left++
		}
		if err := it.Close(); err != nil {
			t.Fatal(err)
		}
		if rows := ix.View().Rows(); left+rows > 0 {
			t.Errorf("%s %d entries are left, and %d in memory", when, left, rows)
		}
	}
	s.moveAway()
	empty("after a drop")
	if err := (vectorHost{s.Shard}).LogOps(t.Context(), tb.Table, x, ops, since); err != nil {
		t.Fatal(err)
	}
	empty("after late upkeep")
	if _, err := s.pipeline.Log(t.Context(), wal.TypeIngest, func(hlc.Timestamp) ([]byte, error) { return late.Encode(), nil }); err != nil {
		t.Fatal(err)
	}
	if err := s.DropUnits(t.Context(), slots()); err != nil {
		t.Fatal(err)
	}
	empty("after a drop where there are no rows")
}

// dropsSince counts the drops that were logged, each a small record.
func dropsSince(t *testing.T, s *Shard, before wal.LSN) (drops int) {
	t.Helper()
	r, err := s.Log().ReadFrom(before)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for end := s.Log().End(); r.Pos() < end; {
		rec, err := r.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if rec.Type == wal.TypeDrop {
			drops++
		}
		if len(rec.Payload) > 2*dropBytes {
			t.Errorf("a record of %d bytes", len(rec.Payload))
		}
	}
	return drops
}

// TestDropReadsItsUnits holds that a drop does not read the index entries of all other units, of
// which there may be any number.
func TestDropReadsItsUnits(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, b text)")
	a.run("CREATE INDEX tb ON t (b)")
	a.run("INSERT INTO t SELECT g, g || repeat('x', 1000) FROM generate_series(1, 10000) g")
	if err := s.store().Flush(); err != nil {
		t.Fatal(err)
	}
	const one = 12 // units that are dropped one by one: the store reads, too, as it tidies up
	least := int64(1 << 60)
	for n := range uint32(one) {
		units := []placement.Unit{{N: n}}
		s.turnUnits(2, record.UnitGone, units...)
		before := s.Stats().Store
		if err := s.DropUnits(t.Context(), units); err != nil {
			t.Fatal(err)
		}
		after := s.Stats().Store
		least = min(least, after.CacheHits+after.CacheMisses-before.CacheHits-before.CacheMisses)
	}
	if least > 100 {
		t.Errorf("%d blocks were read for one of %d slots", least, testSlots)
	}
	var rest []placement.Unit
	for n := uint32(one); n < testSlots; n++ {
		rest = append(rest, placement.Unit{N: n})
	}
	s.turnUnits(2, record.UnitGone, rest...)
	if err := s.DropUnits(t.Context(), rest); err != nil {
		t.Fatal(err)
	}
	before := s.Log().End()
	if err := s.DropUnits(t.Context(), slots()); err != nil {
		t.Fatal(err)
	}
	if n := dropsSince(t, s.Shard, before); n != 0 {
		t.Errorf("where nothing is left %d records are logged", n)
	}
}

// TestSealAtTheEpochsOfTheFlip holds that a source which has not heard of its newest epoch
// does not seal: it would hear of it later, and take the units for given back.
func TestSealAtTheEpochsOfTheFlip(t *testing.T) {
	s := openShard(t, syncedRoot(t))
	defer closeShard(t, s)
	units := []placement.Unit{{Space: 9, N: 1}, {N: 2}, {N: 1}}
	own := func(o record.Ownership) {
		t.Helper()
		if _, err := s.pipeline.Log(t.Context(), wal.TypeOwn, func(hlc.Timestamp) ([]byte, error) { return o.Encode(), nil }); err != nil {
			t.Fatal(err)
		}
	}
	own(record.Ownership{Version: 2, Units: []record.OwnedUnit{{Unit: units[0], Epoch: 5, State: record.UnitOwned}}})
	text := FormatEpochs(units, []uint32{5, 1, 3})
	if text != "3,1,5" {
		t.Errorf("the epochs of %s are %q", FormatUnits(units), text)
	}
	epochs, err := parseEpochs(text)
	if err != nil {
		t.Fatal(err)
	}
	sorted, err := ParseUnits(FormatUnits(units))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Seal(t.Context(), sorted, epochs, SealDeadline); !errors.Is(err, errUnitState) {
		t.Errorf("sealed ahead of the map: %v", err)
	}
	own(record.Ownership{Version: 3, Units: []record.OwnedUnit{{Unit: units[2], Epoch: 4, State: record.UnitOwned}}})
	if _, err := s.Seal(t.Context(), sorted, epochs, SealDeadline); !errors.Is(err, errUnitState) {
		t.Errorf("sealed at a later epoch: %v", err)
	}
	epochs[0] = 4
	if _, err := s.Seal(t.Context(), sorted, epochs, SealDeadline); err != nil {
		t.Error(err)
	}
}
