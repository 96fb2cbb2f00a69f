// Package pghash computes PostgreSQL's seeded 64-bit hashes, which choose hash partitions. Dumps load
// each partition directly, so a row must hash here as it did there. The core is Bob Jenkins' lookup3
// with PostgreSQL's constants, as on a little-endian machine.
package pghash

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strings"

	"github.com/heliosdb/helios/types"
)

// partitionSeed is PostgreSQL's HASH_PARTITION_SEED.
const partitionSeed = 0x7A5B22367996DCFD

// Supports reports whether Row can hash the values of a type.
func Supports(t types.OID) bool {
	switch t {
	case types.Int2OID, types.Int4OID, types.Int8OID, types.OIDOID, types.BoolOID, types.DateOID, types.TimestampOID, types.TimestampTZOID,
		types.Float4OID, types.Float8OID, types.TextOID, types.VarcharOID, types.BPCharOID, types.NameOID, types.ByteaOID, types.UUIDOID:
		return true
	}
	return false
}

// Row returns the hash of a partition key. NULLs do not contribute.
func Row(typs []types.Type, key []types.Value) (hash uint64) {
	for i, v := range key {
		if !v.IsNull() {
			hash ^= value(typs[i].OID, v) + 0x49a0f4dd15e5a8e3 + hash<<54 + hash>>7
		}
	}
	return hash
}

func value(t types.OID, v types.Value) uint64 {
	switch t {
	case types.TextOID, types.VarcharOID, types.NameOID:
		return ofBytes([]byte(v.AsText()))
	case types.BPCharOID:
		return ofBytes([]byte(strings.TrimRight(v.AsText(), " ")))
	case types.ByteaOID, types.UUIDOID:
		return ofBytes(types.AppendBinary(nil, types.T(t), v))
	case types.Float4OID, types.Float8OID:
		return ofFloat(v.AsFloat())
	case types.BoolOID:
		if v.AsBool() {
			return ofWord(1)
		}
		return ofWord(0)
	}
	n := v.AsInt()
	if t == types.DateOID || t == types.OIDOID {
		return ofWord(uint32(n))
	}
	high := uint32(n >> 32) // folded in so that all integer types agree
	if n < 0 {
		high = ^high
	}
	return ofWord(uint32(n) ^ high)
}

func ofFloat(f float64) uint64 {
	word := math.Float64bits(f)
	switch {
	case f == 0:
		return partitionSeed
	case math.IsNaN(f):
		word = 0x7FF8000000000000
	}
	return ofBytes(binary.LittleEndian.AppendUint64(nil, word))
}

type state struct{ a, b, c uint32 }

func start(length int) state {
	x := 0x9e3779b9 + uint32(length) + 3923095
	s := state{x + partitionSeed>>32, x + partitionSeed&math.MaxUint32, x}
	s.mix()
	return s
}

func ofWord(w uint32) uint64 {
	s := start(4)
	s.a += w
	return s.finish()
}

func ofBytes(data []byte) uint64 {
	s, word := start(len(data)), binary.LittleEndian.Uint32
	for ; len(data) >= 12; data = data[12:] {
		s.a, s.b, s.c = s.a+word(data), s.b+word(data[4:]), s.c+word(data[8:])
		s.mix()
	}
	var tail [12]byte
	copy(tail[:], data)
	s.a, s.b, s.c = s.a+word(tail[:]), s.b+word(tail[4:]), s.c+word(tail[8:])<<8 // the lowest byte of c is reserved
	return s.finish()
}

func (s *state) mix() {
	x, y, z := &s.a, &s.b, &s.c
	for _, k := range [...]int{4, 6, 8, 16, 19, 4} {
		*x = (*x - *z) ^ bits.RotateLeft32(*z, k)
		*z += *y
		x, y, z = y, z, x
	}
}

func (s *state) finish() uint64 {
	x, y, z := &s.c, &s.a, &s.b
	for _, k := range [...]int{14, 11, 25, 16, 4, 14, 24} {
		*x = (*x ^ *z) - bits.RotateLeft32(*z, k)
		x, y, z = y, z, x
	}
	return uint64(s.b)<<32 | uint64(s.c)
}
