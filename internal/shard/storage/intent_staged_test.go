package storage

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

func stagedOf(keys ...string) *Batch {
	return batchOf(func(b *Batch) {
		b.Stage()
		for _, key := range keys {
			b.Put([]byte(key), []byte("new"))
		}
	})
}

// TestStagedReads has each kind of read meet a staged batch, from a cursor that is older than its commit.
func TestStagedReads(t *testing.T) {
	const at = 30
	key, end := []byte("tabl1k"), []byte("tabl1l")
	first := func(it *Iterator) (value string, err error) {
		if it.Next() {
			value = string(it.Version().Value)
		}
		return value, it.Close()
	}
	reads := map[string]func(sn *Snapshot) (string, error){
		"Get":     func(sn *Snapshot) (string, error) { v, _, err := sn.Get(key); return string(v.Value), err },
		"Scan":    func(sn *Snapshot) (string, error) { return first(sn.Scan(key, end, false)) },
		"reverse": func(sn *Snapshot) (string, error) { return first(sn.Scan(key, end, true)) },
		"ScanOwn": func(sn *Snapshot) (string, error) { return first(sn.ScanOwn(key, end)) },
		"Reach": func(sn *Snapshot) (string, error) {
			it := sn.Scan([]byte("a"), []byte("b"), false)
			it.Reach(key, end)
			return first(it)
		},
		"Reader": func(sn *Snapshot) (string, error) {
			r, err := sn.Reader()
			if err != nil {
				return "", err
			}
			_, _, _, before := r.Get([]byte("tabl1"))
			value, _, _, err := r.Get(key)
			found := string(value)
			return found, errors.Join(before, err, r.Close())
		},
	}
	for name, read := range reads {
		for _, c := range []struct {
			commit, newer hlc.Timestamp
			waits         bool
			want          string
		}{{0, 0, false, "old"}, {at + 1, at + 1, false, "old"}, {at, 0, true, "new"}, {at, 0, false, ""}} {
			fs := vfs.NewMem()
			s := openTest(t, fs)
			mustApply(t, s, 1, Commit(10, putOf(string(key), "old")))
			mustApply(t, s, 2, Prepare("load", 20, stagedOf("tabl1a", string(key), "tabl1z", "tabl3a")))
			flushStore(t, s)
			closeTest(t, s)
			s = openTest(t, fs)
			asked := 0
			sn := s.Snapshot(at, func(in Intent) (hlc.Timestamp, error) {
				if asked++; c.waits && in.Staged && in.GID == "load" && in.Time == 20 {
					mustApply(t, s, 3, Resolve("load", c.commit, nil))
				}
				return c.commit, nil
			})
			if _, _, err := sn.Get([]byte("tabl2a")); err != nil || asked > 0 {
				t.Errorf("a read of another table asked %d times: %v", asked, err)
			}
			got, err := read(sn)
			if _, refused := errors.AsType[*IntentError](err); got != c.want || refused != (c.want == "") || sn.Newer() != c.newer {
				t.Errorf("%s, %+v: %q, newer %v: %v", name, c, got, sn.Newer(), err)
			}
			sn.Close()
			closeTest(t, s)
		}
	}
}

// TestStagedKeysAreWrittenOnce also holds that a staged batch shows its keys to those who list intents.
func TestStagedKeysAreWrittenOnce(t *testing.T) {
	var keys []string
	for i := range 1000 {
		keys = append(keys, fmt.Sprintf("tabl1%04d", 2*i))
	}
	for commit, want := range map[hlc.Timestamp]int{0: 0, 20: len(keys)} {
		s := openTest(t, vfs.NewMem())
		mustApply(t, s, 1, Prepare("load", 10, stagedOf(keys...)))
		if p, _, err := s.PreparedAs("load"); len(p.Keys) != len(keys) {
			t.Errorf("%d keys are prepared: %v", len(p.Keys), err)
		}
		for lo, intents := range map[string]uint64{"tabl10002": 1, "tabl10003": 0} {
			if d, err := s.Digest([]byte(lo), []byte(lo+"x"), 15); d.Intents != intents || err != nil {
				t.Errorf("the digest of %s has %d intents: %v", lo, d.Intents, err)
			}
		}
		state, err := s.Freeze()
		if err != nil {
			t.Fatal(err)
		}
		var intents []Intent
		err = state.Intents(func(key []byte) bool { return string(key) == keys[1] }, func(in Intent) { intents = append(intents, in) })
		if err := errors.Join(err, state.Close()); err != nil || len(intents) != 1 || string(intents[0].Value) != "new" || intents[0].GID != "load" {
			t.Errorf("intents: %+v, %v", intents, err)
		}
		mustApply(t, s, 2, Resolve("load", commit, nil))
		sn := s.Snapshot(20, nil)
		if rows, written := len(collect(t, sn.Scan(nil, nil, false))), s.Stats().KeysWritten; rows != want || written != int64(want)+2 {
			t.Errorf("commit %v: %d rows, %d keys written", commit, rows, written)
		}
		sn.Close()
		closeTest(t, s)
	}
}

