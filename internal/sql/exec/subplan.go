package exec

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// subRows is the result of a sub-plan for one frame of outer values.
type subRows struct {
	rows []types.Row
	held int64 // bytes of them
	kept bool  // for frames to come

	// Of ANY and ALL, instead of rows, which may be more than memory holds.
	list *Spool
	set  *KeySet // the same without NULLs, made at first use by an equality
	null bool    // some row has a NULL
}

func (r *subRows) close() error {
	if r.list == nil {
		return nil
	}
	err := r.list.Close()
	if r.set != nil {
		err = errors.Join(err, r.set.close())
	}
	return err
}

// maxRemembered is how many results of a correlated sub-plan are kept.
const maxRemembered = 1024

// compileSubPlan runs the plan for each row, or once when it needs nothing of the row;
// results are remembered by the values handed in.
func (env *Env) compileSubPlan(e *ir.SubPlan) (evaluator, error) {
	args, err := env.compileAll(e.Args)
	if err != nil {
		return nil, err
	}
	left, err := env.compileAll(e.Left)
	if err != nil {
		return nil, err
	}
	s := &subPlan{
		e: e, args: args, left: left, pure: ir.Repeatable(e.Plan) || len(e.Args) == 0 && !ir.ReadsOuter(e.Plan),
		known: make(map[string]*subRows), mem: account{l: env.run.ledger},
	}
	for _, a := range e.Args {
		s.types = append(s.types, a.Type())
	}
	if len(e.Args) > 0 && e.Foreseeable() {
		s.sight = env.foresight(e.Plan, false)
	}
	if frame := env.keyOf(e).scope(); frame != nil {
		frame.subs = append(frame.subs, s)
	}
	return s.eval, nil
}

// compileInitValue gives the value of a sub-plan that runs once, at its first use; all
// places that use it share it.
func (env *Env) compileInitValue(e *ir.InitValue) (evaluator, error) {
	if e.Index >= len(env.run.inits) { // EXPLAIN asks for it outside a run
		return nil, types.Errorf("55000", "the value of InitPlan %d is not known before the statement runs", e.Index+1)
	}
	top := *env
	top.frame, top.ctes, top.work = nil, nil, nil
	f, err := top.compile(env.run.inits[e.Index])
	if err != nil {
		return nil, err
	}
	return func(*Env, types.Row) (types.Value, error) { return f(&top, nil) }, nil
}

type subPlan struct {
	e          *ir.SubPlan
	args, left []evaluator
	types      []types.Type // of args
	known      map[string]*subRows
	frames     types.Keeper
	mem        account          // of its rows
	held       int64            // by all that is known
	sight      *foresight       // nil if the plan needs none
	ready      map[string]found // by frame, what it has found
	pure       bool             // the same arguments give the same result; without any the plan runs once, whatever it does
}

func (s *subPlan) eval(env *Env, row types.Row) (types.Value, error) {
	sub, err := s.run(env, row)
	if err != nil {
		return types.Null, err
	}
	v, err := s.value(env, row, sub)
	if !sub.kept {
		s.mem.free(sub.held)
		err = errors.Join(err, sub.close())
	}
	return v, err
}

// value makes the value of the expression from the rows of the plan.
func (s *subPlan) value(env *Env, row types.Row, sub *subRows) (types.Value, error) {
	switch s.e.Kind {
	case ir.ExistsPlan:
		return types.Bool(len(sub.rows) > 0), nil
	case ir.ScalarPlan:
		switch len(sub.rows) {
		case 0:
			return types.Null, nil
		case 1:
			return sub.rows[0][0], nil
		}
		return types.Null, types.Errorf("21000", "more than one row returned by a subquery used as an expression")
	case ir.ArrayPlan:
		values := make([]types.Value, len(sub.rows))
		for i, r := range sub.rows {
			values[i] = r[0]
		}
		if types.IsArray(s.e.Plan.Cols()[0].Type.OID) {
			return stack(types.ElemOf(s.e.Typ.OID), values)
		}
		return types.NewArray(types.ElemOf(s.e.Typ.OID), values), nil
	}
	l, err := evalRow(env, s.left, row)
	if err != nil {
		return types.Null, err
	}
	return s.quantify(env, l, sub)
}

