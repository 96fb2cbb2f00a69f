package router_test

import (
	"strings"
	"testing"
)

// TestErrorWording checks messages; the corpus compares only SQLSTATEs.
func TestErrorWording(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE t (id int PRIMARY KEY, n int, touched bool); INSERT INTO t VALUES (1);
		CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE t SET touched = true; RETURN OLD; END $$;
		CREATE TRIGGER touch BEFORE DELETE OR UPDATE OF n ON t FOR EACH ROW EXECUTE FUNCTION touch()`)
	for text, want := range map[string]string{
		"UPDATE t SET n = 1": "tuple to be updated was",
		"DELETE FROM t":      "tuple to be deleted was",
		"CREATE RULE r AS ON DELETE TO t DO NOTHING": "CREATE RULE is not supported",
	} {
		if got := c.run(text); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
