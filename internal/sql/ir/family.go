package ir

import "github.com/heliosdb/helios/types"

// SameFamily tells whether equal values of the two types have the same key encoding.
func SameFamily(a, b types.OID) bool {
	return a == b || TypeFamily(a) != 0 && TypeFamily(a) == TypeFamily(b)
}

// TypeFamily groups the types that hold their values alike.
func TypeFamily(oid types.OID) byte {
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

// Unrelabel takes off casts that change the type but not the value.
func Unrelabel(e Expr) Expr {
	for {
		c, ok := e.(*Cast)
		if !ok || c.Typ.Mod >= 0 {
			return e
		}
		from, to := c.Arg.Type().OID, c.Typ.OID
		if TypeFamily(from) == 0 || TypeFamily(from) != TypeFamily(to) || !keeps(from, to) {
			return e
		}
		e = c.Arg
	}
}

// keeps tells whether every value of a type is the same in another one of its family.
func keeps(from, to types.OID) bool {
	signed := func(oid types.OID) bool { return oid == types.Int2OID || oid == types.Int4OID || oid == types.Int8OID }
	switch TypeFamily(from) {
	case 'i':
		return IntWidth(from) <= IntWidth(to) && (signed(from) == signed(to) || to == types.Int8OID)
	case 't':
		return to != types.NameOID // it cuts off what is longer
	}
	return true
}

// IntWidth returns the bytes of an integer type.
func IntWidth(oid types.OID) int {
	switch oid {
	case types.Int2OID:
		return 2
	case types.Int8OID:
		return 8
	}
	return 4
}

// IsStringType reports whether a type is of the string category.
func IsStringType(oid types.OID) bool {
	t := types.Lookup(oid)
	return t != nil && t.Category == 'S'
}

// IsRegType reports whether a type is an OID that is written as the name of a catalog object, such as
// regclass.
func IsRegType(oid types.OID) bool {
	switch oid {
	case types.RegclassOID, types.RegtypeOID, types.RegprocOID, types.RegprocedureOID, types.RegoperOID,
		types.RegoperatorOID, types.RegroleOID, types.RegnamespaceOID, types.RegcollationOID:
		return true
	}
	return false
}
