package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/jackc/pgx/v5"
)

// TestDiskFails: a primary whose log cannot be written or synced any more gives up at once, and
// its standby goes on with everything that was answered. Proves F10.
func TestDiskFails(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hits func(errorfs.OpKind) bool
		err  error
	}{
		"sync": {func(k errorfs.OpKind) bool { return k == errorfs.OpFileSyncData || k == errorfs.OpFileSync }, syscall.EIO},
		"full": {func(k errorfs.OpKind) bool { return k == errorfs.OpFileWrite || k == errorfs.OpFileWriteAt }, syscall.ENOSPC},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				var broken atomic.Bool
				disk := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
					if broken.Load() && c.hits(op.Kind) && filepath.Base(filepath.Dir(op.Path)) == "wal" {
						return c.err
					}
					return nil
				}))
				p := newPair(t)
				a := p.start("s1a", first, func(o *memberOptions) { o.world.FS = disk })
				p.start("s1b")
				conn := p.route()
				mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
				p.published("s1a", "s1b")
				go func() {
					time.Sleep(100 * time.Millisecond)
					broken.Store(true)
					<-a.failed // its process ends then
					a.stop()
				}()
				answered := insertFor(t, conn, 3*time.Second)
				delete(p.nodes, "s1a")
				if s, _ := p.front.current.Load().Shard(1); s.Primary != "s1b" {
					t.Fatalf("%s is primary, want s1b", s.Primary)
				}
				holds(t, conn, answered)
			})
		})
	}
}

// insertFor inserts rows one by one and gives the keys of those that were answered.
func insertFor(t *testing.T, conn *pgx.Conn, d time.Duration) (answered []int) {
	t.Helper()
	for began, id := time.Now(), 0; time.Since(began) < d; id++ {
		if _, err := conn.Exec(t.Context(), fmt.Sprintf("INSERT INTO t VALUES (%d)", id)); err == nil {
			answered = append(answered, id)
		} else if conn.IsClosed() {
			t.Fatal(err)
		}
	}
	return answered
}

// holds looks whether all answered rows are there.
func holds(t *testing.T, conn *pgx.Conn, answered []int) {
	t.Helper()
	var n int
	if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM t WHERE id = ANY ($1)", answered).Scan(&n); err != nil || n != len(answered) || n == 0 {
		t.Errorf("%d of %d answered rows are there, %v", n, len(answered), err)
	}
}

// TestStoreFull: the disk is full under a primary's store, though not yet under its log. The
// primary gives up, and its standby goes on with everything that was answered. Proves F10.
func TestStoreFull(t *testing.T) {
	// It runs in real time, since Pebble repeats a failed flush without a pause, which stops a fake clock.
	var full atomic.Bool
	disk := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if ext := filepath.Ext(op.Path); full.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && (ext == ".sst" || ext == ".blob") {
			return syscall.ENOSPC
		}
		return nil
	}))
	p := newPair(t)
	a := p.start("s1a", first, func(o *memberOptions) { o.world.FS = disk })
	p.start("s1b")
	conn := p.route()
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, note text)")
	p.published("s1a", "s1b")
	full.Store(true)
	ended := make(chan error, 1)
	go func() {
		err := <-a.failed // its process ends then
		a.stop()
		ended <- err
	}()
	var answered []int
	for id := 0; len(ended) == 0; id++ {
		if _, err := conn.Exec(t.Context(), fmt.Sprintf("INSERT INTO t VALUES (%d, repeat('x', 1000000))", id)); err == nil {
			answered = append(answered, id)
		}
		if len(answered) == 200 {
			t.Fatal("200 MB are written, and the primary does not notice")
		}
	}
	delete(p.nodes, "s1a")
	if err := <-ended; !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("it ended by %v, want a word about the disk", err)
	}
	mustExec(t, conn, "INSERT INTO t VALUES (-1)")
	holds(t, conn, append(answered, -1))
}

// TestLogDamaged: a node whose log has lost a bit that was on disk fails its first start and says why.
// With its directory gone it is a new standby. Proves F11.
func TestLogDamaged(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.world.FS = nil // real files, for flipBit
		p.start("s1a", first)
		p.start("s1b")
		conn := p.route()
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		p.published("s1a", "s1b")
		answered := insertFor(t, conn, 100*time.Millisecond)
		p.kill("s1b")
		flipBit(t, filepath.Join(p.dirs["s1b"], "wal"))
		o := p.options
		o.id, o.data, o.store = "s1b", p.dirs["s1b"], p.store.Client("s1b")
		if _, err := startMember(t.Context(), o); err == nil || !strings.Contains(err.Error(), "damaged") {
			t.Fatalf("a node with a damaged log: %v, want a word about that", err)
		}
		was := p.nodes["s1a"].ha.Lease().Members
		delete(p.dirs, "s1b")
		p.start("s1b")
		eventually(t, "publication of the new standby", func() error {
			if now := p.nodes["s1a"].ha.Lease().Members; len(now) != 1 || slices.Equal(now, was) {
				return fmt.Errorf("the sync set is %v", now)
			}
			return nil
		})
		p.kill("s1a")
		mustExec(t, conn, "INSERT INTO t VALUES (-1)")
		holds(t, conn, append(answered, -1))
	})
}

