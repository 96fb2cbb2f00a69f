package remote

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/types"
)

// ReadFrom says which nodes of a shard may serve.
type ReadFrom int

// Choices of nodes.
const (
	Primary ReadFrom = iota // the primary alone
	Any                     // any node, in turn
	Standby                 // standbys in turn, the primary if there is none
	Anybody                 // the primary, or a standby while it is away
)

// Shards finds connections to shards by the cluster map.
type Shards struct {
	client   *Client
	database string
	current  func() *cluster.Map
	hold     time.Duration
	turn     atomic.Uint32
	up       func(node string) bool // nil: nobody watches the nodes
	moved    func() <-chan struct{} // nil: nobody tells of another map
}

// NewShards makes the finder for one database. Current gives the newest map known; hold
// bounds how long a Get waits while a shard has no node to serve it.
func NewShards(client *Client, database string, current func() *cluster.Map, hold time.Duration) *Shards {
	return &Shards{client: client, database: database, current: current, hold: hold}
}

// Watched has a health check say which nodes are up. Then every node of a shard may serve
// reads, whether or not the map calls it a standby, and one that is down is tried last. It
// is called before the first Get.
func (s *Shards) Watched(up func(node string) bool) *Shards {
	s.up = up
	return s
}

// Hearing has who waits for a node look again as soon as there is another map: moved gives a
// channel that is closed then. It is called before the first Get.
func (s *Shards) Hearing(moved func() <-chan struct{}) *Shards {
	s.moved = moved
	return s
}

// Wait counts a statement that waits for a shard's primary by other means than Get, until left is
// called: 53200 if too much waits already (Weight).
func (s *Shards) Wait(ctx context.Context, shard cluster.ShardID) (left func(), err error) {
	return s.client.waiting.enter(ctx, shard)
}

// At gives a connection to one node, by its address.
func (s *Shards) At(ctx context.Context, addr string) (*Conn, error) {
	conn, err := s.client.Pool(addr, s.database).GetMore(ctx)
	if m := s.current(); err == nil && conn.shard == cluster.None && m != nil {
		for _, shard := range m.Shards {
			if slices.ContainsFunc(shard.Nodes, func(n cluster.Node) bool { return n.SQL == addr }) {
				conn.shard = shard.ID
			}
		}
	}
	return conn, err
}

// In gives the finder for another database of the same shards.
func (s *Shards) In(database string) *Shards {
	return NewShards(s.client, database, s.current, s.hold).Watched(s.up).Hearing(s.moved)
}

const (
	retryMin = 10 * time.Millisecond
	retryMax = 250 * time.Millisecond
)

// Get gives a connection to a shard. While no node serves (a failover, a restart) it looks
// at the map again and again until hold or ctx ends: then 57P03, or 57014 for ctx; 53200 if too
// much waits already (Weight). Nothing was sent when it fails.
func (s *Shards) Get(ctx context.Context, shard cluster.ShardID, from ReadFrom) (*Conn, error) {
	return s.get(ctx, shard, from, (*Pool).Get)
}

// GetMore is Get for a caller that holds a connection already; see Pool.GetMore.
func (s *Shards) GetMore(ctx context.Context, shard cluster.ShardID, from ReadFrom) (*Conn, error) {
	return s.get(ctx, shard, from, (*Pool).GetMore)
}

// GetKept is Get for a caller that keeps the connection while it waits for others; see
// Pool.GetKept.
func (s *Shards) GetKept(ctx context.Context, shard cluster.ShardID, from ReadFrom) (*Conn, error) {
	return s.get(ctx, shard, from, (*Pool).GetKept)
}

