package session

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// TestCopyHints requires that COPY refuses what PostgreSQL refuses, with a hint only where the cause is plain.
func TestCopyHints(t *testing.T) {
	for _, c := range []struct{ options, data, code, hint string }{
		{"format=csv", "1;a;2,5\n", "22P02", "DELIMITER ';'"},
		{"format=csv", "1\ta\t2\n", "22P02", `DELIMITER E'\t'`},
		{"format=text", "1,\"a,b\",2\n", "22P02", "FORMAT csv"},
		{"format=csv", "1,a,2\n\n", "22P04", "line is empty"},
		{"format=csv", "ID,name,price\n", "22P02", "Specify HEADER"},
		{"format=csv header=true", "name,id,price\na,1,2\n", "22P02", "(name, id, price)"},
		{"format=csv header=match", "name,id,price\n", "22P04", "(name, id, price)"},
		{"format=csv", "\ufeff1,a,2\n", "22P02", "byte order mark"},
		{"format=csv header=true", "\xff\xfei\x00d\x00\n", "22021", "UTF-16"},
		{"format=csv", "1,caf\xe9,2\n", "22021", "client_encoding"},
		{"format=csv delimiter=;", "1;a;2,5\n", "22P02", "decimal comma"},
		{"format=text", "PAR1\x15\x00\n", "22021", "Parquet"},
		{"format=text", `{"id": 1}`, "22P02", "JSON Lines"},
		{"format=csv header=true", "id,name,price\nx,a,2\n", "22P02", ""},
		{"format=csv", "1,a;b\n", "22P04", ""},
		{"format=csv", "1,\"a;b;c\n", "22P04", ""},
	} {
		var options []sql.Option
		for option := range strings.FieldsSeq(c.options) {
			name, value, _ := strings.Cut(option, "=")
			options = append(options, sql.Option{Name: name, Value: &value})
		}
		format, err := copyOptions(options, true)
		if err != nil {
			t.Fatal(err)
		}
		load := &copyLoad{
			session: &Session{info: &Info{}}, rel: &catalog.Relation{Name: "t"}, format: format, functions: &builtin.Context{},
			names: []string{"id", "name", "price"}, domains: make([]func(types.Row) (types.Value, error), 3),
		}
		load.session.info.copying.Store(&copyProgress{})
		for i, oid := range []types.OID{types.Int4OID, types.TextOID, types.NumericOID} {
			load.columns = append(load.columns, &catalog.Column{Name: load.names[i], Type: types.T(oid)})
		}
		e := types.AsError(load.run(t.Context(), strings.NewReader(c.data)))
		if e.Code != c.code || !strings.Contains(e.Hint, c.hint) || c.hint == "" && e.Hint != "" {
			t.Errorf("%s of %q: %s %s, hint %q; want %s, hint %q", c.options, c.data, e.Code, e.Message, e.Hint, c.code, c.hint)
		}
	}
}
