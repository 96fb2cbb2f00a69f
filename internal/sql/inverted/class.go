// Package inverted defines the operator classes of inverted indexes: which terms a value has, and
// which terms a value must have to satisfy a condition. A query may match more rows than its
// condition, never fewer, so a reader rechecks each row.
package inverted

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// Kind is a way to derive terms from values. docs/format/search.md specifies the terms of each.
type Kind byte

// The kinds of operator classes.
const (
	None Kind = iota // the class exists only in the catalog
	Scalar
	Array
	JSON
	JSONPath
	Hstore
	Trigram
	Text
	Sparse
	Ltree
	Cube
	Range // only in an index with catalog.Index.Ranges
)

// Class is an operator class of the access methods gin, gist, spgist, brin and bloom.
type Class struct {
	OID     types.OID // it also tells the extension that the class belongs to
	Method  string
	Name    string
	Input   types.OID
	Default bool
	Kind    Kind
}

// scalarTypes are the types that btree_gin, btree_gist and BRIN have classes for.
var scalarTypes = strings.Fields(`int2 int4 int8 float4 float8 numeric oid date time timetz timestamp timestamptz interval
	text bpchar name char bytea bit varbit uuid macaddr macaddr8 inet bool anyenum`)

// Classes lists all operator classes; read only.
var Classes = func() []Class {
	list := []Class{
		{10400, "gin", "array_ops", types.AnyArrayOID, true, Array},
		{10401, "gin", "tsvector_ops", types.TSVectorOID, true, Text},
		{10402, "gin", "jsonb_ops", types.JSONBOID, true, JSON},
		{10403, "gin", "jsonb_path_ops", types.JSONBOID, false, JSONPath},
		{10404, "gist", "tsvector_ops", types.TSVectorOID, true, Text},
		{10405, "gist", "tsquery_ops", types.TSQueryOID, true, None},
		{10406, "gist", "range_ops", types.AnyRangeOID, true, Range},
		{10407, "gist", "inet_ops", types.InetOID, false, None},
		{10408, "spgist", "range_ops", types.AnyRangeOID, true, Range},
		{10409, "spgist", "inet_ops", types.InetOID, true, None},
		{10410, "spgist", "text_ops", types.TextOID, true, None},
		{10411, "brin", "range_inclusion_ops", types.AnyRangeOID, true, None},
		{10412, "brin", "inet_inclusion_ops", types.InetOID, true, None},
		{10413, "gist", "point_ops", types.PointOID, true, None},
		{10414, "gist", "box_ops", types.BoxOID, true, None},
		{10415, "gist", "poly_ops", types.PolygonOID, true, None},
		{10416, "gist", "circle_ops", types.CircleOID, true, None},
		{10417, "gist", "multirange_ops", types.AnyMultirangeOID, true, Range},
		{10510, "spgist", "quad_point_ops", types.PointOID, true, None},
		{10511, "spgist", "kd_point_ops", types.PointOID, false, None},
		{10512, "spgist", "box_ops", types.BoxOID, true, None},
		{10513, "spgist", "poly_ops", types.PolygonOID, true, None},
		{10514, "brin", "box_inclusion_ops", types.BoxOID, true, None},
		{15506, "gist", "gist_ltree_ops", types.LtreeOID, true, Ltree},
		{15507, "gist", "gist__ltree_ops", types.ArrayOf(types.LtreeOID), true, None},
		{15702, "gist", "gist_cube_ops", types.CubeOID, true, Cube},
		{15901, "bloom", "int4_ops", types.Int4OID, true, None},
		{15902, "bloom", "text_ops", types.TextOID, true, None},
		{14000, "gin", "gin_trgm_ops", types.TextOID, false, Trigram},
		{14001, "gist", "gist_trgm_ops", types.TextOID, false, Trigram},
		{14402, "gin", "gin_hstore_ops", types.HstoreOID, true, Hstore},
		{14403, "gist", "gist_hstore_ops", types.HstoreOID, true, Hstore},
		{14650, "gin", "varchar_ops", types.VarcharOID, true, Scalar},
		{14651, "gin", "cidr_ops", types.CIDROID, true, Scalar},
	}
	for i, name := range scalarTypes {
		n, input := types.OID(i), types.LookupName(name).OID
		name = strings.TrimPrefix(name, "any")
		list = append(list, Class{14600 + n, "gin", name + "_ops", input, true, Scalar}, Class{14700 + n, "gist", "gist_" + name + "_ops", input, true, Scalar})
		if name != "bool" && name != "enum" {
			list = append(list,
				Class{10420 + n, "brin", name + "_minmax_ops", input, name != "inet", None},
				Class{10450 + n, "brin", name + "_minmax_multi_ops", input, false, None},
				Class{10480 + n, "brin", name + "_bloom_ops", input, false, None})
		}
	}
	return list
}()

// IsMethod reports whether Classes has the classes of an access method.
func IsMethod(method string) bool {
	return method == "gin" || method == "gist" || method == "spgist" || method == "brin" || method == "bloom"
}

// accepts reports whether the class can index a type other than its own input type.
func (c *Class) accepts(t types.OID) bool {
	switch c.Input {
	case types.AnyArrayOID:
		return types.IsArray(t) && types.Comparable(types.ElemOf(t))
	case types.AnyRangeOID:
		return types.RangeElem(t) != 0
	case types.AnyMultirangeOID:
		return types.RangeOf(t) != 0
	case types.AnyEnumOID:
		return types.IsEnum(t)
	case types.TextOID:
		return t == types.VarcharOID || t == types.CITextOID && c.Kind == Trigram
	case types.InetOID:
		return t == types.CIDROID
	}
	return false
}

// Find returns the class of an index key: the named one, or if name is empty the default of the type.
func Find(method, name string, t types.OID) (*Class, error) {
	name = name[strings.LastIndexByte(name, '.')+1:]
	meant := func(c Class) bool { return c.Method == method && (c.Name == name || name == "" && c.Default) }
	i := slices.IndexFunc(Classes, func(c Class) bool { return meant(c) && c.Input == t })
	if i < 0 {
		i = slices.IndexFunc(Classes, func(c Class) bool { return meant(c) && c.accepts(t) })
	}
	switch {
	case i >= 0:
		return &Classes[i], nil
	case name == "":
		return nil, types.Errorf("42704", "data type %s has no default operator class for access method %q", t.Name(), method).
			WithHint("You must specify an operator class for the index or define a default operator class for the data type.")
	case slices.ContainsFunc(Classes, meant):
		return nil, types.Errorf("42804", "operator class %q does not accept data type %s", name, t.Name())
	}
	return nil, types.Errorf("42704", "operator class %q does not exist for access method %q", name, method)
}

// KindOf returns the kind of a key of an inverted index. ranges reports that the index has terms for ranges.
func KindOf(method, class string, t types.OID, ranges bool) Kind {
	if t == types.SparsevecOID {
		return Sparse
	}
	c, err := Find(method, class, t)
	if err != nil || c.Kind == Range && !ranges {
		return None
	}
	return c.Kind
}
