package types

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// fivePowers has 5^k for the k of appendBelowOne, from 8 on.
var fivePowers = [...]uint64{390625, 1953125, 9765625, 48828125, 244140625}

// appendBelowOne prints a float4 whose size is between 0.0001 and 1 as strconv's shortest form does, in a quarter of
// its time. Nearly all elements of an embedding are such, and frameworks fetch embeddings as text. For any other number
// ok is false, and nothing is appended.
func appendBelowOne(dst []byte, f float32) (_ []byte, ok bool) {
	raw := math.Float32bits(f)
	size, fraction := math.Float32frombits(raw&^(1<<31)), raw&(1<<23-1)
	if !(size > 0.0001 && size < 1) || fraction == 0 { // a power of two has a nearer neighbour below than above
		return dst, false
	}
	// f is m / 2^e. Times 10^k, the numbers that round to it span between 1 and 10, so they include an integer, and at
	// most one multiple of ten. All of this is exact in units of 2^-shift.
	m, e := uint64(fraction|1<<23), 150-raw>>23&0xff
	k := (e*1233)>>12 + 1
	half, shift := fivePowers[k-8], e-k+1
	middle := 2 * m * half
	digits := (middle + 1<<(shift-1) - 1 + middle>>shift&1) >> shift // ties go to even
	if shorter := (middle + half) >> shift / 10 * 10; shorter > (middle-half)>>shift {
		digits = shorter
	}
	last := eightDigits(digits % 1e8)
	if last == 0 {
		return dst, false
	}
	var text [24]byte
	at := int(raw >> 31)
	text[0] = '-'
	binary.LittleEndian.PutUint64(text[at:], 0x3030303030302e30) // 0.000000
	at += 2 + int(k) - 8
	text[at-1] += byte(digits / 1e8)
	binary.LittleEndian.PutUint64(text[at:], last|0x3030303030303030)
	return append(dst, text[:at+8-bits.LeadingZeros64(last)/8]...), true
}

// eightDigits returns the decimal digits of n, which is below 10^8, one in each byte and the first in the lowest.
func eightDigits(n uint64) uint64 {
	fours := n/10000 | n%10000<<32
	hundreds := fours * 10486 >> 20 & 0x0000007f_0000007f
	twos := hundreds | (fours-100*hundreds)<<16
	tens := twos * 103 >> 10 & 0x000f_000f_000f_000f
	return tens | (twos-10*tens)<<8
}
