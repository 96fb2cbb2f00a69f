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

// A proxy is a router over one shard that lets every node of it answer reads. A statement
// goes to one node, whichever is next. It waits there for what any session of the proxy was told
// is committed, and for what its own has seen: no session goes back in time. While the primary does
// not answer it waits for the latter alone: no standby may know what was committed last.

// readsAnywhere tells whether any node may answer the statement. One that ran into something
// newer (gather) runs on the primary. So do all once the cluster has got a second shard: no node
// has all rows then.
func (s *statement) readsAnywhere() bool {
	t := s.t
	return s.r.o.Reads != nil && len(s.m.Shards) == 1 && s.q.ReadOnly && !s.q.Volatile && !s.attempt.pinSnapshot &&
		(t.o.ReadOnly || t.o.Alone || t.o.Implicit && !t.Repeats()) &&
		len(t.links) == 0 && t.draft == nil && !t.readsPrimary()
}

// Repeats tells whether all statements of the transaction read one snapshot.
func (t *Tx) Repeats() bool { return t.o.Isolation == session.RepeatableRead }

// chooseNode finds the node that answers. Several reads of one statement, or all of a
// transaction that repeats them, are at one timestamp of a node. A statement without tables
// needs no node to be computed, but a proxy does not speak for a shard that is gone: one has to
// be there.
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
		s.r.routed(ctx, s.m, true, conn.Addr())
		return conn.Ping(ctx)
	}
	s.node, s.floor = conn.Addr(), s.leastSeen()
	if !several {
		return nil
	}
	if s.t.fixed != 0 {
		s.at, s.mode, s.floor = s.t.fixed, shardproto.Fixed, s.t.fixed
		return nil
	}
	if _, err := askOn(ctx, conn, remote.Statement{SQL: shardproto.CatalogVersion}); err != nil {
		return err
	}
	now, err := shardproto.ParseTimestamp(conn.Parameter(shardproto.TimestampParameter))
	if err != nil {
		return err
	}
	s.at, s.mode = max(now, s.floor, hlc.Timestamp(s.q.CatalogVersion)), shardproto.Pinned
	s.t.s.saw(s.at)
	if s.t.Repeats() {
		s.t.fixed, s.mode = s.at, shardproto.Fixed
		s.r.snapshots.add(s.t, s.at)
	}
	return nil
}

// anyNode gives a connection to the node that has answered the transaction before, which shows
// its snapshot already, or else to the next.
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

// connectNode gives a link to the node that was chosen.
func (s *statement) connectNode(ctx context.Context, database types.OID, id cluster.ShardID, _ bool) (*link, error) {
	conn, err := inDatabase(s.r.o.Reads, database).At(ctx, s.node)
	if err != nil {
		return nil, err
	}
	l := &link{r: s.r, shard: id, conn: conn}
	if err := l.told().lost.Check(uint64(s.t.fixed)); err != nil { // the snapshot shows what is gone
		l.release()
		return nil, err
	}
	return l, nil
}

// routed logs where a part of a statement goes.
func (r *Router) routed(ctx context.Context, m *cluster.Map, reads bool, addr string) {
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

// saw notes up to where a read may have shown what is committed.
func (s *sessionState) saw(ts hlc.Timestamp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.seen = max(s.mu.seen, ts)
}

// leastSeen is what the session's next read must show at least.
func (s *statement) leastSeen() hlc.Timestamp {
	own := s.t.s.lastSeen()
	if s.r.o.Led != nil && !s.r.o.Led() {
		return own
	}
	return max(own, hlc.Timestamp(s.r.answered.Load()))
}

// lastSeen is the newest that the session has seen or committed.
func (s *sessionState) lastSeen() hlc.Timestamp {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.mu.seen, s.mu.commit)
}

// readsPrimary tells whether the session wants the primary's answers alone, or chooses its nodes by
// balanced reads.
func (t *Tx) readsPrimary() bool {
	if t.o.Info == nil {
		return false
	}
	from, _ := t.o.Info.Setting("helios.read_from")
	return from != "any"
}
