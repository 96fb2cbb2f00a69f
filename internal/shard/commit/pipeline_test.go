package commit_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/test/primary"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

const session = 7

func empty(hlc.Timestamp) ([]byte, error) { return nil, nil }

// attempt is a session's commit in its own goroutine.
type attempt struct {
	ts       atomic.Uint64
	released atomic.Int32
	outcome  chan error
}

// begin returns when the commit has ended or is waiting.
func begin(ctx context.Context, n *primary.Node) *attempt {
	a := &attempt{outcome: make(chan error, 1)}
	go func() {
		_, err := n.Pipeline.Commit(ctx, commit.Header{Type: wal.TypeTxn, TxID: session}, func(ts hlc.Timestamp) ([]byte, error) {
			a.ts.Store(uint64(ts))
			return nil, nil
		}, func() { a.released.Add(1) })
		a.outcome <- err
	}()
	synctest.Wait()
	return a
}

func TestCommitOutcomes(t *testing.T) {
	for name, c := range map[string]struct {
		then     func(n *primary.Node, cancel func())
		code     string
		released int32 // when Commit returns
	}{
		"applied":      {func(n *primary.Node, _ func()) { n.Resume() }, "", 1},
		"cancelled":    {func(_ *primary.Node, cancel func()) { cancel() }, "40003", 0},
		"stepped down": {func(n *primary.Node, _ func()) { n.Locked(func() { n.Pipeline.StepDownLocked() }) }, "40003", 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := primary.Start(t, commit.Options{}, nil)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				n.Pause()
				a := begin(ctx, n)
				n.Locked(func() {
					if len(a.outcome) > 0 || a.released.Load() > 0 || !n.Pipeline.CommittingLocked(session) || n.Pipeline.CommittingLocked(session+1) {
						t.Error("the commit does not wait for its record")
					}
				})
				c.then(n, cancel)
				err := <-a.outcome
				if (err == nil) != (c.code == "") || err != nil && types.CodeOf(err) != c.code || a.released.Load() != c.released {
					t.Errorf("got %v and %d releases, want %q and %d", err, a.released.Load(), c.code, c.released)
				}
				if err != nil {
					n.Resume()
				}
				synctest.Wait()
				n.Locked(func() {
					if a.released.Load() != 1 || !n.Pipeline.IdleLocked() || n.Pipeline.InFlightLocked(0, hlc.Max) {
						t.Errorf("after the record is applied: %d releases, or it is still tracked", a.released.Load())
					}
				})
			})
		})
	}
}

// TestRefusedRecordLeavesNothing runs in fake time: after CeilingAhead, a commit would first log a heartbeat.
func TestRefusedRecordLeavesNothing(t *testing.T) { synctest.Test(t, refusedRecordLeavesNothing) }

func refusedRecordLeavesNothing(t *testing.T) {
	n := primary.Start(t, commit.Options{DrainedLocked: func() bool { return true }}, nil)
	for code, c := range map[string]struct {
		typ   wal.Type
		build commit.Build
	}{
		"40001": {wal.TypeTxn, func(hlc.Timestamp) ([]byte, error) { return nil, types.Errorf("40001", "refused") }},
		"54000": {wal.TypeTxn, func(hlc.Timestamp) ([]byte, error) { return make([]byte, commit.MaxRecordBytes), nil }},
		"57P03": {wal.TypeSeqMark, empty},
	} {
		before, released := n.Pipeline.Appended(), 0
		_, err := n.Pipeline.Commit(t.Context(), commit.Header{Type: c.typ}, c.build, func() { released++ })
		n.Locked(func() {
			left := n.Pipeline.Appended() != before || !n.Pipeline.IdleLocked() || n.Pipeline.InFlightLocked(0, hlc.Max)
			if types.CodeOf(err) != code || released != 1 || left {
				t.Errorf("got %v, want %s; %d releases; left something: %v", err, code, released, left)
			}
		})
	}
}

