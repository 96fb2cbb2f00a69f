package builtin

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestLogarithmOfLongNumber has the answer of PostgreSQL 15.
func TestLogarithmOfLongNumber(t *testing.T) {
	v, err := types.ParseNumeric(strings.Repeat("12", 40000))
	if err != nil {
		t.Fatal(err)
	}
	ln, err := lnNumeric(v.AsNumeric())
	if got, want := ln.Text('f'), "184204.69722632331"; err != nil || got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
