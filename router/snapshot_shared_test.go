package router_test

import "testing"

// TestCursorKeepsItsRoutinesSnapshot fetches from a cursor after the statement that lent it a snapshot has ended.
func TestCursorKeepsItsRoutinesSnapshot(t *testing.T) {
	w := newWorld(t, 1)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, v int)")
	c.must("INSERT INTO t VALUES (1, 10)")
	c.must("CREATE FUNCTION v_of(n int) RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT v FROM t WHERE id = n); END'")
	c.must(`CREATE FUNCTION opened() RETURNS refcursor STABLE LANGUAGE plpgsql AS $$
		DECLARE c refcursor = 'c'; BEGIN OPEN c FOR SELECT v_of(least(i, 1)) FROM generate_series(1, 3) i; RETURN c; END $$`)
	c.must("BEGIN")
	c.must("SELECT opened()")
	w.connect(r).must("UPDATE t SET v = 20")
	if got := c.must("FETCH c"); got != "10\n" {
		t.Errorf("the cursor gives %s, want 10", got)
	}
	c.must("COMMIT")
}
