package node

import (
	"errors"
	"fmt"
	"testing"
)

// A primary keeps what a standby has not got, though it is away.
func TestHoldForStandby(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		a := p.start("s1a", first)
		p.start("s1b")
		conn := p.route()
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, note text)")
		p.published("s1a", "s1b")
		p.kill("s1b")
		eventually(t, "a write without the standby", func() error {
			_, err := conn.Exec(t.Context(), "INSERT INTO t VALUES (0)")
			return err
		})
		at := a.ha.Standbys()[0].FlushLSN
		for range 20 {
			mustExec(t, conn, "INSERT INTO t SELECT coalesce(max(id), 0) + 1, repeat('x', 1000) FROM t")
		}
		if got := a.hold(); got != at || at == 0 {
			t.Errorf("the log is kept from %v on, the standby has it to %v", got, at)
		}
		p.start("s1b")
		p.published("s1a", "s1b")
		eventually(t, "the standby's flush", func() error {
			mustExec(t, conn, "UPDATE t SET note = '' WHERE id = 0")
			if got := a.hold(); got <= at {
				return errBehind
			}
			return nil
		})
	})
}

// TestSlotBound: the log is kept for a standby that is away up to the bound and no further; what
// SQL says of its slot is what becomes of it, and it comes back by a base copy of its own accord,
// for which it gets what it does not have. Proves F12.
func TestSlotBound(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		p := newPair(t)
		p.options.world.SlotBytes = 4 << 20
		a := p.start("s1a", first)
		p.start("s1b")
		conn := p.route()
		mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, note text)")
		p.published("s1a", "s1b")
		for i := range 60 { // of which the last few are in memory only when the node is killed
			mustExec(t, conn, fmt.Sprintf("INSERT INTO t VALUES (%d, repeat('y', 1000000))", 1000+i))
		}
		slot := func(want string) {
			t.Helper()
			eventually(t, "a slot that is "+want, func() error {
				var got string
				err := conn.QueryRow(t.Context(), `SELECT concat_ws(' ', active, wal_status, restart_lsn IS NOT NULL, safe_wal_size BETWEEN 1 AND 4194304)
				FROM pg_replication_slots WHERE slot_name = 's1b'`).Scan(&got)
				if err == nil && got != want {
					err = errors.New(got)
				}
				return err
			})
		}
		slot("t reserved t t")
		p.kill("s1b")
		slot("f reserved t t")
		for i := range 40 { // more than the store keeps in memory
			eventually(t, "a write without the standby", func() error {
				_, err := conn.Exec(t.Context(), fmt.Sprintf("INSERT INTO t VALUES (%d, repeat('x', 1000000)) ON CONFLICT DO NOTHING", i))
				return err
			})
		}
		slot("f lost f")
		eventually(t, "a log that has what the bound and a restart of its own need", func() error {
			if kept := a.shard.Log().End() - a.shard.Log().Start(); kept > 24<<20 {
				return fmt.Errorf("%d bytes are kept", kept)
			}
			return nil
		})
		b := p.start("s1b")
		p.published("s1a", "s1b")
		slot("t reserved t t")
		if b.shard.Log().Start() == 0 {
			t.Error("the standby has a log from the beginning: it made no base copy")
		}
		var state string
		var sent, total int64
		if err := conn.QueryRow(t.Context(), "SELECT state, bytes_sent, bytes_total FROM helios.base_copies WHERE node_id = 's1b'").Scan(&state, &sent, &total); err != nil {
			t.Fatal(err)
		}
		if state != "done" || sent < 40e6 || sent > 80e6 || total == 0 {
			t.Errorf("the copy is %s, %d bytes of 100 MB were sent (%d on disk), want little more than what is new, 40 MB", state, sent, total)
		}
	})
}
