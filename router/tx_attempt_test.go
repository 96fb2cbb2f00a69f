package router

import "testing"

func TestChooseAttempt(t *testing.T) {
	for _, c := range []struct {
		name  string
		facts attemptFacts
		want  attemptState
	}{
		{"read", attemptFacts{}, attemptState{false, lockPlain}},
		{"volatile read", attemptFacts{volatile: true}, attemptState{false, lockPlain}},
		{"restarted read", attemptFacts{retryPinned: true}, attemptState{true, lockPlain}},
		{"read with tracked routines", attemptFacts{tracked: true}, attemptState{false, lockPlain}},
		{"read with stable routines", attemptFacts{nests: true}, attemptState{false, lockOrdered}},
		{"read with volatile routines", attemptFacts{nests: true, volatile: true}, attemptState{true, lockOrdered}},
		{"write", attemptFacts{writes: true, undoable: true}, attemptState{false, lockUndoable}},
		{"write that cannot be undone", attemptFacts{writes: true}, attemptState{false, lockPlain}},
		{"write with tracked routines", attemptFacts{writes: true, tracked: true}, attemptState{true, lockPlain}},
		{"write with triggers", attemptFacts{writes: true, undoable: true, nests: true}, attemptState{false, lockOrdered}},
		{"restarted write", attemptFacts{writes: true, undoable: true, retryPinned: true}, attemptState{true, lockUndoable}},
		{"write that met a lock", attemptFacts{writes: true, undoable: true, retryOrdered: true}, attemptState{false, lockOrdered}},
		{"restarted optimistic write", attemptFacts{writes: true, undoable: true, retryPinned: true, retryOrdered: true}, attemptState{true, lockOrdered}},
	} {
		if got := chooseAttempt(c.facts); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestLockStrategyTransitions(t *testing.T) {
	for _, c := range []struct{ from, tried, on, off lockStrategy }{
		{lockPlain, lockPlain, lockBrief, lockPlain},
		{lockUndoable, lockOptimistic, lockOptimistic, lockUndoable},
		{lockOptimistic, lockOptimistic, lockOptimistic, lockUndoable},
		{lockBrief, lockBrief, lockBrief, lockPlain},
		{lockOrdered, lockOrdered, lockOrdered, lockOrdered},
	} {
		from := attemptState{locking: c.from}
		tried, on, off := from, from, from
		if got, want := tried.tryOptimistic(), from.mayBeOptimistic(); got != want {
			t.Errorf("from %d: tryOptimistic reports %t, want %t", c.from, got, want)
		}
		on.setOptimistic(true)
		off.setOptimistic(false)
		if got, want := [3]lockStrategy{tried.locking, on.locking, off.locking}, [3]lockStrategy{c.tried, c.on, c.off}; got != want {
			t.Errorf("from %d: got %v, want %v", c.from, got, want)
		}
	}
}
