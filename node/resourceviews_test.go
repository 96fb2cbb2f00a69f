package node

import (
	"testing"
)

func (c *growingCluster) expect(query, want string) {
	c.tb.Helper()
	var got string
	if err := c.conn.QueryRow(c.tb.Context(), "SELECT ("+query+")::text").Scan(&got); err != nil || got != want {
		c.tb.Errorf("%s: got %q, %v; want %q", query, got, err, want)
	}
}

func TestBackgroundWorkIsChargedOnRouterAndShards(t *testing.T) {
	c := startGrowing(t)
	c.exec("CREATE TABLE t (id int PRIMARY KEY, e vector(2)) WITH (helios.strategy = 'vector', helios.num_centroids = 4)", 0)
	c.exec("INSERT INTO t SELECT g, ARRAY[g % 37, g / 37.0]::real[]::vector FROM generate_series(1, 600) g", 0)
	c.exec("CALL helios.train('t')", 0)
	c.expect(`SELECT string_agg(worker, ', ' ORDER BY worker) FROM helios.background_work WHERE class = 'job' AND batches > 0`,
		"router requests, router requests, training")
	c.expect(`SELECT sum(bytes) > 600 * 16 FROM helios.background_work WHERE worker = 'router requests'`, "true")
}