func TestCommitRaisesTheCeiling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := primary.Start(t, commit.Options{}, nil)
		time.Sleep(2 * commit.CeilingAhead * time.Millisecond)
		before := n.Pipeline.Appended()
		if _, err := n.Pipeline.Log(t.Context(), wal.TypeTxn, empty); err != nil || n.Pipeline.Appended() != before+2 {
			t.Errorf("%v and %d records, want a heartbeat and the commit", err, n.Pipeline.Appended()-before)
		}
	})
}

func TestReadersStayBelowRecordsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := primary.Start(t, commit.Options{}, nil)
		n.Pause()
		ts := hlc.Timestamp(begin(t.Context(), n).ts.Load())
		if closed := n.Pipeline.Closed(); closed != ts-1 {
			t.Errorf("closed %v with %v in flight", closed, ts)
		}
		n.Locked(func() {
			below, _ := n.Pipeline.FenceLocked(ts - 1)
			above, within := n.Pipeline.FenceLocked(ts + 100)
			if below != 0 || above <= n.Pipeline.Applied() || !within {
				t.Errorf("readers wait for %v and %v; within the ceiling: %v", below, above, within)
			}
		})
		if next := hlc.Timestamp(begin(t.Context(), n).ts.Load()); next <= ts+100 {
			t.Errorf("a commit at %v follows a read at %v", next, ts+100)
		}
	})
}

func TestResolutionIsNotInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := primary.Start(t, commit.Options{}, nil)
		n.Pause()
		at, outcome := n.Clock.Last()+100, make(chan error, 1)
		go func() { outcome <- n.Pipeline.LogResolution(t.Context(), "hx:1:1:2", at) }()
		synctest.Wait()
		if closed := n.Pipeline.Closed(); closed != at || len(outcome) > 0 {
			t.Errorf("closed %v, want %v, while the resolution waits", closed, at)
		}
		n.Resume()
		if err := <-outcome; err != nil {
			t.Error(err)
		}
	})
}

func TestRole(t *testing.T) {
	lease, asked := true, 0
	n := primary.Start(t, commit.Options{Lease: func() bool { return lease }, AskClosed: func() { asked++ }}, nil)
	p := n.Pipeline
	if err := errors.Join(p.Serving(), p.WaitLeading(t.Context())); err != nil {
		t.Fatal(err)
	}
	lease = false
	expired := p.Serving()
	lease = true
	n.Locked(func() { p.StepDownLocked() })
	_, logged := p.Log(t.Context(), wal.TypeTxn, empty)
	for i, err := range []error{expired, p.Serving(), p.WaitLeading(t.Context()), logged, p.LogResolution(t.Context(), "g", 0)} {
		if types.CodeOf(err) != "57P03" {
			t.Errorf("call %d: %v, want 57P03", i, err)
		}
	}
	n.Locked(func() { p.NoteClosedLocked(5) })
	if err := p.WaitClosed(t.Context(), func(closed hlc.Timestamp) bool { return closed == 5 && asked > 0 }); err != nil || p.Closed() != 5 {
		t.Errorf("%v; the standby has closed %v", err, p.Closed())
	}
}

func TestFailEndsWaits(t *testing.T) {
	fatal := 0
	n := primary.Start(t, commit.Options{Fatal: func(error) { fatal++ }}, nil)
	waited := make(chan error)
	go func() { waited <- n.Pipeline.WaitApplied(t.Context(), n.Pipeline.Applied()+1) }()
	n.Pipeline.Fail(errors.New("first"))
	n.Pipeline.Fail(errors.New("second"))
	if err := <-waited; types.CodeOf(err) != "57P02" || fatal != 1 {
		t.Errorf("%v, and %d fatal reports", err, fatal)
	}
}

func TestPanicIsNoDiskFailure(t *testing.T) {
	n := primary.Start(t, commit.Options{Fatal: func(error) {}}, nil)
	n.Pipeline.Fail(fmt.Errorf("apply: %w", &types.Panic{Value: "bug"}))
	err := n.Pipeline.WaitApplied(t.Context(), n.Pipeline.Applied()+1)
	if text := fmt.Sprint(err); strings.Contains(text, "disk") || !strings.Contains(text, "internal error") {
		t.Errorf("got %q", text)
	}
}
