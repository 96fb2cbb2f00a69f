package extension

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/builtin"
)

func TestOwners(t *testing.T) {
	joined := func(of func(string) []string) func(string) string {
		return func(name string) string { return strings.Join(of(name), " ") }
	}
	ofFunction, ofOperator := joined(OfFunction), joined(OfOperator)
	for _, c := range []struct {
		of         func(string) string
		name, want string
	}{
		{OfType, "halfvec", Vector},
		{OfType, "_vector", Vector},
		{OfType, "uuid", ""},
		{OfType, "nothing", ""},
		{ofFunction, "avg", Vector},
		{ofFunction, "uuid_nil", UUID},
		{ofFunction, "gen_random_uuid", ""},
		{ofOperator, "<~>", Vector},
		{ofOperator, "@>", "hstore ltree cube"},
		{ofOperator, "|/", ""},
	} {
		if got := c.of(c.name); got != c.want {
			t.Errorf("%s belongs to %q, want %q", c.name, got, c.want)
		}
	}
}

// TestUUIDRange fails when a function of another origin takes an OID in the range of uuid-ossp.
func TestUUIDRange(t *testing.T) {
	for _, f := range builtin.Funcs() {
		if Of(f.OID) == UUID && !strings.HasPrefix(f.Name, "uuid_") {
			t.Errorf("%s has OID %d", f.Name, f.OID)
		}
	}
}
