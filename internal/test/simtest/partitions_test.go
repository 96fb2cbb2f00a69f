//go:build !chaosbug

package simtest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/ha"
)

// playPartition runs a script against two pairs with the default profile, and two routers.
func playPartition(t *testing.T, mode ha.Mode, script func(*scenario)) {
	playShape(t, shape{shards: 2, nodes: 2, routers: 2, mode: mode, patient: true}, func(c *scenario) {
		c.run("CREATE TABLE pulse (id int PRIMARY KEY, n int)", "INSERT INTO pulse SELECT generate_series(0, 31), 0")
		script(c)
	})
}

// stalls has a client of each router update the same rows of all shards again and again, in transactions that hold
// their locks for a while. It returns the longest wait of any client for a commit between its own start and the end
// of during, counted from the time that during returns.
func (c *scenario) stalls(during func() (from time.Time)) (longest time.Duration) {
	ctx, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	commits := make([][]time.Time, len(c.routers))
	for i, r := range c.routers {
		clients.Go(func() {
			for ctx.Err() == nil {
				_ = c.w.do(ctx, r.addr, func(conn *pgconn.PgConn) error {
					for {
						if _, err := run(ctx, conn, fmt.Sprintf("BEGIN; UPDATE pulse SET n = n + 1 WHERE id %% 2 = %d", i)); err != nil {
							return err
						}
						time.Sleep(200 * time.Millisecond)
						if _, err := run(ctx, conn, "COMMIT"); err != nil {
							return err
						}
						commits[i] = append(commits[i], time.Now())
					}
				})
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	time.Sleep(1100 * time.Millisecond)
	from := during()
	end := time.Now()
	stop()
	clients.Wait()
	for _, times := range commits {
		last := from
		for _, at := range append(times, end) {
			if at.After(last) {
				longest, last = max(longest, at.Sub(last)), at
			}
		}
	}
	return longest
}

func apart(some, others string) []link {
	return linksBetween(strings.Fields(some), strings.Fields(others))
}

// ring cuts all links but those between neighbours.
func ring(names ...string) (links []link) {
	for i := range names {
		for j := i + 2; j < len(names) && j-i < len(names)-1; j++ {
			links = append(links, apart(names[i], names[j])...)
		}
	}
	return links
}

// TestPartialPartitions cuts links and leaves a path. Commits stall for five seconds at most, no primary changes, each
// shard keeps its two copies, and the detours end with the partition.
func TestPartialPartitions(t *testing.T) {
	for name, p := range map[string]struct {
		links     []link
		storeless string // who loses the control store
		shown     string // a condition that some row of helios.links meets
	}{
		"a router loses a primary":    {apart("r1", "s2a"), "", "process LIKE 'router-%5400' AND peer = 's2a' AND state = 'detour'"},
		"all routers lose a primary":  {apart("r1 r2", "s2a"), "", "process LIKE 'router-%5401' AND peer = 's2a' AND state = 'detour'"},
		"a primary is not heard":      {[]link{{"s2a", "r1"}, {"s2a", "s2b"}}, "", "process = 's2b' AND peer = 's2a' AND state = 'detour'"},
		"a primary loses its standby": {apart("s2a", "s2b"), "", "process = 's2b' AND peer = 's2a' AND state = 'detour'"},
		"primaries lose each other":   {apart("s1a", "s2a"), "", ""},
		"a bridge":                    {apart("r1 s1a s2b", "r2 s2a"), "", "peer = 's2a' AND via = 's1b'"},
		"a ring":                      {ring("r1", "s1a", "s2b", "r2", "s1b", "s2a"), "", "via LIKE '%, %'"},
		"a primary reaches only its standby": {
			apart("s2a", "r1 r2 s1a s1b"), "s2a", "process = 's2a' AND peer = 'control store' AND state = 'down'",
		},
	} {
		t.Run(name, func(t *testing.T) {
			playPartition(t, ha.SemiSync, func(c *scenario) {
				const copies = "SELECT string_agg(concat_ws(' ', node_id, role, sync_mode, term, published), ', ' ORDER BY node_id) FROM helios.cluster_nodes"
				before := c.run(copies)
				stall := c.stalls(func() time.Time {
					from, rejoin := time.Now(), func() {}
					heal := c.cut(p.links)
					if p.storeless != "" {
						rejoin = c.store.cut(p.storeless, c.rng)
					}
					c.run(copies) // a link gets its detour when it is first used
					time.Sleep(15 * time.Second)
					c.expect(copies, before)
					if p.shown != "" && c.run("SELECT count(*) FROM helios.links WHERE "+p.shown) == "0" {
						c.t.Errorf("no row with %s in\n%s", p.shown, c.run("TABLE helios.links"))
					}
					heal()
					rejoin()
					time.Sleep(4 * time.Second)
					return from
				})
				if c.t.Logf("stall: %v", stall); stall > 5*time.Second {
					c.t.Errorf("commits stalled for %v", stall)
				}
				c.expect("TABLE helios.links", "")
				c.expect(copies, before)
				c.expect("SELECT count(DISTINCT n) FROM pulse GROUP BY id % 2", "1\n1")
			})
		})
	}
}

// TestReadBesideCutPrimaries reads rows of transactions in flight, about which one shard must ask the other.
func TestReadBesideCutPrimaries(t *testing.T) {
	playPartition(t, ha.SemiSync, func(c *scenario) {
		defer c.cut(apart("s1a", "s2a"))()
		ctx, stop := context.WithCancel(context.Background())
		var writer sync.WaitGroup
		defer writer.Wait()
		defer stop()
		writer.Go(func() {
			_ = c.w.do(ctx, c.routers[1].addr, func(conn *pgconn.PgConn) (err error) {
				for err == nil {
					_, err = run(ctx, conn, "UPDATE pulse SET n = n + 1")
				}
				return err
			})
		})
		// A detour takes over a second to appear, and reads that meet no undecided row take less.
		const detours = "SELECT count(*) FROM helios.links WHERE process LIKE 's_a' AND peer LIKE 's_a' AND state = 'detour'"
		for range 20 {
			for i := range 300 {
				began := time.Now()
				if c.run(fmt.Sprint("SELECT n FROM pulse WHERE id = ", i%32)); time.Since(began) > 5*time.Second {
					c.t.Fatalf("a read took %v", time.Since(began))
				}
			}
			if c.run(detours) != "0" {
				return
			}
		}
		c.t.Error("no shard has asked the other")
	})
}

// TestFailoverWithoutPath has a primary die or lose all its links, while one router has lost the control store. Both
// routers write again as soon as the lease allows.
func TestFailoverWithoutPath(t *testing.T) {
	for _, fault := range []string{"dead", "cut off"} {
		t.Run(fault, func(t *testing.T) {
			playPartition(t, ha.SemiSync, func(c *scenario) {
				defer c.store.cut("r1", c.rng)()
				stall := c.stalls(func() time.Time {
					from, old := time.Now(), c.groups[1].primary()
					if fault == "dead" {
						old.powerOff()
					} else {
						defer c.isolate(old.name, c.rng, c.net.Partition)()
					}
					time.Sleep(20 * time.Second)
					return from
				})
				if c.t.Logf("stall: %v", stall); stall > 16*time.Second {
					c.t.Errorf("commits stalled for %v", stall)
				}
			})
		})
	}
}

// TestPartitionHeals cuts every path for long. Commits resume within three seconds of its end, also if they wait for
// a standby that has been backing off.
func TestPartitionHeals(t *testing.T) {
	for _, alone := range []string{"r1", "s2b"} {
		t.Run(alone, func(t *testing.T) {
			playPartition(t, ha.Sync, func(c *scenario) {
				stall := c.stalls(func() time.Time {
					heal := c.cut(linksBetween([]string{alone}, c.processes()))
					time.Sleep(57 * time.Second)
					heal()
					from := time.Now()
					time.Sleep(5 * time.Second)
					return from
				})
				if c.t.Logf("stall: %v", stall); stall > 3*time.Second {
					c.t.Errorf("commits resumed after %v", stall)
				}
			})
		})
	}
}

// TestFailoverFromStrandedPrimary moves a shard whose primary has no path to the control store, with one command.
func TestFailoverFromStrandedPrimary(t *testing.T) {
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			playShape(t, shape{shards: 1, nodes: nodes, routers: 1, mode: ha.SemiSync, patient: true}, func(c *scenario) {
				c.run("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t VALUES (1)")
				g := c.groups[0]
				target := g.nodes[nodes-1].name

				restart := c.store.crash() // nobody could take over, so the primary stays
				time.Sleep(15 * time.Second)
				c.refuse("CALL helios.failover('"+target+"')", "55000")
				time.Sleep(15 * time.Second)
				c.run("INSERT INTO t VALUES (2)")
				defer c.store.cut("s1a", c.rng)()
				restart()

				time.Sleep(15 * time.Second)
				if e, ok := c.refuse("CALL helios.switchover('"+target+"')", "55000").(*pgconn.PgError); !ok || !strings.Contains(e.Hint, "helios failover "+target) {
					c.t.Errorf("the switchover's hint: %+v", e)
				}
				c.run("CALL helios.failover('"+target+"')", "INSERT INTO t VALUES (3)")
				c.expect("SELECT count(*) FROM t", "3")
				if lease, _, _ := g.lease(); lease.Holder != target || lease.Lossy != 0 {
					c.t.Errorf("the lease is %+v", lease)
				}
			})
		})
	}
}

// TestStrandedAsyncPrimaryStays requires consent to replace a primary whose standby may lack its commits.
func TestStrandedAsyncPrimaryStays(t *testing.T) {
	playShape(t, shape{shards: 1, nodes: 2, routers: 1, mode: ha.Async, patient: true}, func(c *scenario) {
		c.run("CREATE TABLE t (id int PRIMARY KEY)")
		restart := c.store.crash()
		time.Sleep(30 * time.Second)
		defer c.store.cut("s1a", c.rng)()
		restart()
		time.Sleep(15 * time.Second)
		if e, ok := c.refuse("CALL helios.failover('s1b')", "55000").(*pgconn.PgError); !ok || !strings.Contains(e.Hint, "--allow-data-loss") {
			c.t.Errorf("the failover's hint: %+v", e)
		}
		time.Sleep(30 * time.Second)
		c.run("INSERT INTO t VALUES (1)", "CALL helios.failover('s1b', allow_data_loss => true)", "INSERT INTO t VALUES (2)")
	})
}

// TestFailoverToLaggingStandby names a standby that misses the last commit of a stranded primary.
func TestFailoverToLaggingStandby(t *testing.T) {
	for _, manual := range []bool{false, true} {
		for _, allowLoss := range []bool{false, true} {
			t.Run(fmt.Sprintf("manual %t, allow loss %t", manual, allowLoss), func(t *testing.T) {
				// Without detours, a cut link keeps the commit from the standby.
				playShape(t, shape{shards: 1, nodes: 3, routers: 1, mode: ha.SemiSync, patient: true, direct: true, manual: manual}, func(c *scenario) {
					c.run("CREATE TABLE t (id int PRIMARY KEY)")
					operator, done := newScenario(c.sim), make(chan error, 1)
					defer operator.close()
					defer c.store.cut("s1a", c.rng)()
					time.Sleep(30 * time.Second)
					go func() {
						_, err := operator.try(fmt.Sprintf("CALL helios.failover('s1c', %t)", allowLoss))
						done <- err
					}()
					time.Sleep(2 * time.Second)
					defer c.cut([]link{{"s1a", "s1c"}})()
					c.run("INSERT INTO t VALUES (1)")
					if err := <-done; err != nil {
						c.t.Fatal(err)
					}
					c.run("INSERT INTO t VALUES (2)")
					c.expect("SELECT count(*) FROM t", "2")
					if lease, _, _ := c.groups[0].lease(); lease.Holder != "s1c" || lease.Lossy != 0 {
						c.t.Errorf("the lease is %+v", lease)
					}
				})
			})
		}
	}
}
