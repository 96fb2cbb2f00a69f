package shard

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// leadAgain takes the lead from a node and gives it back, as a failover and another do.
func leadAgain(t *testing.T, s *Shard) {
	t.Helper()
	s.StepDown()
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestTermOfTransaction leaves a transaction open while its node loses the lead, and its
// locks with it, and leads again: it must not commit over what others did meanwhile.
func TestTermOfTransaction(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	a, b := s.session(), s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, b int)")
	a.run("INSERT INTO t VALUES (1, 0)")
	for _, end := range []string{"COMMIT", "PREPARE TRANSACTION 'a'", "UPDATE t SET b = 7 WHERE id = 1"} {
		a.run("BEGIN")
		a.run("UPDATE t SET b = b + 10 WHERE id = 1")
		leadAgain(t, s.Shard)
		b.run("UPDATE t SET b = b + 1 WHERE id = 1")
		if strings.HasPrefix(end, "PREPARE") { // b's is prepared on the same row
			b.run("BEGIN; UPDATE t SET b = b + 0 WHERE id = 1")
			b.run("PREPARE TRANSACTION 'b'")
		}
		a.refused(end, "40001")
		a.try(t.Context(), "ROLLBACK")
		b.try(t.Context(), "COMMIT PREPARED 'b'")
	}
	b.expect("SELECT b FROM t", "3")
	a.run("UPDATE t SET b = 4 WHERE id = 1")
}

// prepareRow prepares a transaction that writes one row.
func prepareRow(t *testing.T, s *Shard, gid, key, value string) {
	t.Helper()
	x := writeRow(t, s, key, value)
	if _, err := x.logPrepare(t.Context(), gid); err != nil {
		t.Fatal(err)
	}
}

// logCommitted logs the decision to commit a transaction, and resolves nothing.
func logCommitted(t *testing.T, s *Shard, gid string, participants ...twophase.ShardID) {
	t.Helper()
	if _, err := s.pipeline.Log(t.Context(), wal.TypeDecision, func(ts hlc.Timestamp) ([]byte, error) {
		return s.txns.CommitLocked(ts, gid, participants, storage.Batch{})
	}); err != nil {
		t.Fatal(err)
	}
}

func writeRow(t *testing.T, s *Shard, key, value string) *Tx {
	t.Helper()
	tx := txn.New(txn.ID(s.txids.Add(1)), s.store(), s.locks, txn.Options{})
	if err := tx.Lock(t.Context(), []byte(key), txn.Update, txn.Block, 0); err != nil {
		t.Fatal(err)
	}
	if err := tx.Put([]byte(key), []byte(value)); err != nil {
		t.Fatal(err)
	}
	e := NewEngine(s, EngineOptions{Alone: true})
	return &Tx{e: e, c: &conn{info: &session.Info{}, session: newSession()}, tx: tx, term: s.pipeline.Term()}
}

func value(t *testing.T, r *readSnapshot, key string) string {
	t.Helper()
	row, ok, err := txn.View{Snapshot: r.snap}.Get([]byte(key))
	if err != nil {
		t.Fatal(err)
	}
	if !ok {
		return "none"
	}
	return string(row.Value)
}

// TestDoubted reads at a snapshot that is complete but for what was prepared at or below it: that alone
// has the statement begin again.
func TestDoubted(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	const early, late = "hx:1:1:2", "hx:1:2:2"
	prepareRow(t, s, early, "xk", "new")
	at := s.Visible()
	prepareRow(t, s, late, "xl", "new")
	if _, err := commitRow(t, s, "xm"); err != nil {
		t.Fatal(err)
	}
	read := func(keys ...string) error {
		r, err := s.openPrimarySnapshot(t.Context(), at, &restartState{}, true)
		if err != nil {
			t.Fatal(err)
		}
		defer r.close()
		r.silent = []twophase.ShardID{2}
		for _, key := range keys {
			if got := value(t, r, key); got != "none" {
				t.Errorf("the snapshot shows %s: %q", key, got)
			}
		}
		return r.checkRestart()
	}
	commit := func(gid string) hlc.Timestamp {
		o := twophase.Outcome{State: twophase.Committed, Time: hlc.Timestamp(uint64(s.clock.Last()) + 5)}
		if err := s.ResolvePrepared(t.Context(), gid, o); err != nil {
			t.Fatal(err)
		}
		return o.Time
	}
	commit(late)
	if err := read("xl", "xm"); err != nil {
		t.Errorf("past what came later: %v", err)
	}
	answered := commit(early)
	if err := read("xl", "xm"); err != nil {
		t.Errorf("past what came later, and far from what was answered: %v", err)
	}
	if err := read("xk"); types.CodeOf(err) != "ZH002" || types.AsError(err).Detail != fmt.Sprint(uint64(answered)) {
		t.Errorf("past what may have been answered before: %v, want ZH002 and %v", err, answered)
	}
	s.mu.Lock()
	err := s.txns.LoadLocked(s.store()) // as after a restart
	s.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	if err := read("xk"); types.CodeOf(err) != "ZH002" {
		t.Errorf("past what may have been answered before, and is forgotten: %v, want ZH002", err)
	}
}

