package builtin

import (
	"math"

	"github.com/cockroachdb/apd/v3"

	"github.com/heliosdb/helios/types"
)

// pathRun is one evaluation of a JSON path. Its rules are PostgreSQL's: in lax mode arrays are
// unwrapped and values wrapped as accessors need it, and what is missing is no error.
type pathRun struct {
	root, current types.JSON
	vars          types.JSON
	lax           bool
	ignore        bool // what is missing is no error
	quiet         bool // errors of the data are passed over
	size          int  // of the innermost array with subscripts, -1 for none
	depth         int

	rootBase, varsBase pathBase
	base               *pathBase // that the current item is a part of
	lastID             int64     // of a pathBase

	ctx      *Context
	steps    int
	itemsMax int // of one list of results
}

// pathItemsMin is the limit of a list of results, unless the document can have more values.
const pathItemsMin = 1 << 19

// step counts a unit of work, and ends the evaluation if its statement was cancelled.
func (r *pathRun) step() error {
	if r.steps++; r.steps%256 != 0 {
		return nil
	}
	return r.ctx.check()
}

// found adds a result to out, which may be nil.
func (r *pathRun) found(v types.JSON, out *[]types.JSON) (bool, error) {
	if out != nil {
		if *out = append(*out, v); len(*out) > r.itemsMax {
			return false, types.Errorf("54000", "jsonpath finds more than %d items", r.itemsMax)
		}
	}
	return true, r.step()
}

// pathFault is an error of the data: a condition turns it into unknown, silent into nothing.
type pathFault struct{ err *types.Error }

func (f *pathFault) Error() string { return f.err.Error() }

func (f *pathFault) Unwrap() error { return f.err }

func faultf(code, format string, args ...any) error {
	return &pathFault{types.Errorf(code, format, args...)}
}

// maxPathDepth bounds the nesting of items.
const maxPathDepth = 10000

// item applies an item to a value, and what follows it to the result. Results go to out; with
// out nil the first one ends the work. unwrap says that an array stands for its elements.
func (r *pathRun) item(i *types.PathItem, v types.JSON, out *[]types.JSON, unwrap bool) (bool, error) {
	if r.depth++; r.depth > maxPathDepth {
		return false, types.Errorf("54001", "stack depth limit exceeded")
	}
	defer func() { r.depth-- }()
	if err := r.step(); err != nil {
		return false, err
	}
	switch i.Op {
	case types.PathRoot:
		return r.nextWithin(&r.rootBase, i, r.root, out)
	case types.PathCurrent:
		return r.next(i, r.current, out)
	case types.PathLast:
		return r.next(i, numberJSON(int64(r.size-1)), out)
	case types.PathNull, types.PathString, types.PathNumber, types.PathBool, types.PathVariable:
		x, err := r.literal(i)
		if err != nil {
			return false, err
		}
		if i.Op == types.PathVariable {
			return r.nextWithin(&r.varsBase, i, x, out)
		}
		return r.next(i, x, out)
	case types.PathAnyItem:
		if v.Kind == types.JSONArray {
			return r.each(i.Next, v, out, 1, 1, 1, false, r.lax)
		}
		if r.lax {
			return r.next(i, v, out)
		}
		return false, r.missing("22039", "jsonpath wildcard array accessor can only be applied to an array")
	case types.PathIndex:
		return r.index(i, v, out)
	case types.PathAny:
		return r.anyLevel(i, v, out)
	case types.PathAdd, types.PathSub, types.PathMul, types.PathDiv, types.PathMod:
		return r.arithmetic(i, v, out)
	case types.PathPlus, types.PathMinus:
		return r.sign(i, v, out)
	case types.PathKey, types.PathAnyKey, types.PathFilter, types.PathMethod:
		return r.member(i, v, out, unwrap)
	}
	is, err := r.condition(i, v)
	if err != nil {
		return false, err
	}
	x := types.JSON{Kind: types.JSONBool, Bool: is == yes}
	if is == unknown {
		x = types.JSON{}
	}
	return r.next(i, x, out)
}

// next goes on with what follows an item.
func (r *pathRun) next(i *types.PathItem, v types.JSON, out *[]types.JSON) (bool, error) {
	if i.Next != nil {
		return r.item(i.Next, v, out, r.lax)
	}
	return r.found(v, out)
}

