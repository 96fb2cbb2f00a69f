package pgcatalog

import (
	"cmp"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/types"
)

// Numbers of access methods: PostgreSQL's, and Helios' own for those of pgvector.
const (
	heapOID    types.OID = 2
	btreeOID   types.OID = 403
	hnswOID    types.OID = 16400
	ivfflatOID types.OID = 16401
)

var methods = []struct {
	oid     types.OID
	name    string
	kind    byte
	handler types.OID
}{
	{heapOID, "heap", 't', 3},
	{btreeOID, "btree", 'i', 330},
	{405, "hash", 'i', 331},
	{783, "gist", 'i', 332},
	{2742, "gin", 'i', 333},
	{3580, "brin", 'i', 335},
	{4000, "spgist", 'i', 334},
	{15900, "bloom", 'i', 0},
	{hnswOID, "hnsw", 'i', 16604}, // hnswhandler
	{ivfflatOID, "ivfflat", 'i', 16603},
}

// accessMethods shows hnsw and ivfflat only beside the extension that brings them.
func (v *View) accessMethods(emit func(fields)) {
	for _, m := range methods {
		if _, shown := v.builtinSchema(m.oid); shown {
			emit(fields{"oid": m.oid, "amname": m.name, "amhandler": m.handler, "amtype": m.kind})
		}
	}
}

func accessMethodOID(name string) types.OID {
	for _, m := range methods {
		if m.name == name {
			return m.oid
		}
	}
	return btreeOID
}

// opclass is an operator class; family is the operator family's number and name.
type opclass struct {
	oid        types.OID
	method     types.OID
	name       string
	family     types.OID
	familyName string
	input      types.OID
	standard   bool
}

// opclassList holds PostgreSQL's B-tree classes for the types Helios has, then pgvector's.
var opclassList = append([]opclass{
	{10000, btreeOID, "array_ops", 397, "array_ops", types.AnyArrayOID, true},
	{10069, btreeOID, "enum_ops", 3522, "enum_ops", types.AnyEnumOID, true},
	{10002, btreeOID, "bit_ops", 423, "bit_ops", 1560, true},
	{10003, btreeOID, "bool_ops", 424, "bool_ops", types.BoolOID, true},
	{10004, btreeOID, "bpchar_ops", 426, "bpchar_ops", types.BPCharOID, true},
	{4219, btreeOID, "bpchar_pattern_ops", 2097, "bpchar_pattern_ops", types.BPCharOID, false},
	{10006, btreeOID, "bytea_ops", 428, "bytea_ops", types.ByteaOID, true},
	{10007, btreeOID, "char_ops", 429, "char_ops", types.CharOID, true},
	{3122, btreeOID, "date_ops", 434, "datetime_ops", types.DateOID, true},
	{10012, btreeOID, "float4_ops", 1970, "float_ops", types.Float4OID, true},
	{3123, btreeOID, "float8_ops", 1970, "float_ops", types.Float8OID, true},
	{1979, btreeOID, "int2_ops", 1976, "integer_ops", types.Int2OID, true},
	{1978, btreeOID, "int4_ops", 1976, "integer_ops", types.Int4OID, true},
	{3124, btreeOID, "int8_ops", 1976, "integer_ops", types.Int8OID, true},
	{10009, btreeOID, "cidr_ops", 1974, "network_ops", types.InetOID, false},
	{10015, btreeOID, "inet_ops", 1974, "network_ops", types.InetOID, true},
	{10022, btreeOID, "interval_ops", 1982, "interval_ops", types.IntervalOID, true},
	{10088, btreeOID, "jsonb_ops", 4033, "jsonb_ops", types.JSONBOID, true},
	{10028, btreeOID, "name_ops", 1994, "text_ops", types.NameOID, true},
	{3125, btreeOID, "numeric_ops", 1988, "numeric_ops", types.NumericOID, true},
	{10024, btreeOID, "macaddr_ops", 1984, "macaddr_ops", types.MACAddrOID, true},
	{10026, btreeOID, "macaddr8_ops", 3371, "macaddr8_ops", types.MACAddr8OID, true},
	{10076, btreeOID, "range_ops", 3901, "range_ops", types.AnyRangeOID, true},
	{1981, btreeOID, "oid_ops", 1989, "oid_ops", types.OIDOID, true},
	{10032, btreeOID, "oidvector_ops", 1991, "oidvector_ops", types.OIDVectorOID, true},
	{10067, btreeOID, "pg_lsn_ops", 3253, "pg_lsn_ops", types.PGLSNOID, true},
	{10034, btreeOID, "record_ops", 2994, "record_ops", types.RecordOID, true},
	{3126, btreeOID, "text_ops", 1994, "text_ops", types.TextOID, true},
	{4217, btreeOID, "text_pattern_ops", 2095, "text_pattern_ops", types.TextOID, false},
	{10038, btreeOID, "time_ops", 1996, "time_ops", types.TimeOID, true},
	{3128, btreeOID, "timestamp_ops", 434, "datetime_ops", types.TimestampOID, true},
	{3127, btreeOID, "timestamptz_ops", 434, "datetime_ops", types.TimestampTZOID, true},
	{10041, btreeOID, "timetz_ops", 2000, "timetz_ops", types.TimeTZOID, true},
	{10065, btreeOID, "uuid_ops", 2968, "uuid_ops", types.UUIDOID, true},
	{10043, btreeOID, "varbit_ops", 2002, "varbit_ops", 1562, true},
	{10044, btreeOID, "varchar_ops", 1994, "text_ops", types.TextOID, false},
	{4218, btreeOID, "varchar_pattern_ops", 2095, "text_pattern_ops", types.TextOID, false},
}, append(invertedClasses(), vectorClasses()...)...)