func (s *Shards) get(ctx context.Context, shard cluster.ShardID, from ReadFrom, get func(*Pool, context.Context) (*Conn, error)) (*Conn, error) {
	limit := time.Now().Add(s.hold)
	var last error
	var left func() // nil before it waits
	var room [1]cluster.Node
	for backoff := retry.NewBackoff(retryMin, retryMax); ; {
		seen := s.current()
		nodes, err := s.nodes(room[:0], shard, from)
		if err != nil {
			return nil, err
		}
		for _, node := range nodes {
			conn, err := get(s.client.Pool(node.SQL, s.database), ctx)
			if err == nil {
				conn.shard = shard
				return conn, nil
			}
			if ctx.Err() != nil || errors.Is(err, errPoolFull) || !passing(types.CodeOf(err)) {
				return nil, err
			}
			last = err
		}
		pause := backoff.Next()
		if time.Until(limit) < pause {
			return nil, unavailable(shard, from, last)
		}
		if left == nil {
			if left, err = s.client.waiting.enter(ctx, shard); err != nil {
				return nil, err
			}
			defer left()
		}
		if err := s.sleep(ctx, pause, seen); err != nil {
			return nil, err
		}
		if s.current() != seen {
			backoff.Reset()
		}
	}
}

// sleep waits for a while, or until there is another map than the one seen.
func (s *Shards) sleep(ctx context.Context, d time.Duration, seen *cluster.Map) error {
	var moved <-chan struct{}
	if s.moved != nil {
		moved = s.moved()
	}
	if s.current() != seen {
		return nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-moved:
		return nil
	case <-t.C:
		return nil
	case <-ctx.Done():
		return notSent(ended(ctx))
	}
}

// Do calls f with a connection and releases it; others may hold theirs until f has done its
// work. If the connection turns out to be broken
// before anything was sent, f is called again with another.
func (s *Shards) Do(ctx context.Context, shard cluster.ShardID, from ReadFrom, f func(*Conn) error) error {
	limit := time.Now().Add(s.hold)
	for {
		conn, err := s.GetMore(ctx, shard, from)
		if err != nil {
			return err
		}
		err = types.Guarded(func() error { return f(conn) })
		again := NotSent(err) && conn.Broken() && ctx.Err() == nil && time.Now().Before(limit)
		conn.Release()
		if !again {
			return err
		}
	}
}

// nodes appends the nodes to try, in order; none while the shard has no primary.
func (s *Shards) nodes(nodes []cluster.Node, id cluster.ShardID, from ReadFrom) ([]cluster.Node, error) {
	m := s.current()
	if m == nil {
		return nil, nil // not heard yet
	}
	shard, ok := m.Shard(id)
	if !ok {
		return nil, notSent(types.Errorf("57P03", "shard %d is not in the cluster map (version %d)", id, m.Version))
	}
	primary, led := shard.PrimaryNode()
	if from == Primary {
		if !led {
			return nil, nil
		}
		return append(nodes, primary), nil
	}
	for _, n := range shard.Nodes {
		follows := n.ID != primary.ID && (n.Role == cluster.Standby || s.up != nil)
		if n.SQL != "" && (follows || from == Any && n.ID == primary.ID) {
			nodes = append(nodes, n)
		}
	}
	if n := len(nodes); n > 1 {
		first := int(s.turn.Add(1)) % n
		nodes = slices.Concat(nodes[first:], nodes[:first])
	}
	switch {
	case from == Standby && led:
		nodes = append(nodes, primary)
	case from == Anybody && led:
		nodes = slices.Insert(nodes, 0, primary)
	}
	if s.up != nil {
		slices.SortStableFunc(nodes, func(a, b cluster.Node) int { return down(s.up(a.ID)) - down(s.up(b.ID)) })
	}
	return nodes, nil
}

// down orders nodes: those that are up come first.
func down(up bool) int {
	if up {
		return 0
	}
	return 1
}

// passing tells errors of Get that another try may not meet: no connection, a node that
// starts, stops or is full.
func passing(code string) bool {
	switch code {
	case "08001", "08006", "53300", "57P01", "57P02", "57P03":
		return true
	}
	return false
}

// unavailable says that a shard cannot be reached.
func unavailable(shard cluster.ShardID, from ReadFrom, last error) *types.Error {
	who := "primary"
	if from != Primary {
		who = "node"
	}
	e := types.Errorf("57P03", "no %s of shard %d can be reached", who, shard)
	if last != nil {
		e.Detail = types.AsError(last).Message
	}
	e.Cause = held{last}
	return notSent(e)
}
