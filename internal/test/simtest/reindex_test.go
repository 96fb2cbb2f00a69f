package simtest

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
)

// TestReindexAwaitsNoCatalog rebuilds a valid index, which commits definitions that change nothing. The
// router must not wait for a new catalog, since its other sessions could load none meanwhile.
func TestReindexAwaitsNoCatalog(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		c.run("CREATE TABLE p (id int PRIMARY KEY, code text UNIQUE)", "INSERT INTO p SELECT g, g FROM generate_series(1, 50) g")
		began := time.Now()
		if c.run("REINDEX INDEX CONCURRENTLY p_code_key"); time.Since(began) > 3*time.Second {
			c.t.Errorf("REINDEX took %v of simulated time", time.Since(began))
		}
		c.run("CREATE INDEX CONCURRENTLY p_twice ON p ((id * 2))")
		c.expect("SELECT bool_and(indisvalid) FROM pg_index WHERE indrelid = 'p'::regclass", "t")
		c.refuse("INSERT INTO p VALUES (51, '7')", "23505")
	})
}
