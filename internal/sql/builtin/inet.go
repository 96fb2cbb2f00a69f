package builtin

import (
	"encoding/binary"
	"math"
	"math/big"
	"net/netip"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/types"
)

// inetFuncs are the functions of inet and cidr, which share their values.
func inetFuncs() map[string]evalFunc {
	on := func(f func(a netip.Addr, prefix int) types.Value) evalFunc {
		return plain(func(v []types.Value) types.Value { return f(v[0].AsInet()) })
	}
	return map[string]evalFunc{
		"abbrev(inet)": plain(func(v []types.Value) types.Value { return types.Text(types.ToText(types.T(types.InetOID), v[0])) }),
		"abbrev(cidr)": on(func(a netip.Addr, prefix int) types.Value { return types.Text(abbreviated(a, prefix)) }),
		"host":         on(func(a netip.Addr, _ int) types.Value { return types.Text(types.AddrText(a)) }),
		"masklen":      on(func(_ netip.Addr, prefix int) types.Value { return types.Int(int64(prefix)) }),
		"family": on(func(a netip.Addr, _ int) types.Value {
			if a.Is4() {
				return types.Int(4)
			}
			return types.Int(6)
		}),
		"network":  on(network),
		"netmask":  on(func(a netip.Addr, prefix int) types.Value { return oneAddress(netmask(a, prefix)) }),
		"hostmask": on(func(a netip.Addr, prefix int) types.Value { return oneAddress(inverted(netmask(a, prefix))) }),
		"broadcast": on(func(a netip.Addr, prefix int) types.Value {
			return types.Inet(join(a, inverted(netmask(a, prefix)), or), prefix)
		}),
		"inetnot": on(func(a netip.Addr, prefix int) types.Value { return types.Inet(inverted(a), prefix) }),
		"inetand": bitwise("AND", func(x, y byte) byte { return x & y }), "inetor": bitwise("OR", or),
		"set_masklen(inet,int4)": setPrefix(false), "set_masklen(cidr,int4)": setPrefix(true),
		"inetpl":        func(_ *Context, v []types.Value) (types.Value, error) { return addToInet(v[0], v[1].AsInt(), 1) },
		"int8pl_inet":   func(_ *Context, v []types.Value) (types.Value, error) { return addToInet(v[1], v[0].AsInt(), 1) },
		"inetmi_int8":   func(_ *Context, v []types.Value) (types.Value, error) { return addToInet(v[0], v[1].AsInt(), -1) },
		"inetmi":        inetDistance,
		"network_sub":   contains(func(outer, inner int) bool { return outer < inner }, true),
		"network_subeq": contains(func(outer, inner int) bool { return outer <= inner }, true),
		"network_sup":   contains(func(outer, inner int) bool { return outer < inner }, false),
		"network_supeq": contains(func(outer, inner int) bool { return outer <= inner }, false),
		"network_overlap": plain(func(v []types.Value) types.Value {
			a, m := v[0].AsInet()
			b, n := v[1].AsInet()
			return types.Bool(netip.PrefixFrom(a, min(m, n)).Masked().Contains(b))
		}),
		"inet_same_family": plain(func(v []types.Value) types.Value {
			a, _ := v[0].AsInet()
			b, _ := v[1].AsInet()
			return types.Bool(a.Is4() == b.Is4())
		}),
		"inet_merge": mergeInets,
	}
}

// inetConverter gives the casts of inet and cidr: their text has always the prefix.
func inetConverter(to types.OID) convertFunc {
	if to == types.CIDROID {
		return func(_ *Context, v types.Value) (types.Value, error) { return network(v.AsInet()), nil }
	}
	return func(ctx *Context, v types.Value) (types.Value, error) {
		return ctx.Input(types.T(to), types.ToText(types.T(types.CIDROID), v))
	}
}

func network(a netip.Addr, prefix int) types.Value {
	return types.Inet(netip.PrefixFrom(a, prefix).Masked().Addr(), prefix)
}

func oneAddress(a netip.Addr) types.Value { return types.Inet(a, a.BitLen()) }

// netmask has the bits of the prefix set.
func netmask(a netip.Addr, prefix int) netip.Addr {
	ones := inverted(join(a, a, func(byte, byte) byte { return 0 }))
	return netip.PrefixFrom(ones, prefix).Masked().Addr()
}

func or(x, y byte) byte { return x | y }

// join computes an address from two of one family, byte by byte.
func join(a, b netip.Addr, f func(x, y byte) byte) netip.Addr {
	x, y := a.AsSlice(), b.AsSlice()
	for i := range x {
		x[i] = f(x[i], y[i])
	}
	out, _ := netip.AddrFromSlice(x)
	return out
}

func inverted(a netip.Addr) netip.Addr { return join(a, a, func(x, _ byte) byte { return ^x }) }

