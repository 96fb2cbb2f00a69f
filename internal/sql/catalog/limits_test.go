package catalog

import (
	"testing"

	"github.com/heliosdb/helios/types"
)

func TestOIDsEndBelowThoseOfTypes(t *testing.T) {
	cat, _, err := Bootstrap("heliosdb", "helios", "")
	if err != nil {
		t.Fatal(err)
	}
	cat.nextOID = oidLimit - 1
	e := NewEdit(cat)
	if oid := e.NextOID(); types.IsUserDefined(oid) || !types.IsUserDefined(oid+1) {
		t.Errorf("the last OID is %d, want the one before those of types", oid)
	}
	if _, err := e.Rows(); err != nil {
		t.Error(err)
	}
	e.NextOID()
	if _, err := e.Rows(); types.CodeOf(err) != "54000" {
		t.Errorf("got %v, want 54000", err)
	}
}
