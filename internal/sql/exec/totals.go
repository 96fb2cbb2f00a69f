package exec

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// totals is an Aggregate of all its rows, whose calls take them as they come. It needs no table of groups and no
// file, so a subquery can open it cheaply for each outer row.
type totals struct {
	*totalCalls // nil once it is closed

	env   *Env
	input Rows
	done  bool
	out   [1]types.Row
}

// totalCalls are the compiled calls of an Aggregate. One run of a subquery leaves them to the next.
type totalCalls struct {
	n     *ir.Aggregate
	calls []total
	mem   account
}

// spareCallsMax bounds the totalCalls that a statement keeps for reuse.
const spareCallsMax = 8

// total is one call with its state.
type total struct {
	*aggregator
	state   *state
	counter builtin.Bulk // nil unless the call is count(*) of all rows
}

// onlyTotals reports whether an Aggregate has one group, and no call whose arguments wait for the group's end.
func onlyTotals(n *ir.Aggregate) bool {
	waits := func(a ir.AggCall) bool { return a.Grouping != nil || a.Distinct || len(a.OrderBy) > 0 }
	return len(n.Group) == 0 && n.Sets == nil && !slices.ContainsFunc(n.Aggs, waits)
}

// countsRows reports whether a call looks at nothing of its rows, as count(*) does.
func countsRows(a ir.AggCall) bool { return len(a.Args) == 0 && len(a.OrderBy) == 0 && a.Filter == nil }

func (env *Env) openTotals(n *ir.Aggregate) (Rows, error) {
	compiled, err := env.totalCalls(n)
	if err != nil {
		return nil, err
	}
	input, err := env.openAggregated(n)
	if err != nil {
		return nil, err
	}
	for i := range compiled.calls {
		call := &compiled.calls[i]
		if call.state = call.start(); countsRows(call.call) {
			call.counter, _ = call.state.acc.(builtin.Bulk)
		}
	}
	return &totals{totalCalls: compiled, env: env, input: input}, nil
}

// totalCalls takes the spare calls of an Aggregate, or compiles them.
func (env *Env) totalCalls(n *ir.Aggregate) (*totalCalls, error) {
	spare := env.run.spareCalls
	if i := slices.IndexFunc(spare, func(c *totalCalls) bool { return c.n == n }); i >= 0 && env.compilesAlike() {
		c := spare[i]
		env.run.spareCalls = slices.Delete(spare, i, i+1)
		return c, nil
	}
	c := &totalCalls{n: n, calls: make([]total, len(n.Aggs)), mem: account{l: env.run.ledger}}
	for i, a := range n.Aggs {
		g, err := env.aggregator(a, &c.mem)
		if err != nil {
			return nil, err
		}
		c.calls[i].aggregator = g
	}
	return c, nil
}

// compilesAlike reports whether the plan at hand runs for one outer row of many, and compiles to the same for each:
// see compiledKey.
func (env *Env) compilesAlike() bool { return env.InFrame() && env.ctes == nil && env.work == nil }

func (t *totals) Next(ctx context.Context) ([]types.Row, error) {
	if t.done {
		return nil, eof
	}
	t.done = true
	err := eachBatch(ctx, t.input, t.add)
	if err != nil {
		return nil, err
	}
	row := make(types.Row, len(t.calls))
	for i, call := range t.calls {
		if row[i], err = call.result(t.env, call.state); err != nil {
			return nil, err
		}
	}
	t.out[0] = row
	return t.out[:], nil
}

// add takes a batch. Calls that evaluate something take turns for each row, since they may have side effects.
func (t *totals) add(batch []types.Row) error {
	evaluates := false
	for _, call := range t.calls {
		if call.counter == nil {
			evaluates = true
		} else if err := call.counter.AddInts(0, int64(len(batch))); err != nil {
			return err
		}
	}
	for i := 0; evaluates && i < len(batch); i++ {
		for _, call := range t.calls {
			if call.counter != nil {
				continue
			}
			if err := call.add(t.env, call.state, batch[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// Close closes the input once, as deferred.Close does.
func (t *totals) Close() error {
	c, run := t.totalCalls, t.env.run
	if c == nil {
		return nil
	}
	t.totalCalls, t.done = nil, true
	err := t.input.Close()
	c.mem.close()
	reusable := t.env.compilesAlike() && len(run.spareCalls) < spareCallsMax
	for i, call := range c.calls {
		clear(call.room) // keeps no value alive
		c.calls[i] = total{aggregator: call.aggregator}
		reusable = reusable && call.user == nil
	}
	if reusable {
		run.spareCalls = append(run.spareCalls, c)
	}
	return err
}
