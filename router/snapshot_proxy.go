package router

import (
	"context"
	"log/slog"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// A proxy is a router over one shard that lets any of the shard's nodes answer reads, in rotation. The chosen
// node waits until it has applied every commit that the proxy has acknowledged, and everything that the session
// has seen, so no session goes back in time. While the primary is unreachable the node waits only for what the
// session has seen, because the last commit may have reached no standby.

// readsAnywhere reports whether a proxy may send the statement to any node of its shard. An attempt with a
// pinned snapshot, as after meeting a newer version, runs on the primary. So does every statement once the
// cluster has a second shard, because no node has all rows then.
func (s *statement) readsAnywhere() bool {
	t := s.t
	return s.r.o.Reads != nil && len(s.m.Shards) == 1 && s.q.ReadOnly && !s.q.Volatile && !s.attempt.pinSnapshot &&
		(t.o.ReadOnly || t.o.Alone || t.o.Implicit && !t.Repeats()) &&
		len(t.links) == 0 && t.draft == nil && !t.readsPrimary()
}

// Repeats reports whether the transaction is REPEATABLE READ, so that all its statements read one snapshot.
func (t *Tx) Repeats() bool { return t.o.Isolation == session.RepeatableRead }

// chooseNode picks the node that answers a proxy's statement. reads says that the plan reads the shard, and
// several says that it does so more than once. Multiple reads, and all reads of a REPEATABLE READ transaction,
// share one timestamp from that node. A statement without tables only pings a node, so that a proxy does not
// answer for a shard that is down.
func (s *statement) chooseNode(ctx context.Context, reads, several bool) error {
	if s.t.Repeats() {
		reads, several = true, true // the first statement takes the snapshot, whatever it reads
	}
	if !reads && len(s.q.Relations) > 0 {
		return nil // pg_catalog
	}
	conn, err := s.anyNode(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	if !reads {
		s.r.logRouting(ctx, s.m, true, conn.Addr())
		return conn.Ping(ctx)
	}
	s.node, s.floor = conn.Addr(), s.readFloor()
	if !several {
		return nil
	}
	if s.t.fixed != 0 {
		s.at, s.mode, s.floor = s.t.fixed, shardproto.Fixed, s.t.fixed
		return nil
	}
	if _, err := queryOn(ctx, conn, remote.Statement{SQL: shardproto.CatalogVersion}); err != nil {
		return err
	}
	now, err := shardproto.ParseTimestamp(conn.Parameter(shardproto.TimestampParameter))
	if err != nil {
		return err
	}
	s.at, s.mode = max(now, s.floor, hlc.Timestamp(s.q.CatalogVersion)), shardproto.Pinned
	s.t.s.noteSeen(s.at)
	if s.t.Repeats() {
		s.t.fixed, s.mode = s.at, shardproto.Fixed
		s.r.snapshots.add(s.t, s.at)
	}
	return nil
}

// anyNode returns a connection to the node that last answered the transaction, which already has its
// snapshot, or else to the next node in rotation.
func (s *statement) anyNode(ctx context.Context) (*remote.Conn, error) {
	if addr := s.t.node; addr != "" {
		s.t.node = "" // until it answers again
		if conn, err := s.r.o.Reads.At(ctx, addr); err == nil {
			return conn, nil
		}
	}
	get := s.r.o.Reads.Get
	if s.t.held.Load() > 0 {
		get = s.r.o.Reads.GetMore
	}
	return get(ctx, s.m.Shards[0].ID, remote.Any)
}

// connectNode returns a link to the node that chooseNode has picked. It fails if a failover has lost commits
// that the transaction's snapshot includes.
func (s *statement) connectNode(ctx context.Context, database types.OID, id cluster.ShardID, _ bool) (*link, error) {
	conn, err := inDatabase(s.r.o.Reads, database).At(ctx, s.node)
	if err != nil {
		return nil, err
	}
	l := &link{r: s.r, shard: id, conn: conn}
	if err := l.remoteSession().lost.Check(uint64(s.t.fixed)); err != nil { // the snapshot includes lost commits
		l.release()
		return nil, err
	}
	return l, nil
}

// logRouting logs, at debug level, the node to which a part of a statement is sent.
func (r *Router) logRouting(ctx context.Context, m *cluster.Map, reads bool, addr string) {
	if !r.log.Enabled(ctx, slog.LevelDebug) {
		return
	}
	kind, backend := "write", ""
	if reads {
		kind = "read"
	}
	for _, s := range m.Shards {
		for _, n := range s.Nodes {
			if n.SQL == addr {
				backend = n.ID
			}
		}
	}
	r.log.Debug("routing", "kind", kind, "backend", backend, "address", addr)
}

// noteSeen records that the session may have read commits up to ts.
func (s *sessionState) noteSeen(ts hlc.Timestamp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.seen = max(s.mu.seen, ts)
}

// readFloor returns the timestamp that a node must have reached to answer the session's next read: what the
// session has seen and, while the primary is reachable, every commit that the proxy has acknowledged.
func (s *statement) readFloor() hlc.Timestamp {
	own := s.t.s.lastSeen()
	if s.r.o.Led != nil && !s.r.o.Led() {
		return own
	}
	return max(own, hlc.Timestamp(s.r.acknowledged.Load()))
}

// lastSeen returns the newest timestamp that the session has read or committed at.
func (s *sessionState) lastSeen() hlc.Timestamp {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.mu.seen, s.mu.commit)
}

// readsPrimary reports whether helios.read_from keeps the session's reads out of the proxy's rotation: it
// asks for the primary, or for balanced reads.
func (t *Tx) readsPrimary() bool {
	if t.o.Info == nil {
		return false
	}
	from, _ := t.o.Info.Setting("helios.read_from")
	return from != "any"
}