func (v *View) opclasses(emit func(fields)) {
	for i := range opclassList {
		c := &opclassList[i]
		if schema, shown := v.builtinSchema(c.oid); shown {
			emit(fields{
				"oid": c.oid, "opcmethod": c.method, "opcname": c.name, "opcnamespace": schema,
				"opcowner": catalog.SuperuserOID, "opcfamily": c.family, "opcintype": c.input, "opcdefault": c.standard,
			})
		}
	}
}

func (v *View) opfamilies(emit func(fields)) {
	seen := make(map[types.OID]bool)
	for i := range opclassList {
		c := &opclassList[i]
		if schema, shown := v.builtinSchema(c.oid); shown && !seen[c.family] {
			seen[c.family] = true
			emit(fields{
				"oid": c.family, "opfmethod": c.method, "opfname": c.familyName, "opfnamespace": schema,
				"opfowner": catalog.SuperuserOID,
			})
		}
	}
}

// opclassOID finds the class of an index key: the named one, or the standard one of the type.
func opclassOID(method, name string, t types.OID) types.OID {
	if c, err := inverted.Find(method, name, t); err == nil {
		return c.OID
	}
	am := accessMethodOID(method)
	name = name[strings.LastIndexByte(name, '.')+1:]
	if name == "" {
		return defaultOpclass(am, t)
	}
	for i := range opclassList {
		if c := &opclassList[i]; c.name == name && c.method == am {
			return c.oid
		}
	}
	return 0
}

func defaultOpclass(am, t types.OID) types.OID {
	switch {
	case t == types.VarcharOID:
		t = types.TextOID
	case types.IsEnum(t):
		t = types.AnyEnumOID
	case types.IsComposite(t):
		t = types.RecordOID
	case t == types.CIDROID:
		t = types.InetOID
	case t >= types.RegprocedureOID && t <= types.RegtypeOID, t == types.RegprocOID, t == types.RegroleOID, t == types.RegnamespaceOID:
		t = types.OIDOID
	case types.IsArray(t) && t != types.OIDVectorOID:
		t = types.AnyArrayOID
	case types.RangeElem(t) != 0:
		t = types.AnyRangeOID
	case types.RangeOf(t) != 0:
		t = types.AnyMultirangeOID
	}
	for i := range opclassList {
		if c := &opclassList[i]; c.method == am && c.input == t && c.standard {
			return c.oid
		}
	}
	return 0
}

func (v *View) languages(emit func(fields)) {
	emit(fields{"oid": plpgsqlLanguage, "lanname": "plpgsql", "lanowner": catalog.SuperuserOID, "lanispl": true, "lanpltrusted": true})
	for i, name := range []string{"internal", "c", "sql"} {
		emit(fields{
			"oid": internalLanguage + types.OID(i), "lanname": name, "lanowner": catalog.SuperuserOID,
			"lanpltrusted": name == "sql",
		})
	}
}

const internalLanguage types.OID = 12

func (v *View) tablespaces(emit func(fields)) {
	for oid, name := range map[types.OID]string{1663: "pg_default", 1664: "pg_global"} {
		emit(fields{"oid": oid, "spcname": name, "spcowner": catalog.SuperuserOID})
	}
}

func (v *View) extensions(emit func(fields)) {
	for _, x := range v.cat.Extensions() {
		emit(fields{
			"oid": x.OID, "extname": x.Name, "extowner": catalog.SuperuserOID,
			"extnamespace": v.namespaceOID(v.extensionSchema(x.Name)), "extrelocatable": !x.Builtin(), "extversion": x.Version,
		})
	}
}

func (v *View) availableExtensions(emit func(fields)) {
	for _, known := range catalog.AvailableExtensions {
		f := fields{"name": known.Name, "default_version": known.Version, "comment": known.Comment}
		if x, ok := v.cat.Extension(known.Name); ok {
			f["installed_version"] = x.Version
		}
		emit(f)
	}
}

func (v *View) availableVersions(emit func(fields)) {
	for _, known := range catalog.AvailableExtensions {
		x, ok := v.cat.Extension(known.Name)
		f := fields{
			"name": known.Name, "version": known.Version, "installed": ok && x.Version == known.Version, "superuser": true,
			"trusted": true, "relocatable": true, "comment": known.Comment,
		}
		if ok && x.Builtin() {
			f["relocatable"], f["schema"] = false, x.Schema
		}
		emit(f)
	}
}

