//go:build e2e

package e2e

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/test/postgres"
	"github.com/heliosdb/helios/internal/test/sample"
)

// TestPublisherUnderFaults has stock PostgreSQL follow cross-shard transfers while a primary, the
// router and its own worker are killed, a table is trained and the cluster grows.
func TestPublisherUnderFaults(t *testing.T) {
	before, after := 2, 3
	if sample.Long() {
		before, after = 3, 5
	}
	url, c := postgres.Start(t), start(t, "HELIOS_SHARDS="+itoa(before), "HELIOS_PROFILE="+fastProfile(t))
	pg, b := connect(t, url), newBank(t, connect(t, c.url), 60)
	newBank(t, pg, 0)
	mustExec(t, pg, "CREATE TABLE items (id int PRIMARY KEY, e text)")
	psql(t, c.url, `CREATE EXTENSION vector;
		CREATE TABLE items (id int PRIMARY KEY, e vector(2)) WITH (helios.strategy = 'vector', helios.num_centroids = 6);
		INSERT INTO items SELECT i, ARRAY[random(), random()]::vector FROM generate_series(1, 600) i;
		CREATE PUBLICATION everything FOR ALL TABLES`, "-v", "ON_ERROR_STOP=1")
	await := func(query string) {
		t.Helper()
		eventually(t, time.Minute, query, func() (bool, string) { return value[bool](t, pg, query), "" })
	}
	writers, readers := newLoad(t), newLoad(t)
	writers.client(c.url, paced(b.transfer))
	mustExec(t, pg, "CREATE SUBSCRIPTION sub CONNECTION $$"+c.url+"$$ PUBLICATION everything")
	await("SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel")
	readers.client(url, paced(b.sum))
	const versions = "SELECT string_agg(DISTINCT xmin::text, ' ') FROM items"
	copied := value[string](t, pg, versions)
	for _, fault := range []func(){
		func() { psql(t, c.url, "CALL helios.train('items')", "-v", "ON_ERROR_STOP=1") },
		func() { mustExec(t, pg, "SELECT pg_terminate_backend(pid) FROM pg_stat_subscription") },
		func() {
			for shard := before + 1; shard <= after; shard++ {
				c.do("add", itoa(shard))
			}
			c.reshardTo(itoa(after))
		},
		func() { c.do("kill", "s2a"); c.do("start", "s2a") },
		func() { c.do("kill", "router"); c.do("start", "router") },
	} {
		fault()
		await("SELECT count(*) > 0 FROM ledger WHERE id > " + itoa(int(b.moved.next.Load())))
	}
	writers.stop()
	mustExec(t, connect(t, c.url), "INSERT INTO ledger VALUES (0, 1, 1, 0)")
	await("SELECT count(*) > 0 FROM ledger WHERE id = 0")
	readers.stop()
	readers.check()
	b.audit(t, pg)
	sameTables(t, c.url, url, "accounts", "ledger", "items")
	if got := value[string](t, pg, versions); got != copied {
		t.Errorf("training has sent changes: the rows were written by %s, and now by %s", copied, got)
	}
}
