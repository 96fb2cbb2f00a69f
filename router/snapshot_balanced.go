package router

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/balance"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/types"
)

// readHistory is what keeps a session's balanced reads from going back behind its other statements, whose
// snapshots the shards may have chosen. A round that began after such a statement has all that it saw.
type readHistory struct {
	after   uint64 // rounds up to this number may lack something
	pending bool   // a statement has begun since after was set
	// passed tells that the last statement was a balanced read that found no round, and went to the primaries.
	// The next one gathers a round. So a session that alternates writes and reads pays for none.
	passed bool
}

// settle notes that the session's statements on the primaries have taken their snapshots.
func (h *readHistory) settle(b *balancer) {
	if h.pending {
		h.after, h.pending = b.begun.Load(), false
	}
}

// mayBalance reports whether standbys may answer the statement. What a transaction reads must be current
// if it may go on to write.
func (s *statement) mayBalance() bool {
	t, q := s.t, s.q
	if !s.env.InRoutine {
		t.nestsReads = q.ReadOnly && !q.Volatile && q.Nests
	}
	t.mayWrite = t.mayWrite || !q.ReadOnly || q.Volatile && q.Nests
	return (t.o.ReadOnly || t.o.Alone || t.o.Implicit && !t.Repeats() && (!s.env.InRoutine || t.nestsReads)) &&
		!t.mayWrite && !t.o.Serializable && !s.attempt.pinSnapshot && len(t.links) == 0 && t.draft == nil && t.scope == cluster.None &&
		s.env.Follows == exec.FollowsNone && s.r.o.OneShard == nil && s.r.o.reached(protocol.CollationVersions) &&
		(s.env.Relay == nil || !s.env.Relay.Routines) // their statements would choose snapshots of their own
}

// balance gives the statement a snapshot that standbys can serve, if its session asks for that. Otherwise
// it leaves s.balanced nil.
func (s *statement) balance(ctx context.Context) {
	t, b := s.t, s.r.balancer
	if t.o.Info == nil || t.o.Info.Background() {
		return
	}
	h, bound := &t.s.reads, t.s.passed.Load().staleness
	if bound < roundsPerBound*roundEveryMin || !s.mayBalance() {
		h.pending, h.passed = h.pending || len(s.q.Relations) > 0 || s.q.Volatile, false
		return
	}
	if !t.Repeats() && s.q.Direct() == nil && !asksShards(s.q.Root) {
		h.pending = h.pending || s.q.Volatile // after an advisory lock, reads must be current
		return
	}
	h.settle(b)
	need := balance.Need{After: h.after, Floor: max(t.s.lastSeen(), hlc.Timestamp(s.q.CatalogVersion))}
	round := b.choose(need, bound)
	if t.fixed == 0 {
		if round == nil && (h.passed || t.Repeats()) {
			round = b.gather(ctx)
		}
		if h.passed = round == nil; h.passed {
			h.pending = true
			return
		}
		s.at, s.covered, s.mode = max(round.At, need.Floor), round.Covered, shardproto.Pinned
		if t.Repeats() {
			t.fixed, t.covered = s.at, s.covered
			s.r.snapshots.add(t, s.at)
		}
	}
	if t.fixed != 0 {
		s.at, s.covered, s.mode = t.fixed, t.covered, shardproto.Fixed
	}
	t.s.saw(s.at)
	s.balanced = &balancedRead{b: b, at: s.at, covered: s.covered}
}

// balancedRead is one attempt of a statement that standbys may answer.
type balancedRead struct {
	b       *balancer
	at      hlc.Timestamp
	covered covered
	failed  atomic.Bool // a standby has, so the statement may run again whatever its error
}

// standbyTries is how often a statement runs again after the failure of a standby before it keeps to the
// primaries.
const standbyTries = 3

// connect returns a link to the node whose turn it is. primary makes one to the shard's primary.
func (r *balancedRead) connect(ctx context.Context, shards *remote.Shards, id cluster.ShardID, primary func() (*link, error)) (*link, error) {
	at := r.at
	if silent, ok := r.covered[id]; r.covered != nil && (!ok || len(silent) > 0) { // only the primary can tell what it lacks (T7)
		at = 0
	}
	for try := 1; ; try++ {
		n := r.b.pick(id, at)
		if n == nil || n.Primary {
			l, err := primary()
			if err != nil {
				n.Leave()
				return nil, err
			}
			l.node = n
			locate(n, l.conn)
			return l, nil
		}
		conn, err := shards.At(ctx, n.Address)
		if err == nil {
			locate(n, conn)
			return &link{shard: id, conn: conn, node: n, balanced: r}, nil
		}
		if n.Leave(); ctx.Err() != nil {
			return nil, err
		}
		if r.b.passOver(n); try == standbyTries {
			at = 0
		}
	}
}

// locate tells a node how far it is from this host, by a connection to it.
func locate(n *balance.Node, conn *remote.Conn) {
	n.Locate(func() balance.Distance {
		peer, ok := conn.RemoteAddr().(*net.TCPAddr)
		if !ok {
			return balance.Elsewhere
		}
		return balance.DistanceOf(peer.AddrPort().Addr(), ownNetworks())
	})
}

// ownNetworks returns the addresses of this host's interfaces, with their masks.
var ownNetworks = sync.OnceValue(func() (own []netip.Prefix) {
	addrs, _ := net.InterfaceAddrs() // without them all nodes are equally far
	for _, addr := range addrs {
		if network, err := netip.ParsePrefix(addr.String()); err == nil {
			own = append(own, network)
		}
	}
	return own
})

// heard takes the error of a standby. One that the primary may not share has the standby passed over.
func (r *balancedRead) heard(n *balance.Node, err error) {
	if code := types.CodeOf(err); passing(err) || code == "40001" || code == "72000" || code == "XX001" {
		r.b.passOver(n)
		r.failed.Store(true)
	}
}

// standbyFailed reports, once, that a standby has failed the statement. r may be nil.
func (r *balancedRead) standbyFailed() bool { return r != nil && r.failed.Swap(false) }

// stalenessOf returns helios.max_staleness, or 0 unless reads are balanced.
func stalenessOf(raw func(name string) (string, bool)) time.Duration {
	if from, _ := raw("helios.read_from"); from != "balanced" {
		return 0
	}
	ms, _ := raw("helios.max_staleness")
	d, _ := time.ParseDuration(ms + "ms") // checked when it was set
	return d
}
