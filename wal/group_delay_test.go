package wal

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

const syncTakes = 100 * time.Microsecond

// slowLog is a log on a disk whose syncs take syncTakes of a simulated clock.
func slowLog(t *testing.T, busy bool, onFlush func(LSN)) *Log {
	slow := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData {
			time.Sleep(syncTakes)
		}
		return nil
	})
	l, err := Open(Options{FS: errorfs.Wrap(vfs.NewMem(), slow), Dir: "wal", SegmentBytes: 1 << 20, OnFlush: onFlush, Busy: func() bool { return busy }})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func empty(LSN) (uint64, []byte, error) { return 0, nil, nil }

// commits lets clients commit 200 times each to a slowLog, those with odd numbers by AppendAlone,
// and tells how large groups were and how long the slowest of the commits took.
func commits(t *testing.T, busy bool, clients int, work func(client int, commit func())) (perGroup float64, longest time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		l := slowLog(t, busy, nil)
		defer l.Close()
		var mu sync.Mutex
		commit := func(typ Type, client int) {
			began := time.Now()
			var end LSN
			var err error
			if client%2 == 1 {
				end, _, err = l.AppendAlone(1, typ, 0, 0, empty)
			} else {
				end, err = l.Append(1, typ, 0, 0, empty)
			}
			if err == nil {
				err = l.WaitFlushed(t.Context(), end)
			}
			if err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			longest = max(longest, time.Since(began))
		}
		commit(TypeTermStart, 0)
		var all sync.WaitGroup
		for client := range clients {
			all.Go(func() {
				for range 200 {
					work(client, func() { commit(TypeTxn, client) })
				}
			})
		}
		all.Wait()
		perGroup = float64(l.Stats().Records) / float64(l.Stats().Groups)
	})
	return perGroup, longest
}

func TestBusyClientsShareGroups(t *testing.T) {
	perGroup, longest := commits(t, false, 8, func(client int, commit func()) {
		time.Sleep(time.Duration(101+31*client) * time.Microsecond)
		commit()
	})
	if perGroup < 7 || longest > waitMax+2*syncTakes {
		t.Errorf("%.1f records in a group, and a commit took %v", perGroup, longest)
	}
}

// Clients whose transactions are long beside a sync are waited for on a busy machine alone.
func TestBusyMachineHasLargerGroups(t *testing.T) {
	work := func(client int, commit func()) {
		time.Sleep(time.Duration(1009+211*client) * time.Microsecond)
		commit()
	}
	if perGroup, longest := commits(t, false, 8, work); perGroup > 4 || longest > waitMax+2*syncTakes {
		t.Errorf("at leisure: %.1f records in a group, and a commit took %v", perGroup, longest)
	}
	if perGroup, longest := commits(t, true, 8, work); perGroup < 6 || longest > busyWait+2*syncTakes {
		t.Errorf("busy: %.1f records in a group, and a commit took %v", perGroup, longest)
	}
}

// However few or fickle the clients of a busy machine are, hardly a group waits in vain.
func TestWaitsInVainAreRare(t *testing.T) {
	const groups = 10_000
	for name, come := range map[string]func(group int) int{
		"five clients":       func(int) int { return 5 },
		"now and then a few": func(group int) int { return 1 + group%2*3 },
		"ever fewer":         func(group int) int { return 8 - group%8 },
	} {
		var c groupDelay
		vain := 0
		for group := range groups {
			if c.queued = come(group); c.timeout() == busyWait {
				vain++
			}
			c.take()
			c.synced(syncTakes, true)
		}
		if vain > groups/100 {
			t.Errorf("%s: %d of %d groups waited in vain", name, vain, groups)
		}
	}
}

// A client that waits for the lock of one in the group cannot join it. The group goes without that client,
// and the writer still waits for later ones.
func TestLockWaiterIsNotAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := slowLog(t, true, nil)
		defer l.Close()
		if _, _, err := l.AppendAlone(1, TypeTermStart, 0, 0, empty); err != nil {
			t.Fatal(err)
		}
		l.mu.Lock()
		l.mu.delay.wanted = 4
		l.mu.Unlock()
		var end LSN
		for range 3 {
			var err error
			if end, err = l.Append(1, TypeTxn, 0, 0, empty); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		time.AfterFunc(busyWait/4, l.NoteLockWait)
		if err := l.WaitFlushed(t.Context(), end); err != nil || time.Since(began) != busyWait/4+syncTakes {
			t.Errorf("the group took %v: %v", time.Since(began), err)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if c := l.mu.delay; c.penalty > 0 || c.wanted < 4 {
			t.Errorf("the wait counts as vain: %+v", c)
		}
	})
}

func TestNobodyWaitsInVain(t *testing.T) {
	if _, longest := commits(t, true, 1, func(_ int, commit func()) { commit() }); longest != syncTakes {
		t.Errorf("a commit of a lone client took %v", longest)
	}
	var row chan struct{}
	var made sync.Once
	_, longest := commits(t, true, 8, func(_ int, commit func()) {
		made.Do(func() { row = make(chan struct{}, 1) })
		row <- struct{}{}
		commit()
		<-row
	})
	if longest != syncTakes {
		t.Errorf("a commit of clients that queue for one row took %v", longest)
	}
}

// A lone client syncs its own record. One that comes meanwhile is the writer's, and is not forgotten.
func TestLoneClientWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		told := make(chan LSN, 2)
		l := slowLog(t, false, func(lsn LSN) { told <- lsn })
		defer l.Close()
		late := make(chan LSN, 1)
		time.AfterFunc(syncTakes/2, func() {
			end, flushed, err := l.AppendAlone(1, TypeTxn, 0, 0, empty)
			if flushed || err != nil {
				t.Errorf("a record amid another's sync: flushed %v, %v", flushed, err)
			}
			late <- end
		})
		end, flushed, err := l.AppendAlone(1, TypeTermStart, 0, 0, empty)
		if !flushed || err != nil || l.Flushed() != end {
			t.Fatalf("a lone record: flushed %v up to %v of %v, %v", flushed, l.Flushed(), end, err)
		}
		if got, want := <-told, <-late; got != want {
			t.Errorf("the writer tells of %v, want %v", got, want)
		}
	})
}

func TestWhoLeftIsAwaitedOnce(t *testing.T) {
	c := groupDelay{queued: 20}
	c.take()
	c.synced(8*syncTakes, false)
	if c.queued = 1; c.timeout() != 7*syncTakes {
		t.Errorf("after a large group the first record waits for %v", c.timeout())
	}
	c.take()
	c.synced(syncTakes, false)
	if c.queued = 1; c.timeout() != 0 {
		t.Errorf("after nobody came the next waits for %v", c.timeout())
	}
}
