package builtin

import "github.com/heliosdb/helios/types"

// macaddrFuncs are the functions of macaddr and macaddr8.
func macaddrFuncs() map[string]evalFunc {
	each := func(f func(i int, x, y byte) byte) evalFunc {
		return plain(func(a []types.Value) types.Value {
			x, y := a[0].AsBytes(), a[len(a)-1].AsBytes()
			out := make([]byte, len(x))
			for i := range out {
				out[i] = f(i, x[i], y[i])
			}
			return types.Bytes(out)
		})
	}
	order := plain(func(a []types.Value) types.Value { return types.Int(int64(types.Compare(a[0], a[1]))) })
	not := each(func(_ int, x, _ byte) byte { return ^x })
	and := each(func(_ int, x, y byte) byte { return x & y })
	or := each(func(_ int, x, y byte) byte { return x | y })
	maker := each(func(i int, x, _ byte) byte { // whose the first three bytes are
		if i < 3 {
			return x
		}
		return 0
	})
	return map[string]evalFunc{
		"macaddr_not": not, "macaddr_and": and, "macaddr_or": or, "trunc(macaddr)": maker, "macaddr_cmp": order,
		"macaddr8_not": not, "macaddr8_and": and, "macaddr8_or": or, "trunc(macaddr8)": maker, "macaddr8_cmp": order,
		"macaddr8_set7bit": each(func(i int, x, _ byte) byte {
			if i == 0 {
				return x | 2
			}
			return x
		}),
	}
}

// macaddrConverter gives the casts between the addresses of six and of eight bytes.
func macaddrConverter(to types.OID) convertFunc {
	return func(_ *Context, v types.Value) (types.Value, error) {
		b := v.AsBytes()
		switch {
		case to == types.MACAddr8OID:
			return types.Bytes(types.MACAddr8(b)), nil
		case b[3] != 0xFF || b[4] != 0xFE:
			return types.Null, types.Errorf("22003", "macaddr8 data out of range to convert to macaddr").
				WithHint("Only addresses that have FF and FE as values in the 4th and 5th bytes from the left, for example xx:xx:xx:ff:fe:xx:xx:xx, are eligible to be converted from macaddr8 to macaddr.")
		}
		return types.Bytes(append(append([]byte(nil), b[:3]...), b[5:]...)), nil
	}
}
