package exec

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// chooseAccess returns a scan with the access path that suits the values of this run: another or none if
// that is cheaper, and one by fewer columns if their values have too many combinations.
func (env *Env) chooseAccess(n *ir.Scan) (_ *ir.Scan, err error) {
	a := n.Access
	if a == nil {
		return n, nil
	}
	pays := true
	if a.Breakeven != nil {
		if pays, err = a.Pays(func(e ir.Expr) (types.Value, error) { return EvalConst(env.run.ctx, e, env) }); err != nil {
			return nil, err
		}
	}
	if !pays {
		a = a.Breakeven.Otherwise
	} else if a, err = env.fewCombinations(a); a == n.Access || err != nil {
		return n, err
	}
	chosen := *n
	chosen.Access = a
	if actual := env.actual(n); actual != nil {
		if env.Actuals[&chosen] = actual; a == nil {
			actual.WholeScans++
		}
	}
	return &chosen, nil
}

// combinationsMax bounds the keys that are sought for lists on several columns, whose number is the product
// of their lengths.
const combinationsMax = 1 << 16

// fewCombinations cuts an access path off before the list that takes it over combinationsMax. The scan's
// filter tests the remaining columns.
func (env *Env) fewCombinations(a *ir.Access) (*ir.Access, error) {
	isList := func(k ir.KeyCond) bool { return k.Array != nil || len(k.Values) > 1 }
	first := slices.IndexFunc(a.Prefix, isList)
	if first < 0 || !slices.ContainsFunc(a.Prefix[first+1:], isList) {
		return a, nil
	}
	combinations := 1
	for i := first; i < len(a.Prefix); i++ {
		values, err := condValues(env.run.ctx, env, a.Prefix[i])
		if err != nil {
			return nil, err
		}
		if combinations > 1 && len(values) > 1 && combinations*len(values) > combinationsMax {
			short := *a
			short.Prefix, short.Low, short.High, short.Like = a.Prefix[:i], nil, nil, nil
			short.NotNull, short.Few, short.Breakeven = false, false, nil
			return &short, nil
		}
		combinations *= len(values)
	}
	return a, nil
}

// shut reports whether the Gate of a scan lets no row pass in this run.
func (env *Env) shut(n *ir.Scan) (bool, error) {
	if n.Gate == nil {
		return false, nil
	}
	open, err := EvalConst(env.run.ctx, n.Gate, env)
	return !open.IsTrue(), err
}
