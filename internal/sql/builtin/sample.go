package builtin

import (
	"math"

	"github.com/heliosdb/helios/types"
)

// inSample is the filter of TABLESAMPLE. Its arguments are the percentage, the seed and the row's ctid.
func inSample(_ *Context, a []types.Value) (types.Value, error) {
	percent := a[0].AsFloat()
	switch {
	case a[0].IsNull():
		return types.Null, types.Errorf("2202H", "TABLESAMPLE parameter cannot be null")
	case a[1].IsNull():
		return types.Null, types.Errorf("2202G", "TABLESAMPLE REPEATABLE parameter cannot be null")
	case !(percent >= 0 && percent <= 100):
		return types.Null, types.Errorf("2202H", "sample percentage must be between 0 and 100")
	}
	hash := uint32(hashBytes(a[2].AsBytes(), math.Float64bits(a[1].AsFloat())))
	return types.Bool(float64(hash) < percent/100*(1<<32)), nil
}
