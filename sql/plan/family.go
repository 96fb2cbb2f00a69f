package plan

import "github.com/heliosdb/helios/types"

// sameFamily tells whether equal values of the two types have the same key encoding.
func sameFamily(a, b types.OID) bool {
	return a == b || family(a) != 0 && family(a) == family(b)
}

// family groups the types that hold their values alike.
func family(oid types.OID) byte {
	switch oid {
	case types.Int2OID, types.Int4OID, types.Int8OID, types.OIDOID, types.RegclassOID, types.RegtypeOID,
		types.RegprocOID, types.RegnamespaceOID, types.RegroleOID:
		return 'i'
	case types.Float4OID, types.Float8OID:
		return 'f'
	case types.TextOID, types.VarcharOID, types.NameOID:
		return 't'
	}
	return 0
}

// unrelabel takes off casts that change the type but not the value.
func unrelabel(e Expr) Expr {
	for {
		c, ok := e.(*Cast)
		if !ok || c.Typ.Mod >= 0 {
			return e
		}
		from, to := c.Arg.Type().OID, c.Typ.OID
		if family(from) == 0 || family(from) != family(to) || !keeps(from, to) {
			return e
		}
		e = c.Arg
	}
}

// keeps tells whether every value of a type is the same in another one of its family.
func keeps(from, to types.OID) bool {
	signed := func(oid types.OID) bool { return oid == types.Int2OID || oid == types.Int4OID || oid == types.Int8OID }
	switch family(from) {
	case 'i':
		return intWidth(from) <= intWidth(to) && (signed(from) == signed(to) || to == types.Int8OID)
	case 't':
		return to != types.NameOID // it cuts off what is longer
	}
	return true
}

func intWidth(oid types.OID) int {
	switch oid {
	case types.Int2OID:
		return 2
	case types.Int8OID:
		return 8
	}
	return 4
}
