package router_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/pgwire"
)

// TestCollationsKeepTheirVersionUntilRefreshed gives collations version 1, as releases up to 0.3.0
// have stored them, and reads them through their indexes afterwards.
func TestCollationsKeepTheirVersionUntilRefreshed(t *testing.T) {
	const first, second = "Ærlig Ål Oslo Øst Zorn", "Oslo Zorn Ærlig Øst Ål"
	w := newWorld(t, 2)
	early := w.newRouter(1)
	old := w.connect(early)
	define := func(c *client, table, collation string) {
		c.must(strings.NewReplacer("#", table, "@", collation).Replace(`CREATE TABLE # (id int PRIMARY KEY, s text COLLATE @ UNIQUE);
			CREATE INDEX ON # (id) WHERE s > 'Waltz';
			INSERT INTO # SELECT n, s FROM unnest('{Ål,Øst,Ærlig,Zorn,Oslo}'::text[]) WITH ORDINALITY u (s, n)`))
	}
	old.must("CREATE COLLATION own (provider = icu, locale = 'no', deterministic = false)")
	old.must("CREATE DATABASE early LOCALE 'nb_NO.UTF-8'")
	old.must(`CREATE TABLE first_use (s text COLLATE "nb_NO")`)
	uncorrected := func(locale string) collation.Order {
		order, err := collation.Parse(locale)
		if err != nil {
			t.Fatal(err)
		}
		return order
	}
	err := early.EditCatalog(t.Context(), func(edit *catalog.Edit) {
		own := edit.Catalog().Database()
		own.Corrected, own.Collations = nil, slices.Clone(own.Collations)
		own.Collations[0].Order.Tag = uncorrected("no").Tag
		edit.PutDatabase(own)
		found, _ := edit.Catalog().FindDatabase("early")
		other := *found
		other.Locale.Order = uncorrected("nb_NO.UTF-8")
		edit.PutDatabase(other)
	})
	if err != nil {
		t.Fatal(err)
	}
	define(old, "a", "own")
	define(old, "b", `"nb_NO"`)

	r := w.newRouter(2)
	c := w.connect(r)
	expect := func(query, want string) {
		t.Helper()
		got, _, _ := strings.Cut(c.must(query), "\nSELECT")
		if got = strings.Join(strings.Fields(got), " "); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	ordered := func(table, want string) {
		t.Helper()
		expect("SELECT s FROM "+table+" ORDER BY s LIMIT 9", want)
		expect("SELECT count(id) FROM "+table+" WHERE s > 'Waltz'", map[string]string{first: "1", second: "4"}[want])
		w.sound(r)
	}
	const outdated = "SELECT collname FROM pg_collation WHERE collversion <> pg_collation_actual_version(oid) AND collname !~ '[.-]' ORDER BY 1"
	c.must("SET enable_seqscan = off; CREATE COLLATION fresh (locale = 'nb_NO')")
	c.must("CREATE DATABASE late LOCALE 'nb_NO.UTF-8'")
	define(c, "c", "fresh")
	c.must(`CREATE TABLE d (s text COLLATE "fr_CA"); CREATE INDEX ON d (s); INSERT INTO d VALUES ('coté'), ('côte')`)
	ordered("a", first)
	ordered("b", first)
	ordered("c", second)
	expect("SELECT s FROM d ORDER BY s", "côte coté")
	expect(outdated, "nb_NO own")
	expect("SELECT datname, datcollversion, pg_database_collation_actual_version(oid) FROM pg_database WHERE datcollate <> 'C' ORDER BY 1", "early | 1 | 2 late | 2 | 2")

	c.must("ALTER COLLATION own REFRESH VERSION")
	ordered("a", second)
	ordered("b", first)
	c.expectCode("INSERT INTO a VALUES (9, 'Ål')", "23505")
	c.must(`BEGIN; ALTER COLLATION "nb-x-icu" REFRESH VERSION; ROLLBACK`)
	ordered("b", first)
	c.must(`ALTER COLLATION "nb-x-icu" REFRESH VERSION`)
	ordered("b", second)
	expect("SELECT count(*) FROM ("+outdated+") q", "0")

	c.expectCode("ALTER DATABASE early REFRESH COLLATION VERSION", "0A000")
	c = w.open(r, &pgwire.ConnInfo{User: "helios", Database: "early"})
	define(c, "e", `"default"`)
	c.must("SET enable_seqscan = off")
	ordered("e", first)
	c.must("ALTER DATABASE early REFRESH COLLATION VERSION")
	ordered("e", second)
}