// TestStagedCommitRefreshesCaches: neither a range of deleted keys nor a cached list hides staged rows.
func TestStagedCommitRefreshesCaches(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	mustApply(t, s, 1, Commit(10, batchOf(func(b *Batch) {
		for i := range 4 * listCreditMin {
			b.Delete(fmt.Appendf(nil, "tabl1%04d", i))
			b.Put(fmt.Appendf(nil, "tabl2%04d", i), nil)
		}
	})))
	mustApply(t, s, 2, Prepare("load", 20, stagedOf("tabl10100", "tabl2x")))
	sn := s.Snapshot(15, nil)
	defer sn.Close()
	list := []byte("tabl2")
	collect(t, sn.Scan([]byte("tabl1"), list, false))
	if sn.Scanned(list, 4*listCreditMin); sn.List(list) != nil || s.dead.count.Load() == 0 {
		t.Error("a list ignores a staged batch, or no deleted keys are cached")
	}
	mustApply(t, s, 3, Resolve("load", 25, nil))
	sn = s.Snapshot(30, nil)
	defer sn.Close()
	if rows := collect(t, sn.Scan([]byte("tabl1"), list, false)); len(rows) != 1 {
		t.Errorf("rows among deleted keys: %s", show(rows))
	}
	if rows := sn.List(list); rows == nil || rows.Len() != 4*listCreditMin+1 {
		t.Error("the list lacks the staged row")
	}
}

// TestReadsBesideLoad: a read searches one run for each transaction and asks once about it, however
// many batches that has staged. It waits only for the committed batches that it meets.
func TestReadsBesideLoad(t *testing.T) {
	const batches = 500
	s, err := Open(Options{FS: vfs.NewMem(), Dir: "db", Transaction: func(gid string) string { return gid[:1] }})
	if err != nil {
		t.Fatal(err)
	}
	defer closeTest(t, s)
	lsn := wal.LSN(0)
	apply := func(e Effect) { lsn++; mustApply(t, s, lsn, e) }
	key := func(table, i int) string { return fmt.Sprintf("tabl%d%04d", table, i) }
	for i := range batches {
		apply(Prepare(fmt.Sprint("a", i), hlc.Timestamp(1+i), stagedOf(key(1, 2*i), key(1, 2*i+1))))
		apply(Prepare(fmt.Sprint("b", i), hlc.Timestamp(1+i), stagedOf(key(3, i))))
	}
	if runs := len(s.staged.now()); runs != 2 {
		t.Errorf("two transactions have %d runs", runs)
	}
	for _, c := range []struct {
		lo, hi     string
		commit     hlc.Timestamp // of a
		asks, rows int
	}{
		{"tabl2", "tabl3", 0, 0, 0},
		{key(1, 501), key(1, 502), 0, 1, 0},
		{"", "", 0, 2, 0},
		{key(1, 501), key(1, 504), batches + 1, 2, 3},
		{"", "", batches + 1, batches - 2 + 1, 2 * batches},
	} {
		asks := 0
		sn := s.Snapshot(batches+1, func(in Intent) (hlc.Timestamp, error) {
			if asks++; in.GID[0] != 'a' || c.commit == 0 {
				return 0, nil
			}
			apply(Resolve(in.GID, c.commit, nil))
			return c.commit, nil
		})
		if rows := len(collect(t, sn.Scan([]byte(c.lo), []byte(c.hi), false))); rows != c.rows || asks != c.asks {
			t.Errorf("%+v: %d rows, asked %d times", c, rows, asks)
		}
		sn.Close()
	}
	for i := range batches {
		apply(Resolve(fmt.Sprint("b", batches-1-i), 0, nil))
	}
	if s.staged.now() != nil || len(s.staged.named) > 0 {
		t.Error("resolved batches are still listed")
	}
}

func TestStagedKeysAscend(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	if err := s.Apply(Position{Term: 1, LSN: 1}, Prepare("load", 10, stagedOf("b", "a"))); !errors.Is(err, ErrEffect) {
		t.Error(err)
	}
}

// TestStagedFormat holds the stored bytes of a staged batch, as docs/format/storage.md draws them.
func TestStagedFormat(t *testing.T) {
	const encoded = "\x02\x02\x00\x00\x00" + "\x01\x01k\x03new" + "\x09\x03\x01l"
	b := stagedOf("k")
	if b.Lock([]byte("l"), 3); string(b.Encode()) != encoded {
		t.Errorf("batch: %q", b.Encode())
	}
	decoded, err := DecodeBatch([]byte(encoded))
	if err != nil {
		t.Fatal(err)
	}
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	mustApply(t, s, 1, Prepare("g", 7, decoded))
	if row, _, err := s.preparedRow("g"); string(row) != "\x07\x00\x00\x00\x00\x00\x00\x00"+encoded {
		t.Errorf("row: %q, %v", row, err)
	}
}
