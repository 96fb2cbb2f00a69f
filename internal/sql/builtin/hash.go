package builtin

import (
	"encoding/binary"
	"math/bits"

	"github.com/heliosdb/helios/types"
)

// hashFuncs give the numbers that PostgreSQL gives: people lock and divide by them.
func hashFuncs() map[string]evalFunc {
	return map[string]evalFunc{
		"hashtext": func(_ *Context, a []types.Value) (types.Value, error) {
			return types.Int(int64(int32(hashBytes([]byte(a[0].AsText()), 0)))), nil
		},
		"hashtextextended": func(_ *Context, a []types.Value) (types.Value, error) {
			return types.Int(int64(hashBytes([]byte(a[0].AsText()), uint64(a[1].AsInt())))), nil
		},
	}
}

// hashBytes is PostgreSQL's hash_bytes_extended: Bob Jenkins' lookup3 with a seed. Its lower
// half is hash_bytes for seed 0.
func hashBytes(k []byte, seed uint64) uint64 {
	start := 0x9e3779b9 + uint32(len(k)) + 3923095
	h := jenkins{start, start, start}
	if seed != 0 {
		h.a += uint32(seed >> 32)
		h.b += uint32(seed)
		h.mix()
	}
	for ; len(k) >= 12; k = k[12:] {
		h.a += binary.LittleEndian.Uint32(k)
		h.b += binary.LittleEndian.Uint32(k[4:])
		h.c += binary.LittleEndian.Uint32(k[8:])
		h.mix()
	}
	var rest [12]byte
	copy(rest[:], k)
	h.a += binary.LittleEndian.Uint32(rest[:])
	h.b += binary.LittleEndian.Uint32(rest[4:])
	h.c += binary.LittleEndian.Uint32(rest[8:]) << 8 // the lowest byte is the length's
	h.finish()
	return uint64(h.b)<<32 | uint64(h.c)
}

type jenkins struct{ a, b, c uint32 }

func (h *jenkins) mix() {
	for _, r := range [2][3]int{{4, 6, 8}, {16, 19, 4}} {
		h.a = (h.a - h.c) ^ bits.RotateLeft32(h.c, r[0])
		h.c += h.b
		h.b = (h.b - h.a) ^ bits.RotateLeft32(h.a, r[1])
		h.a += h.c
		h.c = (h.c - h.b) ^ bits.RotateLeft32(h.b, r[2])
		h.b += h.a
	}
}

func (h *jenkins) finish() {
	h.c = (h.c ^ h.b) - bits.RotateLeft32(h.b, 14)
	h.a = (h.a ^ h.c) - bits.RotateLeft32(h.c, 11)
	h.b = (h.b ^ h.a) - bits.RotateLeft32(h.a, 25)
	h.c = (h.c ^ h.b) - bits.RotateLeft32(h.b, 16)
	h.a = (h.a ^ h.c) - bits.RotateLeft32(h.c, 4)
	h.b = (h.b ^ h.a) - bits.RotateLeft32(h.a, 14)
	h.c = (h.c ^ h.b) - bits.RotateLeft32(h.b, 24)
}
