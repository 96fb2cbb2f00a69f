package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// open starts a plan node in this environment.
func (env *Env) open(n ir.Node) (Rows, error) {
	if env.Actuals != nil {
		return env.timed(n, func() (Rows, error) { return env.openNode(n) })
	}
	rows, err := env.openNode(n)
	if err == nil && env.Tap != nil && env.Tap.Node == n {
		rows = env.Tap.Wrap(rows)
	}
	return rows, err
}

func (env *Env) openNode(n ir.Node) (Rows, error) {
	if in := presortedInput(n); in != nil {
		return env.openSegmented(n, in)
	}
	return env.openOperator(n)
}

func (env *Env) openOperator(n ir.Node) (Rows, error) {
	switch n := n.(type) {
	case *ir.Values:
		return env.openValues(n)
	case *ir.Scan:
		return env.openScan(n)
	case *ir.Gather:
		return env.openGather(n)
	case *ir.FuncScan:
		return env.openFuncScan(n)
	case *ir.With:
		return env.openWith(n)
	case *ir.InitPlans:
		env.run.inits = n.Plans
		return env.open(n.Body)
	case *ir.CTEScan:
		return env.openCTE(n)
	case *ir.WorkScan:
		return env.openWork(n)
	case *ir.Filter:
		return env.openFilter(n)
	case *ir.Project:
		return env.openProject(n)
	case *ir.ProjectSet:
		return env.openProjectSet(n)
	case *ir.Sort:
		return env.openSort(n)
	case *ir.Widen:
		return env.openWiden(n)
	case *ir.Pages:
		return env.openPages(n), nil
	case *ir.Broadcast:
		return env.openBroadcast(n), nil
	case *ir.Presorted:
		return env.openPresorted(n)
	case *ir.Limit:
		return env.openLimit(n)
	case *ir.Aggregate:
		return env.openCounting(n)
	case *ir.Distinct:
		return env.openDistinct(n)
	case *ir.WindowAgg:
		return env.openWindow(n)
	case *ir.Join:
		return env.openJoin(n)
	case *ir.SetOp:
		return env.openSetOp(n)
	}
	return env.openWrite(n)
}

// openWrite starts the nodes that write or lock.
func (env *Env) openWrite(n ir.Node) (Rows, error) {
	switch n := n.(type) {
	case *ir.Lock:
		return env.openLock(n, n.OnDemand)
	case *ir.Insert:
		return env.openInsert(n)
	case *ir.Update, *ir.Delete:
		return env.openChange(n)
	case *ir.Merge:
		return env.openMerge(n)
	}
	return nil, types.Errorf("XX000", "no operator for plan node %T", n)
}

func (env *Env) openValues(n *ir.Values) (Rows, error) {
	if n.Given != nil {
		return sliceRows(n.Given), nil
	}
	if env.rowByRow(n) {
		return &lazyValues{env, n.Rows}, nil
	}
	rows := make([]types.Row, len(n.Rows))
	later := make([][]evaluator, len(n.Rows)) // of the rows that are not of constants alone
	for i, r := range n.Rows {
		if rows[i] = constants(r); rows[i] != nil {
			continue
		}
		var err error
		if later[i], err = env.compileOnce(r); err != nil {
			return nil, err
		}
	}
	i, whole, held := 0, OneBatch(n), int64(0)
	release := func() error {
		size := held
		held = 0
		return env.run.ledger.pass(-size)
	}
	return &feed{whole: whole, also: release, step: func(_ context.Context, emit func(types.Row)) (bool, error) {
		if i == len(rows) {
			return true, nil
		}
		row := rows[i]
		if row == nil {
			var err error
			if row, err = evalRow(env, later[i], nil); err != nil {
				return false, err
			}
			if size := largeIn(row); whole && size > 0 {
				held += size
				if err := env.run.ledger.pass(size); err != nil {
					return false, err
				}
			}
		}
		emit(row)
		i++
		return i == len(rows), nil
	}}, nil
}

// constants gives a row of constants alone; nil for another.
func constants(list []ir.Expr) types.Row {
	row := make(types.Row, len(list))
	for i, e := range list {
		c, ok := e.(*ir.Const)
		if !ok {
			return nil
		}
		row[i] = c.Value
	}
	return row
}

// evalRow evaluates a list of expressions to a new row.
func evalRow(env *Env, list []evaluator, in types.Row) (types.Row, error) {
	out := make(types.Row, len(list))
	if err := evalInto(out, env, list, in); err != nil {
		return nil, err
	}
	return out, nil
}

