package node

import "testing"

// TestCheckAlone: a server that is a database of its own compares its indexes with their rows, too.
func TestCheckAlone(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	s := serveAlone(t, ServerOptions{})
	s.expect("", "CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE); INSERT INTO t VALUES (1, 2), (3, 4); SELECT count(*) FROM t", "2\n")
	s.expect("", "SELECT index_name, result, rows_compared FROM helios.check()", "t_n_key|equal|2\n")
}
