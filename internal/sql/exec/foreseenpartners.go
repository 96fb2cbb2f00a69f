package exec

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A join in a subquery asks the shards for the partners of its left rows, which would be a round trip for each frame. If those
// rows were fetched ahead for several frames, so are their partners.

// partnersAhead has the right rows of a join for some keys, by joiner.key. A key without partners has an empty entry.
type partnersAhead map[string][]types.Row

// foreseeableJoins returns the joins of a plan whose left rows follow from what is fetched ahead, each after those below it.
// known reports the same of the plan's own rows.
func foreseeableJoins(n ir.Node, gathers []*ir.Gather) (joins []*ir.Join, known bool) {
	switch n := n.(type) {
	case *ir.Gather:
		return nil, slices.Contains(gathers, n)
	case *ir.Join:
		joins, known = foreseeableJoins(n.Left, gathers)
		_, remote := n.Probe.(*ir.Gather)
		if !known || n.Lateral || n.Merge != nil || n.Quota > 0 || !remote || !invariant(n) || !onlyComputes(n) {
			return joins, false
		}
		return append(joins, n), true
	case *ir.Project, *ir.Filter, *ir.Sort, *ir.Presorted, *ir.Limit, *ir.Distinct:
		joins, known = foreseeableJoins(n.Inputs()[0], gathers)
		return joins, known && onlyComputes(n)
	}
	for _, in := range n.Inputs() {
		below, _ := foreseeableJoins(in, gathers)
		joins = append(joins, below...)
	}
	return joins, false
}

// onlyComputes reports whether a node's expressions can be evaluated a second time, without effects or requests.
func onlyComputes(n ir.Node) bool {
	ok := true
	ir.EachExpr(n, func(e ir.Expr) { ok = ok && !ir.Immovable(e) && !ir.RunsStatements(e) })
	return ok
}

// partners fetches in one request the partners of the left rows that a join reads first in several frames.
func (f *foresight) partners(ctx context.Context, env *Env, frames []*Env, n *ir.Join) error {
	j, err := env.joiner(n)
	if err != nil {
		return err
	}
	shared := frames[0].rejoin(n)
	if shared == nil || shared.table != nil || shared.lookups > n.Probes { // it hashes the whole right side
		return nil
	}
	found, keys := partnersAhead{}, make([][]types.Value, len(n.Keys))
	var served []*Env
	for _, in := range frames {
		if j.env = in; len(found) < n.Probes && len(in.found.rows) == len(f.gathers) {
			j.noteKeys(j.firstLeftRows(ctx), found, keys)
			served = append(served, in)
		}
	}
	if j.env = env; len(found) == 0 {
		return nil
	}
	arrays := make(types.Row, len(keys))
	for i, values := range keys {
		arrays[i] = types.NewArray(n.Keys[i].Left.Type().OID, values)
	}
	rows, err := env.inFrame(arrays).open(n.Probe)
	if err != nil {
		return err
	}
	fits, err := f.hold(ctx, j, rows, found)
	if shared.lookups += len(found) + roundTripRows; fits {
		for _, in := range served {
			in.found.partners[n] = found
		}
	}
	return err
}

// firstLeftRows returns as many left rows as the join looks up at first. An error ends them: it counts when the statement
// comes to this frame.
func (j *joiner) firstLeftRows(ctx context.Context) (first []types.Row) {
	quiet, most := *j.env, j.n.Probes
	if quiet.Actuals = nil; j.n.First > 0 {
		most = min(most, j.n.First)
	}
	rows, err := quiet.open(j.n.Left)
	if err != nil {
		return nil
	}
	defer rows.Close()
	for left := (cursor{rows: rows}); len(first) < most; {
		row, ok, err := left.next(ctx)
		if !ok || err != nil {
			break
		}
		first = append(first, row)
	}
	return first
}

// noteKeys enters the keys of left rows in found, and adds the values of new ones to lists.
func (j *joiner) noteKeys(left []types.Row, found partnersAhead, lists [][]types.Value) {
	for _, row := range left {
		values, err := evalRow(j.env, j.left, row)
		if err != nil || hasNull(values) {
			continue
		}
		key := string(KeyID(values))
		if _, twice := found[key]; !twice {
			found[key] = nil
			for i, v := range values {
				lists[i] = append(lists[i], v)
			}
		}
	}
}

// hold files right rows under those of their keys that found has, and closes them. It gives up if memory is short.
func (f *foresight) hold(ctx context.Context, j *joiner, rows Rows, found partnersAhead) (fits bool, err error) {
	for right := (cursor{rows: rows}); !f.held.l.tight(f.held.held); {
		row, ok, err := right.next(ctx)
		if !ok || err != nil {
			return err == nil, closing(err, rows)
		}
		key, null, err := j.key(nil, j.right, row)
		if earlier, wanted := found[string(key)]; err == nil && !null && wanted {
			found[string(key)], err = append(earlier, row), f.held.grow(rowSize(row))
		}
		if err != nil {
			return false, closing(err, rows)
		}
	}
	return false, rows.Close()
}

// foreseen returns the partners of left rows, if all of them were fetched ahead.
func (j *joiner) foreseen(left []types.Row) (right []types.Row, ok bool) {
	found := j.env.found.partners[j.n]
	if found == nil {
		return nil, false
	}
	taken := map[string]bool{}
	for _, row := range left {
		key, null, err := j.key(nil, j.left, row)
		partners, known := found[string(key)]
		switch {
		case err != nil || !null && !known:
			return nil, false
		case !null && !taken[string(key)]:
			taken[string(key)], right = true, append(right, partners...)
		}
	}
	return right, true
}
