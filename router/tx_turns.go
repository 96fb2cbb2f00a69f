package router

import (
	"context"
	"sync/atomic"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// sessionTurns is what a router knows of a session's waits for its tenant's turn on a saturated shard.
type sessionTurns struct {
	queued  atomic.Bool   // its last request has waited
	backend atomic.Uint64 // backend(shard, pid) of its newest link, while it has that; it attributes a wait to the session
}

// begin notes that the session uses a link.
func (t *sessionTurns) begin(l *link) {
	l.turns = t
	t.backend.Store(backend(l.shard, l.conn.PID()))
}

// end notes that the session is about to release a link. t may be nil.
func (t *sessionTurns) end(l *link) {
	if t != nil {
		t.backend.CompareAndSwap(backend(l.shard, l.conn.PID()), 0)
		t.queued.Store(l.conn.Parameter(shardproto.QueuedParameter) == "on")
	}
}

// connectQueued is Router.connect for a session that is likely to wait for its turn. The pool counts such connections apart.
// Otherwise one tenant would fill it, and the others would queue in the router, where there are no turns.
func (s *statement) connectQueued(ctx context.Context, database types.OID, id cluster.ShardID, _ bool) (*link, error) {
	conn, err := s.r.shardsIn(database).GetKept(ctx, id, remote.Primary)
	if err != nil {
		return nil, err
	}
	return &link{r: s.r, shard: id, conn: conn}, nil
}

// holdsLocksBeside reports whether the session may hold locks of which l's shard does not know: shardproto.Context.HoldsLocks.
func (s *statement) holdsLocksBeside(l *link) bool {
	s.mu.Lock()
	others := len(s.t.links)
	s.mu.Unlock()
	if l.bound {
		others--
	}
	return others > 0 || s.t.s.advisory.holds.Load()
}
