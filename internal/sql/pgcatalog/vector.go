package pgcatalog

import (
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/types"
)

// builtinSchema returns the schema of a built-in object, and whether the catalogs show it. Queries can
// always use the members of vector and of the contrib extensions. The catalogs show them after CREATE
// EXTENSION, or once a column or an index needs one.
func (v *View) builtinSchema(oid types.OID) (schema types.OID, shown bool) {
	owner := extension.Of(oid)
	_, created := v.cat.Extension(owner)
	return v.namespaceOID(v.builtinSchemaName(oid)), !hiddenUntilUsed(owner) || created || v.storedExtensions()[owner]
}

func hiddenUntilUsed(owner string) bool {
	return owner == extension.Vector || extension.IsContrib(owner)
}

func (v *View) builtinSchemaName(oid types.OID) string {
	owner := extension.Of(oid)
	if _, created := v.cat.Extension(owner); created || hiddenUntilUsed(owner) {
		return v.extensionSchema(owner)
	}
	return "pg_catalog"
}

// members calls member for each object of an extension, with the catalog that lists it.
func members(name string, member func(class, object types.OID)) {
	add := func(class, object, by types.OID) {
		if extension.Of(by) == name {
			member(class, object)
		}
	}
	for _, t := range types.Builtins() {
		if t.Elem == 0 {
			add(pgType, t.OID, t.OID)
		}
	}
	for _, f := range builtin.Funcs() {
		add(pgProc, f.OID, f.OID)
	}
	for i, c := range builtin.Casts() {
		add(pgCast, castBase+types.OID(i), max(c.From, c.To))
	}
	for _, o := range builtin.Operators() {
		add(pgOperator, o.OID, o.OID)
	}
	add(pgAm, ivfflatOID, ivfflatOID)
	add(pgAm, hnswOID, hnswOID)
	for _, c := range opclassList {
		add(pgOpclass, c.oid, c.oid)
		add(pgOpfamily, c.family, c.oid)
	}
}

// vectorClasses are pgvector's operator classes, each with a family of its own.
func vectorClasses() []opclass {
	const familyStep = 40
	list := []opclass{
		{oid: 16410, method: btreeOID, name: "vector_ops", input: types.VectorOID, standard: true},
		{oid: 16411, method: hnswOID, name: "vector_l2_ops", input: types.VectorOID},
		{oid: 16412, method: hnswOID, name: "vector_ip_ops", input: types.VectorOID},
		{oid: 16413, method: hnswOID, name: "vector_cosine_ops", input: types.VectorOID},
		{oid: 16414, method: hnswOID, name: "vector_l1_ops", input: types.VectorOID},
		{oid: 16415, method: ivfflatOID, name: "vector_l2_ops", input: types.VectorOID, standard: true},
		{oid: 16416, method: ivfflatOID, name: "vector_ip_ops", input: types.VectorOID},
		{oid: 16417, method: ivfflatOID, name: "vector_cosine_ops", input: types.VectorOID},
		{oid: 16418, method: btreeOID, name: "halfvec_ops", input: types.HalfvecOID, standard: true},
		{oid: 16419, method: hnswOID, name: "halfvec_l2_ops", input: types.HalfvecOID},
		{oid: 16420, method: hnswOID, name: "halfvec_ip_ops", input: types.HalfvecOID},
		{oid: 16421, method: hnswOID, name: "halfvec_cosine_ops", input: types.HalfvecOID},
		{oid: 16422, method: hnswOID, name: "halfvec_l1_ops", input: types.HalfvecOID},
		{oid: 16423, method: ivfflatOID, name: "halfvec_l2_ops", input: types.HalfvecOID},
		{oid: 16424, method: ivfflatOID, name: "halfvec_ip_ops", input: types.HalfvecOID},
		{oid: 16425, method: ivfflatOID, name: "halfvec_cosine_ops", input: types.HalfvecOID},
		{oid: 16426, method: hnswOID, name: "bit_hamming_ops", input: types.BitOID},
		{oid: 16427, method: hnswOID, name: "bit_jaccard_ops", input: types.BitOID},
		{oid: 16428, method: ivfflatOID, name: "bit_hamming_ops", input: types.BitOID},
		{oid: 16429, method: btreeOID, name: "sparsevec_ops", input: types.SparsevecOID, standard: true},
		{oid: 16430, method: hnswOID, name: "sparsevec_l2_ops", input: types.SparsevecOID},
		{oid: 16431, method: hnswOID, name: "sparsevec_ip_ops", input: types.SparsevecOID},
		{oid: 16432, method: hnswOID, name: "sparsevec_cosine_ops", input: types.SparsevecOID},
		{oid: 16433, method: hnswOID, name: "sparsevec_l1_ops", input: types.SparsevecOID},
		{oid: 16434, method: hnswOID, name: "vector_maxsim_ops", input: types.ArrayOf(types.VectorOID)},
	}

	for i := range list {
		list[i].family, list[i].familyName = list[i].oid+familyStep, list[i].name
	}
	return list
}
