// Package histories generates seeded histories of a database: writes, definitions, placement
// changes and faults, beside followers that lag. Its SQL means the same on Helios and on PostgreSQL,
// which is the oracle. A feature adds its operations to the tables in generate.go.
package histories

import (
	"fmt"
	"slices"
	"strings"
)

// History is what one run does.
type History struct {
	Seed      uint64
	Sharded   bool // otherwise the source is a standalone server
	InParts   bool // the source treats a transaction of a few rows as larger than memory
	Grouped   bool // helios.default_strategy is auto, and tables leave their group when they have a few dozen rows
	Followers []Follower
	Setup     []string // creates and fills the first tables, before the followers start
	Steps     []Step
	Late      []Step // may follow Steps where nothing archives them. Each writes no row, or only deletes
}

// Follower is a kind of copy of the database.
type Follower string

// Kinds of followers.
const (
	Archive    Follower = "archive"
	Subscriber Follower = "subscriber"
	Pipeline   Follower = "pipeline"
	Branch     Follower = "branch"
	Region     Follower = "region"
	Migration  Follower = "migration"
)

// Has reports whether a follower takes part.
func (h History) Has(f Follower) bool { return slices.Contains(h.Followers, f) }

// Kind says who carries out a Step.
type Kind string

// Kinds of steps.
const (
	SQL       Kind = "sql"       // Text runs as one transaction, on Helios and on the oracle
	Placement Kind = "placement" // Text runs on Helios alone, and changes no row
	Writers   Kind = "writers"   // the inserts in First run at the same time, through several routers if there can be
	// DropRange drops the range of the table Text that ends at the id ExpiredBelow, unless Helios refuses.
	DropRange  Kind = "drop range"
	Reshard    Kind = "reshard"     // a shard joins, or units move
	Kill       Kind = "kill"        // a shard's primary is killed and starts again
	WrongClock Kind = "wrong clock" // the same, with a clock that is a year ahead
	// Detach stops a standby of the shard Text. When the followers have finished, it is promoted, and a
	// repair must leave no fault that it has not listed.
	Detach Kind = "detach"
	Lag    Kind = "lag"  // the follower Text stops, or goes on
	Fork   Kind = "fork" // a branch named Text is created, and stays
	// Concurrent has the follower Text, a branch or a region, write beside the source. First only
	// writes rows, and Second writes other rows and may define, so the result is that of this order.
	Concurrent Kind = "concurrent"
)

// ExpiredBelow is the upper bound of the first range of a table that a DropRange step concerns.
const ExpiredBelow = 15

// Step is one event of a History. Any step can be left out: the later ones then fail on both sides.
type Step struct {
	Kind          Kind
	Text          string
	Schema        string // the definitions in Text, for a follower whose operator repeats them
	Rekeys        bool   // Text changes a primary key or drops a table, which concurrent writes do not survive
	First, Second []Step
}

func (h History) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d, sharded %t, in parts %t, grouped %t, followers %v\n", h.Seed, h.Sharded, h.InParts, h.Grouped, h.Followers)
	for _, text := range h.Setup {
		fmt.Fprintf(&b, "setup: %s\n", text)
	}
	var write func(indent string, steps []Step)
	write = func(indent string, steps []Step) {
		for _, s := range steps {
			fmt.Fprintf(&b, "%s%s: %s\n", indent, s.Kind, s.Text)
			write("  first ", s.First)
			write("  second ", s.Second)
		}
	}
	write("", h.Steps)
	write("late ", h.Late)
	return b.String()
}

// Shrink returns a history that still fails, and from which no single step can be removed. fails
// may give up by returning false from then on.
func Shrink(h History, fails func(History) bool) History {
	h.Late = shrinkSteps(h.Late, func(steps []Step) bool {
		smaller := h
		smaller.Late = steps
		return fails(smaller)
	})
	h.Steps = shrinkSteps(h.Steps, func(steps []Step) bool {
		smaller := h
		smaller.Steps = steps
		return fails(smaller)
	})
	return h
}

// shrinkSteps removes runs of steps of halving length, and then does the same inside each step.
func shrinkSteps(steps []Step, fails func([]Step) bool) []Step {
	for n := (len(steps) + 1) / 2; n > 0; n /= 2 {
		for i := 0; i < len(steps); {
			if smaller := slices.Concat(steps[:i], steps[min(i+n, len(steps)):]); fails(smaller) {
				steps = smaller
			} else {
				i += n
			}
		}
	}
	steps = slices.Clone(steps)
	for i := range steps {
		for _, part := range []*[]Step{&steps[i].First, &steps[i].Second} {
			*part = shrinkSteps(*part, func(inner []Step) bool {
				*part = inner
				return fails(steps)
			})
		}
	}
	return steps
}
