package catalog

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestStoredCollationVersions reads the row of a database that has collations of both versions.
func TestStoredCollationVersions(t *testing.T) {
	stored, err := os.ReadFile("testdata/collation/protocol14.json")
	if err != nil {
		t.Fatal(err)
	}
	var database Database
	if err := json.Unmarshal(stored, &database); err != nil {
		t.Fatal(err)
	}
	if again, _ := json.Marshal(database); !bytes.Equal(again, bytes.TrimSpace(stored)) {
		t.Errorf("it is written as %s", again)
	}
	first, _, err := Bootstrap("shop", "helios", "")
	if err != nil {
		t.Fatal(err)
	}
	edit := NewEdit(first)
	database.OID = DatabaseOID
	edit.PutDatabase(database)
	for _, name := range []string{"nb_NO", "fr_CA"} {
		edit.PutDomain(&Domain{OID: edit.NextOID(), Schema: "public", Name: name, Type: types.T(types.TextOID), Collation: name})
	}
	for name, want := range map[string]string{
		"": "nn", "first": "fr-CA", "second": "fr-CA-u-kb-true", "nb-x-icu": "nn", "fr-CA-x-icu": "fr-CA", "th_TH": "th-u-ka-shifted",
	} {
		if order, _ := edit.Catalog().OrderOf(name); order.Tag != want {
			t.Errorf("collation %q has the tag %q, want %q", name, order.Tag, want)
		}
	}
}
