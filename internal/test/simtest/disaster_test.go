package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/heliosdb/helios/ha"
)

// firstDisaster is the first seed that draws disasters: faults that lose acknowledged commits.
const firstDisaster = 1_000_000

var disasterSchema = []string{
	"CREATE TABLE plans (id int PRIMARY KEY, n int) WITH (helios.strategy = 'reference')",
	"CREATE TABLE users (id serial PRIMARY KEY, token int UNIQUE, n int)",
	"CREATE TABLE orders (id serial PRIMARY KEY, user_id int REFERENCES users ON DELETE CASCADE, n int) WITH (helios.shard_key = 'n')",
	"CREATE TABLE notes (id int, n int)",
}

// disasterStatement draws a write or a definition. Many are refused, which does not matter.
func disasterStatement(rng *rand.Rand) string {
	n, table := rng.IntN(60), pick(rng, []string{"plans", "users", "orders", "notes"})
	if rng.IntN(12) == 0 {
		return pick(rng, []string{
			fmt.Sprintf("CREATE TABLE extra%d (id serial PRIMARY KEY, n int UNIQUE)", n%4), fmt.Sprintf("DROP TABLE extra%d", n%4),
			fmt.Sprintf("CREATE INDEX %s_n ON %[1]s (n)", table), "DROP INDEX " + table + "_n", "REINDEX TABLE " + table, "TRUNCATE notes",
			"REINDEX TABLE CONCURRENTLY " + table,
			"ALTER TABLE " + table + " ADD added int DEFAULT 1", "ALTER TABLE " + table + " DROP added",
			"ALTER TABLE " + table + " ALTER n TYPE " + pick(rng, []string{"int", "numeric"}),
			"ALTER TABLE notes SET (helios.shard_key = '" + pick(rng, []string{"id", "n"}) + "')",
		})
	}
	return pick(rng, []string{
		fmt.Sprintf("INSERT INTO plans (id, n) VALUES (%d, 0) ON CONFLICT (id) DO UPDATE SET n = plans.n + 1", n%12),
		fmt.Sprintf("DELETE FROM plans WHERE id = %d", n%12),
		fmt.Sprintf("INSERT INTO users (token, n) SELECT i, i FROM generate_series(%d, %[1]d + 3) i ON CONFLICT (token) DO NOTHING", n),
		fmt.Sprintf("UPDATE users SET token = %d WHERE token = %d", n, rng.IntN(60)),
		fmt.Sprintf("DELETE FROM users WHERE token = %d", n),
		fmt.Sprintf("INSERT INTO orders (user_id, n) SELECT id, token FROM users WHERE token %% 10 = %d", n%10),
		fmt.Sprintf("UPDATE orders SET n = n + 1 WHERE n = %d", n),
		fmt.Sprintf("INSERT INTO notes (id, n) SELECT i, %d FROM generate_series(1, 4) i", n),
		fmt.Sprintf("INSERT INTO extra%d (n) VALUES (%d)", n%4, n),
	})
}

// runDisasters plays lossy promotions, lost disks, wrong clocks and clean stops beside clients, and kills
// routers during the repairs. In the end the check must be clean, apart from the listed conflicts.
func (s *sim) runDisasters() {
	s.startAll()
	defer s.stopAll()
	c := newScenario(s)
	defer c.close()
	c.run(disasterSchema...)
	ctx, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for i := range s.routers {
		clients.Go(func() { c.disasterClient(ctx, s.routers[i], stream(s.seed, uint64(200+i))) })
	}
	for range 2 + s.rng.IntN(3) {
		s.activity.stir()
		time.Sleep(between(s.rng, 200*time.Millisecond, 2*time.Second))
		c.disaster()
		s.activity.stir()
		if time.Sleep(between(s.rng, time.Millisecond, 3*time.Second)); s.rng.IntN(2) == 0 {
			pick(s.rng, s.routers).crash()()
			c.reconnect(0)
		}
	}
	stop()
	clients.Wait()
	c.awaitRepair()
	c.awaitStandbys()
	s.trace("conflicts:\n%s", c.run("SELECT * FROM helios.repair_conflicts"))
	c.expect(`SELECT * FROM helios.check() c WHERE result <> 'equal' AND NOT EXISTS (
		SELECT FROM helios.repair_conflicts r WHERE (r.table_name, r.object_name) = (c.table_name, c.index_name))`, "")
	c.await("SELECT * FROM helios.verify() WHERE result <> 'equal'", "")
	c.run("CREATE TABLE afterwards (id int)", "INSERT INTO users (n) SELECT generate_series(1, 50)", "INSERT INTO orders (n) SELECT generate_series(1, 50)")
	c.expect("SELECT abs((current_setting('helios.last_commit_ts')::bigint >> 16) / 1000 - extract(epoch FROM now())) < 60", "t")
}

func (c *scenario) disasterClient(ctx context.Context, r *router, rng *rand.Rand) {
	for ctx.Err() == nil {
		conn, err := c.w.connect(ctx, r.addr)
		for err == nil && !conn.IsClosed() && ctx.Err() == nil {
			c.activity.lull(ctx)
			limited, cancel := context.WithTimeout(context.Background(), 40*time.Second)
			sql := disasterStatement(rng)
			_, failed := run(limited, conn, sql)
			c.trace("%s: %v", sql, failed)
			cancel()
			time.Sleep(30 * time.Millisecond)
		}
		if err == nil {
			_ = conn.Close(context.Background()) // it may be broken
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func (c *scenario) disaster() {
	g := pick(c.rng, c.groups)
	write := func() { c.activity.stir(); time.Sleep(between(c.rng, 200*time.Millisecond, 2*time.Second)) }
	switch c.awaitStandbys(); c.rng.IntN(8) {
	case 0:
		c.trace("shard %d loses all disks", g.id)
		g.wipe()
		time.Sleep(5 * time.Second)
		c.await(fmt.Sprintf("CALL helios.reset_shard(%d, true)", g.id), "")
		c.reconnect(0)
	case 1:
		m := pick(c.rng, g.nodes)
		c.trace("the clock of %s is a year ahead", m.name)
		m.wall.Store((365 * 24 * time.Hour).Milliseconds())
		write()
		if c.rng.IntN(2) == 0 {
			time.Sleep(5 * time.Second)
		}
		m.wall.Store(0)
	case 2:
		m := pick(c.rng, g.nodes)
		c.trace("%s stops cleanly", m.name)
		m.shutDown()
		write()
		m.powerOn()
	case 3:
		c.trace("two shards lose commits")
		c.loseCommits(write, g, c.groups[int(g.id)%len(c.groups)])
	default:
		c.trace("shard %d loses commits", g.id)
		c.loseCommits(write, g)
	}
}

// disasterShape has several shards in mode async, where a standby may lack acknowledged commits.
func disasterShape(seed uint64) shape {
	return shape{shards: 2 + stream(seed, 5).IntN(3)/2, nodes: 2, routers: 2, mode: ha.Async}
}
