package ddl

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// rangeDefiner applies CREATE TYPE … AS RANGE. The type's OID determines its subtype, so the catalog
// stores it as it does an enumerated type without labels, with which it shares ALTER, DROP and COMMENT.
type rangeDefiner struct{ *applier }

func (d rangeDefiner) create(s *sql.Define) error {
	schema, name, err := d.cat().ResolveNew(d.env.SearchPath, s.Name)
	if err != nil {
		return err
	}
	name = types.TruncateName(name)
	all, err := attributesOf(s, "subtype subtype_opclass subtype_diff collation multirange_type_name", "canonical")
	if err := cmp.Or(d.mayCreateIn(schema, name), freeTypeName(d.cat(), schema, name), err); err != nil {
		return err
	}
	subtype, err := d.subtype(all)
	if err != nil {
		return err
	}
	e := &catalog.Enum{Owner: d.user.OID, Enum: types.Enum{Schema: schema, Name: name}}
	taken := func(oid types.OID) bool { _, ok := d.cat().EnumByOID(oid); return ok }
	if e.OID = types.RangeOID(subtype, fmt.Sprint(schema, ".", name, d.edit.NextOID()), taken); e.OID == 0 {
		return notYet("a range over type "+subtype.Name(), "Ranges can be over numbers, dates, times, text, bytea, uuid and network addresses.")
	}
	difference, fn, result, err := all.support("subtype_diff", d.bind(), subtype, subtype)
	switch {
	case err != nil:
		return err
	case fn != nil && (result != types.Float8OID || fn.Volatility != 'i'):
		return types.Errorf("42P17", "range subtype diff function %s must be immutable and return type double precision", fn.Name)
	case all.has("multirange_type_name"):
		d.notice("00000", "multirange type %s is not created: only the built-in range types have one", all["multirange_type_name"].Object())
	}
	e.Difference = difference
	d.edit.PutEnum(e)
	return cmp.Or(d.addConstructor(e, "'[)'"), d.addConstructor(e, "$3", types.TextOID))
}

func (d rangeDefiner) subtype(all attributes) (types.OID, error) {
	if !all.has("subtype") {
		return 0, types.Errorf("42601", "type attribute \"subtype\" is required")
	}
	t, err := binder.ResolveType(all["subtype"].AsType(), d.cat(), d.env.SearchPath)
	if err == nil {
		err = checkOrdered(t)
	}
	if err != nil {
		return 0, err
	}
	if class := all["subtype_opclass"].Object(); all.has("subtype_opclass") && !slices.Contains(btreeClasses, class[len(class)-1]) {
		return 0, types.Errorf("42704", "operator class %q does not exist for access method \"btree\"", class[len(class)-1])
	}
	name := ""
	if all.has("collation") {
		name, err = collationDefiner(d).declared(all["collation"].Object(), t)
	}
	if order, _ := d.cat().OrderOf(name); !order.Bytewise() && types.Lookup(t.OID).Collation != 0 {
		err = notYet("a range of text that is ordered by language", "Declare it with COLLATION = \"C\".")
	}
	return t.OID, err
}

// addConstructor creates a function of the type's name that takes the bounds, and more parameters.
// flags is the SQL for which bounds are inclusive.
func (d rangeDefiner) addConstructor(e *catalog.Enum, flags string, more ...types.OID) error {
	f := &catalog.Function{
		Schema: e.Schema, Name: e.Name, Owner: catalog.SuperuserOID, Result: catalog.TypeRef{Type: types.T(e.OID)}, Constructs: e.OID,
		Language: "sql", Standard: "return", Volatility: 'i', Parallel: 's', Cost: 1, Computes: true,
		Source: "SELECT helios_range('empty'::" + sql.Name{e.Schema, e.Name}.String() + ", $1, $2, " + flags + ")",
	}
	subtype := types.RangeElem(e.OID)
	for _, oid := range append([]types.OID{subtype, subtype}, more...) {
		f.Params = append(f.Params, catalog.Parameter{Mode: catalog.ModeIn, TypeRef: catalog.TypeRef{Type: types.T(oid)}})
	}
	return d.storeRoutine(f, false)
}
