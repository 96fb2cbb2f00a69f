// Package primary runs a commit pipeline over a log and a store in memory, for tests of the parts
// of a shard. It stands in for replication and the applier.
package primary

import (
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/wal"
)

// Apply returns what a record does to the store, and to memory with the mutex held.
type Apply func(wal.Record) (storage.Effect, func())

// Node is a primary in term 1.
type Node struct {
	Mu       syncutil.Mutex
	Clock    *hlc.Clock
	Pipeline *commit.Pipeline
	Store    *storage.Store

	turn chan struct{} // holds a token unless the applier is paused or at work
}

// Start returns a node that stops with the test. It sets Mu, Clock, Closing and Horizon in o. apply
// may be nil, and is not called for heartbeats.
func Start(t *testing.T, o commit.Options, apply Apply) *Node {
	t.Helper()
	n := &Node{Clock: hlc.New(func() int64 { return time.Now().UnixMilli() }), turn: make(chan struct{}, 1)}
	o.Mu, o.Clock, o.Closing, o.Horizon = &n.Mu, n.Clock, t.Context().Done(), func() hlc.Timestamp { return 0 }
	n.Pipeline = commit.New(o)
	fs := vfs.NewMem()
	log, err := wal.Open(wal.Options{FS: fs, Dir: "wal", SegmentBytes: 1 << 20})
	must(t, err)
	t.Cleanup(func() { must(t, log.Close()) })
	n.Store, err = storage.Open(storage.Options{FS: fs, Dir: "store", CacheBytes: 1 << 20})
	must(t, err)
	t.Cleanup(func() { must(t, n.Store.Close()) })
	end, err := log.Append(1, wal.TypeTermStart, 0, 0, func(wal.LSN) (uint64, []byte, error) { return 0, nil, nil })
	must(t, err)
	must(t, log.WaitFlushed(t.Context(), end))
	reader, err := log.ReadFrom(end)
	must(t, err)
	n.Pipeline.SetLog(log)
	n.Pipeline.ResetLocked(end)
	n.Pipeline.Permit(1)
	n.Pipeline.LeadLocked(1)
	n.Resume()
	var applier sync.WaitGroup
	applier.Go(func() { n.run(t, reader, apply) })
	t.Cleanup(applier.Wait)
	must(t, n.Pipeline.RaiseCeiling(t.Context()))
	return n
}

// Pause keeps new records in flight until Resume, as a standby that does not answer would.
func (n *Node) Pause() { <-n.turn }

// Resume ends Pause.
func (n *Node) Resume() { n.turn <- struct{}{} }

// Locked runs f with the mutex held.
func (n *Node) Locked(f func()) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	f()
}

func (n *Node) run(t *testing.T, reader *wal.Reader, apply Apply) {
	defer reader.Close()
	for {
		rec, err := reader.Next(t.Context())
		if err != nil {
			return
		}
		select {
		case <-n.turn:
		case <-t.Context().Done():
			return
		}
		ts := hlc.Timestamp(rec.Time)
		effect, after := storage.Pass(ts), func() {}
		if apply != nil && rec.Type != wal.TypeHeartbeat {
			effect, after = apply(rec)
		}
		if err := n.Store.Apply(storage.Position{Term: rec.Term, LSN: rec.End()}, effect); err != nil {
			t.Error(err)
		}
		n.Clock.SetCeiling(commit.Ceiling(ts))
		n.Locked(func() {
			after()
			n.Pipeline.NoteAppliedLocked(rec.End())
			n.Pipeline.AnnounceLocked()
		})
		n.Resume()
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
