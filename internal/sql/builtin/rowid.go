package builtin

import (
	"strconv"

	"github.com/heliosdb/helios/types"
)

// rowIDOID is helios_row_id, which gives ctid.
const rowIDOID types.OID = 16310

// RowID is the function behind ctid: it makes one value of a primary key, in its order.
func RowID() *Func { return FuncByOID(rowIDOID) }

// IsRowID tells the function behind ctid.
func (f *Func) IsRowID() bool { return f.OID == rowIDOID }

func rowIDFuncs() map[string]evalFunc {
	return map[string]evalFunc{SortKey: sortKey, SortedText: sortedText, "helios_array_remove": byKey(arrayRemove), "helios_array_replace": byKey(arrayReplace), "helios_sample": inSample, "helios_row_id": plain(func(a []types.Value) types.Value {
		var key []byte
		for _, v := range a {
			key = types.AppendKey(key, v, false, false)
		}
		return types.Bytes(key)
	})}
}

// RowKey gives column number part of the primary key, whose types are known, out of a ctid;
// NULL for one that no row can have.
func RowKey(key []types.Type, part int) *Func {
	return &Func{
		Name: "helios_row_key" + strconv.Itoa(part), Kind: 'f', Volatility: 'i', Strict: true,
		Args: []types.OID{types.TIDOID}, Ret: key[part].OID,
		Eval: func(_ *Context, a []types.Value) (types.Value, error) { return rowKey(key, part, a[0]), nil },
	}
}

// RowKeys is RowKey for an array of ctids and a key of one column.
func RowKeys(key types.Type) *Func {
	return &Func{
		Name: "helios_row_keys", Kind: 'f', Volatility: 'i', Strict: true,
		Args: []types.OID{types.ArrayOf(types.TIDOID)}, Ret: types.ArrayOf(key.OID),
		Eval: func(_ *Context, a []types.Value) (types.Value, error) {
			var out []types.Value
			for _, v := range a[0].AsArray().Elems {
				if !v.IsNull() {
					out = append(out, rowKey([]types.Type{key}, 0, v))
				}
			}
			return types.NewArray(key.OID, out), nil
		},
	}
}

func rowKey(key []types.Type, part int, ctid types.Value) types.Value {
	rest := ctid.AsBytes()
	out := types.Null
	for i, t := range key {
		v, after, err := types.DecodeKey(rest, t, false)
		if err != nil {
			return types.Null
		}
		if rest = after; i == part {
			out = v
		}
	}
	if len(rest) > 0 {
		return types.Null
	}
	return out
}
