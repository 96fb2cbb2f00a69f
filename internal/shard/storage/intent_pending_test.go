package storage

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

func putOf(key, value string) *Batch {
	return batchOf(func(b *Batch) { b.Put([]byte(key), []byte(value)) })
}

// TestHotRowCost reads a row that many prepared transactions have updated. The steps within Pebble do
// not grow with them, whether the row has no intent, an undecided one or a committed one.
func TestHotRowCost(t *testing.T) {
	const updates, stepsMax = 200, 10
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	for i := 1; i <= updates; i++ {
		gid := fmt.Sprint("g", i)
		mustApply(t, s, wal.LSN(2*i), Prepare(gid, hlc.Timestamp(2*i), putOf("hot", gid)))
		mustApply(t, s, wal.LSN(2*i+1), Resolve(gid, hlc.Timestamp(2*i+1), nil))
	}
	check := func(state string, commit hlc.Timestamp, want string) {
		sn := s.Snapshot(1000, func(Intent) (hlc.Timestamp, error) { return commit, nil })
		defer sn.Close()
		r, err := sn.Reader()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		value, _, _, err := r.Get([]byte("hot"))
		if steps := r.seeker.it.Stats().ForwardStepCount[pebble.InternalIterCall]; err != nil || string(value) != want || steps > stepsMax {
			t.Errorf("%s: a get found %q in %d steps: %v", state, value, steps, err)
		}
		it := sn.Scan([]byte("hot"), []byte("hou"), false)
		defer it.Close()
		found := ""
		for it.Next() {
			found += string(it.Version().Value)
		}
		if steps := it.it.Stats().ForwardStepCount[pebble.InternalIterCall]; found != want || steps > stepsMax {
			t.Errorf("%s: a scan found %q in %d steps", state, found, steps)
		}
	}
	check("no intent", 0, "g200")
	mustApply(t, s, 900, Prepare("last", 900, putOf("hot", "last")))
	check("undecided", 0, "g200")
	check("committed", 901, "last")
}

// TestPendingFollowsTheStore: the list in memory neither misses an intent after a restart, nor brings
// back one that a range deletion has removed.
func TestPendingFollowsTheStore(t *testing.T) {
	fs := vfs.NewMem()
	s := openTest(t, fs)
	mustApply(t, s, 1, Prepare("kept", 10, putOf("a", "1")))
	mustApply(t, s, 2, Prepare("purged", 11, putOf("b", "2")))
	if _, err := s.Purge([]byte("b"), []byte("c")); err != nil {
		t.Fatal(err)
	}
	mustApply(t, s, 3, Resolve("purged", 12, nil))
	mustApply(t, s, 4, Prepare("dropped", 13, putOf("c", "3")))
	mustApply(t, s, 5, Commit(14, batchOf(func(b *Batch) { b.DeleteRange([]byte("c"), []byte("d")) })))
	mustApply(t, s, 6, Resolve("dropped", 15, nil))
	flushStore(t, s)
	closeTest(t, s)

	s = openTest(t, fs)
	defer closeTest(t, s)
	if err := s.Apply(Position{Term: 1, LSN: 7}, Prepare("second", 16, putOf("a", "4"))); !errors.Is(err, ErrIntent) {
		t.Errorf("a second intent: %v", err)
	}
	sn := s.Snapshot(20, func(Intent) (hlc.Timestamp, error) { return 17, nil })
	defer sn.Close()
	if rows := collect(t, sn.Scan([]byte("a"), nil, false)); len(rows) != 1 || string(rows[0].Value) != "1" {
		t.Errorf("rows: %s", show(rows))
	}
}

// TestPendingHasWideRows prepares a batch of rows that go out of line. The list answers for its keys and for
// those between them, and the rows commit whole.
func TestPendingHasWideRows(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	s.outOfLine.bulkBytes = bulkBytesMin
	value := strings.Repeat("v", 3<<10)
	mustApply(t, s, 1, Prepare("wide", 10, batchOf(func(b *Batch) {
		for i := range 60 {
			b.Put(fmt.Appendf(nil, "k%03d", 2*i), []byte(value))
		}
	})).Summarized(firstByte{}))
	for i := range 120 {
		if stored, known := s.pending.Load().find(fmt.Appendf(nil, "k%03d", i)); !known || hasStub(stored) != (i%2 == 0) {
			t.Fatalf("key %d: known is %v, and the intent %q", i, known, stored)
		}
	}
	mustApply(t, s, 2, Resolve("wide", 11, nil))
	sn := s.Snapshot(11, nil)
	defer sn.Close()
	if rows := collect(t, sn.Scan([]byte("k"), nil, false)); len(rows) != 60 || string(rows[59].Value) != value {
		t.Errorf("%d rows", len(rows))
	}
}

// firstByte summarizes a value by its first byte.
type firstByte struct{}

func (firstByte) Summarize(dst, _, value []byte) ([]byte, Layout) { return append(dst, value[0]), 1 }
