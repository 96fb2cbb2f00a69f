// Package standin chooses the type by which to read the stored values of a dropped column. They stay in their rows until
// those are written again, and so can outlive their own type, without which types.DecodeRow takes them for damage.
package standin

import "github.com/heliosdb/helios/types"

// Type returns the type for a column's stored values. That is t, unless the column is dropped and this process has read no
// catalog that has t. It is then a built-in type with the same stored form, whose values have no meaning.
func Type(t types.Type, dropped bool) types.Type {
	switch {
	case !dropped || !types.IsUserDefined(t.OID) || types.Lookup(t.OID) != nil:
		return t
	case types.IsEnum(t.OID):
		return types.T(types.Int8OID)
	}
	return types.T(types.ByteaOID)
}
