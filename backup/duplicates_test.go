package backup

import (
	"strings"
	"testing"
)

// TestRestoreOfOutdatedDuplicates has rows that share a key since the rules of its function have changed.
func TestRestoreOfOutdatedDuplicates(t *testing.T) {
	set(t, &pieceBytesMax, 8<<10)
	w := newWorld(t, nil, `CREATE FUNCTION canon(s text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT upper(s)';
		CREATE TABLE users (id int PRIMARY KEY, email text, nick text);
		CREATE UNIQUE INDEX by_email ON users (canon(email)); CREATE UNIQUE INDEX by_nick ON users (canon(nick));
		INSERT INTO users VALUES (1, 'ann', 'a'), (2, 'a-nn', 'b');
		CREATE TABLE large (id int PRIMARY KEY, s text); CREATE UNIQUE INDEX by_s ON large (canon(s));
		INSERT INTO large SELECT i, i || repeat('x', 1500) FROM generate_series(1, 200) i; INSERT INTO large VALUES (0, '-1' || repeat('x', 1500));
		CREATE TABLE parts (k int, s text) PARTITION BY LIST (k); CREATE UNIQUE INDEX ON parts (k, canon(s));
		CREATE TABLE part1 PARTITION OF parts FOR VALUES IN (1); CREATE TABLE part2 PARTITION OF parts FOR VALUES IN (2);
		INSERT INTO parts VALUES (1, 'a'), (1, 'a-');
		CREATE OR REPLACE FUNCTION canon(s text) RETURNS text IMMUTABLE LANGUAGE sql AS $$SELECT regexp_replace(s, '\W', '', 'g')$$`)
	w.backup()
	const indexes = "SELECT string_agg(indexname, ' ' ORDER BY indexname) FROM pg_indexes WHERE schemaname = 'public'"
	for _, c := range []struct{ table, counted, rows, indexes, notice string }{
		{"", "users, parts", "4", "by_nick large_pkey users_pkey", `"by_email" of table public.users is left out`},
		{"users", "users", "2", "by_nick users_pkey", "=(ann) already exists"},
		{"large", "large", "201", "large_pkey", `"by_s" of table public.large is left out`},
	} {
		var notices strings.Builder
		o := RestoreOptions{Database: "heliosdb", Table: c.table, As: "copy" + c.table}
		o.Notice = func(text string) { notices.WriteString(text + "\n") }
		_, err := w.r.Restore(t.Context(), w.url, o)
		w.must(err)
		w.want(o.As, "SELECT count(*) FROM "+c.counted, c.rows)
		w.want(o.As, indexes, c.indexes)
		if !strings.Contains(notices.String(), c.notice) {
			t.Errorf("the notices lack %s:\n%s", c.notice, &notices)
		}
	}
}
