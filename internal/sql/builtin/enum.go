package builtin

import "github.com/heliosdb/helios/types"

// enumFuncs are the operators and functions of enumerated types that go by the values alone.
func enumFuncs() map[string]evalFunc {
	compared := func(is func(order int) bool) evalFunc {
		return plain(func(a []types.Value) types.Value { return types.Bool(is(types.Compare(a[0], a[1]))) })
	}
	pick := func(sign int) evalFunc {
		return plain(func(a []types.Value) types.Value {
			if types.Compare(a[0], a[1])*sign >= 0 {
				return a[0]
			}
			return a[1]
		})
	}
	return map[string]evalFunc{
		"enum_eq": compared(func(o int) bool { return o == 0 }), "enum_ne": compared(func(o int) bool { return o != 0 }),
		"enum_lt": compared(func(o int) bool { return o < 0 }), "enum_gt": compared(func(o int) bool { return o > 0 }),
		"enum_le": compared(func(o int) bool { return o <= 0 }), "enum_ge": compared(func(o int) bool { return o >= 0 }),
		"enum_cmp":    plain(func(a []types.Value) types.Value { return types.Int(int64(types.Compare(a[0], a[1]))) }),
		"enum_larger": pick(1), "enum_smaller": pick(-1),
	}
}

// enumTypedFuncs need the type of an argument that may be NULL.
func enumTypedFuncs() map[string]typedFunc {
	end := func(label func(e *types.Enum) *types.EnumLabel) typedFunc {
		return func(args []types.OID, _ bool) evalFunc {
			return func(c *Context, _ []types.Value) (types.Value, error) {
				e, err := enumOf(args[0])
				if err != nil {
					return types.Null, err
				}
				if len(e.Labels) == 0 {
					return types.Null, types.Errorf("55000", "enum %s contains no values", e.Name)
				}
				return types.Relabel(types.T(e.OID), types.EnumValue(label(e)), c.Labels), nil
			}
		}
	}
	return map[string]typedFunc{
		"enum_first": end(func(e *types.Enum) *types.EnumLabel { return e.Labels[0] }),
		"enum_last":  end(func(e *types.Enum) *types.EnumLabel { return e.Labels[len(e.Labels)-1] }),
		"enum_range": enumRange,
		"enum_send":  func(args []types.OID, _ bool) evalFunc { return sendAs(types.T(args[0])) },
	}
}

func enumOf(oid types.OID) (*types.Enum, error) {
	e := types.EnumOf(oid)
	if e == nil {
		return nil, types.Errorf("42804", "could not determine actual enum type")
	}
	return e, nil
}

// enumRange gives all labels, or those between two, of which NULL is no bound.
func enumRange(args []types.OID, _ bool) evalFunc {
	return func(c *Context, a []types.Value) (types.Value, error) {
		e, err := enumOf(args[0])
		if err != nil {
			return types.Null, err
		}
		var out []types.Value
		for _, l := range e.Labels {
			v := types.EnumValue(l)
			if len(a) == 2 && (!a[0].IsNull() && types.Compare(v, a[0]) < 0 || !a[1].IsNull() && types.Compare(v, a[1]) > 0) {
				continue
			}
			out = append(out, v)
		}
		return types.Relabel(types.T(e.OID+1), types.NewArray(e.OID, out), c.Labels), nil
	}
}
