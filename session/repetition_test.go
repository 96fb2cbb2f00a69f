package session

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

func TestExposedValueIsNotIssuedAgain(t *testing.T) {
	cat, _, err := catalog.Bootstrap("helios", "helios", "")
	if err != nil {
		t.Fatal(err)
	}
	const seq types.OID = 20000
	cat = cat.WithVirtual([]*catalog.Relation{{OID: seq, Name: "s"}})
	for exposed, want := range map[bool]int64{false: 1, true: 2} {
		var last int64
		next := func(types.OID) (int64, error) { last++; return last, nil }
		r := repetitions{advisory: &advisoryLocks{}, writers: &exec.Writers{}, settings: settingsHolder{get: func() *values { return nil }}}
		begin := r.enter()
		if exposed {
			r.expose()
		}
		if _, err := r.nextval(cat, seq, next); err != nil {
			t.Fatal(err)
		}
		r.abandon(begin)
		if got, err := r.nextval(cat, seq, next); got != want || err != nil {
			t.Errorf("exposed %t: the second attempt draws %d, %v; want %d", exposed, got, err, want)
		}
	}
}