// types shows the built-in types; those of vector only beside its extension.
func (v *View) types(emit func(fields)) {
	for _, t := range types.Builtins() {
		if schema, shown := v.builtinSchema(t.OID); shown {
			emit(v.builtinType(&t, schema))
		}
	}
	for _, e := range v.cat.Enums() {
		for _, oid := range []types.OID{e.OID, e.OID + 1} {
			if t := types.Lookup(oid); t != nil {
				emit(v.enumType(e, t))
			}
		}
	}
	for _, d := range v.cat.Domains() {
		emit(v.domainType(d))
	}
	v.relations(func(r *catalog.Relation) {
		if r.RowType != 0 {
			emit(v.rowType(r))
		}
		if types.IsComposite(r.RowType) {
			array := v.builtinType(types.Lookup(r.RowType+1), v.namespaceOID(r.Schema))
			array["typname"], array["typowner"] = "_"+r.Name, r.Owner
			emit(array)
		}
	})
}

// enumType is an enumerated type or the array type over it.
func (v *View) enumType(e *catalog.Enum, t *types.Info) fields {
	f := v.builtinType(t, 0)
	f["typname"], f["typnamespace"], f["typowner"] = e.Name, v.namespaceOID(e.Schema), e.Owner
	if t.OID != e.OID {
		f["typname"] = "_" + e.Name
	}
	return f
}

// enums shows the labels of enumerated types.
func (v *View) enums(emit func(fields)) {
	for _, e := range v.cat.Enums() {
		for _, l := range e.Labels {
			emit(fields{
				"oid": l.OID, "enumtypid": e.OID, "enumsortorder": float64(l.Order) / types.EnumStep, "enumlabel": l.Name,
			})
		}
	}
}

// ranges shows the range types.
func (v *View) ranges(emit func(fields)) {
	v.userRanges(emit)
	for _, t := range types.Builtins() {
		elem := types.RangeElem(t.OID)
		if elem == 0 || t.Kind != 'r' {
			continue
		}
		canonical, _ := v.funcNamed(t.Name + "_canonical")
		emit(fields{
			"rngtypid": t.OID, "rngsubtype": elem, "rngmultitypid": types.MultirangeOf(t.OID), "rngcollation": 0,
			"rngsubopc": defaultOpclass(btreeOID, elem), "rngcanonical": canonical, "rngsubdiff": 0,
		})
	}
}

func (v *View) builtinType(t *types.Info, schema types.OID) fields {
	f := fields{
		"oid": t.OID, "typname": t.Name, "typnamespace": schema, "typowner": catalog.SuperuserOID,
		"typlen": t.Len, "typbyval": t.ByVal, "typtype": t.Kind, "typcategory": t.Category,
		"typispreferred": t.Preferred, "typisdefined": true, "typdelim": types.ArrayDelimiter(cmp.Or(types.ElemOf(t.OID), t.OID)), "typelem": t.Elem,
		"typarray": t.Array, "typalign": t.Align, "typstorage": t.Storage, "typtypmod": -1, "typcollation": t.Collation,
	}
	for column, suffixes := range ioFunctions {
		stem := ioStem(t, column)
		for _, suffix := range suffixes {
			if oid, ok := v.funcNamed(stem + suffix); ok {
				f[column] = oid
				break
			}
		}
	}
	return f
}

// ioStem gives the beginning of the name of a type's function in a column of pg_type.
func ioStem(t *types.Info, column string) string {
	array := t.Elem != 0 && strings.HasPrefix(t.Name, "_")
	switch {
	case t.Kind == 'e':
		return "enum"
	case t.Kind == 'r':
		return "range"
	case t.Kind == 'm':
		return "multirange"
	case t.OID == types.PolygonOID:
		return "poly"
	case t.OID == types.LtxtqueryOID:
		return "ltxtq"
	case array && (column == "typmodin" || column == "typmodout"):
		return types.Lookup(t.Elem).Name
	case array, column == "typsubscript" && t.Len == -1 && t.Elem != 0:
		return "array"
	case column == "typsubscript" && t.Elem != 0:
		return "raw_array"
	case t.OID == refcursorOID:
		return "text"
	}
	return t.Name
}

// ioFunctions are the endings of the names of a type's input and output functions.
var ioFunctions = map[string][]string{
	"typinput":     {"in", "_in"},
	"typoutput":    {"out", "_out"},
	"typreceive":   {"recv", "_recv"},
	"typsend":      {"send", "_send"},
	"typmodin":     {"typmodin", "_typmod_in"},
	"typmodout":    {"typmodout"},
	"typanalyze":   {"_typanalyze"},
	"typsubscript": {"_subscript_handler"},
}

// refcursorOID is the type whose input and output are those of text.
const refcursorOID types.OID = 1790

func (v *View) rowType(r *catalog.Relation) fields {
	return fields{
		"oid": r.RowType, "typname": r.Name, "typnamespace": v.namespaceOID(r.Schema), "typowner": r.Owner,
		"typlen": -1, "typtype": byte('c'), "typcategory": byte('C'), "typisdefined": true, "typdelim": byte(','),
		"typrelid": r.OID, "typarray": types.ArrayOf(r.RowType), "typalign": byte('d'), "typstorage": byte('x'), "typtypmod": -1,
	}
}
