package router_test

import (
	"strings"
	"testing"
)

// TestChecksOfSession: CHECK constraints and domains see the client's user and time, not those of
// the router's session on a shard.
func TestChecksOfSession(t *testing.T) {
	for _, shards := range []int{1, 2} {
		w := newWorld(t, shards)
		c := w.connect(w.newRouter(1))
		c.must("CREATE ROLE bob; CREATE DOMAIN me AS text CHECK (VALUE = current_user)")
		c.must(`CREATE TABLE t (id int PRIMARY KEY, who text DEFAULT current_user CHECK (who = current_user), mine me DEFAULT current_user,
			n int CHECK (n < 10 OR current_user <> 'bob'), at timestamptz DEFAULT now() CHECK (at >= now()))`)
		c.must("GRANT ALL ON t TO bob")
		for _, user := range []string{"helios", "bob"} {
			c.must("SET ROLE " + user)
			c.copy = "1\t" + user + "\t" + user + "\n"
			for _, x := range []struct{ text, code string }{
				{"INSERT INTO t (id, n) VALUES (1, 1)", ""},
				{"INSERT INTO t (id, n) SELECT g, 1 FROM generate_series(2, 3000) g", ""},
				{"INSERT INTO t (id, n) VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = 2, at = now()", ""},
				{"UPDATE t SET n = 3, at = now() WHERE id = 1", ""},
				{"UPDATE t SET n = n + 1, at = now()", ""},
				{"UPDATE t SET n = 10, at = now() WHERE id = 1", map[string]string{"bob": "23514"}[user]},
				{"UPDATE t SET n = 10, at = now()", map[string]string{"bob": "23514"}[user]},
				{"INSERT INTO t (id, who) VALUES (0, 'ann')", "23514"},
				{"INSERT INTO t (id, mine) VALUES (0, 'ann')", "23514"},
				{"UPDATE t SET mine = 'ann', at = now()", "23514"},
				{"UPDATE t SET at = '2020-01-01' WHERE id = 1", "23514"},
				{"DELETE FROM t", ""},
				{"COPY t (id, who, mine) FROM STDIN", ""},
				{"DELETE FROM t", ""},
			} {
				out := c.run(x.text)
				if failed := strings.Contains(out, "ERROR"); failed != (x.code != "") || !strings.Contains(out, x.code) {
					t.Errorf("%d shards, %s: %s: %s, want %q", shards, user, x.text, out, x.code)
				}
			}
		}
	}
}

// TestNewChecksOfSession: a new CHECK sees the client's session in the rows there are, and one
// moment on all shards.
func TestNewChecksOfSession(t *testing.T) {
	for _, shards := range []int{1, 2} {
		w := newWorld(t, shards)
		c := w.connect(w.newRouter(1))
		c.must("CREATE ROLE bob; CREATE DOMAIN word AS text; GRANT ALL ON SCHEMA public TO bob; SET app.tenant = 'Acme'")
		c.must("CREATE TABLE t (id int PRIMARY KEY, who word, tenant text, at timestamptz, until timestamptz)")
		c.must("INSERT INTO t SELECT g, 'helios', 'Acme', now(), now() - interval '1 day' FROM generate_series(1, 20) g")
		for _, x := range []struct{ text, code string }{
			{"ALTER TABLE t ADD CHECK (at <= now())", ""},
			{"ALTER TABLE t ADD CHECK (until > now())", "23514"},
			{"ALTER TABLE t ADD CHECK (who = current_user)", ""},
			{"ALTER TABLE t ADD CHECK (who = session_user)", ""},
			{"ALTER TABLE t ADD CHECK (who <> current_user)", "23514"},
			{"ALTER TABLE t ADD CHECK (tenant = current_setting('app.tenant'))", ""},
			{"ALTER TABLE t ADD CONSTRAINT late CHECK (until > now()) NOT VALID", ""},
			{"ALTER TABLE t VALIDATE CONSTRAINT late", "23514"},
			{"ALTER DOMAIN word ADD CHECK (VALUE = current_user)", ""},
			{"ALTER DOMAIN word ADD CHECK (VALUE <> current_user)", "23514"},
			{"ALTER TABLE t DROP CONSTRAINT late; BEGIN; UPDATE t SET at = now(); ALTER TABLE t ADD CHECK (at = now()); ROLLBACK", ""},
			{"ALTER TABLE t OWNER TO bob; SET ROLE bob", ""},
			{"ALTER TABLE t ADD CHECK (who = current_user)", "23514"},
			{"ALTER TABLE t ADD CHECK (who = session_user)", ""},
		} {
			out := c.run(x.text)
			if failed := strings.Contains(out, "ERROR"); failed != (x.code != "") || !strings.Contains(out, x.code) {
				t.Errorf("%d shards: %s: %s, want %q", shards, x.text, out, x.code)
			}
		}
	}
}

// TestActionsUnderChecksOfSession: a foreign key's action changes rows whose CHECK asks for the session.
func TestActionsUnderChecksOfSession(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("SET app.tenant = 'Acme'; CREATE DOMAIN me AS text CHECK (VALUE = current_user)")
	c.must("CREATE TABLE country (code text PRIMARY KEY) WITH (helios.strategy = 'reference')")
	for _, check := range []string{"text DEFAULT current_user CHECK (who = current_user)", "text DEFAULT 'Acme' CHECK (who = current_setting('app.tenant'))", "me DEFAULT current_user"} {
		c.must("CREATE TABLE t (id int PRIMARY KEY, c text REFERENCES country ON DELETE SET NULL ON UPDATE CASCADE, who " + check + ")")
		c.must("INSERT INTO country VALUES ('de'); INSERT INTO t SELECT g, 'de' FROM generate_series(1, 10) g")
		c.must("UPDATE country SET code = 'fr'")
		if got := c.must("SELECT count(*) FROM t WHERE c = 'fr'"); got != "10\n" {
			t.Errorf("%s: %s rows follow", check, got)
		}
		c.must("DELETE FROM country")
		if got := c.must("SELECT count(*) FROM t WHERE c IS NULL"); got != "10\n" {
			t.Errorf("%s: %s rows are NULL", check, got)
		}
		c.must("DROP TABLE t")
	}
}