// missing is the error for what strict mode wants to be there.
func (r *pathRun) missing(code, format string, args ...any) error {
	if r.ignore {
		return nil
	}
	return faultf(code, format, args...)
}

func (r *pathRun) literal(i *types.PathItem) (types.JSON, error) {
	switch i.Op {
	case types.PathString:
		return types.JSON{Kind: types.JSONString, Str: i.Str}, nil
	case types.PathNumber:
		return types.JSON{Kind: types.JSONNumber, Num: i.Num}, nil
	case types.PathBool:
		return types.JSON{Kind: types.JSONBool, Bool: i.Bool}, nil
	case types.PathVariable:
		v, ok := r.vars.Field(i.Str)
		if !ok {
			return v, types.Errorf("42704", "could not find jsonpath variable %q", i.Str)
		}
		return v, nil
	}
	return types.JSON{}, nil
}

func numberJSON(n int64) types.JSON { return types.JSON{Kind: types.JSONNumber, Num: apd.New(n, 0)} }

// each applies an item, or nil, to the members of an array or object at some levels below it.
func (r *pathRun) each(i *types.PathItem, v types.JSON, out *[]types.JSON, level, first, last uint32, ignore, unwrap bool) (found bool, err error) {
	if r.depth++; r.depth > maxPathDepth {
		return false, types.Errorf("54001", "stack depth limit exceeded")
	}
	defer func() { r.depth-- }()
	for _, e := range v.Elems {
		leaf := e.Kind < types.JSONArray
		if level >= first || first == types.PathUnbounded && last == types.PathUnbounded && leaf {
			ok, err := r.eachOne(i, e, out, ignore, unwrap)
			if found = found || ok; err != nil || ok && out == nil {
				return found, err
			}
		}
		if level < last && !leaf {
			ok, err := r.each(i, e, out, level+1, first, last, ignore, unwrap)
			if found = found || ok; err != nil || ok && out == nil {
				return found, err
			}
		}
	}
	return found, nil
}

func (r *pathRun) eachOne(i *types.PathItem, e types.JSON, out *[]types.JSON, ignore, unwrap bool) (bool, error) {
	if i == nil {
		return r.found(e, out)
	}
	saved := r.ignore
	defer func() { r.ignore = saved }()
	r.ignore = r.ignore || ignore
	return r.item(i, e, out, unwrap)
}

// member applies what concerns objects and single values; an array is unwrapped for it.
func (r *pathRun) member(i *types.PathItem, v types.JSON, out *[]types.JSON, unwrap bool) (bool, error) {
	whole := i.Op == types.PathMethod && (i.Str == "type" || i.Str == "size")
	if unwrap && v.Kind == types.JSONArray && !whole {
		return r.each(i, v, out, 1, 1, 1, false, false)
	}
	switch i.Op {
	case types.PathFilter:
		saved := r.current
		r.current = v
		is, err := r.condition(i.Left, v)
		if r.current = saved; err != nil || is != yes {
			return false, err
		}
		return r.next(i, v, out)
	case types.PathMethod:
		return r.method(i, v, out)
	case types.PathAnyKey:
		if v.Kind != types.JSONObject {
			return false, r.missing("2203C", "jsonpath wildcard member accessor can only be applied to an object")
		}
		return r.each(i.Next, v, out, 1, 1, 1, false, r.lax)
	}
	if v.Kind != types.JSONObject {
		return false, r.missing("2203A", "jsonpath member accessor can only be applied to an object")
	}
	x, ok := v.Field(i.Str)
	if !ok {
		return false, r.missing("2203A", "JSON object does not contain key %q", i.Str)
	}
	return r.next(i, x, out)
}

// anyLevel is .**: the value itself is level 0. As in PostgreSQL its error is forgotten where
// errors are passed over and there are levels below; those of lower levels end the walk.
func (r *pathRun) anyLevel(i *types.PathItem, v types.JSON, out *[]types.JSON) (found bool, err error) {
	if i.First == 0 {
		saved := r.ignore
		r.ignore = true
		found, err = r.next(i, v, out)
		r.ignore = saved
		if _, fault := err.(*pathFault); fault && r.quiet && v.Kind >= types.JSONArray {
			err = nil
		}
		if err != nil || found && out == nil {
			return found, err
		}
	}
	if v.Kind < types.JSONArray || i.Last == 0 {
		return found, nil
	}
	more, err := r.each(i.Next, v, out, 1, i.First, i.Last, true, r.lax)
	return found || more, err
}

