package router_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/heliosdb/helios/router"
)

const blog = `CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE, n int);
	CREATE TABLE kinds (id int PRIMARY KEY) WITH (helios.strategy = 'reference');
	CREATE TABLE posts (id int PRIMARY KEY, author int REFERENCES users ON DELETE CASCADE, slug text UNIQUE, kind int REFERENCES kinds);
	CREATE TABLE comments (id int PRIMARY KEY, post int REFERENCES posts ON DELETE CASCADE, author int REFERENCES users ON DELETE CASCADE);
	CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree);
	INSERT INTO kinds VALUES (1); INSERT INTO users SELECT g, 'u' || g, 0 FROM generate_series(1, 40) g;
	INSERT INTO posts SELECT g, 1 + g % 20, 's' || g, 1 FROM generate_series(1, 100) g;
	INSERT INTO comments SELECT g, 1 + g % 100, 1 + g % 17 FROM generate_series(1, 300) g`

func TestSpreadWriteCosts(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must(blog)
	c.must("ANALYZE users")
	for _, x := range []struct {
		sql   string
		trips int64
	}{
		{"INSERT INTO posts VALUES (101, 1, 'new', 1) RETURNING id", 1},
		{"INSERT INTO comments VALUES (301, 1, 2), (302, 3, 4), (303, NULL, 5)", 1},
		{"INSERT INTO tree VALUES (1, 2), (2, 3), (3, 3), (4, 1)", 1},
		{"BEGIN; INSERT INTO comments VALUES (304, 5, 6); INSERT INTO posts VALUES (102, 7, 'other'); COMMIT", 3},
		{"UPDATE users SET email = 'changed' WHERE id = 30 RETURNING n", 2},
		{"UPDATE comments SET id = id + 1000 WHERE id < 9", 2},
		{"BEGIN; SELECT id FROM users WHERE id > 20 FOR UPDATE; DELETE FROM comments WHERE id > 1000; COMMIT", 3},
		{"DELETE FROM users WHERE id = 9", 5},
		{"UPDATE posts SET author = 2, slug = 'saved', kind = 1 WHERE id = 1", 2},
		{"INSERT INTO posts VALUES (200, 3, 's2', 1) ON CONFLICT (slug) DO UPDATE SET author = excluded.author, kind = excluded.kind", 3},
		{"INSERT INTO users VALUES (100, 'u5', 0) ON CONFLICT (email) DO UPDATE SET n = users.n + 1", 3},
		{"INSERT INTO users VALUES (100, 'u6', 0), (101, 'u7', 0) ON CONFLICT (email) DO UPDATE SET n = 7 RETURNING id", 3},
		{"INSERT INTO users SELECT 100 + g, 'u' || g, 0 FROM generate_series(10, 29) g ON CONFLICT (email) DO UPDATE SET n = 8", 3},
		{"UPDATE users SET n = 9 WHERE id = (SELECT id FROM users ORDER BY n, id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id", 4},
	} {
		for range 2 { // whatever is left to be resolved is met here
			c.must("SELECT count(*) FROM users, (SELECT count(*) FROM posts) p, (SELECT count(*) FROM comments) c")
		}
		cost(t, r, x.sql, x.trips, func() { c.must(x.sql) })
	}
	c.gives("SELECT id FROM users WHERE email = 'changed'", "30\n")
	c.gives("SELECT count(*) FROM comments WHERE author = 9 OR post NOT IN (SELECT id FROM posts)", "0\n")
}

// TestErrorsOfOneRoundTrip breaks several constraints at once, wherever their rows lie.
func TestErrorsOfOneRoundTrip(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(blog)
	c.must(`CREATE FUNCTION broken(statement text) RETURNS text LANGUAGE plpgsql AS $$
		DECLARE name text; detail text;
		BEGIN EXECUTE statement; RETURN 'none';
		EXCEPTION WHEN integrity_constraint_violation THEN
			GET STACKED DIAGNOSTICS name = CONSTRAINT_NAME, detail = PG_EXCEPTION_DETAIL; RETURN name || ' ' || substring(detail, '=\((.*?)\)');
		END $$`)
	for i := 501; i < 510; i++ {
		for _, x := range [][3]string{
			{"INSERT INTO posts VALUES (#, #, 's1', #)", "23505", "posts_slug_key s1"},
			{"INSERT INTO posts VALUES (#, #, 's#', #)", "23503", "posts_author_fkey #"},
			{"INSERT INTO posts VALUES (#, 1, 's#', #)", "23503", "posts_kind_fkey #"},
			{"INSERT INTO comments VALUES (#, 1#, 2#)", "23503", "comments_post_fkey 1#"},
			{"INSERT INTO comments VALUES (#, 1, 1), (1#, 1, 2#), (2#, 1, 3#)", "23503", "comments_author_fkey 2#"},
			{"UPDATE posts SET author = #, slug = 's#' WHERE id = # - 499", "23503", "posts_author_fkey #"},
			{"INSERT INTO posts VALUES (#, #, 's1', 1) ON CONFLICT (slug) DO UPDATE SET author = excluded.author", "23503", "posts_author_fkey #"},
			{"INSERT INTO posts VALUES (#, 2, 's1', 1), (1#, #, 's#', 1) ON CONFLICT (slug) DO UPDATE SET author = excluded.author", "23503", "posts_author_fkey #"},
			{"UPDATE users SET email = 'u1' WHERE id = # - 499", "23505", "users_email_key u1"},
		} {
			text := strings.ReplaceAll(x[0], "#", fmt.Sprint(i))
			c.gives(text, "ERROR "+x[1])
			c.gives("SELECT broken($$"+text+"$$)", strings.ReplaceAll(x[2], "#", fmt.Sprint(i))+"\n")
		}
	}
	c.gives("SELECT (SELECT count(*) FROM posts), (SELECT count(*) FROM comments), count(DISTINCT email) FROM users", "100|300|40")
}

