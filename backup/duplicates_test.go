package backup

import (
	"context"
	"errors"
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
		INSERT INTO parts VALUES (1, 'a'), (1, 'a-'); CREATE UNIQUE INDEX own ON part2 (k, canon(s));
		CREATE OR REPLACE FUNCTION canon(s text) RETURNS text IMMUTABLE LANGUAGE sql AS $$SELECT regexp_replace(s, '\W', '', 'g')$$`)
	w.backup()
	const indexes = "SELECT string_agg(indexname, ' ' ORDER BY indexname) FROM pg_indexes WHERE schemaname = 'public' AND tablename <> 'old'"
	w.exec("heliosdb", "CREATE DATABASE beside")
	w.exec("beside", "CREATE TABLE old (id int); CREATE INDEX by_email ON old (id)")
	for _, c := range []struct {
		table, as, indexes, notice string
		rows                       int64
	}{
		{"", "whole", "by_nick large_pkey own users_pkey", "ON public.parts USING", 205},
		{"users", "small", "by_nick users_pkey", "=(ann) already exists", 2},
		{"users", "beside", "by_nick users_pkey", `"by_email1" of table public.users is left out`, 2},
		{"large", "staged", "large_pkey", "CREATE UNIQUE INDEX by_s ON public.large USING", 201},
	} {
		var notices strings.Builder
		o := RestoreOptions{Database: "heliosdb", Table: c.table, As: c.as}
		o.Notice = func(text string) { notices.WriteString(text + "\n") }
		restored, err := w.r.Restore(t.Context(), w.url, o)
		w.must(err)
		w.want(c.as, indexes, c.indexes)
		if restored.Rows != c.rows || !strings.Contains(notices.String(), c.notice) {
			t.Errorf("%s: got %d rows, want %d and the notice %s:\n%s", c.as, restored.Rows, c.rows, c.notice, &notices)
		}
	}
	w.want("whole", "SELECT count(*) FROM users, parts, large", "804")

	// A restore is interrupted once it has dropped the index and loaded more rows.
	for table, as := range map[string]string{"": "resumed", "large": "resumed_table"} {
		ctx, cancel := context.WithCancel(t.Context())
		var notices strings.Builder
		o := RestoreOptions{Database: "heliosdb", Table: table, As: as}
		o.Notice = func(text string) {
			if strings.Contains(text, `"by_s" of table`) {
				cancel()
			}
		}
		if _, err := w.r.Restore(ctx, w.url, o); !errors.Is(err, context.Canceled) {
			t.Fatalf("%s: got %v, want the interruption", as, err)
		}
		cancel()
		o.Notice = func(text string) { notices.WriteString(text + "\n") }
		_, err := w.r.Restore(t.Context(), w.url, o)
		w.must(err)
		w.want(as, "SELECT count(*) FROM large", "201")
		if !strings.Contains(notices.String(), `"by_s" of table public.large is left out`) {
			t.Errorf("%s: the second run does not name the index:\n%s", as, &notices)
		}
	}
}
