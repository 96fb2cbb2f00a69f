package builtin

import (
	"strings"

	"github.com/heliosdb/helios/types"
)

// bitFuncs work on bit strings, held as text of 0 and 1.
func bitFuncs() map[string]evalFunc {
	each := func(f func(x, y byte) byte, name string) evalFunc {
		return onTexts(func(s, t string) (types.Value, error) {
			if len(s) != len(t) {
				return types.Null, types.Errorf("22026", "cannot %s bit strings of different sizes", name)
			}
			out := []byte(s)
			for i := range out {
				out[i] = '0' + f(s[i]-'0', t[i]-'0')
			}
			return types.Text(string(out)), nil
		})
	}
	shift := func(toLeft bool) evalFunc {
		return plain(func(a []types.Value) types.Value {
			s, n := a[0].AsText(), a[1].AsInt()
			if (n < 0) == toLeft {
				n = min(max(n, -n), int64(len(s)))
				return types.Text(strings.Repeat("0", int(n)) + s[:len(s)-int(n)])
			}
			n = min(max(n, -n), int64(len(s)))
			return types.Text(s[n:] + strings.Repeat("0", int(n)))
		})
	}
	length := plain(func(a []types.Value) types.Value { return types.Int(int64(len(a[0].AsText()))) })
	return map[string]evalFunc{
		"bitand": each(func(x, y byte) byte { return x & y }, "AND"),
		"bitor":  each(func(x, y byte) byte { return x | y }, "OR"),
		"bitxor": each(func(x, y byte) byte { return x ^ y }, "XOR"),
		"bitnot": onText(func(s string) (types.Value, error) {
			return types.Text(strings.NewReplacer("0", "1", "1", "0").Replace(s)), nil
		}),
		"substring(bit,int4)": substring, "substring(bit,int4,int4)": substring,
		"overlay(bit,bit,int4)": overlay, "overlay(bit,bit,int4,int4)": overlay,
		"position(bit,bit)": onTexts(func(s, t string) (types.Value, error) {
			if s == "" {
				return types.Int(0), nil
			}
			return positionOf(s, t)
		}),
		"get_bit(bit,int4)": func(_ *Context, a []types.Value) (types.Value, error) {
			s, i := a[0].AsText(), a[1].AsInt()
			if err := bitIndex(s, i); err != nil {
				return types.Null, err
			}
			return types.Int(int64(s[i] - '0')), nil
		},
		"set_bit(bit,int4,int4)": func(_ *Context, a []types.Value) (types.Value, error) {
			s, i, bit := []byte(a[0].AsText()), a[1].AsInt(), a[2].AsInt()
			if err := bitIndex(string(s), i); err != nil {
				return types.Null, err
			}
			if bit != 0 && bit != 1 {
				return types.Null, errNewBit
			}
			s[i] = '0' + byte(bit)
			return types.Text(string(s)), nil
		},
		"bitcat":       onTexts(func(s, t string) (types.Value, error) { return types.Text(s + t), nil }),
		"bitshiftleft": shift(true), "bitshiftright": shift(false),
		"length(bit)": length, "bit_length(bit)": length,
		"octet_length(bit)": plain(func(a []types.Value) types.Value { return types.Int(int64(len(a[0].AsText())+7) / 8) }),
		"bit_count(bit)":    onText(func(s string) (types.Value, error) { return types.Int(int64(strings.Count(s, "1"))), nil }),
	}
}

func bitIndex(s string, i int64) error {
	if i < 0 || i >= int64(len(s)) {
		return types.Errorf("2202E", "bit index %d out of valid range (0..%d)", i, len(s)-1)
	}
	return nil
}
