package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// vectorClasses are pgvector's operator classes by access method and the type they take.
var vectorClasses = map[string]map[string]types.OID{
	"hnsw": {
		"vector_l2_ops": types.VectorOID, "vector_ip_ops": types.VectorOID,
		"vector_cosine_ops": types.VectorOID, "vector_l1_ops": types.VectorOID,
		"halfvec_l2_ops": types.HalfvecOID, "halfvec_ip_ops": types.HalfvecOID,
		"halfvec_cosine_ops": types.HalfvecOID, "halfvec_l1_ops": types.HalfvecOID,
		"sparsevec_l2_ops": types.SparsevecOID, "sparsevec_ip_ops": types.SparsevecOID,
		"sparsevec_cosine_ops": types.SparsevecOID, "sparsevec_l1_ops": types.SparsevecOID,
		"bit_hamming_ops": types.BitOID, "bit_jaccard_ops": types.BitOID, "vector_maxsim_ops": types.ArrayOf(types.VectorOID),
	},
	"ivfflat": {
		"vector_l2_ops": types.VectorOID, "vector_ip_ops": types.VectorOID, "vector_cosine_ops": types.VectorOID,
		"halfvec_l2_ops": types.HalfvecOID, "halfvec_ip_ops": types.HalfvecOID, "halfvec_cosine_ops": types.HalfvecOID,
		"bit_hamming_ops": types.BitOID,
	},
}

// vectorIndexDims are the most dimensions of an index. For vector and halfvec that is all that the
// types permit, where pgvector stops at 2,000 and 4,000.
var vectorIndexDims = map[types.OID]int32{
	types.VectorOID: types.MaxVectorDims, types.HalfvecOID: types.MaxVectorDims, types.BitOID: 64000, types.SparsevecOID: types.MaxSparseDims,
	types.ArrayOf(types.VectorOID): types.MaxVectorDims,
}

// unitClasses compare directions, of which ivfflat finds no centre in one dimension.
var unitClasses = []string{"vector_ip_ops", "vector_cosine_ops", "halfvec_ip_ops", "halfvec_cosine_ops"}

// checkVectorKey holds pgvector's rules for the key of an hnsw or ivfflat index.
func checkVectorKey(method string, t types.Type, k *sql.IndexKey) error {
	class := ""
	if len(k.OpClass) > 0 {
		class = k.OpClass[len(k.OpClass)-1]
	} else if method == "ivfflat" && t.OID == types.VectorOID {
		class = "vector_l2_ops"
	}
	takes, known := vectorClasses[method][class]
	switch {
	case class == "":
		return types.Errorf("42704", "data type %s has no default operator class for access method %q", t.OID.Name(), method).
			WithHint("You must specify an operator class for the index or define a default operator class for the data type.")
	case !known:
		return types.Errorf("42704", "operator class %q does not exist for access method %q", class, method)
	case t.OID == types.VarbitOID && takes == types.BitOID:
		return types.Errorf("0A000", "type not supported for %s index", method)
	case t.OID != takes:
		return types.Errorf("42804", "operator class %q does not accept data type %s", class, t.OID.Name())
	case k.Desc, k.NullsFirst, k.NullsLast:
		return types.Errorf("0A000", "access method %q does not support ASC/DESC options", method)
	case t.Mod < 1:
		return types.Errorf("22023", "column does not have dimensions")
	case t.Mod > vectorIndexDims[takes]:
		return types.Errorf("54000", "column cannot have more than %d dimensions for %s index", vectorIndexDims[takes], method)
	case t.Mod == 1 && method == "ivfflat" && slices.Contains(unitClasses, class):
		return types.Errorf("22023", "dimensions must be greater than one for this opclass")
	}
	return nil
}

// checkVectorIndex holds pgvector's rules for the whole, and says how it is served.
func (a *applier) checkVectorIndex(s *sql.CreateIndex, table *catalog.Relation, x *catalog.Index) error {
	switch {
	case s.Unique:
		return types.Errorf("0A000", "access method %q does not support unique indexes", s.Method)
	case len(s.Keys) > 1:
		return types.Errorf("0A000", "access method %q does not support multicolumn indexes", s.Method)
	case len(s.Include) > 0:
		return types.Errorf("0A000", "access method %q does not support included columns", s.Method)
	}
	if err := checkIndexOptions(s.Options, vectorOptions[s.Method]); err != nil {
		return err
	}
	if s.Method == "hnsw" && optionOr(s.Options, "ef_construction", 64) < 2*optionOr(s.Options, "m", 16) {
		return types.Errorf("22023", "ef_construction must be greater than or equal to 2 * m")
	}
	if _, ok := x.Nearest(); ok {
		a.matchMetric(table, x)
		a.notice("00000", "index %q is built online as a Helios vector index; until it is ready, searches scan all rows", x.Name)
		return nil
	}
	a.invertSparse(x)
	return nil
}

var vectorOptions = map[string]map[string]bounds{
	"hnsw":    {"m": {2, 100}, "ef_construction": {4, 1000}},
	"ivfflat": {"lists": {1, 32768}},
}
