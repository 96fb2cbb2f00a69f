package balance

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
)

// TestNodes follows a shard with two standbys through lag, a failure and the loss of its primary.
func TestNodes(t *testing.T) {
	m := &cluster.Map{Shards: []cluster.Shard{{
		ID: 1, State: cluster.Active, Primary: "a", Nodes: []cluster.Node{{ID: "a", SQL: "a"}, {ID: "b", SQL: "b"}, {ID: "c", SQL: "c"}},
	}}}
	var all Nodes
	second := func(n int) time.Time { return time.Unix(int64(n), 0) }
	round := func(n int, answered bool, results map[string]Result) {
		r := &Round{Number: uint64(n), Began: second(n), At: hlc.Timestamp(10 * n), Covered: map[cluster.ShardID][]cluster.ShardID{1: nil}}
		if !answered {
			r = nil
		}
		for _, p := range all.Gathered(m, r) {
			p.Done(results[p.Node.Address])
		}
	}
	expect := func(why string, need Need, want string) {
		t.Helper()
		got, counts := "no round", map[string]int{}
		if r := all.Choose(need); r != nil {
			for range 6 {
				n := all.Pick(1, max(r.At, need.Floor))
				counts[map[bool]string{true: "a", false: n.Address}[n.Primary]]++
				n.Leave()
			}
			got = fmt.Sprint(r.Number, " ", counts)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", why, got, want)
		}
	}
	expect("before any round", Need{}, "no round")
	round(1, true, map[string]Result{"b": Confirmed, "c": Confirmed})
	expect("all are current", Need{Since: second(1)}, "1 map[a:2 b:2 c:2]")
	round(2, true, map[string]Result{"b": Confirmed, "c": Behind})
	expect("c lags within the bound", Need{Since: second(1)}, "1 map[a:2 b:2 c:2]")
	expect("c lags more", Need{Since: second(2)}, "2 map[a:3 b:3]")
	expect("the session has seen more than c has", Need{Floor: 11}, "2 map[a:3 b:3]")
	expect("the session has read at the primary since", Need{After: 1}, "2 map[a:3 b:3]")
	expect("the session has written since", Need{Floor: 21}, "2 map[a:6]")
	expect("all rounds are too old", Need{Since: second(3)}, "no round")
	round(3, true, map[string]Result{"b": Unfit, "c": Confirmed})
	expect("b has failed", Need{}, "3 map[a:3 c:3]")

	busy := all.Pick(1, 30)
	for range 3 {
		n := all.Pick(1, 30)
		if n.Leave(); n == busy {
			t.Error("a node with a read under way was preferred to an idle one")
		}
	}
	busy.Leave()

	round(4, false, map[string]Result{"b": Confirmed, "c": Confirmed})
	expect("the primary is silent", Need{Since: second(3)}, "3 map[c:6]")
	expect("and has been for longer than the bound", Need{Since: second(4)}, "no round")
	if got := all.Oldest(second(3)); got != 30 {
		t.Errorf("the oldest snapshot in use is %d, want 30", got)
	}
}

// TestNearNodes counts the reads of a shard whose nodes are on the router's host, in its subnet and elsewhere.
func TestNearNodes(t *testing.T) {
	const host, subnet, far = "10.0.1.5", "10.0.1.6", "10.0.2.5"
	m := &cluster.Map{Shards: []cluster.Shard{{
		ID: 1, State: cluster.Active, Nodes: []cluster.Node{{ID: host, SQL: host}, {ID: subnet, SQL: subnet}, {ID: far, SQL: far}},
	}}}
	var all Nodes
	rounds, own := uint64(0), []netip.Prefix{netip.MustParsePrefix(host + "/24")}
	expect := func(primary string, concurrent int, want string) {
		t.Helper()
		m.Shards[0].Primary = primary
		rounds++
		for _, p := range all.Gathered(m, &Round{Number: rounds, At: 1, Covered: map[cluster.ShardID][]cluster.ShardID{1: nil}}) {
			p.Done(Confirmed)
		}
		counts := map[string]int{}
		for range 12 / concurrent {
			var picked []*Node
			for range concurrent {
				n := all.Pick(1, 1)
				address := map[bool]string{true: primary, false: n.Address}[n.Primary]
				n.Locate(func() Distance { return DistanceOf(netip.MustParseAddr("::ffff:"+address), own) })
				picked = append(picked, n)
				counts[address]++
			}
			for _, n := range picked {
				n.Leave()
			}
		}
		if got := fmt.Sprint(counts[host], counts[subnet], counts[far]); got != want {
			t.Errorf("%d reads at a time with the primary at %s: got %s, want %s", concurrent, primary, got, want)
		}
	}
	expect(far, 1, "10 1 1") // one read locates each
	expect(far, 1, "12 0 0")
	expect(far, 2, "6 6 0")
	expect(far, 6, "4 4 4")
	expect(host, 1, "11 0 1")
}

// TestDetouredNode locates a standby through a detour. It gets few reads while that lasts, and its share afterwards.
func TestDetouredNode(t *testing.T) {
	m := &cluster.Map{Shards: []cluster.Shard{{
		ID: 1, State: cluster.Active, Primary: "a", Nodes: []cluster.Node{{ID: "a", SQL: "a"}, {ID: "b", SQL: "b"}},
	}}}
	var all Nodes
	var rounds uint64
	standbyReads := func(distance Distance) (reads int) {
		for range 4 * detouredRounds {
			rounds++
			for _, p := range all.Gathered(m, &Round{Number: rounds, At: 1, Covered: map[cluster.ShardID][]cluster.ShardID{1: nil}}) {
				p.Done(Confirmed)
			}
			n := all.Pick(1, 1)
			if n.Leave(); n.Primary {
				n.Locate(func() Distance { return SameSubnet })
			} else {
				n.Locate(func() Distance { return distance })
				reads++
			}
		}
		return reads
	}
	if reads := standbyReads(Detoured); reads > 5 {
		t.Errorf("%d reads take the detour", reads)
	}
	if reads := standbyReads(SameSubnet); reads < detouredRounds {
		t.Errorf("%d reads after the detour", reads)
	}
}
