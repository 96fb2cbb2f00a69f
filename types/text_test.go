package types

import (
	"strconv"
	"testing"
)

func TestDecimalsAreStrconvs(t *testing.T) {
	room := make([]byte, 0, 32)
	check := func(n int64) {
		if got, want := appendDecimal(append(room, 'x'), n), strconv.AppendInt([]byte("x"), n, 10); string(got) != string(want) {
			t.Fatalf("%s, want %s", got, want)
		}
	}
	for n := range int64(10_000) { // each half is made by itself
		check(n)
		check(-n)
		check(n * 10_000)
		check(n*10_001 + 1)
	}
}
