package schemacopy

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// TestRewritePlacementOptions: a placement option is the same with and without its prefix.
// PostgreSQL gets none, and Helios gets the destination's column names.
func TestRewritePlacementOptions(t *testing.T) {
	for _, c := range []struct{ source, postgres, helios string }{
		{"ALTER TABLE public.t SET (shard_key = 'a')", "", "ALTER TABLE public.t SET (helios.shard_key = 'b')"},
		{"ALTER TABLE public.t SET (helios.shard_key = 'a')", "", "ALTER TABLE public.t SET (helios.shard_key = 'b')"},
		{"ALTER TABLE public.t RESET (retention, fillfactor)", "ALTER TABLE public.t RESET (fillfactor)", "ALTER TABLE public.t RESET (helios.retention, fillfactor)"},
		{"CREATE TABLE public.u () WITH (strategy = 'reference')", "CREATE TABLE public.u ()", "CREATE TABLE public.u () WITH (helios.strategy = 'reference')"},
	} {
		for forHelios, want := range map[bool]string{false: c.postgres, true: c.helios} {
			parsed, err := sql.Parse(c.source)
			if err != nil {
				t.Fatal(err)
			}
			rules := Rules{Columns: []ColumnRule{{Table: pgclient.Name{Schema: "public", Name: "t"}, From: "a", To: "b"}}}
			got := ""
			if rules.Rewrite(parsed[0].Statement, forHelios) {
				got = sql.Print(parsed[0].Statement)
			}
			if got != want {
				t.Errorf("%s, for Helios %t: got %q, want %q", c.source, forHelios, got, want)
			}
		}
	}
}

func TestPolicyOnAnotherTablesExcludedColumn(t *testing.T) {
	stmt, err := sql.ParseOne("CREATE POLICY p ON app.t AS RESTRICTIVE USING (EXISTS (SELECT FROM app.doc d WHERE NOT d.secret AND d.id = t.id))")
	if err != nil {
		t.Fatal(err)
	}
	rules := Rules{Columns: []ColumnRule{{Table: pgclient.Name{Schema: "app", Name: "doc"}, From: "secret"}}}
	notice := rules.closedPolicy(stmt)
	if replayed := rules.Rewrite(stmt, true); !replayed || notice == "" || !strings.HasSuffix(sql.Print(stmt), "USING (false)") {
		t.Errorf("got %s, with the notice %q", sql.Print(stmt), notice)
	}
}

func TestRewriteSkipsFence(t *testing.T) {
	for text, want := range map[string]bool{
		LiftFence:                      false,
		"CREATE SCHEMA helios_cutover": false,
		"CREATE FUNCTION helios_cutover.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN END'":          false,
		"CREATE TRIGGER helios_cutover BEFORE INSERT ON public.t EXECUTE FUNCTION helios_cutover.refuse()": false,
		"DROP TABLE helios_cutover": true,
		"CREATE SCHEMA other":       true,
	} {
		stmt, err := sql.ParseOne(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := new(Rules).Rewrite(stmt, true); got != want {
			t.Errorf("%s: replayed is %t", text, got)
		}
	}
}
