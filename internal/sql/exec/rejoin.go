package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// rejoin is the state of a join that runs many times in a statement, in a subquery or a recursion, and
// always has the same right side. Its lookups count across the runs, and its hash table is built once.
type rejoin struct {
	lookups  int
	table    *built
	tooLarge bool // the right side does not fit in memory
}

// roundTripRows is how many lookups take as long as one round trip to the shards.
const roundTripRows = 100

// rejoin returns the state that the runs of a join share, or nil.
func (env *Env) rejoin(n *ir.Join) *rejoin {
	if env.frame == nil && env.work == nil {
		return nil
	}
	r, ok := env.run.rejoins[n]
	if !ok {
		if n.Kind != ir.RightJoin && n.Kind != ir.FullJoin && !n.Lateral && invariant(n) {
			r = &rejoin{}
		}
		if env.run.rejoins == nil {
			env.run.rejoins = make(map[*ir.Join]*rejoin)
		}
		env.run.rejoins[n] = r
	}
	if r == nil || r.tooLarge {
		return nil
	}
	return r
}

// invariant reports whether the right side of a join and its keys are the same in every run.
func invariant(n *ir.Join) bool {
	keys := &ir.Project{Input: n.Right}
	for _, k := range n.Keys {
		keys.Exprs = append(keys.Exprs, k.Right)
	}
	ok := !ir.ReadsOuter(keys) && ir.Repeatable(keys)
	ir.EachNode(keys, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.CTEScan, *ir.WorkScan:
			ok = false
		case *ir.Scan:
			ok = ok && !n.Rel.Local()
		}
		return ok
	})
	return ok
}

// hashRight joins left rows with the whole right side, which is opened unless an earlier run kept it.
func (j *joiner) hashRight(ctx context.Context, left, right Rows) (rows Rows, err error) {
	if j.shared != nil && j.shared.table != nil {
		return j.stream(j.shared.table, left, nil), nil
	}
	if right == nil {
		if right, err = j.env.open(j.n.Right); err != nil {
			return nil, err
		}
	}
	b := j.newBuilt()
	rest := &cursor{rows: right}
	done, err := b.fill(ctx, rest)
	if err == nil && j.shared != nil {
		if j.shared.tooLarge = !done; done {
			j.note(b)
			j.shared.table = b
			return j.stream(b, left, nil), nil
		}
	}
	if err == nil {
		rows, err = j.hashed(ctx, b, done, left, rest, 0)
	}
	if err != nil {
		return nil, closing(err, right)
	}
	return rows, nil
}