// flipBit changes a bit amid the records of the newest segment of a log.
func flipBit(t *testing.T, dir string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err != nil || len(segments) == 0 {
		t.Fatalf("no log in %s: %v", dir, err)
	}
	for _, path := range segments {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		const records = 12288
		used := bytes.TrimRight(text, "\x00")
		if len(used) < records+1000 {
			continue
		}
		text[records+(len(used)-records)/2] ^= 1
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatal("the log is empty")
}

// TestClocksApart: the time of day is ten seconds ahead on one node and ten behind on the other,
// then the other way round. Updates follow one another all the same, over failovers, too.
// Proves F16.
func TestClocksApart(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		var ahead atomic.Int64
		ahead.Store(10_000)
		clock := func(sign int64) func(*memberOptions) {
			return func(o *memberOptions) {
				o.world.Wall = func() int64 { return time.Now().UnixMilli() + sign*ahead.Load() }
			}
		}
		clocks := map[string]func(*memberOptions){"s1a": clock(1), "s1b": clock(-1)}
		p.start("s1a", first, clocks["s1a"])
		p.start("s1b", clocks["s1b"])
		conn := p.route()
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int)")
		mustExec(t, conn, "INSERT INTO t VALUES (1, 0)")
		want := 0
		count := func() {
			t.Helper()
			for range 20 {
				want++
				var got, seen int
				if err := conn.QueryRow(t.Context(), "UPDATE t SET n = n + 1 RETURNING n").Scan(&got); err != nil || got != want {
					t.Fatalf("update %d gives %d, %v", want, got, err)
				}
				if err := conn.QueryRow(t.Context(), "SELECT n FROM t").Scan(&seen); err != nil || seen != want {
					t.Fatalf("after update %d a read gives %d, %v", want, seen, err)
				}
			}
		}
		for _, primary := range []string{"s1a", "s1b", "s1a"} {
			standby := map[string]string{"s1a": "s1b", "s1b": "s1a"}[primary]
			p.published(primary, standby)
			count()
			ahead.Store(-ahead.Load()) // both clocks jump by 20 s
			count()
			p.kill(primary)
			count()
			p.start(primary, clocks[primary])
		}
	})
}

// TestFailoverAmidStatement: the primary dies while a definition, or a transaction that memory
// cannot hold, is under way. It has taken effect as a whole or not at all. It takes a minute.
// Proves F18.
func TestFailoverAmidStatement(t *testing.T) {
	if os.Getenv("HELIOS_LONG") == "" {
		t.Skip("set HELIOS_LONG=1")
	}
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.world.TxSpillBytes = 64 << 10
		p.start("s1a", first)
		p.start("s1b")
		conn := p.route()
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int)")
		mustExec(t, conn, "INSERT INTO t SELECT i, i FROM generate_series(1, 5000) i")
		primary, standby := "s1a", "s1b"
		for _, c := range []struct{ text, check, before, after string }{
			{"INSERT INTO t SELECT i, i FROM generate_series(5001, 15000) i", "SELECT count(*)::text FROM t", "5000", "15000"},
			{"CREATE INDEX i ON t (n)", "SELECT count(*)::text FROM pg_index WHERE indexrelid::regclass::text = 'i'", "0", "1"},
			{"ALTER TABLE t ALTER n TYPE text", "SELECT pg_typeof(n)::text FROM t LIMIT 1", "integer", "text"},
		} {
			p.published(primary, standby)
			ended := make(chan error, 1)
			go func() {
				_, err := conn.Exec(context.Background(), c.text)
				ended <- err
			}()
			time.Sleep(time.Duration(rand.IntN(100)) * time.Millisecond)
			p.kill(primary)
			err := <-ended
			var got string
			if e := conn.QueryRow(t.Context(), c.check).Scan(&got); e != nil {
				t.Fatalf("%s: %v", c.check, e)
			}
			if got != c.before && got != c.after || err == nil && got != c.after {
				t.Errorf("%s: answered %v, then %s gives %s", c.text, err, c.check, got)
			}
			t.Logf("%s: %v, %s", c.text, err, got)
			mustExec(t, conn, "INSERT INTO t (id) VALUES (0); DELETE FROM t WHERE id = 0")
			if got == c.before {
				mustExec(t, conn, c.text)
			}
			p.start(primary)
			primary, standby = standby, primary
		}
	})
}
