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
	"CREATE TYPE mood AS ENUM ('ok')",
	"CREATE TABLE drafts (id int PRIMARY KEY, n int, mood mood DEFAULT 'ok')",
	"CREATE INDEX ON drafts (n)",
	"CREATE TABLE marks (id int PRIMARY KEY)",
}

// migration draws statements that depend on each other, as a deployment runs them. A shard that loses them
// has rows which the others' definitions do not permit, keys that other rows have taken, or no branch.
func migration(rng *rand.Rand) []string {
	return pick(rng, [][]string{
		{"DELETE FROM drafts WHERE n > 30000", "ALTER TABLE drafts ALTER n TYPE smallint"},
		{"DELETE FROM drafts WHERE n = 0", "CREATE INDEX ON drafts ((100000 / n))"},
		{"ALTER TABLE drafts DROP CONSTRAINT drafts_pkey"},
		{"DELETE FROM users WHERE token < 60", "INSERT INTO users (token, n) SELECT i, i FROM generate_series(0, 59) i"},
		{
			pick(rng, []string{"ALTER TABLE drafts ALTER n TYPE bigint", "CREATE INDEX ON drafts (mood)", "TRUNCATE drafts"}),
			fmt.Sprintf("CALL helios.create_branch('dev%d')", rng.IntN(2)),
		},
	})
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
	c.run("INSERT INTO drafts SELECT i, i % 5 * 10000 FROM generate_series(1, 40) i", "INSERT INTO users (token, n) SELECT i, i FROM generate_series(0, 59, 2) i")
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
	c.awaitRepair()
	s.activity.stir() // the clients meet the listed conflicts
	time.Sleep(time.Second)
	stop()
	clients.Wait()
	c.awaitRepair()
	c.awaitStandbys()
	s.trace("conflicts:\n%s", c.run("SELECT * FROM helios.repair_conflicts"))
	c.expect(unlistedFaults, "")
	c.await("SELECT * FROM helios.verify() WHERE result <> 'equal'", "")
	_ = c.w.atRouter(2*time.Minute, "a second repair", c.w.checkRepair)
	c.run("CREATE TABLE afterwards (id int)", "INSERT INTO users (n) SELECT generate_series(1, 50)", "INSERT INTO orders (n) SELECT generate_series(1, 50)")
	c.expect("SELECT abs((current_setting('helios.last_commit_ts')::bigint >> 16) / 1000 - extract(epoch FROM now())) < 60", "t")
}

// unlistedFaults covers all databases, and so the branches.
const unlistedFaults = `SELECT * FROM helios.check() c WHERE result <> 'equal' AND NOT EXISTS (
	SELECT FROM helios.repair_conflicts r WHERE (r.database_name, r.table_name, r.object_name) = (c.database_name, c.table_name, c.index_name))`

// loseWork has shards fail over without what the clients write meanwhile, and without a migration.
// Each row that it writes itself must afterwards be in its table, or in helios.lost_writes.
func (c *scenario) loseWork(write func(), groups ...*group) {
	first := 100 * int(time.Since(c.began).Seconds())
	var marked error
	c.loseCommits(func() {
		write()
		for range c.rng.IntN(3) {
			for _, sql := range migration(c.rng) {
				_, err := c.try(sql)
				c.trace("%s: %v", sql, err)
			}
		}
		_, marked = c.try(fmt.Sprintf("INSERT INTO marks SELECT generate_series(%d, %[1]d + 7)", first))
		c.trace("the marks from %d on: %v", first, marked)
	}, groups...)
	if marked == nil {
		c.await(fmt.Sprintf(`SELECT count(*) FROM (SELECT id FROM marks UNION SELECT (row_data->>'id')::int FROM helios.lost_writes
			WHERE table_name = 'public.marks') m WHERE id >= %d`, first), "8")
	}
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
		c.loseWork(write, g, c.groups[int(g.id)%len(c.groups)])
	default:
		c.trace("shard %d loses commits", g.id)
		c.loseWork(write, g)
	}
}

// disasterShape has several shards in mode async, where a standby may lack acknowledged commits.
func disasterShape(seed uint64) shape {
	return shape{shards: 2 + stream(seed, 5).IntN(3)/2, nodes: 2, routers: 2, mode: ha.Async}
}
