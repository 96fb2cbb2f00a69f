package exec

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// cteFrame holds the results of the common table expressions in reach.
type cteFrame struct {
	scope
	up         *cteFrame
	env        *Env               // of the With
	rows       map[*ir.CTE]*Spool // nil for one that nobody has read yet, and for recursive and lazy ones
	recursions map[*ir.CTE]*recursion
	lazy       map[*ir.CTE]*lazyCTE
}

// workFrame is the table that a recursive expression's WorkScans read.
type workFrame struct {
	scope
	up   *workFrame
	cte  *ir.CTE
	rows *Spool
}

// openWith makes the expressions available to the body. Writing ones run at once and
// whole, the others when they are first read.
func (env *Env) openWith(n *ir.With) (Rows, error) {
	sub := *env
	sub.ctes = &cteFrame{scope: env.within(), up: env.ctes, rows: make(map[*ir.CTE]*Spool)}
	sub.ctes.env = &sub
	for _, c := range n.CTEs {
		sub.ctes.rows[c] = nil
	}
	for _, c := range n.CTEs {
		if rel, kind := writtenBy(c.Plan); rel != nil {
			affected := env.run.affected
			if _, err := sub.cteRows(env.run.ctx, c); err != nil {
				return nil, err
			}
			env.run.with.note(n, tableWrite{rel, kind, env.run.affected - affected})
			env.run.affected = affected // the tag counts the body's rows only
		}
	}
	body, err := sub.open(n.Body)
	if err != nil {
		return nil, err
	}
	return &closingRows{Rows: body, also: sub.ctes.close}, nil
}

func (f *cteFrame) close() error {
	err := f.end(f.env.run)
	for _, l := range f.lazy {
		err = errors.Join(err, l.close())
	}
	for _, rows := range f.rows {
		if rows != nil {
			err = errors.Join(err, rows.Close())
		}
	}
	for _, r := range f.recursions {
		err = errors.Join(err, r.close())
	}
	return err
}

func (f *workFrame) close(run *run) error { return errors.Join(f.end(run), f.rows.Close()) }

// writes tells whether the node itself is a writing statement.
func writes(n ir.Node) bool {
	rel, _ := writtenBy(n)
	return rel != nil
}

// writtenBy returns the relation and the kind of a writing statement, or nil for another node.
func writtenBy(n ir.Node) (_ *catalog.Relation, kind string) {
	switch n := n.(type) {
	case *ir.Insert:
		return n.Rel, "INSERT"
	case *ir.Update:
		return n.Rel, "UPDATE"
	case *ir.Delete:
		return n.Rel, "DELETE"
	case *ir.With:
		return writtenBy(n.Body)
	case *ir.Gather:
		if !n.Relayed {
			return writtenBy(n.Fragment)
		}
	}
	return nil, ""
}

// withWrites is what the writing expressions of a statement have done, which its tag leaves out.
type withWrites struct {
	all  []tableWrite
	body ir.Node
}

type tableWrite struct {
	rel  *catalog.Relation
	kind string
	rows int64
}

func (w *withWrites) note(n *ir.With, write tableWrite) {
	w.all, w.body = append(w.all, write), n.Body
}

// EachWrite calls f with the rows that each writing part of the statement q has changed. Like Count, it is final after Rows
// came to its end.
func (r *Result) EachWrite(q *plan.Query, f func(rel *catalog.Relation, kind string, rows int64)) {
	rel, kind := q.Target, q.Kind
	if r.with != nil && len(r.with.all) > 0 { // Target is then that of the first expression
		for _, w := range r.with.all {
			f(w.rel, w.kind, w.rows)
		}
		rel, kind = writtenBy(r.with.body)
	}
	if rel != nil {
		f(rel, kind, r.Count())
	}
}

// cteRows gives the rows of an expression, computing them at first use.
func (env *Env) cteRows(ctx context.Context, c *ir.CTE) (*Spool, error) {
	for f := env.ctes; f != nil; f = f.up {
		rows, ok := f.rows[c]
		if !ok {
			continue
		}
		if rows != nil {
			return rows, nil
		}
		rows, err := f.env.computeCTE(ctx, c)
		if err != nil {
			return nil, errors.Join(err, rows.Close())
		}
		f.rows[c] = rows
		return rows, nil
	}
	return nil, types.Errorf("XX000", "WITH query %q is out of reach", c.Name)
}

func (env *Env) openCTE(n *ir.CTEScan) (Rows, error) {
	return &deferred{start: func(ctx context.Context) (Rows, error) {
		if n.CTE.Recursive != nil {
			r, err := env.recursion(n.CTE)
			if err != nil {
				return nil, err
			}
			return &recursiveRows{r: r}, nil
		}
		if n.CTE.Lazy {
			l, err := env.lazyCTE(n.CTE)
			if err != nil {
				return nil, err
			}
			return &lazyRows{cte: l}, nil
		}
		rows, err := env.cteRows(ctx, n.CTE)
		if err != nil {
			return nil, err
		}
		return rows.Read(), nil
	}}, nil
}

// computeCTE runs an expression that is not recursive.
func (env *Env) computeCTE(ctx context.Context, c *ir.CTE) (all *Spool, err error) {
	all = env.run.ledger.newSpool()
	in, err := env.open(c.Plan)
	if err != nil {
		return all, err
	}
	return all, all.fill(ctx, in)
}

func (env *Env) openWork(n *ir.WorkScan) (Rows, error) {
	for f := env.work; f != nil; f = f.up {
		if f.cte == n.CTE {
			return f.rows.Read(), nil
		}
	}
	return nil, types.Errorf("XX000", "recursive query %q is out of reach", n.CTE.Name)
}

// openGather asks shards. Inside a sub-plan, where the same rows would be asked for
// again and again, they are kept.
func (env *Env) openGather(n *ir.Gather) (Rows, error) {
	if writes(n) {
		return env.openWritingGather(n)
	}
	if rows, ok := env.found.rows[n]; ok {
		return rows(), nil
	}
	if env.frame == nil || ir.ReadsOuter(n) {
		return env.Source.Gather(env.run.ctx, env, n)
	}
	return &deferred{start: func(ctx context.Context) (Rows, error) {
		rows := env.run.cached[n]
		if rows == nil {
			in, err := env.Source.Gather(ctx, env, n)
			if err != nil {
				return nil, err
			}
			rows = env.run.ledger.newSpool()
			if err := rows.fill(ctx, in); err != nil {
				return nil, err
			}
			if env.run.cached == nil {
				env.run.cached = make(map[ir.Node]*Spool)
			}
			env.run.cached[n] = rows
		}
		return rows.Read(), nil
	}}, nil
}

// openWritingGather counts what shards wrote: the rows of RETURNING, or the numbers
// that they answer without it.
func (env *Env) openWritingGather(n *ir.Gather) (Rows, error) {
	in, err := env.Source.Gather(env.run.ctx, env, n)
	if err != nil {
		return nil, err
	}
	return &pipe{input: in, each: func(_ context.Context, batch []types.Row) ([]types.Row, error) {
		if len(n.Columns) > 0 {
			env.run.affected += int64(len(batch))
			return batch, nil
		}
		for _, row := range batch {
			env.run.affected += row[0].AsInt()
		}
		return nil, nil
	}}, nil
}
