package pgcatalog

import (
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// columnNumbers lists, for each catalog, the fields that hold numbers of columns, by the field that
// holds the OID of their relation.
var columnNumbers = map[string]map[string]string{
	"pg_attribute":         {"attrelid": "attnum"},
	"pg_attrdef":           {"adrelid": "adnum"},
	"pg_constraint":        {"conrelid": "conkey", "confrelid": "confkey"},
	"pg_depend":            {"objid": "objsubid", "refobjid": "refobjsubid"},
	"pg_description":       {"objoid": "objsubid"},
	"pg_index":             {"indrelid": "indkey"},
	"pg_partitioned_table": {"partrelid": "partattrs"},
	"pg_publication_rel":   {"prrelid": "prattrs"},
	"pg_statistic":         {"starelid": "staattnum"},
	"pg_trigger":           {"tgrelid": "tgattr"},
}

// showAttNums replaces the stored numbers of columns in the rows of a catalog with those that
// clients see (catalog.Relation.AttNum).
func (v *View) showAttNums(rel *catalog.Relation, rows []types.Row) {
	for owner, numbers := range columnNumbers[rel.Name] {
		o, _ := rel.Column(owner)
		n, _ := rel.Column(numbers)
		for _, row := range rows {
			if row[o.Num-1].IsNull() || row[n.Num-1].IsNull() {
				continue
			}
			if r, ok := v.cat.ByOID(types.OID(row[o.Num-1].AsInt())); ok && r.AttNum(int16(len(r.Columns))) != int16(len(r.Columns)) {
				row[n.Num-1] = attNums(r, row[n.Num-1])
			}
		}
	}
}

// attNums converts a number, or an array of numbers.
func attNums(r *catalog.Relation, v types.Value) types.Value {
	if v.Kind() == types.KindInt {
		return types.Int(int64(r.AttNum(int16(v.AsInt()))))
	}
	array := *v.AsArray()
	array.Elems = make([]types.Value, len(array.Elems))
	for i, elem := range v.AsArray().Elems {
		array.Elems[i] = attNums(r, elem)
	}
	return types.ArrayValue(&array)
}
