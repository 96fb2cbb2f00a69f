package builtin

import "github.com/heliosdb/helios/types"

// overlapsFuncs are (start, end) OVERLAPS (start, end), in which an interval stands for
// an end that far from its start.
func overlapsFuncs() map[string]evalFunc {
	m := make(map[string]evalFunc)
	for name, add := range map[string]evalFunc{
		"timestamp": timestampInterval(1, false), "timestamptz": timestampInterval(1, true), "time": timeInterval(1),
	} {
		for _, ends := range [][2]string{{name, name}, {"interval", "interval"}, {name, "interval"}, {"interval", name}} {
			m["overlaps("+name+","+ends[0]+","+name+","+ends[1]+")"] = overlapsBy(add)
		}
	}
	m["overlaps(timetz,timetz,timetz,timetz)"] = overlapsBy(nil)
	return m
}

func overlapsBy(add evalFunc) evalFunc {
	return func(ctx *Context, a []types.Value) (types.Value, error) {
		end := func(start, end types.Value) (types.Value, error) {
			if end.Kind() != types.KindInterval {
				return end, nil
			}
			if start.IsNull() {
				return types.Null, nil
			}
			return add(ctx, []types.Value{start, end})
		}
		e1, err := end(a[0], a[1])
		if err != nil {
			return types.Null, err
		}
		e2, err := end(a[2], a[3])
		if err != nil {
			return types.Null, err
		}
		return overlap(a[0], e1, a[2], e2), nil
	}
}

// overlap is PostgreSQL's reading of the standard: a missing end is unknown, not open.
func overlap(s1, e1, s2, e2 types.Value) types.Value {
	order := func(s, e types.Value) (types.Value, types.Value) {
		if s.IsNull() || !e.IsNull() && types.Compare(s, e) > 0 {
			return e, s
		}
		return s, e
	}
	if s1, e1 = order(s1, e1); s1.IsNull() {
		return types.Null
	}
	if s2, e2 = order(s2, e2); s2.IsNull() {
		return types.Null
	}
	later := func(start, otherEnd, ownEnd types.Value) types.Value {
		switch {
		case otherEnd.IsNull():
			return types.Null
		case types.Compare(start, otherEnd) < 0:
			return types.Bool(true)
		case ownEnd.IsNull():
			return types.Null
		}
		return types.Bool(false)
	}
	switch c := types.Compare(s1, s2); {
	case c > 0:
		return later(s1, e2, e1)
	case c < 0:
		return later(s2, e1, e2)
	case e1.IsNull() || e2.IsNull():
		return types.Null
	}
	return types.Bool(true)
}
