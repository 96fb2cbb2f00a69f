//go:build e2e

package e2e

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// TestDetours cuts real links. An observer carries a router's statements, a router carries the log, and a standby
// carries its primary's lease, so that the primary can still hand its role over.
func TestDetours(t *testing.T) {
	s := startSite(t)
	const write = "WITH w AS (UPDATE pulse SET n = n + 1 RETURNING 1) SELECT count(*) FROM w"
	router := "router-" + s.net.hosts["r2"] + ":5432"

	healRouter := s.apart("r1", "s2a s2b s1a s1b r2 o1 o2")
	s.await("r1", write, "32")
	s.await("r2", "SELECT DISTINCT via FROM helios.links WHERE peer = 's2a'", "o3")
	if _, warnings, _ := command(t, "status", "--url", s.url("r2")); !strings.Contains(warnings, "to s2a is down: detour via o3") {
		t.Errorf("helios status warns of:\n%s", warnings)
	}
	healRouter()

	healStandby := s.apart("s1b", "s1a s2a s2b r1 o1 o2 o3")
	s.await("s1b", "SELECT DISTINCT via FROM helios.links WHERE process = 's1b' AND peer = 's1a'", router)
	s.await("r2", write, "32")
	healStandby()
	s.awaitWhole()

	healPrimary := s.apart("s2a", "o1 o2 o3 r1 r2 s1a s1b")
	s.await("r1", write, "32")
	s.await("r1", "SELECT count(DISTINCT peer) FROM helios.links WHERE process = 's2a' AND peer LIKE 'o_' AND via = 's2b'", "3")
	if _, errs, code := command(t, "switchover", "s2b", "--url", s.url("r1")); code != 0 {
		t.Fatalf("helios switchover: %s", errs)
	}
	s.await("r1", write, "32")
	healPrimary()
	s.awaitWhole()
}

// stall has a client of each router update the same rows of both shards again and again. It returns the longest wait
// of either for a commit, from the time that during returns until during ends.
func (s *site) stall(during func() (from time.Time)) (longest time.Duration) {
	ctx, stop := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	var commits [2][]time.Time
	for i, router := range []string{"r1", "r2"} {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				conn, err := pgx.Connect(ctx, s.url(router))
				for ; err == nil && !conn.IsClosed() && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
					if _, err := conn.Exec(ctx, "UPDATE pulse SET n = n + 1 WHERE id % 2 = $1", i); err == nil {
						commits[i] = append(commits[i], time.Now())
					}
				}
				if err == nil {
					conn.Close(ctx)
				}
			}
		})
	}
	time.Sleep(2 * time.Second)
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

// lasting returns a fault in which pairs of groups of processes lose each other for longer than a lease. No primary
// may change, and both shards must keep their standbys.
func lasting(groups ...string) func(*site) time.Time {
	return func(s *site) time.Time {
		const copies = "SELECT concat_ws(' ', node_id, role, sync_mode, term, published) FROM helios.cluster_nodes WHERE shard > 0 ORDER BY 1"
		before, _ := s.ask("r2", copies) // an error shows below
		from := time.Now()
		var heals []func()
		for i := 0; i < len(groups); i += 2 {
			heals = append(heals, s.apart(groups[i], groups[i+1]))
		}
		_, _ = s.ask("r2", copies) // a link gets its detour when it is first used
		time.Sleep(15 * time.Second)
		if after, err := s.ask("r2", copies); after != before || err != nil {
			s.t.Errorf("the nodes were %s, and are %s: %v", before, after, err)
		}
		for _, heal := range heals {
			heal()
		}
		time.Sleep(4 * time.Second) // the return to the direct links counts, too
		return from
	}
}

// failingOver returns a fault in which the primary of shard 2 loses its power, while some links are cut.
func failingOver(some, others string) func(*site) time.Time {
	return func(s *site) time.Time {
		defer s.apart(some, others)()
		time.Sleep(5 * time.Second)
		from := time.Now()
		defer s.apart("s2a", strings.Join(siteProcesses, " "))()
		s.kill("s2a")
		time.Sleep(20 * time.Second)
		return from
	}
}

// partitions are the faults of BenchmarkPartitions.
var partitions = []struct {
	name  string
	fault func(*site) (from time.Time)
}{
	{"a router loses a primary", lasting("r1", "s2a")},
	{"all routers lose a primary", lasting("r1 r2", "s2a")},
	{"a primary reaches only its standby", lasting("s2a", "o1 o2 o3 r1 r2 s1a s1b")},
	{"two zones are apart, and an observer sees both", lasting("o1 r1 s1a s2b", "o2 r2 s2a s1b")},
	{"five zones form a ring", lasting("r1 s1a", "s2b r2 s2a", "s1b", "r2 s2a o1 o2 o3", "s2b", "o1 o2 o3")},
	{"a primary loses its standby", lasting("s2a", "s2b")},
	{"two primaries lose each other", lasting("s1a", "s2a")},
	{"a primary's machine dies", failingOver("", "")},
	{"the same, after a router has lost the observers", failingOver("r1", "o1 o2 o3")},
	{"a router that was alone for 15 s is back", func(s *site) time.Time {
		heal := s.apart("r1", strings.Join(siteProcesses, " "))
		time.Sleep(15 * time.Second)
		heal()
		from := time.Now()
		time.Sleep(15 * time.Second)
		return from
	}},
}

// BenchmarkPartitions measures for how long each kind of partition stops commits, on a new cluster each time. It needs
// root.
func BenchmarkPartitions(b *testing.B) {
	for _, p := range partitions {
		var longest time.Duration
		b.Run(p.name, func(b *testing.B) {
			for b.Loop() {
				s := startSite(b)
				longest = max(longest, s.stall(func() time.Time { return p.fault(s) }))
				s.end()
			}
			b.ReportMetric(longest.Seconds(), "s-stalled")
			b.ReportMetric(0, "ns/op")
		})
	}
}
