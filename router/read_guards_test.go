package router_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestParametersReachIndexes: a parameter in the place of an index's constant does not hide the index, and
// other values of it still find their rows.
func TestParametersReachIndexes(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE m (id int PRIMARY KEY, kind int, live bool, day int, doc jsonb, body text);
		INSERT INTO m SELECT i, i % 100, i % 150 = 0, i, jsonb_build_object('user', 'u' || i % 200, 'run', 'u' || i % 3), 'word' || i % 300
			FROM generate_series(1, 3000) i;
		CREATE INDEX ON m ((doc ->> 'user')); CREATE INDEX ON m USING gin (to_tsvector('english', body));
		CREATE INDEX ON m (body) WHERE kind IN (1, 2); CREATE INDEX ON m (body) WHERE live; CREATE INDEX ON m (body) WHERE day > 2980;
		CREATE INDEX ON m (body) WHERE doc ->> 'run' = 'u9';
		CREATE VIEW renamed (a, b) AS SELECT id, kind FROM m; ANALYZE m`)
	for i, x := range []struct {
		types, from    string
		served, others []string
	}{
		{"text, text", "m WHERE doc ->> $1 = $2", []string{"'user', 'u7'", "'run', 'u9'"}, []string{"'run', 'u1'", "NULL, 'u7'"}},
		{"varchar, varchar", "m WHERE doc ->> $1 = $2", []string{"'user', 'u7'"}, []string{"'run', 'u1'"}},
		{"regconfig, text", "m WHERE to_tsvector($1, body) @@ plainto_tsquery($1, $2)", []string{"'english', 'word7'"}, []string{"'simple', 'word7'"}},
		{"text", "m WHERE to_tsvector($1::regconfig, body) @@ 'word7'", []string{"'english'"}, []string{"'simple'"}},
		{"smallint", "m WHERE kind = $1", []string{"1", "2"}, []string{"3", "NULL"}},
		{"int", "renamed WHERE $1 = b", []string{"1"}, []string{"3"}},
		{"int[]", "m WHERE kind = ANY ($1)", []string{"'{2,1}'::int[]"}, []string{"'{1,3}'::int[]"}},
		{"int[]", "m WHERE NOT (kind = ANY ($1))", nil, []string{"'{1,NULL}'::int[]", "'{1}'::int[]"}},
		{"bool", "m WHERE live = $1", []string{"true"}, []string{"false"}},
		{"int", "m WHERE day >= $1", []string{"2981", "2990"}, []string{"2980"}},
	} {
		c.must(fmt.Sprintf("PREPARE p%d (%s) AS SELECT count(*) FROM %s", i, x.types, x.from))
		for n, args := range append(x.served, x.others...) {
			got, spent := w.workOf(c, fmt.Sprintf("EXECUTE p%d (%s)", i, args))
			plain := x.from
			for at, arg := range strings.Split(args, ", ") {
				plain = strings.ReplaceAll(plain, fmt.Sprint("$", at+1), arg)
			}
			if want := c.must("SELECT count(*) FROM " + plain); got != want {
				t.Errorf("%s with %s counts %s, want %s", x.from, args, got, want)
			}
			if n < len(x.served) && spent.read > 200 {
				t.Errorf("%s with %s reads %d rows", x.from, args, spent.read)
			}
		}
	}
}

// TestKeywordSearchCostsByTenant: a word that is common in the table costs no more than the tenant's matches.
func TestKeywordSearchCostsByTenant(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE p (id int PRIMARY KEY, tenant int, words tsvector);
		INSERT INTO p SELECT i, i % 50, to_tsvector('simple', repeat((ARRAY['invoice ', 'parcel ', 'refund '])[1 + i % 3], 1 + i % 7) || 'n' || i % 997)
			FROM generate_series(1, 9000) i;
		CREATE INDEX ON p (tenant); CREATE INDEX ON p USING gin (words)`)
	c.must("ANALYZE p")
	c.must("BEGIN; UPDATE p SET tenant = 7 WHERE id = 3; UPDATE p SET tenant = 8 WHERE id = 57")
	for _, text := range []string{
		"SELECT count(*) FROM p WHERE tenant = 7 AND words @@ 'invoice'",
		"SELECT count(*) FROM p WHERE tenant = 99 AND words @@ 'invoice'",
		"SELECT id FROM p WHERE tenant = 7 AND words @@ 'invoice | n5' ORDER BY ts_rank_cd(words, 'invoice | n5') DESC, id LIMIT 20",
		"SELECT id FROM p WHERE tenant = 7 AND words @@ 'invoice' ORDER BY ts_rank(words, 'invoice', 1) DESC, id LIMIT 20",
		"SELECT id FROM p WHERE tenant = 7 AND words @@ 'n7' ORDER BY id",
	} {
		got, spent := w.workOf(c, text)
		if want := c.must(strings.Replace(text, "tenant =", "tenant + 0 =", 1)); got != want {
			t.Errorf("%s returns\n%s\nwant\n%s", text, got, want)
		}
		if spent.read > 70 {
			t.Errorf("%s reads %d rows", text, spent.read)
		}
	}
}
