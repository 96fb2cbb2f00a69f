package txntable

import (
	"testing"

	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// TestReplaceable: a part that may still commit never loses its intents.
func TestReplaceable(t *testing.T) {
	run(t, func(t *testing.T, coordinator, participant *node) {
		part := record.PartGID(ofRouter, 0)
		want := func(n *node, state, by string, want bool) {
			replaceable := n.Replaceable(by)
			if got := replaceable != nil && replaceable(part); got != want {
				t.Errorf("%s: replaceable is %t", state, got)
			}
		}
		for _, n := range []*node{coordinator, participant} {
			done, err := n.Claim(ofRouter)
			n.check(err)
			n.prepare(part)
			want(n, "being logged", ofClient, false)
			done()
			n.restart()
			want(n, "inherited", ofClient, true)
			want(n, "before its next part", record.PartGID(ofRouter, 1), false)
		}
		participant.prepare(ofRouter)
		want(participant, "prepared", ofClient, false)
		_, err := coordinator.commit(ofRouter, 2)
		coordinator.check(err)
		want(coordinator, "committed", ofClient, false)
	})
}

// TestFragmentIsAborted: a lossy promotion keeps the first part of a transaction that has committed elsewhere.
// That part has index entries without their rows, so it must not commit.
func TestFragmentIsAborted(t *testing.T) {
	for _, complete := range []bool{false, true} {
		run(t, func(t *testing.T, coordinator, participant *node) {
			part := participant.prepare(record.PartGID(ofRouter, 0))
			if complete {
				participant.prepare(ofRouter)
			}
			participant.restart()
			participant.Relock(storage.Prepared{GID: part.GID, Time: part.At}, owner)
			coordinator.Clock.Observe(participant.Clock.Last())
			ts, err := coordinator.commit(ofRouter, 2)
			coordinator.check(err)
			if o, err := participant.Lookup(t.Context(), part, ts); (o.State == twophase.Committed) != complete || err != nil {
				t.Errorf("complete: %t, a reader learns %v, %v", complete, o, err)
			}
			participant.check(participant.Resolve(t.Context(), ofRouter, twophase.Outcome{State: twophase.Committed, Time: ts}))
			if _, found, err := participant.Store.Newest([]byte("row of " + part.GID)); found != complete || err != nil {
				t.Errorf("complete: %t, committed: %t, %v", complete, found, err)
			}
		})
	}
}

// TestAbortBetweenParts: the abort of the parts so far releases the transaction's locks, so it may log no more.
func TestAbortBetweenParts(t *testing.T) {
	run(t, func(t *testing.T, _, n *node) {
		done, err := n.Claim(ofRouter)
		n.check(err)
		defer done()
		n.prepare(record.PartGID(ofRouter, 0))
		n.check(n.Resolve(t.Context(), ofRouter, twophase.Outcome{State: twophase.Aborted}))
		for _, gid := range []string{record.PartGID(ofRouter, 1), ofRouter} {
			_, err = n.tryPrepare(gid)
			wantCode(t, err, "40001")
		}
		_, err = n.commit(ofRouter)
		wantCode(t, err, "40001")
	})
}

// TestPartsAfterStepDown: a deposed node's claim protects no part, and it cannot tell that a part is an orphan.
func TestPartsAfterStepDown(t *testing.T) {
	stepDown := func(n *node) { n.Locked(func() { n.Pipeline.StepDownLocked() }) }
	run(t, func(t *testing.T, _, n *node) {
		done, err := n.Claim(ofRouter)
		n.check(err)
		defer done()
		part := n.prepare(record.PartGID(ofRouter, 0))
		stepDown(n)
		if replaceable := n.Replaceable(ofClient); replaceable == nil || !replaceable(part.GID) {
			t.Error("the claim of a deposed primary keeps its successor's record from being applied")
		}
	})
	run(t, func(t *testing.T, coordinator, n *node) {
		part := n.prepare(record.PartGID(ofRouter, 0))
		n.restart()
		stepDown(n)
		coordinator.Clock.Observe(n.Clock.Last())
		ts, err := coordinator.commit(ofRouter, 2)
		coordinator.check(err)
		if o, err := n.Lookup(t.Context(), part, ts); o.State != twophase.Committed || err != nil {
			t.Errorf("a reader on a standby learns %v, %v", o, err)
		}
	})
}