// run gives the rows of the plan for this row.
func (s *subPlan) run(env *Env, row types.Row) (*subRows, error) {
	frame, err := evalRow(env, s.args, row)
	if err != nil {
		return nil, err
	}
	key := s.key(frame)
	if sub := s.known[key]; sub != nil {
		return sub, nil
	}
	if err := interrupted(env.run.ctx); err != nil {
		return nil, err
	}
	for i, v := range frame { // a remembered result may point into it, and a scan's filter gets rows that the scan reuses
		frame[i] = s.frames.Keep(v)
	}
	in := env.inFrame(frame)
	if s.sight != nil {
		if err := s.foresee(env, in, key); err != nil {
			return nil, err
		}
	}
	rows, err := in.open(s.e.Plan)
	if err != nil {
		return nil, err
	}
	sub := &subRows{}
	switch s.e.Kind {
	case ir.ExistsPlan:
		err = s.read(env.run.ctx, sub, rows, 1)
	case ir.ScalarPlan:
		err = s.read(env.run.ctx, sub, rows, 2)
	case ir.ArrayPlan:
		err = s.read(env.run.ctx, sub, rows, -1)
	default:
		sub.list = env.run.ledger.newSpool()
		err = sub.list.fill(env.run.ctx, rows)
	}
	if err == nil && s.pure {
		err = s.remember(key, sub)
	}
	if err != nil {
		s.mem.free(sub.held)
		return nil, errors.Join(err, sub.close())
	}
	return sub, nil
}

// foresee finds what shards have for a frame. Where that is not known it asks for the frames of the
// rows to come, too.
func (s *subPlan) foresee(env, in *Env, key string) error {
	if known, ok := s.ready[key]; ok {
		in.found = known
		return nil
	}
	s.ready = map[string]found{key: {}}
	frames, keys := []*Env{in}, []string{key}
	most, size := s.sight.room(env.run.ctx, in), len(key)
	for i := 0; env.ahead != nil && i < len(env.ahead.rows) && len(frames) < most && size < batchBytes; i++ {
		frame, err := evalRow(env, s.args, env.ahead.rows[i])
		if err != nil { // it counts when the statement comes to this row
			continue
		}
		next := s.key(frame)
		if _, twice := s.ready[next]; twice || s.known[next] != nil {
			continue
		}
		s.ready[next] = found{}
		size += len(next)
		frames, keys = append(frames, env.inFrame(frame)), append(keys, next)
	}
	if err := s.sight.ask(env.run.ctx, env, frames); err != nil {
		return err
	}
	for i, frame := range frames {
		s.ready[keys[i]] = frame.found
	}
	return nil
}

// close ends the use of a sub-plan.
func (s *subPlan) close() error {
	err := s.forget()
	if s.sight != nil {
		s.ready, err = nil, errors.Join(err, s.sight.close())
	}
	return err
}

// key tells apart all frames that may give other results: equal values may be different ones,
// such as 1.0 and 1.00.
func (s *subPlan) key(frame types.Row) string {
	return string(types.AppendRow(nil, s.types, frame))
}

// read takes the first rows, as many as limit says, or all, and closes them.
func (s *subPlan) read(ctx context.Context, sub *subRows, rows Rows, limit int) error {
	for limit < 0 || len(sub.rows) < limit {
		batch, err := rows.Next(ctx)
		if isEOF(err) {
			break
		}
		if err != nil {
			return closing(err, rows)
		}
		sub.rows = append(sub.rows, batch...)
		size := rowsSize(batch)
		sub.held += size
		if err := s.mem.grow(size); err != nil {
			return closing(err, rows)
		}
	}
	return rows.Close()
}

