package types

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"

	"pgregory.net/rapid"
)

func TestWireFloatsAreBigEndian(t *testing.T) {
	element := rapid.OneOf(rapid.Uint32(), rapid.SampledFrom([]uint32{0x7f7fffff, 0xff7fffff, 0x807f, 0x7f800000, 0xff800000, 0x7fc00001}))
	rapid.Check(t, func(t *rapid.T) {
		var wire []byte
		var want []float32
		wantFinite := true
		for _, bits := range rapid.SliceOfN(element, 0, 11).Draw(t, "bits") {
			x := math.Float32frombits(bits)
			wire, want, wantFinite = binary.BigEndian.AppendUint32(wire, bits), append(want, x), wantFinite && x-x == 0
		}
		if got, finite := wireFloats(wire); finite != wantFinite || !bytes.Equal(floatBytes(got), floatBytes(want)) {
			t.Fatalf("read %v, finite: %t; want %v", got, finite, want)
		}
		if got := appendWireFloats([]byte{1}, want); !bytes.Equal(got[1:], wire) {
			t.Fatalf("wrote %x, want %x", got[1:], wire)
		}
	})
}
