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
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// readHistory keeps a session's balanced reads from seeing older data than its other statements, whose
// snapshots the shards may have chosen. A balancer round that began after such a statement includes all that
// it saw.
type readHistory struct {
	after   uint64 // rounds up to this number may be too old
	pending bool   // a statement has begun since after was set
	// passed says that the last statement was a balanced read that found no usable round, and went to the
	// primaries. Only the next such read gathers a round, so a session that alternates writes and reads never
	// pays for one.
	passed bool
}

// requireNewerRound keeps the session's later balanced reads from using the rounds begun so far, if a statement
// has run on the primaries since the last call. The caller must ensure that this statement has already taken
// its snapshot.
func (h *readHistory) requireNewerRound(b *balancer) {
	if h.pending {
		h.after, h.pending = b.begun.Load(), false
	}
}

// mayBalance reports whether standbys may answer the statement. It is false in a transaction that may go on to
// write, whose reads must be current. It also updates Tx.mayWrite and Tx.nestsReads.
func (s *statement) mayBalance() bool {
	t, q := s.t, s.q
	if !s.env.InRoutine {
		t.nestsReads = q.ReadOnly && !q.Volatile && q.Nests
	}
	t.mayWrite = t.mayWrite || !q.ReadOnly || q.Volatile && q.Nests
	implicitRead := t.o.Implicit && !t.Repeats() && (!s.env.InRoutine || t.nestsReads)
	if t.mayWrite || !(t.o.ReadOnly || t.o.Alone || implicitRead) {
		return false
	}
	needsPrimary := t.o.Serializable || s.attempt.pinSnapshot || s.env.Follows != exec.FollowsNone
	boundToShards := len(t.links) > 0 || t.draft != nil || t.scope != cluster.None
	relaysRoutines := s.env.Relay != nil && s.env.Relay.Routines // their statements would choose their own snapshots
	if needsPrimary || boundToShards || relaysRoutines {
		return false
	}
	return s.r.o.OneShard == nil
}

// balance sets s.balanced and a snapshot that standbys can serve, if the session asks for balanced reads and
// the statement qualifies. Otherwise it leaves s.balanced nil.
func (s *statement) balance(ctx context.Context) {
	t, b := s.t, s.r.balancer
	if t.o.Info == nil || t.o.Info.Background() {
		return
	}
	h, bound := &t.s.reads, t.s.settings.Load().staleness
	if bound < roundsPerBound*roundEveryMin || !s.mayBalance() {
		h.pending, h.passed = h.pending || len(s.q.Relations) > 0 || s.q.Volatile, false
		return
	}
	if !t.Repeats() && s.q.Direct() == nil && !asksShards(s.q.Root) {
		h.pending = h.pending || s.q.Volatile // after an advisory lock, reads must be current
		return
	}
	h.requireNewerRound(b)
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
	t.s.noteSeen(s.at)
	s.balanced = &balancedRead{b: b, at: s.at, covered: s.covered}
}

// balancedRead is the state of one attempt of a statement that standbys may answer.
type balancedRead struct {
	b       *balancer
	at      hlc.Timestamp
	covered covered
	failed  atomic.Bool // a standby has failed, so the statement may be retried whatever its error
}

// standbyTries is how many failures of standbys a statement tolerates before it uses only primaries.
const standbyTries = 3

// connect returns a link to the node of a shard that the balancer picks. It skips standbys that it cannot
// reach, and calls primary if the choice is the primary.
func (r *balancedRead) connect(ctx context.Context, shards *remote.Shards, id cluster.ShardID, primary func() (*link, error)) (*link, error) {
	at := r.at
	if silent, ok := r.covered[id]; r.covered != nil && (!ok || len(silent) > 0) { // only the primary can detect what the snapshot lacks (T7)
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

// locate records a node's network distance from this host, judged by the peer address of a connection to it.
func locate(n *balance.Node, conn *remote.Conn) {
	n.Locate(func() balance.Distance {
		peer, ok := conn.RemoteAddr().(*net.TCPAddr)
		if !ok {
			return balance.Detoured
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

// noteError handles an error from a standby. If the error may be specific to that standby, it takes the standby
// out of rotation and marks the attempt for a retry.
func (r *balancedRead) noteError(n *balance.Node, err error) {
	if code := types.CodeOf(err); isTransient(err) || code == "40001" || code == "72000" || code == "XX001" {
		r.b.passOver(n)
		r.failed.Store(true)
	}
}

// standbyFailed reports whether a standby has failed the attempt, and clears that flag. r may be nil.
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