// remember keeps a result. When there is no room for more, those that were kept before go.
func (s *subPlan) remember(key string, sub *subRows) error {
	all := sub.held + int64(len(key))
	if sub.list != nil {
		all += 2 * sub.list.mem.held // which counts itself, as does the set
	}
	if s.mem.l.tight(s.held + all) {
		if err := s.forget(); err != nil {
			return err
		}
		if err := s.mem.grow(sub.held); err != nil {
			return err
		}
	}
	if len(s.known) == maxRemembered {
		return nil
	}
	s.known[key], sub.kept = sub, true
	s.held += all
	return s.mem.grow(int64(len(key)))
}

// forget gives back what all kept results hold.
func (s *subPlan) forget() error {
	var err error
	for _, old := range s.known {
		err = errors.Join(err, old.close())
	}
	clear(s.known)
	s.held = 0
	s.mem.close()
	return err
}

// quantify is left op ANY/ALL (rows) in three-valued logic.
func (s *subPlan) quantify(env *Env, l types.Row, sub *subRows) (types.Value, error) {
	all := s.e.Kind == ir.AllPlan
	if sub.list.Len() == 0 {
		return types.Bool(all), nil
	}
	if s.hashes(l) {
		found, err := sub.has(env.run, l)
		switch {
		case err != nil:
			return types.Null, err
		case found:
			return types.Bool(!all), nil
		case !sub.null:
			return types.Bool(all), nil
		case len(l) == 1:
			return types.Null, nil
		}
	}
	result := types.Bool(all)
	rows := cursor{rows: sub.list.Read()}
	for {
		r, ok, err := rows.next(env.run.ctx)
		if err != nil || !ok {
			return result, err
		}
		v, err := compareRow(env.Builtin, s.e, l, r)
		if err != nil {
			return types.Null, err
		}
		if v.IsNull() {
			result = types.Null
		} else if v.AsBool() != all {
			return types.Bool(!all), nil
		}
	}
}

// hashes tells whether the rows equal to l decide: for = ANY and <> ALL over values of equal
// types.
func (s *subPlan) hashes(l types.Row) bool {
	all := s.e.Kind == ir.AllPlan
	if !(s.e.Op == "=" && !all || s.e.Op == "<>" && all) {
		return false
	}
	for i, x := range s.e.Left {
		if x.Type().OID != s.e.Plan.Cols()[i].Type.OID || l[i].IsNull() {
			return false
		}
	}
	return true
}

// has tells whether a row is among those of the plan.
func (r *subRows) has(run *run, row types.Row) (bool, error) {
	if r.set == nil {
		r.set = run.ledger.newKeySet()
		if err := eachBatch(run.ctx, r.list.Read(), func(batch []types.Row) error {
			for _, row := range batch {
				if hasNull(row) {
					r.null = true
				} else if _, err := r.set.Add(run.ctx, hashKey(nil, row)); err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			return false, err
		}
	}
	return r.set.Has(hashKey(nil, row))
}

func hasNull(r types.Row) bool {
	for _, v := range r {
		if v.IsNull() {
			return true
		}
	}
	return false
}

// compareRow compares a row with one of the sub-plan: = when all fields are, <> when
// any is.
func compareRow(ctx *builtin.Context, e *ir.SubPlan, l, r types.Row) (types.Value, error) {
	decides := e.Op == "<>" && len(l) > 1 // one true decides, else one false
	result := types.Bool(!decides)
	for i, fn := range e.Fns {
		v := types.Null
		if !fn.Strict || !l[i].IsNull() && !r[i].IsNull() {
			var err error
			if v, err = fn.Eval(ctx, []types.Value{l[i], r[i]}); err != nil {
				return v, err
			}
		}
		if len(l) == 1 {
			return v, nil
		}
		if v.IsNull() {
			result = types.Null
		} else if v.AsBool() == decides {
			return v, nil
		}
	}
	return result, nil
}
