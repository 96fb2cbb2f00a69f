package builtin

import (
	"cmp"
	"errors"
	"iter"
	"strings"

	"github.com/heliosdb/helios/types"
)

// The functions and operators of SQL/JSON paths over jsonb. jsonpathrun.go evaluates a path.

// pathCache keeps parsed paths that are not long.
var pathCache cache[compiledPath]

func parsedPath(text string) (*compiledPath, error) {
	if p := pathCache.get(text); p != nil {
		return p, nil
	}
	text = strings.Clone(text) // it may be a stored row's, whose memory is used again
	parsed, err := types.ParseJSONPath(text)
	if err != nil {
		return nil, err
	}
	p := compilePath(parsed)
	if len(text) <= 4096 {
		pathCache.put(text, p)
	}
	return p, nil
}

// runPath evaluates a path for the arguments target, path, vars and silent; the operators have
// the first two alone and are silent. With all false the first item found is enough. failed
// says that an error was passed over: the items before it stay.
func runPath(ctx *Context, a []types.Value, all bool) (items []types.JSON, found, failed bool, err error) {
	path, err := parsedPath(a[1].AsText())
	if err != nil {
		return nil, false, false, err
	}
	target, err := path.target(a[0].AsText(), all)
	if err != nil {
		return nil, false, false, err
	}
	run := &pathRun{root: target, current: target, vars: types.JSON{Kind: types.JSONObject}, lax: !path.Strict, ignore: !path.Strict, size: -1}
	run.ctx, run.itemsMax = ctx, max(pathItemsMin, len(a[0].AsText())/2)
	silent := true
	if len(a) > 2 {
		if run.vars, err = types.ParseJSON(a[2].AsText()); err != nil {
			return nil, false, false, err
		}
		if run.vars.Kind != types.JSONObject {
			return nil, false, false, types.Errorf("22023", "\"vars\" argument is not an object").
				WithDetail("Jsonpath parameters should be encoded as key-value pairs of \"vars\" object.")
		}
		silent, run.lastID = a[3].AsBool(), 1
	}
	run.rootBase, run.varsBase = pathBase{document: target}, pathBase{document: run.vars, id: 1}
	run.quiet, run.base = silent, &run.rootBase
	out := &items
	if !all && run.lax { // strict mode has to see all errors
		out = nil
	}
	found, err = run.item(path.Root, target, out, run.lax)
	if fault, ok := errors.AsType[*pathFault](err); ok {
		if silent {
			return items, false, true, nil
		}
		err = fault.err
	}
	return items, found || len(items) > 0, false, err
}

// matchesAsStrings is compiledPath.equalStrings for the arguments of runPath.
func matchesAsStrings(a []types.Value) (equal, ok bool) {
	path, err := parsedPath(a[1].AsText())
	if err != nil {
		return false, false
	}
	variables := "{}"
	if len(a) > 2 {
		variables = a[2].AsText()
	}
	return path.equalStrings(a[0].AsText(), variables)
}

func jsonPathFuncs() map[string]evalFunc {
	exists := func(ctx *Context, a []types.Value) (types.Value, error) {
		_, found, failed, err := runPath(ctx, a, false)
		if err != nil || failed {
			return types.Null, err
		}
		return types.Bool(found), nil
	}
	match := func(ctx *Context, a []types.Value) (types.Value, error) {
		if equal, ok := matchesAsStrings(a); ok {
			return types.Bool(equal), nil
		}
		items, _, _, err := runPath(ctx, a, true)
		switch {
		case err != nil:
			return types.Null, err
		case len(items) == 1 && items[0].Kind == types.JSONBool:
			return types.Bool(items[0].Bool), nil
		case len(items) == 1 && items[0].Kind == types.JSONNull, len(a) == 2 || a[3].AsBool():
			return types.Null, nil
		}
		return types.Null, types.Errorf("22038", "single boolean result is expected")
	}
	array := func(ctx *Context, a []types.Value) (types.Value, error) {
		items, _, _, err := runPath(ctx, a, true)
		size := 0 // a path can find the same large value many times
		for i := 0; i < len(items) && err == nil; i++ {
			size += len(items[i].Value().AsText())
			err = cmp.Or(checkSize(int64(size)), ctx.check())
		}
		if err != nil {
			return types.Null, err
		}
		return types.JSON{Kind: types.JSONArray, Elems: items}.Value(), nil
	}
	first := func(ctx *Context, a []types.Value) (types.Value, error) {
		items, _, _, err := runPath(ctx, a, true)
		if err != nil || len(items) == 0 {
			return types.Null, err
		}
		return items[0].Value(), nil
	}
	return map[string]evalFunc{
		"jsonb_path_exists": exists, "jsonb_path_exists_tz": exists, "jsonb_path_exists_opr": exists,
		"jsonb_path_match": match, "jsonb_path_match_tz": match, "jsonb_path_match_opr": match,
		"jsonb_path_query_array": array, "jsonb_path_query_array_tz": array,
		"jsonb_path_query_first": first, "jsonb_path_query_first_tz": first,
	}
}

func jsonPathSetFuncs() map[string]evalSetFunc {
	query := func(ctx *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
		items, _, _, err := runPath(ctx, a, true)
		if err != nil {
			return nil, err
		}
		return func(yield func(types.Row, error) bool) {
			for _, item := range items {
				if !yield(types.Row{item.Value()}, nil) {
					return
				}
			}
		}, nil
	}
	return map[string]evalSetFunc{"jsonb_path_query": query, "jsonb_path_query_tz": query}
}
