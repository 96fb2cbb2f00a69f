package tablediff

import (
	"maps"
	"testing"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/test/postgres"
)

// TestCompare requires the same differences however far the ranges are narrowed.
func TestCompare(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server, err := pgclient.Parse(postgres.Start(t), "test")
	must(err)
	side := func(name, change string) Side {
		conn, err := server.Connect(t.Context())
		must(err)
		t.Cleanup(conn.Close)
		must(conn.Run(t.Context(), "SET search_path = public; CREATE TABLE "+name+" AS SELECT g id, 'a b' k, '' x FROM generate_series(1, 3000) g;"+change))
		return Side{conn, &pgclient.Table{Name: pgclient.Name{Schema: "public", Name: name}}, []string{"id", "k", "x"}, []string{"id", "k"}}
	}
	source, target := side("a", "DELETE FROM a WHERE id = 1"), side("b", "DELETE FROM b WHERE id = 2; UPDATE b SET x = NULL WHERE id = 3")
	want := map[string]Kind{`(1,"a b")`: Extra, `(2,"a b")`: Missing, `(3,"a b")`: Changed}
	for _, most := range []int64{readMax, 1, 0} {
		got := map[string]Kind{}
		comparison{source, target, most, func(d Difference, err error) bool {
			must(err)
			got[d.Key] += d.Kind
			return true
		}}.ranges(t.Context(), []string{""})
		if !maps.Equal(got, want) {
			t.Errorf("reading %d at a time: got %v, want %v", most, got, want)
		}
	}
}
