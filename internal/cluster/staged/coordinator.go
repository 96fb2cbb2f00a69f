package staged

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/twophase"
)

// Coordinator is the router's side of one staged commit. It takes the events and returns the effects
// of twophase.Coordinator, with two differences: no shard commits first, and twophase.Decide goes to a
// member whose answer to PREPARE was lost. The events of that question carry the member's ID.
//
// A Coordinator is not safe for concurrent use.
type Coordinator struct {
	phase   phase
	tally   Tally
	waiting []twophase.ShardID // whose events are due in this phase
	unknown []twophase.ShardID // that may have prepared
	holders []twophase.ShardID // that hold, or may hold, intents
	failure error              // of a PREPARE
	silence error              // of a member that could not be asked
}

type phase byte

const (
	preparing phase = iota
	recovering
	resolving
	finished
)

// New starts the commit of a transaction whose GID lists its members. The effects are the prepares.
func New(gid twophase.GID) (*Coordinator, []twophase.Effect) {
	c := &Coordinator{tally: NewTally(gid)}
	return c, c.ask(preparing, gid.Members.List(), twophase.Effect{Kind: twophase.Prepare})
}

// ask begins a phase, in which each of the shards gets the effect and owes one event.
func (c *Coordinator) ask(next phase, shards []twophase.ShardID, e twophase.Effect) (out []twophase.Effect) {
	c.phase, c.waiting = next, slices.Clone(shards)
	for _, e.Shard = range shards {
		out = append(out, e)
	}
	return out
}

// Step takes an event and returns what to do, in order. Late and repeated events have no effect.
func (c *Coordinator) Step(e twophase.Event) []twophase.Effect {
	i := slices.Index(c.waiting, e.Shard)
	if i < 0 || !c.take(e) {
		return nil
	}
	if c.waiting = slices.Delete(c.waiting, i, i+1); len(c.waiting) > 0 {
		return nil
	}
	if c.phase == resolving {
		return c.finish()
	}
	o, known := c.tally.Outcome()
	switch {
	case known:
		return c.resolve(o)
	case c.phase == recovering: // the members recover it among themselves
		return append([]twophase.Effect{{Kind: twophase.Answer, Err: c.silence}}, c.finish()...)
	case seeded("T29 the router aborts only by recovery"):
		return c.resolve(twophase.Outcome{State: twophase.Aborted})
	}
	return c.ask(recovering, c.unknown, twophase.Effect{Kind: twophase.Decide})
}

// take notes an event, and reports whether it belongs to the phase.
func (c *Coordinator) take(e twophase.Event) bool {
	switch {
	case c.phase == preparing && e.Kind == twophase.Prepared:
		c.holders = append(c.holders, e.Shard)
		c.tally.Add(twophase.Outcome{State: twophase.Staged, Time: e.Time})
	case c.phase == preparing && e.Kind == twophase.PrepareFailed: // it never will, so no record is needed
		c.failure = cmp.Or(c.failure, e.Err)
		c.tally.Add(twophase.Outcome{State: twophase.Aborted})
	case c.phase == preparing && e.Kind == twophase.PrepareUnknown:
		c.failure = cmp.Or(c.failure, e.Err)
		c.holders, c.unknown = append(c.holders, e.Shard), append(c.unknown, e.Shard)
	case c.phase == recovering && e.Kind == twophase.OutcomeIs:
		c.tally.Add(e.Outcome)
	case c.phase == recovering && e.Kind == twophase.NoOutcome:
		c.silence = e.Err
	default:
		return c.phase == resolving && e.Kind == twophase.Resolved
	}
	return true
}

// resolve answers the client, and sends the outcome to the members.
func (c *Coordinator) resolve(o twophase.Outcome) []twophase.Effect {
	answer := twophase.Effect{Kind: twophase.Answer, Time: o.Time, Outcome: o}
	if o.State != twophase.Committed {
		answer.Err = c.failure
	}
	out := append([]twophase.Effect{answer}, c.ask(resolving, c.holders, twophase.Effect{Kind: twophase.Resolve, Outcome: o})...)
	if len(c.holders) == 0 {
		out = append(out, c.finish()...)
	}
	return out
}

func (c *Coordinator) finish() []twophase.Effect {
	c.phase = finished
	return []twophase.Effect{{Kind: twophase.Done}}
}
