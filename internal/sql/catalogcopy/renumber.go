package catalogcopy

import (
	"maps"
	"reflect"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Renumber replaces every OID of the objects. known maps those whose target exists, and must
// include all enumerated and composite types and their arrays. The others are drawn from next in ascending order,
// which preserves the order of indexes and constraints.
func (o *Objects) Renumber(known map[types.OID]types.OID, next func() types.OID) {
	for _, oid := range slices.Sorted(maps.Keys(mentioned(o))) {
		if _, ok := known[oid]; !ok && !types.IsUserDefined(oid) {
			known[oid] = next()
		}
	}
	visitOIDs(reflect.ValueOf(o), func(oid *types.OID) {
		if to, ok := known[*oid]; ok { // a dropped column may name a dropped type
			*oid = to
		}
	})
}

// mentioned returns the OIDs of and in a value.
func mentioned[T any](v *T) map[types.OID]bool {
	all := map[types.OID]bool{}
	visitOIDs(reflect.ValueOf(v), func(oid *types.OID) { all[*oid] = true })
	return all
}

// visitOIDs calls f with each field that holds the OID of a user's object. It uses reflection, so
// that a field that is added to the catalog cannot be forgotten here.
func visitOIDs(v reflect.Value, f func(*types.OID)) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			visitOIDs(v.Elem(), f)
		}
	case reflect.Slice:
		for i := range v.Len() {
			visitOIDs(v.Index(i), f)
		}
	case reflect.Uint32:
		if oid, ok := v.Addr().Interface().(*types.OID); ok && *oid != 0 {
			f(oid)
		}
	case reflect.Struct:
		switch x := v.Addr().Interface().(type) {
		case *types.Type: // the other types are built in
			if types.IsUserDefined(x.OID) {
				f(&x.OID)
			}
		case *catalog.Sequence:
			visitOIDs(reflect.ValueOf(&x.OwnerTable), f)
		default:
			for i := range v.NumField() {
				if field := v.Field(i); field.CanInterface() {
					visitOIDs(field, f)
				}
			}
		}
	}
}
