package builtin

import (
	"math"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/heliosdb/helios/types"
)

// truth is the value of a condition of a JSON path.
type truth int

const (
	no truth = iota
	yes
	unknown
)

func truthOf(is bool) truth {
	if is {
		return yes
	}
	return no
}

// condition evaluates a condition about a value.
func (r *pathRun) condition(i *types.PathItem, v types.JSON) (truth, error) {
	saved := r.quiet
	defer func() { r.quiet = saved }()
	r.quiet = true
	switch i.Op {
	case types.PathAnd, types.PathOr:
		return r.junction(i, v)
	case types.PathNot, types.PathIsUnknown:
		is, err := r.condition(i.Left, v)
		switch {
		case i.Op == types.PathIsUnknown:
			is = truthOf(is == unknown)
		case is != unknown:
			is = yes - is
		}
		return is, err
	case types.PathExists:
		var list []types.JSON
		out := &list
		if r.lax {
			out = nil
		}
		found, err := r.item(i.Left, v, out, r.lax)
		if err != nil {
			return doubt(err)
		}
		return truthOf(found), nil
	case types.PathLikeRegex:
		return r.compare(i, v, false, r.matchesRegexp)
	case types.PathStartsWith:
		return r.compare(i, v, false, startsWith)
	}
	return r.compare(i, v, true, compareItems)
}

// junction is AND or OR in three-valued logic; the right side may not be looked at.
func (r *pathRun) junction(i *types.PathItem, v types.JSON) (truth, error) {
	decisive := truthOf(i.Op == types.PathOr)
	left, err := r.condition(i.Left, v)
	if err != nil || left == decisive {
		return left, err
	}
	right, err := r.condition(i.Right, v)
	if err != nil || right == decisive || right == unknown {
		return right, err
	}
	return left, nil
}

// doubt makes an error of the data unknown.
func doubt(err error) (truth, error) {
	if _, ok := err.(*pathFault); ok {
		return unknown, nil
	}
	return unknown, err
}

// compare tests all pairs of what both sides find: in lax mode the first that fits decides, in
// strict mode the first that cannot be compared.
func (r *pathRun) compare(i *types.PathItem, v types.JSON, unwrapRight bool, test func(i *types.PathItem, a, b types.JSON) (truth, error)) (truth, error) {
	left, err := r.values(i.Left, v, true)
	if err != nil {
		return doubt(err)
	}
	right := []types.JSON{{}}
	if i.Right != nil {
		if right, err = r.values(i.Right, v, unwrapRight); err != nil {
			return doubt(err)
		}
	}
	out := no
	for _, a := range left {
		for _, b := range right {
			is, err := test(i, a, b)
			if err == nil {
				err = r.step()
			}
			switch {
			case err != nil:
				return unknown, err
			case is == yes && r.lax, is == unknown && !r.lax:
				return is, nil
			case is == yes, is == unknown && out == no:
				out = is
			}
		}
	}
	return out, nil
}

func (r *pathRun) matchesRegexp(i *types.PathItem, a, _ types.JSON) (truth, error) {
	if a.Kind != types.JSONString {
		return unknown, nil
	}
	flags := ""
	if strings.Contains(i.Flags, "i") {
		flags = "i"
	}
	switch {
	case strings.Contains(i.Flags, "q"):
		flags += "q"
	default:
		if !strings.Contains(i.Flags, "s") {
			flags += "p" // no dot matches a newline
		}
		if strings.Contains(i.Flags, "m") {
			flags += "w"
		}
	}
	re, err := compileRegexp(i.Str, flags)
	if err != nil {
		return unknown, err
	}
	found, err := re.matchesIn(r.ctx, a.Str)
	return truthOf(found), err
}

func startsWith(_ *types.PathItem, a, b types.JSON) (truth, error) {
	if a.Kind != types.JSONString || b.Kind != types.JSONString {
		return unknown, nil
	}
	return truthOf(strings.HasPrefix(a.Str, b.Str)), nil
}

