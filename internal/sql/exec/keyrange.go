package exec

import (
	"bytes"
	"context"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// KeyPrefix is one combination of the values that an access path's equalities allow, and
// its bytes as the beginning of an index key.
type KeyPrefix struct {
	Values []types.Value
	Key    []byte
}

// KeyRange is a range of index keys: from Lo up to, but not with, Hi; nil for no end.
type KeyRange struct{ Lo, Hi []byte }

// usualKeyBytes is enough for one column of most keys.
const usualKeyBytes = 8

// KeyPrefixes enumerates the combinations of an access path's equalities, in order of their
// keys. Values of an IN list give one each; NULLs match nothing.
func KeyPrefixes(ctx context.Context, env *Env, a *ir.Access) ([]KeyPrefix, error) {
	keys, _, err := KeyCombinations(ctx, env, a.Prefix, math.MaxInt)
	if err != nil {
		return nil, err
	}
	prefixes := make([]KeyPrefix, len(keys))
	encoded := make([]byte, 0, usualKeyBytes*len(a.Prefix)) // earlier keys keep the memory that they have when this grows
	for n, values := range keys {
		start := len(encoded)
		for i, v := range values {
			encoded = types.AppendKey(encoded, v, a.Index.Keys[i].Desc, a.Index.Keys[i].NullsFirst)
		}
		prefixes[n] = KeyPrefix{Values: values, Key: slices.Clip(encoded[start:])}
	}
	slices.SortFunc(prefixes, func(a, b KeyPrefix) int { return bytes.Compare(a.Key, b.Key) })
	return slices.CompactFunc(prefixes, func(a, b KeyPrefix) bool { return bytes.Equal(a.Key, b.Key) }), nil
}

// KeyCombinations returns the combinations of values that some key conditions allow, in no order and
// perhaps repeated. Conditions from one list of rows give one for each row. ok is false if there would
// be more than most.
func KeyCombinations(ctx context.Context, env *Env, conds []ir.KeyCond, most int) (keys [][]types.Value, ok bool, err error) {
	keys = [][]types.Value{make([]types.Value, len(conds))}
	for i := range conds {
		if k := &conds[i]; len(keys) == 1 && len(k.Values) == 1 && k.Array == nil && k.List == nil && !k.Null { // the commonest
			if keys[0][i], err = EvalConst(ctx, k.Values[0], env); err != nil {
				return nil, false, err
			}
			if keys[0][i].IsNull() {
				keys = keys[:0]
			} else if most < 1 {
				return nil, false, nil
			}
			continue
		}
		columns := listColumns(conds, i)
		if columns != nil && columns[0] != i {
			continue
		}
		var choices []types.Value // each has a value for each of the columns
		if columns == nil {
			columns = []int{i}
			choices, err = condValues(ctx, env, conds[i])
		} else {
			choices, err = listRows(ctx, env, conds, columns)
		}
		n, before := len(choices)/len(columns), len(keys)
		if err != nil || n > 0 && before > most/n {
			return nil, false, err
		}
		copies := make([]types.Value, 0, max(n-1, 0)*before*len(conds))
		for keys = slices.Grow(keys, max(n-1, 0)*before); len(keys) < n*before; {
			copies = append(copies, keys[len(keys)%before]...)
			keys = append(keys, slices.Clip(copies[len(copies)-len(conds):]))
		}
		keys = keys[:n*before]
		for at, key := range keys {
			for j, column := range columns {
				key[column] = choices[at/before*len(columns)+j]
			}
		}
	}
	return keys, true, nil
}

// listColumns returns the positions of the conditions that come from the same list of rows as the i-th,
// or nil if that is the only one.
func listColumns(conds []ir.KeyCond, i int) (columns []int) {
	for j := 0; conds[i].List != nil && j < len(conds); j++ {
		if conds[j].List == conds[i].List {
			columns = append(columns, j)
		}
	}
	if len(columns) < 2 {
		return nil
	}
	return columns
}

// listRows evaluates some columns of a list of rows, row after row. It leaves out rows with a NULL.
func listRows(ctx context.Context, env *Env, conds []ir.KeyCond, columns []int) (out []types.Value, err error) {
	for row := range conds[columns[0]].Picks {
		start := len(out)
		for _, column := range columns {
			k := &conds[column]
			v, err := EvalConst(ctx, k.Values[k.Picks[row]], env)
			if err != nil {
				return nil, err
			}
			out = append(out, v)
		}
		if slices.ContainsFunc(out[start:], types.Value.IsNull) {
			out = out[:start]
		}
	}
	return out, nil
}

// condValues evaluates the values that a key column may have; an equality never matches NULL.
func condValues(ctx context.Context, env *Env, cond ir.KeyCond) ([]types.Value, error) {
	if cond.Null {
		return []types.Value{types.Null}, nil
	}
	var out []types.Value
	for _, e := range cond.Values {
		v, err := EvalConst(ctx, e, env)
		if err != nil {
			return nil, err
		}
		if !v.IsNull() {
			out = append(out, v)
		}
	}
	if cond.Array == nil {
		return out, nil
	}
	v, err := EvalConst(ctx, cond.Array, env)
	if err != nil || v.IsNull() {
		return out, err
	}
	for _, x := range v.AsArray().Elems {
		if !x.IsNull() {
			out = append(out, x)
		}
	}
	return out, nil
}

// Bounded applies an access path's range on the column after the prefix; ok is false when
// a bound is NULL or nothing can lie in it. The order of a descending key column turns the
// ends around.
func Bounded(ctx context.Context, env *Env, a *ir.Access, prefix []byte) (r KeyRange, ok bool, err error) {
	r = KeyRange{Lo: prefix, Hi: PrefixEnd(prefix)}
	if a.Like != nil {
		if a, err = withPattern(ctx, env, a); a == nil || err != nil {
			return r, false, err
		}
	}
	if a.Low == nil && a.High == nil && !a.NotNull {
		return r, true, nil
	}
	k := a.Index.Keys[len(a.Prefix)]
	for _, b := range []*ir.Bound{a.Low, a.High} {
		if b == nil {
			continue
		}
		v, err := EvalConst(ctx, b.Value, env)
		if err != nil || v.IsNull() {
			return r, false, err
		}
		key := types.AppendKey(slices.Clone(prefix), v, k.Desc, k.NullsFirst)
		if (b == a.Low) != k.Desc { // the lower end of the keys
			if r.Lo = key; !b.Inclusive {
				r.Lo = PrefixEnd(key)
			}
		} else if r.Hi = key; b.Inclusive {
			r.Hi = PrefixEnd(key)
		}
	}
	r.withoutNulls(k, prefix)
	return r, r.Hi == nil || bytes.Compare(r.Lo, r.Hi) < 0, nil
}

// withPattern gives an access path with the range of its pattern, nil for a pattern that is NULL.
func withPattern(ctx context.Context, env *Env, a *ir.Access) (*ir.Access, error) {
	v, err := EvalConst(ctx, a.Like.Args[1], env)
	if err != nil || v.IsNull() {
		return nil, err
	}
	c := *a
	low, high := ir.LikeRange(v.AsText())
	bound := func(text string, inclusive bool) *ir.Bound {
		if text == "" {
			return nil
		}
		return &ir.Bound{Value: &ir.Const{Value: types.Text(text), Typ: types.T(types.TextOID)}, Inclusive: inclusive}
	}
	c.Like, c.Low, c.High = nil, bound(low, true), bound(high, false)
	return &c, nil
}

// Narrows tells whether an access path leaves rows out: a pattern that begins with a wildcard
// does not.
func Narrows(ctx context.Context, env *Env, a *ir.Access) (bool, error) {
	if a.Like == nil || len(a.Prefix) > 0 {
		return true, nil
	}
	c, err := withPattern(ctx, env, a)
	return c == nil || c.Low != nil, err
}

// withoutNulls cuts the NULLs off a range that is open at their end: they are outside of
// every range.
func (r *KeyRange) withoutNulls(k catalog.IndexKey, prefix []byte) {
	null := types.AppendKey(slices.Clone(prefix), types.Null, k.Desc, k.NullsFirst)
	if k.NullsFirst {
		if bytes.Compare(r.Lo, null) <= 0 {
			r.Lo = PrefixEnd(null)
		}
	} else if r.Hi == nil || bytes.Compare(r.Hi, null) > 0 {
		r.Hi = null
	}
}

// PrefixEnd is the first key behind all that begin with prefix, nil if there is none.
func PrefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}