// TestResolvedMeanwhile begins a statement while a transaction is prepared whose client has
// been acknowledged by the coordinator shard; the outcome arrives before the statement reads.
func TestResolvedMeanwhile(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	const gid = "hx:1:1:2"
	prepareRow(t, s, gid, "xk", "new")
	answered := hlc.Timestamp(uint64(s.clock.Last()) + 5)
	var from restartState
	r, err := s.openPrimarySnapshot(t.Context(), 0, &from, false)
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	if err := s.ResolvePrepared(t.Context(), gid, twophase.Outcome{State: twophase.Committed, Time: answered}); err != nil {
		t.Fatal(err)
	}
	if got := value(t, r, "xk"); got != "none" {
		t.Errorf("the snapshot shows %q", got)
	}
	if err := r.checkRestart(); types.CodeOf(err) != "ZH002" || r.mu.decided != answered {
		t.Errorf("check: %v, decided %v; want ZH002 and %v", err, r.mu.decided, answered)
	}
	// The second run does not begin again for what was prepared after the statement began.
	prepareRow(t, s, "hx:1:2:2", "xl", "later")
	from.floor = r.mu.decided
	again, err := s.openPrimarySnapshot(t.Context(), 0, &from, false)
	if err != nil {
		t.Fatal(err)
	}
	defer again.close()
	later := hlc.Timestamp(uint64(s.clock.Last()) + 5)
	if err := s.ResolvePrepared(t.Context(), "hx:1:2:2", twophase.Outcome{State: twophase.Committed, Time: later}); err != nil {
		t.Fatal(err)
	}
	if got := value(t, again, "xk") + value(t, again, "xl"); got != "newnone" {
		t.Errorf("the second run shows %q", got)
	}
	if err := again.checkRestart(); err != nil {
		t.Errorf("the second run: %v", err)
	}
}