func bitwise(name string, f func(x, y byte) byte) evalFunc {
	return func(_ *Context, v []types.Value) (types.Value, error) {
		a, m := v[0].AsInet()
		b, n := v[1].AsInet()
		if a.Is4() != b.Is4() {
			return types.Null, types.Errorf("22023", "cannot %s inet values of different sizes", name)
		}
		return types.Inet(join(a, b, f), max(m, n)), nil
	}
}

// contains is << and its kin: inner says that the first operand is the network inside.
func contains(sizes func(outer, inner int) bool, inner bool) evalFunc {
	return plain(func(v []types.Value) types.Value {
		a, m := v[0].AsInet()
		b, n := v[1].AsInet()
		if inner {
			a, m, b, n = b, n, a, m
		}
		return types.Bool(sizes(m, n) && netip.PrefixFrom(a, m).Masked().Contains(b))
	})
}

// setPrefix is set_masklen: -1 means the whole address.
func setPrefix(cidr bool) evalFunc {
	return func(_ *Context, v []types.Value) (types.Value, error) {
		a, _ := v[0].AsInet()
		prefix := int(v[1].AsInt())
		if prefix == -1 {
			prefix = a.BitLen()
		}
		if prefix < 0 || prefix > a.BitLen() {
			return types.Null, types.Errorf("22023", "invalid mask length: %d", prefix)
		}
		if cidr {
			return network(a, prefix), nil
		}
		return types.Inet(a, prefix), nil
	}
}

// addToInet gives the address that lies n × sign further on.
func addToInet(v types.Value, n, sign int64) (types.Value, error) {
	a, prefix := v.AsInet()
	sum := new(big.Int).SetBytes(a.AsSlice())
	sum.Add(sum, new(big.Int).Mul(big.NewInt(n), big.NewInt(sign)))
	if sum.Sign() < 0 || sum.BitLen() > a.BitLen() {
		return types.Null, types.Errorf("22003", "result is out of range")
	}
	out, _ := netip.AddrFromSlice(sum.FillBytes(make([]byte, a.BitLen()/8)))
	return types.Inet(out, prefix), nil
}

func inetDistance(_ *Context, v []types.Value) (types.Value, error) {
	a, _ := v[0].AsInet()
	b, _ := v[1].AsInet()
	if a.Is4() != b.Is4() {
		return types.Null, types.Errorf("22023", "cannot subtract inet values of different sizes")
	}
	d := new(big.Int).Sub(new(big.Int).SetBytes(a.AsSlice()), new(big.Int).SetBytes(b.AsSlice()))
	if !d.IsInt64() {
		return types.Null, types.Errorf("22003", "result is out of range")
	}
	return types.Int(d.Int64()), nil
}

// mergeInets gives the smallest network that has both.
func mergeInets(_ *Context, v []types.Value) (types.Value, error) {
	a, m := v[0].AsInet()
	b, n := v[1].AsInet()
	if a.Is4() != b.Is4() {
		return types.Null, types.Errorf("22023", "cannot merge addresses from different families")
	}
	prefix := min(m, n)
	for !netip.PrefixFrom(a, prefix).Masked().Contains(b) {
		prefix--
	}
	return network(a, prefix), nil
}

// abbreviated writes a network without the zeros behind its prefix, as PostgreSQL's
// inet_cidr_ntop does.
func abbreviated(a netip.Addr, prefix int) string {
	length := "/" + strconv.Itoa(prefix)
	b := a.AsSlice()
	if a.Is4() {
		parts := []string{"0"}
		for i := range (prefix + 7) / 8 {
			parts = append(parts[:i], strconv.Itoa(int(b[i])))
		}
		return strings.Join(parts, ".") + length
	}
	if a.Is4In6() && prefix > 96 {
		text, _, _ := strings.Cut(abbreviated(a.Unmap(), prefix-96), "/")
		return "::ffff:" + text + length
	}
	words := make([]uint16, max(2, (prefix+15)/16))
	for i := range words {
		words[i] = binary.BigEndian.Uint16(b[2*i:])
	}
	from, zeros := longestZeros(words)
	var out strings.Builder
	for i := 0; i < len(words); i++ {
		if i == from {
			out.WriteString("::")
			i += zeros - 1
			continue
		}
		if i > 0 && i != from+zeros {
			out.WriteByte(':')
		}
		out.WriteString(strconv.FormatUint(uint64(words[i]), 16))
	}
	return out.String() + length
}

// longestZeros finds the first longest run of zeros; from is -1 if there is none.
func longestZeros(words []uint16) (from, count int) {
	from = -1
	for i := range words {
		n := 0
		for i+n < len(words) && words[i+n] == 0 {
			n++
		}
		if n > count {
			from, count = i, n
		}
	}
	if from < 0 {
		return -1, math.MaxInt16
	}
	return from, count
}
