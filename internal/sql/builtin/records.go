package builtin

import (
	"iter"

	"github.com/heliosdb/helios/types"
)

// RecordColumns takes a record and gives it as a row of the columns that a query wants of it.
func RecordColumns(fields []Field) *Func {
	return &Func{
		Name: "helios.record_columns", Kind: 'f', Volatility: 'i', Ret: types.RecordOID, SRF: true,
		EvalSet: func(_ *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
			return func(yield func(types.Row, error) bool) { yield(spread(a[0], fields)) }, nil
		},
	}
}

// spreadRecords is a function that gives a set of records, such as unnest(ARRAY[ROW(1, 2)]), for
// the columns that a query wants of it; false for any other.
func spreadRecords(fn *Func, fields []Field) (*Func, bool) {
	if len(fn.Columns) > 0 || fn.EvalSet == nil {
		return nil, false
	}
	out := *fn
	out.EvalSet = func(ctx *Context, a []types.Value) (iter.Seq2[types.Row, error], error) {
		rows, err := fn.EvalSet(ctx, a)
		if err != nil {
			return nil, err
		}
		return func(yield func(types.Row, error) bool) {
			for row, err := range rows {
				if err == nil {
					row, err = spread(row[0], fields)
				}
				if !yield(row, err) || err != nil {
					return
				}
			}
		}, nil
	}
	return &out, true
}

// spread makes a row of a record, which has to have the fields that the query says.
func spread(record types.Value, fields []Field) (types.Row, error) {
	if record.IsNull() {
		return make(types.Row, len(fields)), nil
	}
	wrong := types.Errorf("42804", "function return row and query-specified return row do not match")
	values, typs := record.AsRecord(), record.RecordTypes()
	if len(values) != len(fields) {
		return nil, wrong.WithDetail("Returned row contains %d attributes, but query expects %d.", len(values), len(fields))
	}
	for i, f := range fields {
		if typs[i].OID != f.Type.OID && !(isText(typs[i].OID) && isText(f.Type.OID)) {
			return nil, wrong.WithDetail("Returned type %s at ordinal position %d, but query expects %s.",
				types.FormatType(typs[i]), i+1, types.FormatType(f.Type))
		}
	}
	return types.Row(values), nil
}

func isText(oid types.OID) bool { return oid == types.TextOID || oid == types.VarcharOID }
