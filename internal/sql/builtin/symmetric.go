package builtin

import "github.com/heliosdb/helios/types"

// OperatorOn returns the operator of a name that takes two values of a type without converting
// them, or nil.
func OperatorOn(name string, t types.OID) *Operator {
	class := t
	switch {
	case t == types.VarcharOID:
		class = types.TextOID
	case t == types.CIDROID:
		class = types.InetOID
	case types.RangeElem(t) != 0:
		class = types.AnyRangeOID
	case types.RangeOf(t) != 0:
		class = types.AnyMultirangeOID
	case types.ElemOf(t) != 0:
		class = types.AnyArrayOID
	case types.IsEnum(t):
		class = types.AnyEnumOID
	case types.IsComposite(t):
		class = types.RecordOID
	}
	for _, o := range Operators() {
		if o.Name == name && o.Left == class && o.Right == class {
			return o
		}
	}
	return nil
}
