package pgcatalog

import (
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/types"
)

// invertedClasses are the classes of gin, gist, spgist and brin, and the B-tree classes of the
// types that came with them. Each has a family of its own.
func invertedClasses() []opclass {
	list := []opclass{
		{oid: 10520, method: btreeOID, name: "tsvector_ops", input: types.TSVectorOID, standard: true},
		{oid: 10521, method: btreeOID, name: "tsquery_ops", input: types.TSQueryOID, standard: true},
		{oid: 14202, method: btreeOID, name: "citext_ops", input: types.CITextOID, standard: true},
		{oid: 14203, method: btreeOID, name: "citext_pattern_ops", input: types.CITextOID},
		{oid: 10522, method: btreeOID, name: "multirange_ops", input: types.AnyMultirangeOID, standard: true},
		{oid: 15508, method: btreeOID, name: "ltree_ops", input: types.LtreeOID, standard: true},
		{oid: 15703, method: btreeOID, name: "cube_ops", input: types.CubeOID, standard: true},
		{oid: 14404, method: btreeOID, name: "btree_hstore_ops", input: types.HstoreOID, standard: true},
	}
	for _, c := range inverted.Classes {
		list = append(list, opclass{oid: c.OID, method: accessMethodOID(c.Method), name: c.Name, input: c.Input, standard: c.Default})
	}
	for i := range list {
		list[i].family, list[i].familyName = list[i].oid, list[i].name
	}
	return list
}
