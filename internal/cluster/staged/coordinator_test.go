package staged

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
)

// TestCoordinator pins the effects of each ending. Package txntable simulates them against real members.
func TestCoordinator(t *testing.T) {
	type event = twophase.Event
	prepared := func(id twophase.ShardID, at hlc.Timestamp) event {
		return event{Kind: twophase.Prepared, Shard: id, Time: at}
	}
	failed := func(kind twophase.Kind, id twophase.ShardID) event {
		return event{Kind: kind, Shard: id, Err: errors.New(string(kind))}
	}
	vote := func(id twophase.ShardID, state twophase.State, at hlc.Timestamp) event {
		return event{Kind: twophase.OutcomeIs, Shard: id, Outcome: twophase.Outcome{State: state, Time: at}}
	}
	resolved := func(id twophase.ShardID) event { return event{Kind: twophase.Resolved, Shard: id} }
	for name, c := range map[string]struct {
		events []event
		want   string
	}{
		"commit": {
			[]event{prepared(2, 9), prepared(2, 99), resolved(1), prepared(1, 5), resolved(1), resolved(2)},
			"answer committed@9; resolve 2 committed@9; resolve 1 committed@9; done",
		},
		"refusal": {
			[]event{failed(twophase.PrepareFailed, 1), failed(twophase.PrepareUnknown, 2), resolved(2)},
			"answer aborted (prepare failed); resolve 2 aborted; done",
		},
		"nobody prepares": {
			[]event{failed(twophase.PrepareFailed, 1), failed(twophase.PrepareFailed, 2)},
			"answer aborted (prepare failed); done",
		},
		"lost answer": {
			[]event{prepared(1, 5), failed(twophase.PrepareUnknown, 2), vote(2, twophase.Staged, 7)},
			"decide 2; answer committed@7; resolve 1 committed@7; resolve 2 committed@7",
		},
		"lost request": {
			[]event{prepared(1, 5), failed(twophase.PrepareUnknown, 2), vote(2, twophase.Aborted, 0)},
			"decide 2; answer aborted (prepare unknown); resolve 1 aborted; resolve 2 aborted",
		},
		"silent member": {
			[]event{prepared(1, 5), failed(twophase.PrepareUnknown, 2), failed(twophase.NoOutcome, 2)},
			"decide 2; answer (no outcome); done",
		},
	} {
		coordinator, effects := New(twophase.GID{Members: twophase.Members{1, 2}})
		if got := describe(effects); got != "prepare 1; prepare 2" {
			t.Fatalf("begins with %s", got)
		}
		effects = nil
		for _, e := range c.events {
			effects = append(effects, coordinator.Step(e)...)
		}
		if got := describe(effects); got != c.want {
			t.Errorf("%s: %s\nwant %s", name, got, c.want)
		}
	}
}

func describe(effects []twophase.Effect) string {
	var out []string
	for _, e := range effects {
		text := string(e.Kind)
		if e.Shard != 0 {
			text += fmt.Sprint(" ", e.Shard)
		}
		if e.Outcome.State != 0 {
			text += " " + e.Outcome.String()
		}
		if e.Err != nil {
			text += " (" + e.Err.Error() + ")"
		}
		out = append(out, text)
	}
	return strings.Join(out, "; ")
}

// TestCommitOutweighsAbort covers a member whose PREPARE record a lossy promotion has discarded.
func TestCommitOutweighsAbort(t *testing.T) {
	committed := twophase.Outcome{State: twophase.Committed, Time: 9}
	tally := NewTally(twophase.GID{Members: twophase.Members{1, 2, 3}})
	for _, vote := range []twophase.Outcome{{State: twophase.Aborted}, committed, {State: twophase.Staged, Time: 5}} {
		tally.Add(vote)
	}
	if o, ok := tally.Outcome(); !ok || o != committed {
		t.Errorf("%v, %t", o, ok)
	}
}