// index is [a, b to c].
func (r *pathRun) index(i *types.PathItem, v types.JSON, out *[]types.JSON) (found bool, err error) {
	elems := v.Elems
	if v.Kind != types.JSONArray {
		if !r.lax {
			return false, r.missing("22039", "jsonpath array accessor can only be applied to an array")
		}
		elems = []types.JSON{v}
	}
	saved := r.size
	defer func() { r.size = saved }()
	for _, s := range i.Subscripts {
		r.size = len(elems)
		from, err := r.subscript(s[0], v)
		if err != nil {
			return found, err
		}
		to := from
		if s[1] != nil {
			if to, err = r.subscript(s[1], v); err != nil {
				return found, err
			}
		}
		if from < 0 || from > to || to >= len(elems) {
			if err := r.missing("22033", "jsonpath array subscript is out of bounds"); err != nil {
				return found, err
			}
		}
		for n := max(from, 0); n <= min(to, len(elems)-1); n++ {
			ok, err := r.next(i, elems[n], out)
			if found = found || ok; err != nil || ok && out == nil {
				return found, err
			}
		}
	}
	return found, nil
}

func (r *pathRun) subscript(i *types.PathItem, v types.JSON) (int, error) {
	var list []types.JSON
	if _, err := r.item(i, v, &list, r.lax); err != nil {
		return 0, err
	}
	if len(list) != 1 || list[0].Kind != types.JSONNumber {
		return 0, faultf("22033", "jsonpath array subscript is not a single numeric value")
	}
	whole := new(apd.Decimal)
	new(apd.Decimal).Set(list[0].Num).Modf(whole, nil)
	n, err := whole.Int64()
	if err != nil || n < math.MinInt32 || n > math.MaxInt32 {
		return 0, faultf("22033", "jsonpath array subscript is out of integer range")
	}
	return int(n), nil
}

// values gives what an operand finds, arrays unwrapped in lax mode if wanted.
func (r *pathRun) values(i *types.PathItem, v types.JSON, unwrap bool) ([]types.JSON, error) {
	var list []types.JSON
	if _, err := r.item(i, v, &list, r.lax); err != nil || !unwrap || !r.lax {
		return list, err
	}
	var out []types.JSON
	for _, x := range list {
		if x.Kind == types.JSONArray {
			out = append(out, x.Elems...)
		} else {
			out = append(out, x)
		}
	}
	return out, nil
}

var pathArithmetic = map[types.PathOp]func(x, y *apd.Decimal) (*apd.Decimal, error){
	types.PathAdd: addNumeric, types.PathSub: subNumeric, types.PathMul: mulNumeric, types.PathDiv: divNumeric, types.PathMod: modNumeric,
}

func (r *pathRun) arithmetic(i *types.PathItem, v types.JSON, out *[]types.JSON) (bool, error) {
	var operands [2]*apd.Decimal
	for n, side := range []*types.PathItem{i.Left, i.Right} {
		list, err := r.values(side, v, true)
		if err != nil {
			return false, err
		}
		if len(list) != 1 || list[0].Kind != types.JSONNumber {
			return false, faultf("22038", "%s operand of jsonpath operator %s is not a single numeric value", [2]string{"left", "right"}[n], types.PathSigns[i.Op])
		}
		operands[n] = list[0].Num
	}
	n, err := pathArithmetic[i.Op](operands[0], operands[1])
	if err != nil {
		return false, &pathFault{types.AsError(err)}
	}
	return r.next(i, types.JSON{Kind: types.JSONNumber, Num: n}, out)
}

func (r *pathRun) sign(i *types.PathItem, v types.JSON, out *[]types.JSON) (found bool, err error) {
	list, err := r.values(i.Left, v, true)
	if err != nil {
		return false, err
	}
	for _, x := range list {
		if x.Kind != types.JSONNumber {
			if out == nil && i.Next == nil {
				continue
			}
			return found, faultf("2203B", "operand of unary jsonpath operator %s is not a numeric value", types.PathSigns[i.Op])
		}
		if i.Op == types.PathMinus {
			if x.Num, err = negNumeric(x.Num); err != nil {
				return found, err
			}
		}
		ok, err := r.next(i, x, out)
		if found = found || ok; err != nil || ok && out == nil {
			return found, err
		}
	}
	return found, nil
}
