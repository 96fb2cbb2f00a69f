package filterterm

import (
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// documentAnd returns the field of a JSON operand, and the value of another argument, unless that is NULL.
func (r reader) documentAnd(target, argument ir.Expr) (_ Field, _ types.Value, ok bool) {
	o, ok := r.operandOf(target)
	if !ok || o.form != document {
		return Field{}, types.Null, false
	}
	v, ok := r.constant(argument)
	return o.field, v, ok && !v.IsNull()
}

// containsJSON returns what follows from target @> part.
func (r reader) containsJSON(target, part ir.Expr) conjunction {
	f, v, ok := r.documentAnd(target, part)
	if !ok {
		return nil
	}
	j, err := types.ParseJSON(v.AsText())
	if err != nil {
		return nil
	}
	return scalarsOf(f, j)
}

// scalarsOf returns a term for each scalar of a document that a field contains.
func scalarsOf(f Field, j types.JSON) (out conjunction) {
	if j.Kind < types.JSONArray {
		return oneOf(f, []Key{f.textKey(scalarText(j))})
	}
	for i, member := range j.Elems {
		if j.Kind == types.JSONObject {
			out = out.and(scalarsOf(f.below(j.Keys[i]), member))
		} else {
			out = out.and(scalarsOf(f, member))
		}
	}
	return out
}

// hasKey returns what follows from the operators ? and ?|, or from ?& if all is set.
func (r reader) hasKey(target, names ir.Expr, all bool) conjunction {
	f, v, ok := r.documentAnd(target, names)
	var keys []Key
	for _, name := range elements(v) {
		if !name.IsNull() && (!all || keys == nil) {
			keys = append(keys, f.textKey(name.AsText()))
		}
	}
	if !ok || keys == nil {
		return nil
	}
	return oneOf(f, keys)
}

// matchesPath returns what follows if a JSON path finds an item, or the item true if predicate is set. args are the
// target, the path and perhaps the variables.
func (r reader) matchesPath(args []ir.Expr, predicate bool) conjunction {
	f, text, ok := r.documentAnd(args[0], args[1])
	if !ok {
		return nil
	}
	path, err := types.ParseJSONPath(text.AsText())
	if err != nil {
		return nil
	}
	p := pathReader{root: f}
	if len(args) > 2 {
		if v, ok := r.constant(args[2]); ok && !v.IsNull() {
			p.variables, _ = types.ParseJSON(v.AsText()) // without them, a comparison with one gives no term
		}
	}
	if predicate {
		return p.implied(path.Root, f)
	}
	_, filters, _ := p.follow(path.Root, f)
	return filters
}

// pathReader finds the terms in a JSON path. They hold in lax and in strict mode, since a field passes through arrays.
type pathReader struct {
	root      Field
	variables types.JSON
}

// implied returns what holds if a predicate is true. current is the field of @.
func (p pathReader) implied(i *types.PathItem, current Field) conjunction {
	if i.Next != nil {
		return nil
	}
	switch i.Op {
	case types.PathAnd:
		return p.implied(i.Left, current).and(p.implied(i.Right, current))
	case types.PathOr:
		return anyOf(p.implied(i.Left, current), p.implied(i.Right, current))
	case types.PathExists:
		_, filters, _ := p.follow(i.Left, current)
		return filters
	case types.PathEqual:
		return p.compared(i.Left, i.Right, current).and(p.compared(i.Right, i.Left, current))
	}
	return nil
}

// compared returns what follows from path == value.
func (p pathReader) compared(path, value *types.PathItem, current Field) conjunction {
	f, filters, plain := p.follow(path, current)
	if j, ok := p.literal(value); ok && plain {
		return filters.and(oneOf(f, f.appendFound(nil, j, nil)))
	}
	return filters
}

func (p pathReader) literal(i *types.PathItem) (_ types.JSON, ok bool) {
	if i.Next != nil {
		return types.JSON{}, false
	}
	switch i.Op {
	case types.PathString:
		return types.JSON{Kind: types.JSONString, Str: i.Str}, true
	case types.PathNumber:
		return types.JSON{Kind: types.JSONNumber, Num: i.Num}, true
	case types.PathBool:
		return types.JSON{Kind: types.JSONBool, Bool: i.Bool}, true
	case types.PathVariable:
		return p.variables.Field(i.Str)
	}
	return types.JSON{}, i.Op == types.PathNull
}

// follow returns what the filters of a path imply if it finds an item. plain reports that the items are values of f.
func (p pathReader) follow(i *types.PathItem, current Field) (f Field, filters conjunction, plain bool) {
	if f = current; i.Op == types.PathRoot {
		f = p.root
	} else if i.Op != types.PathCurrent {
		return f, nil, false
	}
	for i = i.Next; i != nil; i = i.Next {
		switch i.Op {
		case types.PathKey:
			f = f.below(i.Str)
		case types.PathFilter:
			filters = filters.and(p.implied(i.Left, f))
		case types.PathAnyItem, types.PathIndex:
		default:
			return f, filters, false
		}
	}
	return f, filters, true
}