// TestForgottenOutcome lets a scan meet an intent after the transaction was resolved and
// everybody has heard: the decision must still be known.
func TestForgottenOutcome(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	const gid = "hx:1:1:1"
	prepareRow(t, s, gid, "xk", "new")
	owner := writeRow(t, s, "xo", "new")
	if err := owner.commitAsCoordinator(t.Context(), &shardproto.CommitRequest{GID: gid, Participants: []twophase.ShardID{2}}); err != nil {
		t.Fatal(err)
	}
	r, err := s.openPrimarySnapshot(t.Context(), s.Visible(), &restartState{}, true)
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	it := r.snap.Scan([]byte("xa"), []byte("xz"), false)
	o, err := s.Outcome(t.Context(), gid, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.ResolvePrepared(t.Context(), gid, o); err != nil {
		t.Fatal(err)
	}
	s.Heard([]string{gid})
	s.txns.Recover(s.ctx)
	if o, _ := s.Outcome(t.Context(), gid, 0); o.State != twophase.Committed {
		t.Errorf("the owner says %v", o)
	}
	if err := s.ForgetDecisions(t.Context(), []string{gid}); err != nil {
		t.Fatal(err)
	}
	var got []string
	for it.Next() {
		got = append(got, string(it.Version().Key)+"="+string(it.Version().Value))
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	if want := "xk=new xo=new"; strings.Join(got, " ") != want {
		t.Errorf("the scan saw %v, want %s", got, want)
	}
}

// TestStandbyForgets replays decisions and their end on a standby.
func TestStandbyForgets(t *testing.T) {
	p := openShard(t, vfs.NewMem())
	defer closeShard(t, p)
	st, err := Open(Options{
		ID: 1, Slots: 16, FS: syncedRoot(t), Dir: "data", SegmentBytes: 1 << 20, CacheBytes: 1 << 20,
		Wall: func() int64 { return time.Now().UnixMilli() }, OnFlush: func(wal.LSN) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer closeShard(t, st)
	for i := range 20 {
		gid := twophase.GID{Incarnation: 1, Seq: uint64(i), Owner: 1}.String()
		logCommitted(t, p, gid, 2)
		if err := p.ForgetDecisions(t.Context(), []string{gid}); err != nil {
			t.Fatal(err)
		}
	}
	r, err := p.Log().ReadFrom(0)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for r.Pos() < p.Log().End() {
		lsn, raw, err := r.NextBytes(t.Context(), 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		if err := st.Log().AppendRaw(lsn, raw); err != nil {
			t.Fatal(err)
		}
	}
	end := st.Log().End()
	if err := st.Log().WaitFlushed(t.Context(), end); err != nil {
		t.Fatal(err)
	}
	st.Advance(end)
	if err := st.pipeline.WaitApplied(t.Context(), end); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Shard{p, st} {
		if n := s.txns.Decisions(); n != 0 {
			t.Errorf("%d decisions are kept", n)
		}
	}
}

// TestNameUsedAgain prepares two transactions under one name: what became of the first says
// nothing of the second.
func TestNameUsedAgain(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	a, b := s.session(), s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, v int)")
	a.run("INSERT INTO t VALUES (1, 1), (2, 2)")
	for _, v := range []string{"3", "4"} {
		a.run("BEGIN; UPDATE t SET v = " + v + " WHERE id = 1")
		a.run("PREPARE TRANSACTION 'same'")
		a.run("COMMIT PREPARED 'same'")
	}
	a.run("BEGIN; UPDATE t SET v = 100")
	a.run("PREPARE TRANSACTION 'same'")
	b.expect("SELECT sum(v) FROM t", "6")
	a.run("ROLLBACK PREPARED 'same'")
	b.expect("SELECT sum(v) FROM t", "6")
}

// TestFillOverStepDown has the filling of an index wait for a writer while the node loses the
// lead: it must not say that all rows are read.
func TestFillOverStepDown(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	a, b := s.session(), s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, b int UNIQUE)")
	b.run("BEGIN; INSERT INTO t VALUES (1, 1)")
	a.run("BEGIN")
	filled := make(chan error, 1)
	go func() {
		_, err := a.try(t.Context(), "SELECT helios.fill_index('t_b_key'::regclass::oid, '')")
		filled <- err
	}()
	select {
	case err := <-filled:
		t.Fatalf("it did not wait for the writer: %v", err)
	case <-time.After(20 * time.Millisecond): // any pause will do: the answer is the same when it waits later
	}
	s.StepDown()
	if err := <-filled; types.CodeOf(err) != "57P03" {
		t.Errorf("the filling gives %v", err)
	}
}

// TestDecidedIsFree asks for a row, without waiting, that a transaction holds which is prepared:
// it is locked until the transaction is decided, not until that is carried out.
func TestDecidedIsFree(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, b int)")
	a.run("INSERT INTO t VALUES (1, 0)")
	s.sessionOf(RouterRole).run("BEGIN; UPDATE t SET b = 1; PREPARE TRANSACTION 'hx:1:1:1'")
	a.expect("SELECT b FROM t FOR UPDATE SKIP LOCKED", "")
	a.refused("SELECT b FROM t FOR UPDATE NOWAIT", "55P03")
	logCommitted(t, s.Shard, "hx:1:1:1")
	a.expect("SELECT b FROM t FOR UPDATE SKIP LOCKED", "1")
	a.run("BEGIN; LOCK TABLE t NOWAIT; COMMIT")
}

// TestIndexSeesDecided makes an index for which a row has no value. Another shard has decided that
// the transaction which wrote the row is committed, and this one has not been told yet.
func TestIndexSeesDecided(t *testing.T) {
	later := hlc.At(time.Now().Add(time.Minute).UnixMilli(), 0)
	s := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.Peers = committed{at: later} }))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, v vector)")
	s.sessionOf(RouterRole).run("BEGIN; INSERT INTO t VALUES (1, '[1,2]'); PREPARE TRANSACTION 'hx:1:1:2'")
	a.refused("CREATE INDEX ON t USING hnsw ((v::vector(3)) vector_l2_ops)", "22000")
}

// committed is a shard that has committed every transaction at one time.
type committed struct {
	Peers
	at hlc.Timestamp
}

func (c committed) Outcome(context.Context, twophase.GID, hlc.Timestamp) (twophase.Outcome, error) {
	return twophase.Outcome{State: twophase.Committed, Time: c.at}, nil
}
