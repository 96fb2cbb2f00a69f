package shard

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// rules are those of docs/internals/transactions.md that a shard keeps, each with the smallest case in
// which something goes wrong without it. Time stands still unless all wait.
var rules = map[string]func(*testing.T){
	"T2 a primary begins above the ceiling":              ceilingOutlives,
	"T3 a read pushes the clock":                         readPushes,
	"T3 a read waits for what is in flight":              readWaits,
	"T5 a primary looks at its lease":                    leaseIsAsked,
	"T6 a fresh read begins again above what is newer":   newerIsMet,
	"T8 intents are resolved":                            intentIsResolved,
	"T8 a fresh read begins again above a decision":      decisionIsMet,
	"T8 undecided is a promise":                          undecidedPushes,
	"T9 a commit is answered when it is safe and seen":   commitWaits,
	"T10 a commit is above its prepares":                 commitIsAbove,
	"T10 a prepare is answered when it is safe":          prepareWaits,
	"T10 an early release pushes the clock":              releasePushes,
	"T10 released intents count as versions":             releasedIntentsCount,
	"T11 only the owner aborts":                          ownerAborts,
	"T12 the first committer wins":                       firstWins,
	"T15 a failover ends open transactions":              failoverEnds,
	"T15 a primary takes the locks of what is prepared":  locksOutlive,
	"T17 a standby serves what is closed":                standbyWaits,
	"T17 nothing comes at or below what is closed":       closedHolds,
	"T19 a commit looks at who owns its rows":            ownerIsAsked,
	"T20 a move waits for what is prepared":              moveDrains,
	"T20 a new owner begins above the old one's reads":   floorIsKept,
	"T20 the old owner stops reads before the flip":      readsStop,
	"T21 garbage waits for those that may still read it": garbageWaits,
	"T31 a standby has applied the ownership version":    standbyFollowsMap,
	"collection keeps an anchor":                         anchorsStay,
}

func TestRules(t *testing.T) {
	for name, hold := range rules {
		t.Run(name, func(t *testing.T) { synctest.Test(t, hold) })
	}
}

// commitRow commits one row and returns the commit's timestamp.
func commitRow(t *testing.T, s *Shard, key string) (hlc.Timestamp, error) {
	t.Helper()
	x := writeRow(t, s, key, "new")
	return x.log(t.Context(), wal.TypeTxn, func(hlc.Timestamp) ([]byte, error) { return x.tx.Batch(false).Encode(), nil })
}

// soon is a timestamp that is soon to come.
func soon(s *Shard) hlc.Timestamp { return hlc.At(s.clock.Last().Millis()+2000, 0) }

// readAt returns what a statement at a timestamp sees of a row, 0 for one that the shard chooses,
// and whether it would have to begin again.
func readAt(t *testing.T, s *Shard, at hlc.Timestamp, key string) (string, error) {
	t.Helper()
	r, err := s.openPrimarySnapshot(t.Context(), at, &restartState{}, false)
	if err != nil {
		return "", err
	}
	defer r.close()
	return value(t, r, key), r.checkRestart()
}

// committedAbove holds that what comes next is above a timestamp.
func committedAbove(t *testing.T, s *Shard, at hlc.Timestamp) {
	t.Helper()
	if ts, err := commitRow(t, s, "xk"); err != nil || ts <= at {
		t.Errorf("a commit at %v, %v: want one above %v", ts, err, at)
	}
}

// waits holds that something is not over before the log's records are committed.
func waits(t *testing.T, s *Shard, what string, f func() error) {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- f() }()
	synctest.Wait()
	if len(done) > 0 {
		t.Errorf("%s did not wait", what)
	}
	s.Advance(s.log.End())
	if err := <-done; err != nil {
		t.Errorf("%s: %v", what, err)
	}
}

// leadReplicated opens a shard that leads, and whose records are committed by Advance alone.
func leadReplicated(t *testing.T) *Shard {
	t.Helper()
	s, end := openReplicated(t, syncedRoot(t))
	s.Permit(1)
	s.Advance(end)
	waits(t, s, "the lead", func() error { return s.Lead(t.Context(), 1) })
	return s
}

func ceilingOutlives(t *testing.T) {
	fs := vfs.NewMem()
	s := openShard(t, fs)
	at := soon(s)
	if _, err := readAt(t, s, at, "xk"); err != nil {
		t.Fatal(err)
	}
	closeShard(t, s)
	s = openShard(t, fs)
	defer closeShard(t, s)
	committedAbove(t, s, at)
}

func readPushes(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	at := soon(s)
	if _, err := readAt(t, s, at, "xk"); err != nil {
		t.Fatal(err)
	}
	committedAbove(t, s, at)
}

func readWaits(t *testing.T) {
	s := leadReplicated(t)
	defer closeShard(t, s)
	committed := make(chan error, 1)
	go func() {
		_, err := commitRow(t, s, "xk")
		committed <- err
	}()
	synctest.Wait()
	waits(t, s, "a read above a commit in flight", func() error {
		_, err := readAt(t, s, s.clock.Last(), "xk")
		return err
	})
	if err := <-committed; err != nil {
		t.Error(err)
	}
}

