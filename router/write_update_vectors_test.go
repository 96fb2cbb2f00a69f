package router_test

import (
	"strings"
	"testing"
)

// TestUpdateAtRouterLeavesVectors runs updates that a router computes, on a table with vectors and on a twin with arrays.
// Only those that need the vectors may fetch them.
func TestUpdateAtRouterLeavesVectors(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	c := w.connect(w.newSplittingRouter(1))
	const columns = " (id int PRIMARY KEY, n int CHECK (n < 1000), tag int UNIQUE, note text, e "
	c.must("CREATE TABLE v" + columns + "vector(2) NOT NULL); CREATE TABLE twin" + columns + `real[] NOT NULL);
		INSERT INTO v SELECT i, 0, i, '', ARRAY[i, -i] FROM generate_series(1, 60) i; INSERT INTO twin SELECT id, n, tag, note, e::real[] FROM v;
		CREATE TABLE step (id int PRIMARY KEY, other int); INSERT INTO step SELECT i, 61 - i FROM generate_series(1, 60) i; ANALYZE;
		CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$
			BEGIN IF OLD.n = 2 THEN RETURN OLD; END IF; NEW.note := OLD.n; RETURN NEW; END $$;
		CREATE FUNCTION show() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.note := NEW.e::real[]; RETURN NEW; END $$`)
	const trigger = "CREATE OR REPLACE TRIGGER x BEFORE UPDATE ON @ FOR EACH ROW "
	for _, x := range []struct {
		prepare, update string
		fetches         bool
	}{
		{"", "UPDATE @ t SET n = n + other FROM step WHERE step.id = t.id", false},
		{"", "UPDATE @ t SET n = n + step.id FROM step WHERE other = t.id", false},
		{"", "UPDATE @ SET n = n + i FROM unnest('{1,2,3}'::int[]) i WHERE i = id", false},
		{"", "MERGE INTO @ t USING step ON step.id = t.id WHEN MATCHED THEN UPDATE SET n = other", true},
		{"", "UPDATE @ t SET n = 1000 FROM step WHERE step.id = t.id AND t.id = 5", false},
		{"", "UPDATE @ t SET n = (e::real[])[1] FROM step WHERE step.id = t.id", true},
		{"", "UPDATE @ t SET n = 1 FROM step WHERE other = (e::real[])[1]", true},
		{"", "UPDATE @ t SET n = (SELECT (t.e::real[])[1] + count(*) FROM step)", true},
		{"", "UPDATE @ t SET n = 2 FROM step WHERE step.id = t.id AND t.id = 3 RETURNING t", true},
		{"", "UPDATE @ t SET tag = -tag FROM step WHERE step.id = t.id", true},
		{"", "UPDATE @ t SET id = t.id + 100 FROM step WHERE step.id = t.id AND other < 20", true},
		{trigger + "EXECUTE FUNCTION touch()", "UPDATE @ SET n = n + 1", false},
		{"", "UPDATE @ SET n = n + 1 WHERE id = 8", false},
		{"", "UPDATE @ SET e = ARRAY[id, 0] WHERE id < 10", true},
		{trigger + "WHEN (NEW.e IS NOT NULL) EXECUTE FUNCTION touch()", "UPDATE @ SET n = n + 1", true},
		{trigger + "EXECUTE FUNCTION show()", "UPDATE @ SET n = n + 1", true},
	} {
		var outcomes [2]string
		for i, table := range []string{"v", "twin"} {
			name := strings.NewReplacer("@", table)
			c.must("SELECT; " + name.Replace(x.prepare))
			outcome := c.run(name.Replace(x.update)) + c.must(name.Replace("SELECT * FROM @ ORDER BY id"))
			outcomes[i] = strings.NewReplacer("{", "[", "}", "]", "twin", "v").Replace(outcome)
		}
		if outcomes[0] != outcomes[1] {
			t.Fatalf("%s:\n%s\nwant\n%s", x.update, outcomes[0], outcomes[1])
		}
		plan := c.must("EXPLAIN VERBOSE " + strings.ReplaceAll(x.update, "@", "v"))
		if fetches := !strings.Contains(plan, "NULL::vector"); fetches != x.fetches {
			t.Errorf("%s: fetches the vectors: %t\n%s", x.update, fetches, plan)
		}
	}
}