// TestOptimisticAttemptYields makes statements meet rows that another transaction deletes. They must wait for it
// without an error, and keep their transaction's earlier work.
func TestOptimisticAttemptYields(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c, other := w.connect(r), w.connect(r)
	c.must(blog)
	for i, x := range []struct{ before, sql, want string }{
		{"", "INSERT INTO posts VALUES (50#, 2#, 'a#'), (51#, 1, 'b#'), (52#, 2, 'c#')", "ERROR 23503"},
		{"", "UPDATE users SET email = 'x' || id WHERE id IN (2#, 31, 32, 33) RETURNING 1", "1\n1\n1\n"},
		{"BEGIN; UPDATE comments SET author = NULL", "DELETE FROM users WHERE id IN (2#, 34, 35, 36) RETURNING 1", "1\n1\n1\n"},
		{"", "UPDATE users SET n = 1 WHERE id = 2# OR id BETWEEN 37 AND 39 RETURNING 1", "1\n1\n1\n"},
	} {
		number := strings.NewReplacer("#", fmt.Sprint(i+1))
		other.must(number.Replace("BEGIN; DELETE FROM users WHERE id = 2#"))
		if x.before != "" {
			c.must(x.before)
		}
		var wg sync.WaitGroup
		before := r.Stats().Yields
		wg.Go(func() { c.gives(number.Replace(x.sql), x.want) })
		for limit := time.Now().Add(10 * time.Second); r.Stats().Yields == before; time.Sleep(time.Millisecond) {
			if time.Now().After(limit) {
				t.Errorf("%s has not yielded", x.sql)
				break
			}
		}
		other.must("COMMIT")
		wg.Wait()
	}
	c.must("COMMIT")
	c.gives("SELECT (SELECT count(*) FROM posts), (SELECT count(author) FROM comments), count(*), sum(n) FROM users", "100|0|33|3")
	c.must("INSERT INTO users VALUES (100, 'x22'), (101, 'u22'), (102, 'u31')") // no entry of a global index is left over
}

// together runs statements in four sessions at once, and returns all that they have printed.
func together(w *world, r *router.Router, rounds int, statement func(session, round int) string) string {
	var wg sync.WaitGroup
	outs := make([]string, 4)
	for i := range outs {
		c := w.connect(r)
		wg.Go(func() {
			for round := range rounds {
				outs[i] += c.run(statement(i, round))
			}
		})
	}
	wg.Wait()
	return strings.Join(outs, "")
}

func TestSortedUpsertsDoNotDeadlock(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (k int PRIMARY KEY, n int); CREATE TABLE u (id serial PRIMARY KEY, k int UNIQUE, n int)")
	for _, table := range []string{"t", "u"} {
		together(w, r, 12, func(session, round int) string {
			return fmt.Sprintf("INSERT INTO %s (k, n) SELECT g + %d, 1 FROM generate_series(1, 12) g ON CONFLICT (k) DO UPDATE SET n = %[1]s.n + 1", table, (2*session+round)%7)
		})
		if c.gives("SELECT sum(n) FROM "+table, "576\n"); r.Stats().Deadlocks > 0 {
			t.Errorf("%s: %d deadlocks", table, r.Stats().Deadlocks)
		}
	}
}

// TestChangesRaceForOneRow has sessions delete a row and change its global unique key at once. A change
// whose row has gone since it was read must neither count nor leave an entry.
func TestChangesRaceForOneRow(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, k text UNIQUE); INSERT INTO t SELECT g, g FROM generate_series(0, 39) g")
	out := together(w, r, 40, func(session, id int) string {
		if session%2 == 0 {
			return fmt.Sprintf("UPDATE t SET k = k || '-%d' WHERE id = %d", session, id)
		}
		return fmt.Sprint("DELETE FROM t WHERE id = ", id)
	})
	if got := strings.Count(out, "DELETE 1"); got != 40 || strings.Contains(out, "ERROR") {
		t.Errorf("%d of 40 rows were deleted:\n%s", got, out)
	}
	operator{client: c}.consistent()
}