func leaseIsAsked(t *testing.T) {
	valid := true
	s := openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.Lease = func() bool { return valid } })
	defer closeShard(t, s)
	valid = false
	if _, err := readAt(t, s, 0, "xk"); types.CodeOf(err) != "57P03" {
		t.Errorf("a read without a lease: %v, want 57P03", err)
	}
}

func newerIsMet(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	before := s.Visible()
	committedAbove(t, s, before)
	if _, err := readAt(t, s, before, "xk"); types.CodeOf(err) != "ZH002" {
		t.Errorf("a read below an answered commit: %v, want ZH002", err)
	}
}

// decideHere commits a transaction that is prepared here and owned here.
func decideHere(t *testing.T, s *Shard, gid string, above hlc.Timestamp) hlc.Timestamp {
	t.Helper()
	if err := writeRow(t, s, "xo", "new").commitAsCoordinator(t.Context(), &shardproto.CommitRequest{GID: gid, Above: above}); err != nil {
		t.Fatal(err)
	}
	o, err := s.Outcome(t.Context(), gid, 0)
	if err != nil {
		t.Fatal(err)
	}
	return o.Time
}

func intentIsResolved(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	prepareRow(t, s, "hx:1:1:1", "xk", "new")
	decideHere(t, s, "hx:1:1:1", 0)
	if got, err := readAt(t, s, 0, "xk"); got != "new" || err != nil {
		t.Errorf("one half of a transaction is %q, %v", got, err)
	}
}

func decisionIsMet(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	prepareRow(t, s, "hx:1:1:2", "xk", "new")
	r, err := s.openPrimarySnapshot(t.Context(), 0, &restartState{}, false)
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	answered := twophase.Outcome{State: twophase.Committed, Time: soon(s)} // by the coordinator shard, before the read began
	if err := s.ResolvePrepared(t.Context(), "hx:1:1:2", answered); err != nil {
		t.Fatal(err)
	}
	value(t, r, "xk")
	if err := r.checkRestart(); types.CodeOf(err) != "ZH002" {
		t.Errorf("a read below an answered commit: %v, want ZH002", err)
	}
}

func undecidedPushes(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	at := soon(s)
	if o, err := s.Outcome(t.Context(), "hx:1:1:1", at); o.State != twophase.Undecided || err != nil {
		t.Fatal(o, err)
	}
	if ts := decideHere(t, s, "hx:1:1:1", 0); ts <= at {
		t.Errorf("it commits at %v: a reader at %v has passed over it", ts, at)
	}
}

func commitWaits(t *testing.T) {
	s := leadReplicated(t)
	defer closeShard(t, s)
	waits(t, s, "a commit", func() error {
		_, err := commitRow(t, s, "xk")
		return err
	})
}

func commitIsAbove(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	prepared := soon(s) // elsewhere
	if ts := decideHere(t, s, "hx:1:1:1", prepared); ts <= prepared {
		t.Errorf("it commits at %v, and was prepared at %v", ts, prepared)
	}
}

func prepareWaits(t *testing.T) {
	s := leadReplicated(t)
	defer closeShard(t, s)
	x := writeRow(t, s, "xk", "new")
	waits(t, s, "a prepare", func() error {
		_, err := x.logPrepare(t.Context(), "hx:1:1:2")
		return err
	})
}

// undecided are other shards whose transactions are at work for long.
type undecided struct{}

func (undecided) Outcome(context.Context, twophase.GID, hlc.Timestamp) (twophase.Outcome, error) {
	return twophase.Outcome{State: twophase.Undecided}, nil
}

func (u undecided) Decide(ctx context.Context, gid twophase.GID) (twophase.Outcome, error) {
	return u.Outcome(ctx, gid, 0)
}

func (undecided) Resolve(context.Context, cluster.ShardID, twophase.GID, twophase.Outcome) error {
	return nil
}

func ownerAborts(t *testing.T) {
	s := openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.Peers = undecided{} })
	defer closeShard(t, s)
	prepareRow(t, s, "hx:1:1:2", "xk", "new")
	time.Sleep(3 * txntable.AbandonedAfter)
	if got := s.txns.Undecided(); len(got) != 1 {
		t.Error("a participant has given up what its owner may still commit")
	}
}

func firstWins(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	first, second := s.session(), s.session()
	first.run("CREATE TABLE t (id int PRIMARY KEY, n int)")
	first.run("INSERT INTO t VALUES (1, 0)")
	first.run("BEGIN; UPDATE t SET n = n + 1")
	waiting := second.start(s, "UPDATE t SET n = n + 1")
	first.run("COMMIT")
	if err := <-waiting; err != nil {
		t.Error(err)
	}
	second.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
	second.expect("SELECT n FROM t", "2")
	first.run("UPDATE t SET n = n + 1")
	second.refused("UPDATE t SET n = n + 1", "40001")
	second.run("ROLLBACK")
}

