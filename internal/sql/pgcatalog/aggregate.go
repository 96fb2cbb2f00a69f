package pgcatalog

import "github.com/heliosdb/helios/types"

// userAggregates are the rows of pg_aggregate for the aggregates that users have created.
func (v *View) userAggregates(emit func(fields)) {
	for _, f := range v.cat.Functions() {
		a := f.Aggregate
		if a == nil {
			continue
		}
		row := fields{
			"aggfnoid": f.OID, "aggkind": byte('n'), "aggtransfn": a.Transition.OID(), "aggfinalfn": a.Final.OID(),
			"aggcombinefn": a.Combine.OID(), "aggfinalextra": a.FinalExtra, "aggfinalmodify": a.FinalModify, "aggmfinalmodify": byte('r'),
			"aggsortop": types.OID(a.SortOperator), "aggtranstype": v.typeOID(a.State), "aggtransspace": a.StateBytes,
		}
		if a.Initial != nil {
			row["agginitval"] = *a.Initial
		}
		emit(row)
	}
}

// userRanges are the rows of pg_range for the types that users have created.
func (v *View) userRanges(emit func(fields)) {
	for _, e := range v.cat.Enums() {
		subtype := types.RangeElem(e.OID)
		if subtype == 0 {
			continue
		}
		row := fields{"rngtypid": e.OID, "rngsubtype": subtype, "rngsubopc": defaultOpclass(btreeOID, subtype), "rngsubdiff": e.Difference.OID()}
		row["rngmultitypid"] = types.Null // for 0 pg_dump would write the name "-"
		if types.Lookup(subtype).Collation != 0 {
			row["rngcollation"] = v.collationOID("C")
		}
		emit(row)
	}
}
