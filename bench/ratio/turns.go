package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"
)

const (
	levelGain    = 1.05 // a warm-up turn that gains less on the best before it ends the warm-up
	warmTurnsMax = 10
	disagreement = 1.15 // between the two halves of a contender's rounds
	tunedRunsMax = 4    // of all rounds, while a search loses its recall during them
)

// contender is one server with one way to do a workload. Its connections stay open from turn to turn.
type contender struct {
	name   string
	server *server
	turn   func(context.Context) (float64, error)

	// tune measures a search's recall, and chooses another setting if that is too low. It is nil for other work.
	tune func(context.Context) (changed bool, err error)

	setting string  // of a search
	recall  float64 // of a search

	figures    []float64     // one for each round
	cpu        time.Duration // of all the server's processes in those rounds
	operations float64       // in those rounds; 0 if the workload does not count them
}

// warm repeats a turn until its figure is level. lower says that a smaller figure is better.
func warm(lower bool, turn func() (float64, error)) error {
	best := 0.0
	for range warmTurnsMax {
		x, err := turn()
		if lower {
			x = 1 / x
		}
		if err != nil || x <= levelGain*best {
			return err
		}
		best = x
	}
	return fmt.Errorf("the rate still rises after %d turns", warmTurnsMax)
}

// interleave warms each contender, and lets them take turns for o.rounds. While one is not steady,
// all get further rounds, up to o.stretch times as many. settle waits until all servers have finished their background
// work; a turn's processor time includes that wait.
func interleave(ctx context.Context, contenders []*contender, o options, lower bool, settle func() error) error {
	for _, c := range contenders {
		if err := warm(lower, func() (float64, error) { return c.turn(ctx) }); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		if err := settle(); err != nil {
			return err
		}
	}
	for round := 0; round < o.rounds || round < o.stretch*o.rounds && (round%2 == 1 || !allSteady(contenders)); round++ {
		for _, c := range contenders {
			if err := c.measure(ctx, settle); err != nil {
				return err
			}
		}
	}
	return nil
}

// atRecall tunes the contenders and calls run, until all have their recall after a run too. Helios calibrates
// a new table in the background, after which the same setting can be faster and find less.
func atRecall(ctx context.Context, contenders []*contender, run func() error) error {
	for runs := 0; ; runs++ {
		var retuned *contender
		for _, c := range contenders {
			if c.tune == nil {
				continue
			}
			if changed, err := c.tune(ctx); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			} else if changed {
				retuned = c
			}
		}
		if runs > 0 && retuned == nil {
			return nil
		}
		if runs == tunedRunsMax {
			return fmt.Errorf("%s: no setting keeps its recall; %s has %.3f", retuned.name, retuned.setting, retuned.recall)
		}
		for _, c := range contenders {
			c.figures, c.cpu, c.operations = nil, 0, 0
		}
		if err := run(); err != nil {
			return err
		}
	}
}

// measure adds one turn to the results.
func (c *contender) measure(ctx context.Context, settle func() error) error {
	cpu, operations := c.server.cpu(), c.server.operations
	x, err := c.turn(ctx)
	if err == nil {
		err = settle()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	c.figures = append(c.figures, x)
	c.cpu += c.server.cpu().since(cpu)
	c.operations += c.server.operations - operations
	return nil
}

// steady reports whether the earlier and the later half of the rounds, which did the same work, agree.
func (c *contender) steady() bool {
	if len(c.figures) < 2 {
		return true
	}
	early, late := median(c.figures[:len(c.figures)/2]), median(c.figures[len(c.figures)/2:])
	return math.Max(early, late) <= disagreement*math.Min(early, late)
}

func allSteady(contenders []*contender) bool {
	return !slices.ContainsFunc(contenders, func(c *contender) bool { return !c.steady() })
}

// cpuMillis returns the processor time of one operation.
func (c *contender) cpuMillis() float64 { return 1000 * c.cpu.Seconds() / c.operations }
