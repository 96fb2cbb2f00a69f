package builtin

import (
	"maps"

	"github.com/heliosdb/helios/internal/sql/ltree"
	"github.com/heliosdb/helios/types"
)

func ltreeValue(path string, err error) (types.Value, error) { return types.Bytes([]byte(path)), err }

func parseLtree(text types.Value) (types.Value, error) {
	return types.ParseText(types.T(types.LtreeOID), text.AsText(), nil)
}

// ltreeFuncs are the functions of ltree.
func ltreeFuncs() map[string]evalFunc {
	concat := onTexts(func(a, b string) (types.Value, error) { return ltreeValue(ltree.Concat(a, b)) })
	addText := func(at int) evalFunc {
		return func(ctx *Context, a []types.Value) (_ types.Value, err error) {
			paths := []types.Value{a[0], a[1]}
			if paths[at], err = parseLtree(a[at]); err != nil {
				return types.Null, err
			}
			return concat(ctx, paths)
		}
	}
	m := map[string]evalFunc{
		"nlevel":         onText(func(path string) (types.Value, error) { return types.Int(int64(ltree.Levels(path))), nil }),
		"ltree2text":     onText(func(path string) (types.Value, error) { return types.Text(path), nil }),
		"text2ltree":     func(_ *Context, a []types.Value) (types.Value, error) { return parseLtree(a[0]) },
		"ltree_addltree": concat, "ltree_addtext": addText(1), "ltree_textadd": addText(0),
		"subpath": subpath, "lca": commonAncestor,
		"subltree": func(_ *Context, a []types.Value) (types.Value, error) {
			return ltreeValue(ltree.Slice(a[0].AsText(), int(a[1].AsInt()), int(a[2].AsInt())))
		},
		"index": plain(func(a []types.Value) types.Value {
			start := 0
			if len(a) > 2 {
				start = int(a[2].AsInt())
			}
			return types.Int(int64(ltree.Index(a[0].AsText(), a[1].AsText(), start)))
		}),
		"ltxtq_send": plain(func(a []types.Value) types.Value {
			return types.Bytes(types.AppendBinary(nil, types.T(types.LtxtqueryOID), a[0]))
		}),
	}
	maps.Copy(m, ltreeTests())
	return m
}

// subpath takes negative numbers as counted from the end.
func subpath(_ *Context, a []types.Value) (types.Value, error) {
	levels, start := ltree.Levels(a[0].AsText()), int(a[1].AsInt())
	for range 2 { // as in PostgreSQL 15, an offset before the first label wraps around once more
		if start < 0 {
			start += levels
		}
	}
	end := levels
	if len(a) > 2 {
		if end = start + int(a[2].AsInt()); end < start {
			end += levels - start
		}
	}
	return ltreeValue(ltree.Slice(a[0].AsText(), start, end))
}

// ltreeList returns the elements of an array argument, or any other argument by itself.
func ltreeList(v types.Value) ([]types.Value, error) {
	if v.Kind() != types.KindArray {
		return []types.Value{v}, nil
	}
	if len(v.AsArray().Dims) > 1 {
		return nil, types.Errorf("2202E", "array must be one-dimensional")
	}
	for _, e := range v.AsArray().Elems {
		if e.IsNull() {
			return nil, types.Errorf("22004", "array must not contain nulls")
		}
	}
	return v.AsArray().Elems, nil
}

func commonAncestor(_ *Context, a []types.Value) (_ types.Value, err error) {
	if len(a) == 1 {
		if a, err = ltreeList(a[0]); err != nil {
			return types.Null, err
		}
	}
	paths := make([]string, len(a))
	for i, v := range a {
		paths[i] = v.AsText()
	}
	if ancestor, ok := ltree.CommonAncestor(paths); ok {
		return ltreeValue(ancestor, nil)
	}
	return types.Null, nil
}

// pathTest tests a path against another one or a query.
type pathTest func(ctx *Context, path string, other types.Value) (bool, error)

var lqueries cache[[]types.LqueryLevel]

func matchesLquery(ctx *Context, path string, query types.Value) (bool, error) {
	const cachedBytesMax = 1 << 10
	levels := lqueries.get(query.AsText())
	if levels == nil {
		own := types.Text(string(query.AsBytes())) // the cache outlives the row that query points into
		if levels = new(own.AsLquery()); len(own.AsText()) <= cachedBytesMax {
			lqueries.put(own.AsText(), levels)
		}
	}
	return ltree.Matches(*levels, path, ctx.check)
}

// first returns the first of the paths that passes the test with one of others, or NULL. Each of
// the two is an array or a single value.
func (test pathTest) first(ctx *Context, a []types.Value) (types.Value, error) {
	paths, err := ltreeList(a[0])
	if err != nil {
		return types.Null, err
	}
	others, err := ltreeList(a[1])
	for _, path := range paths {
		if err := ctx.check(); err != nil {
			return types.Null, err
		}
		for _, other := range others {
			if ok, err := test(ctx, path.AsText(), other); ok || err != nil {
				return path, err
			}
		}
	}
	return types.Null, err
}

func (test pathTest) exists(ctx *Context, a []types.Value) (types.Value, error) {
	found, err := test.first(ctx, a)
	return types.Bool(!found.IsNull()), err
}

func (test pathTest) commuted(ctx *Context, a []types.Value) (types.Value, error) {
	return test.exists(ctx, []types.Value{a[1], a[0]})
}

// ltreeTests are the functions behind the operators @>, <@, ~, ? and @, and those that begin with ?.
func ltreeTests() map[string]evalFunc {
	above := pathTest(func(_ *Context, path string, other types.Value) (bool, error) {
		return ltree.IsAncestor(path, other.AsText()), nil
	})
	below := pathTest(func(_ *Context, path string, other types.Value) (bool, error) {
		return ltree.IsAncestor(other.AsText(), path), nil
	})
	words := pathTest(func(ctx *Context, path string, query types.Value) (bool, error) {
		return ltree.MatchesText(query.AsLtxtquery(), ltree.Labels(path), ctx.check)
	})
	like := pathTest(matchesLquery)
	return map[string]evalFunc{
		"ltree_isparent": above.exists, "_ltree_isparent": above.exists, "_ltree_r_isparent": above.commuted, "_ltree_extract_isparent": above.first,
		"ltree_risparent": below.exists, "_ltree_risparent": below.exists, "_ltree_r_risparent": below.commuted, "_ltree_extract_risparent": below.first,
		"ltq_regex": like.exists, "lt_q_regex": like.exists, "_ltq_regex": like.exists, "_lt_q_regex": like.exists, "_ltq_extract_regex": like.first,
		"ltq_rregex": like.commuted, "lt_q_rregex": like.commuted, "_ltq_rregex": like.commuted, "_lt_q_rregex": like.commuted,
		"ltxtq_exec": words.exists, "_ltxtq_exec": words.exists, "_ltxtq_extract_exec": words.first,
		"ltxtq_rexec": words.commuted, "_ltxtq_rexec": words.commuted,
	}
}