func failoverEnds(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	x := writeRow(t, s, "xk", "old")
	leadAgain(t, s)
	committedAbove(t, s, 0)
	_, err := x.log(t.Context(), wal.TypeTxn, func(hlc.Timestamp) ([]byte, error) { return x.tx.Batch(false).Encode(), nil })
	if types.CodeOf(err) != "40001" {
		t.Errorf("a transaction whose locks are gone overwrites what others did: %v", err)
	}
}

func locksOutlive(t *testing.T) {
	fs := vfs.NewMem()
	s := openShard(t, fs)
	prepareRow(t, s, "hx:1:1:2", "xk", "new")
	closeShard(t, s)
	s = openShard(t, fs)
	defer closeShard(t, s)
	if err := s.locks.Acquire(t.Context(), 1<<40, "xk", txn.Update, txn.NoWait, 0); types.CodeOf(err) != "55P03" {
		t.Errorf("the lock of a prepared row: %v, want 55P03", err)
	}
}

func standbyWaits(t *testing.T) {
	s, end := openReplicated(t, syncedRoot(t))
	defer closeShard(t, s)
	s.Advance(end)
	synctest.Wait()
	at := hlc.At(1000, 0)
	done := make(chan error, 1)
	go func() {
		_, err := readAt(t, s, at, "xk")
		done <- err
	}()
	synctest.Wait()
	if len(done) > 0 {
		t.Error("a standby has read what its primary may still write to")
	}
	s.SetClosed(at, end, 0)
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func closedHolds(t *testing.T) {
	s := leadReplicated(t)
	defer closeShard(t, s)
	committed := make(chan hlc.Timestamp, 1)
	go func() {
		ts, err := commitRow(t, s, "xk")
		if err != nil {
			t.Error(err)
		}
		committed <- ts
	}()
	synctest.Wait()
	closed := s.Closed()
	s.Advance(s.log.End())
	if ts := <-committed; ts <= closed {
		t.Errorf("a commit at %v, when standbys may serve %v", ts, closed)
	}
}

func ownerIsAsked(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	u := placement.Unit{N: 1}
	x := writeRow(t, s, "xk", "new")
	x.units.add(u)
	gone := record.Ownership{Units: []record.OwnedUnit{{Unit: u, Epoch: 2, State: record.UnitGone}}}
	if _, err := s.pipeline.Log(t.Context(), wal.TypeOwn, func(hlc.Timestamp) ([]byte, error) { return gone.Encode(), nil }); err != nil {
		t.Fatal(err)
	}
	_, err := x.log(t.Context(), wal.TypeTxn, func(hlc.Timestamp) ([]byte, error) { return x.tx.Batch(false).Encode(), nil })
	if types.CodeOf(err) != "40001" {
		t.Errorf("a commit of rows that have moved: %v, want 40001", err)
	}
}

// sealed opens a table whose units are about to move.
func sealed(t *testing.T, before string) *sqlShard {
	t.Helper()
	s := openSQL(t, vfs.NewMem())
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY)")
	c.run("INSERT INTO t VALUES (1)")
	if before != "" {
		c.run(before)
	}
	if err := s.setState(t.Context(), wal.TypeSeal, slots(), record.UnitOwned, record.UnitSealed); err != nil {
		t.Fatal(err)
	}
	return s
}

func moveDrains(t *testing.T) {
	s := sealed(t, "BEGIN; UPDATE t SET id = 2; PREPARE TRANSACTION 'a'")
	defer closeShard(t, s.Shard)
	if drained, err := s.Drained(slots()); drained || err != nil {
		t.Errorf("with a prepared transaction on the rows that move: drained is %v, %v", drained, err)
	}
}

func readsStop(t *testing.T) {
	s := sealed(t, "")
	defer closeShard(t, s.Shard)
	if _, err := s.ReadsOff(t.Context(), slots(), SealDeadline); err != nil {
		t.Fatal(err)
	}
	c := s.session()
	done := make(chan error, 1)
	go func() {
		_, err := c.try(t.Context(), "SELECT count(*) FROM t")
		done <- err
	}()
	synctest.Wait()
	if len(done) > 0 {
		t.Error("a read is answered that the new owner may know better")
	}
	if err := s.setState(t.Context(), wal.TypeSeal, slots(), record.UnitReadsOff, record.UnitOwned); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func floorIsKept(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	table := make([]cluster.ShardID, testSlots)
	for i := range table {
		table[i] = 2
	}
	m, err := cluster.New("test", []cluster.Shard{{ID: 1, Weight: 100}, {ID: 2, Weight: 100}}, table)
	if err != nil {
		t.Fatal(err)
	}
	floor := soon(s)
	if m, err = m.Edit(func(next *cluster.Map) error {
		next.Slots[0], next.Floor = cluster.Owner{Shard: 1, Epoch: 2}, uint64(floor)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := s.Adopt(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	committedAbove(t, s, floor)
}

func garbageWaits(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c, other := s.session(), s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, n int)")
	c.run("INSERT INTO t VALUES (1, 1)")
	c.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
	c.expect("SELECT n FROM t", "1")
	other.run("UPDATE t SET n = 2")
	for range 10 {
		time.Sleep(collectEvery)
		other.run("UPDATE t SET n = n + 1")
	}
	c.expect("SELECT n FROM t", "1")
}
