package exec

import (
	"errors"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// compiledKey is what a compiled expression depends on besides itself: it may remember results
// of sub-plans that read common table expressions, those of these frames.
type compiledKey struct {
	e    ir.Expr
	ctes *cteFrame
	work *workFrame
}

// scope is what is compiled for a frame alone, which may be one of a million rounds. It ends with
// the frame.
type scope struct {
	depth int // greater than that of every frame around it
	keys  []compiledKey
	subs  []*subPlan
}

// within gives the scope of a new frame.
func (env *Env) within() scope {
	depth := 0
	if env.ctes != nil {
		depth = env.ctes.depth
	}
	if env.work != nil {
		depth = max(depth, env.work.depth)
	}
	return scope{depth: depth + 1}
}

// end forgets what was compiled for a frame.
func (s *scope) end(run *run) error {
	var err error
	for _, k := range s.keys {
		delete(run.compiled, k)
	}
	for _, sub := range s.subs {
		err = errors.Join(err, sub.close())
	}
	s.keys, s.subs = nil, nil
	return err
}

// scope gives the inner one of the frames that a compiled expression depends on; nil for none.
func (k compiledKey) scope() *scope {
	switch {
	case k.ctes == nil && k.work == nil:
		return nil
	case k.work == nil || k.ctes != nil && k.ctes.depth > k.work.depth:
		return &k.ctes.scope
	}
	return &k.work.scope
}

// keyOf finds the frames that an expression depends on.
func (env *Env) keyOf(e ir.Expr) compiledKey {
	k := compiledKey{e: e}
	if env.ctes == nil && env.work == nil {
		return k
	}
	reads, ok := env.run.reads[e]
	if !ok {
		reads = readsOf(e)
		if env.run.reads == nil {
			env.run.reads = make(map[ir.Expr][]*ir.CTE)
		}
		env.run.reads[e] = reads
	}
	for _, c := range reads {
		for f := env.ctes; f != nil; f = f.up {
			if _, ok := f.rows[c]; ok && (k.ctes == nil || k.ctes.depth < f.depth) {
				k.ctes = f
			}
		}
		for f := env.work; f != nil; f = f.up {
			if f.cte == c && (k.work == nil || k.work.depth < f.depth) {
				k.work = f
			}
		}
	}
	return k
}

// readsOf gives the common table expressions that sub-plans of an expression read.
func readsOf(e ir.Expr) (out []*ir.CTE) {
	ir.Walk(e, func(x ir.Expr) bool {
		if s, ok := x.(*ir.SubPlan); ok {
			ir.EachNode(s.Plan, func(n ir.Node) bool {
				switch n := n.(type) {
				case *ir.CTEScan:
					out = append(out, n.CTE)
				case *ir.WorkScan:
					out = append(out, n.CTE)
				}
				return true
			})
		}
		return true
	})
	return out
}