// evalInto is evalRow into a row of the caller's.
func evalInto(out types.Row, env *Env, list []evaluator, in types.Row) (err error) {
	for i, f := range list {
		if out[i], err = f(env, in); err != nil {
			return err
		}
	}
	return nil
}

func (env *Env) openFilter(n *ir.Filter) (Rows, error) {
	cond, err := env.compile(n.Cond)
	if err != nil {
		return nil, err
	}
	in, err := env.open(n.Input)
	if err != nil {
		return nil, err
	}
	if in = env.together(n.Input, in); ir.MayLock(n.Cond) { // a LIMIT above may need no further row
		in = &oneByOne{cursor: cursor{rows: in}}
	}
	var out []types.Row
	over := env.foreseeing()
	return &pipe{input: in, each: func(_ context.Context, batch []types.Row) ([]types.Row, error) {
		out = out[:0]
		for i, row := range batch {
			over.coming(batch[i+1:])
			v, err := cond(over, row)
			if err != nil {
				return nil, err
			}
			if v.IsTrue() {
				out = append(out, row)
			}
		}
		return out, nil
	}}, nil
}

// openLimit passes Count rows after Offset, and the ties of the last.
func (env *Env) openLimit(n *ir.Limit) (Rows, error) {
	skip, err := env.rowCount(n.Offset, "OFFSET", "2201X", 0)
	if err != nil {
		return nil, err
	}
	count, err := env.rowCount(n.Count, "LIMIT", "2201W", -1)
	if err != nil {
		return nil, err
	}
	if count == 0 { // opening the input would evaluate its keys, start its searches, and ask shards
		return &chain{}, nil
	}
	in, err := env.openLimited(n.Input, skip, count)
	if err != nil {
		return nil, err
	}
	l := &limitRows{input: in, left: count, skip: skip, dense: n.Dense}
	if len(n.Ties) > 0 {
		if l.ties, err = env.peers(n.Ties); err != nil {
			return nil, closing(err, in)
		}
	}
	return l, nil
}

// openLimited opens the input of a LIMIT: no row beyond the limit is locked.
func (env *Env) openLimited(n ir.Node, skip, count int64) (Rows, error) {
	lock, ok := n.(*ir.Lock)
	switch {
	case !ok:
		return env.open(n)
	case len(lock.Refills) == 0:
		return env.openLock(lock, true)
	case count < 0:
		return env.openFirstLocked(lock, -1)
	}
	return env.openFirstLocked(lock, skip+count)
}

// rowCount evaluates an argument of LIMIT or OFFSET; NULL and absence mean none.
func (env *Env) rowCount(e ir.Expr, what, code string, none int64) (int64, error) {
	if e == nil {
		return none, nil
	}
	v, err := EvalConst(env.run.ctx, e, env)
	if err != nil || v.IsNull() {
		return none, err
	}
	if v.AsInt() < 0 {
		return 0, types.Errorf(code, "%s must not be negative", what)
	}
	return v.AsInt(), nil
}

type limitRows struct {
	input Rows
	left  int64 // -1: no limit
	skip  int64
	ties  *peerGroups // nil without ties, and after the last of them
	dense bool        // left counts groups of ties
}

func (l *limitRows) Next(ctx context.Context) ([]types.Row, error) {
	for l.left != 0 || l.ties != nil {
		batch, err := l.input.Next(ctx)
		if err != nil {
			return nil, err
		}
		n := min(l.skip, int64(len(batch)))
		batch, l.skip = batch[n:], l.skip-n
		out, err := l.take(batch)
		if err != nil {
			return nil, err
		}
		if len(out) > 0 {
			return out, nil
		}
	}
	return nil, eof
}

// take gives the rows of a batch that pass.
func (l *limitRows) take(batch []types.Row) ([]types.Row, error) {
	if l.left < 0 {
		return batch, nil
	}
	if l.ties == nil {
		n := min(l.left, int64(len(batch)))
		l.left -= n
		return batch[:n], nil
	}
	for i, row := range batch {
		begins, err := l.ties.begins(row)
		switch {
		case err != nil:
			return nil, err
		case begins && l.left == 0:
			l.ties = nil
			return batch[:i], nil
		case l.left > 0 && (begins || !l.dense):
			l.left--
		}
	}
	return batch, nil
}

func (l *limitRows) Close() error { return l.input.Close() }
