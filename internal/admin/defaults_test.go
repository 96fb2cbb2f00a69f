package admin

import (
	"fmt"
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

func TestUnreviewedDefaults(t *testing.T) {
	cat, _, err := catalog.Bootstrap("heliosdb", "helios", "")
	if err != nil {
		t.Fatal(err)
	}
	acl := []catalog.Grant{{Grantee: 20000, Privileges: "r"}, {Grantee: catalog.MonitorOID, Privileges: "r"}, {Privileges: "r"}}
	edit := catalog.NewEdit(cat)
	edit.PutRole(&catalog.Role{OID: 20000, Name: "maker", Defaults: []catalog.Default{
		{Kind: catalog.TableObject, ACL: acl},
		{Kind: catalog.SequenceObject, ACL: acl, Database: catalog.PostgresOID, Unreviewed: true},
		{Kind: catalog.FunctionObject, ACL: acl, Database: catalog.PostgresOID},
	}})
	var got []string
	for _, r := range unreviewedDefaultRows(edit.Finish(1)) {
		got = append(got, fmt.Sprintln(r[0].AsText(), r[1].AsText(), r[2].AsText(), types.ToText(types.T(types.ArrayOf(types.TextOID)), r[3])))
	}
	want := []string{"postgres maker tables {pg_monitor,public}\n", "postgres maker sequences {pg_monitor,public}\n", "heliosdb maker tables {pg_monitor,public}\n"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