// compareItems compares scalars: null is unlike all others, which are unknown among different
// kinds.
func compareItems(i *types.PathItem, a, b types.JSON) (truth, error) {
	if a.Kind != b.Kind {
		if a.Kind == types.JSONNull || b.Kind == types.JSONNull {
			return truthOf(i.Op == types.PathNotEqual), nil
		}
		return unknown, nil
	}
	if a.Kind >= types.JSONArray {
		return unknown, nil
	}
	c := types.CompareJSON(a, b)
	switch i.Op {
	case types.PathEqual:
		return truthOf(c == 0), nil
	case types.PathNotEqual:
		return truthOf(c != 0), nil
	case types.PathLess:
		return truthOf(c < 0), nil
	case types.PathGreater:
		return truthOf(c > 0), nil
	case types.PathLessEqual:
		return truthOf(c <= 0), nil
	}
	return truthOf(c >= 0), nil
}

// pathRounding are the methods that turn a number into another one.
var pathRounding = map[string]func(*apd.Decimal) (*apd.Decimal, error){
	"abs": absNumeric, "floor": floorNumeric, "ceiling": ceilNumeric,
}

// method applies .name().
func (r *pathRun) method(i *types.PathItem, v types.JSON, out *[]types.JSON) (bool, error) {
	const prefix = "jsonpath item method .%s() can only be applied to "
	switch i.Str {
	case "type":
		return r.next(i, types.JSON{Kind: types.JSONString, Str: v.Kind.String()}, out)
	case "size":
		n := len(v.Elems)
		if v.Kind != types.JSONArray {
			if !r.lax {
				return false, r.missing("22039", prefix+"an array", i.Str)
			}
			n = 1
		}
		return r.next(i, numberJSON(int64(n)), out)
	case "keyvalue":
		if v.Kind != types.JSONObject {
			return false, faultf("2203C", prefix+"an object", i.Str)
		}
		return r.keyValue(i, v, out)
	case "double":
		n, err := doubleOf(i, v)
		if err != nil {
			return false, err
		}
		return r.next(i, n, out)
	case "datetime":
		return false, types.Errorf("0A000", "jsonpath item method .datetime() is not supported").
			WithHint("Extract the string from the document and cast it.")
	}
	if v.Kind != types.JSONNumber {
		return false, faultf("22036", prefix+"a numeric value", i.Str)
	}
	n, err := pathRounding[i.Str](v.Num)
	if err != nil {
		return false, err
	}
	return r.next(i, types.JSON{Kind: types.JSONNumber, Num: n}, out)
}

// keyValue gives an object with key, value and the number of the object for each member.
func (r *pathRun) keyValue(i *types.PathItem, v types.JSON, out *[]types.JSON) (found bool, err error) {
	if len(v.Keys) == 0 {
		return false, nil
	}
	id := r.base.idOf(v)
	for n, key := range v.Keys {
		pair := types.NewJSONObject([]string{"key", "value", "id"}, []types.JSON{{Kind: types.JSONString, Str: key}, v.Elems[n], numberJSON(id)})
		r.lastID++
		ok, err := r.nextWithin(&pathBase{document: pair, id: r.lastID}, i, pair, out)
		if found = found || ok; err != nil || ok && out == nil {
			return found, err
		}
	}
	return found, nil
}

// doubleOf is .double(): a number that fits a double precision one, or that a string spells.
func doubleOf(i *types.PathItem, v types.JSON) (types.JSON, error) {
	text, what := v.Str, "string argument of jsonpath item method .%s() is not a valid representation of a double precision number"
	switch v.Kind {
	case types.JSONNumber:
		text, what = string(types.AppendNumeric(nil, v.Num)), "numeric argument of jsonpath item method .%s() is out of range for type double precision"
	case types.JSONString:
	default:
		return v, faultf("22036", "jsonpath item method .%s() can only be applied to a string or numeric value", i.Str)
	}
	f, err := types.ParseText(types.T(types.Float8OID), text, nil)
	if err != nil || math.IsInf(f.AsFloat(), 0) || math.IsNaN(f.AsFloat()) {
		return v, faultf("22036", what, i.Str)
	}
	if v.Kind == types.JSONNumber {
		return v, nil
	}
	cast, _ := FindCast(types.Float8OID, types.NumericOID, 'e')
	n, err := cast.Eval(&Context{}, f)
	if err != nil {
		return v, err
	}
	return types.JSON{Kind: types.JSONNumber, Num: n.AsNumeric()}, nil
}
