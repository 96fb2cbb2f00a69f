package exec

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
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

// KeyPrefixes enumerates the combinations of an access path's equalities, in order of their
// keys. Values of an IN list give one each; NULLs match nothing.
func KeyPrefixes(ctx context.Context, env *Env, a *plan.Access) ([]KeyPrefix, error) {
	prefixes := []KeyPrefix{{}}
	for i, cond := range a.Prefix {
		values, err := condValues(ctx, env, cond)
		if err != nil {
			return nil, err
		}
		k := a.Index.Keys[i]
		var next []KeyPrefix
		for _, p := range prefixes {
			for _, v := range values {
				next = append(next, KeyPrefix{
					Values: append(slices.Clone(p.Values), v),
					Key:    types.AppendKey(slices.Clone(p.Key), v, k.Desc, k.NullsFirst),
				})
			}
		}
		prefixes = next
	}
	slices.SortFunc(prefixes, func(a, b KeyPrefix) int { return bytes.Compare(a.Key, b.Key) })
	return slices.CompactFunc(prefixes, func(a, b KeyPrefix) bool { return bytes.Equal(a.Key, b.Key) }), nil
}

// condValues evaluates the values that a key column may have; an equality never matches NULL.
func condValues(ctx context.Context, env *Env, cond plan.KeyCond) ([]types.Value, error) {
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
func Bounded(ctx context.Context, env *Env, a *plan.Access, prefix []byte) (r KeyRange, ok bool, err error) {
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
	for _, b := range []*plan.Bound{a.Low, a.High} {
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
func withPattern(ctx context.Context, env *Env, a *plan.Access) (*plan.Access, error) {
	v, err := EvalConst(ctx, a.Like.Args[1], env)
	if err != nil || v.IsNull() {
		return nil, err
	}
	c := *a
	low, high := plan.LikeRange(v.AsText())
	bound := func(text string, inclusive bool) *plan.Bound {
		if text == "" {
			return nil
		}
		return &plan.Bound{Value: &plan.Const{Value: types.Text(text), Typ: types.T(types.TextOID)}, Inclusive: inclusive}
	}
	c.Like, c.Low, c.High = nil, bound(low, true), bound(high, false)
	return &c, nil
}

// Narrows tells whether an access path leaves rows out: a pattern that begins with a wildcard
// does not.
func Narrows(ctx context.Context, env *Env, a *plan.Access) (bool, error) {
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
