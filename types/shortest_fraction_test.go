package types

import (
	"math"
	"os"
	"strconv"
	"testing"
)

// TestFractionsPrintAsShortest compares appendBelowOne with strconv. With HELIOS_LONG it tries every float4 of its range.
func TestFractionsPrintAsShortest(t *testing.T) {
	step := uint32(499)
	if os.Getenv("HELIOS_LONG") != "" {
		step = 1
	}
	var got, want []byte
	tried, printed := 0, 0
	try := func(f float32) {
		var ok bool
		got, ok = appendBelowOne(got[:0], f)
		if want = want[:0]; ok {
			want, printed = strconv.AppendFloat(want, float64(f), 'g', -1, 32), printed+1
		}
		if tried++; string(got) != string(want) {
			t.Fatalf("%v is printed as %q", f, got)
		}
	}
	for raw := math.Float32bits(0.00009); raw < math.Float32bits(1.1); raw += step {
		try(math.Float32frombits(raw | raw<<31))
	}
	for n := range 100_000 {
		try(float32(n) / 100_000)
		try(-float32(n) / (1 << 17)) // some lie halfway between two decimals
	}
	if try(float32(math.NaN())); printed < tried/10*9 {
		t.Errorf("it printed %d of %d numbers", printed, tried)
	}
}
