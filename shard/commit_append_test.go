package shard

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// TestTooLargeForTheLog holds that a record which the log cannot hold leaves nothing behind
// that readers or other commits would wait for.
func TestTooLargeForTheLog(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	var large hlc.Timestamp
	_, err := s.pipeline.Log(t.Context(), wal.TypeDrop, func(ts hlc.Timestamp) ([]byte, error) {
		large = ts
		return make([]byte, MaxRecordBytes), nil
	})
	if types.CodeOf(err) != "54000" {
		t.Errorf("too large a record: %v", err)
	}
	s.mu.Lock()
	if s.pipeline.InFlightLocked(large, large) {
		t.Error("the record is in flight")
	}
	s.mu.Unlock()
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY)")
	a.run("INSERT INTO t VALUES (1)")
	at := s.Clock().Last()
	r, err := s.openStandbySnapshot(t.Context(), at, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	r.close()
	if closed := s.Closed(); closed < at {
		t.Errorf("closed %v stays below %v", closed, at)
	}
}

// TestLogFails: what is written after the disk has failed under the log was never logged. Its
// client is sent to another primary, as a router is that then tries again. Proves F10.
func TestLogFails(t *testing.T) {
	for range 20 { // the shard may find out by a write of its own, ahead of the statement
		if insertAsLogFails(t) == "40003" {
			return
		}
	}
	t.Error("no statement was on its way to the disk when that failed")
}

// insertAsLogFails returns the SQLSTATE of what is written when the disk fails.
func insertAsLogFails(t *testing.T) string {
	t.Helper()
	var broken atomic.Bool
	disk := errorfs.Wrap(syncedRoot(t), errorfs.InjectorFunc(func(op errorfs.Op) error {
		// A store that cannot note which files it has ends the process: that is another matter.
		if broken.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !strings.Contains(op.Path, "MANIFEST") {
			return syscall.EIO
		}
		return nil
	}))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s := sqlOn(t, openSlots(t, disk, testSlots, func(o *Options) {
		o.Fatal = func(error) { time.AfterFunc(50*time.Millisecond, cancel) } // so soon the process ends
	}))
	defer s.Close() //nolint:errcheck // its disk has failed
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY)")
	broken.Store(true)
	_, err := c.try(ctx, "INSERT INTO t VALUES (1)")
	code := types.CodeOf(err)
	if code == "40003" {
		c.refused("INSERT INTO t VALUES (2)", "57P03")
	}
	s.store().Flush() //nolint:errcheck // who keeps the shard flushes, and must not hang
	return code
}
