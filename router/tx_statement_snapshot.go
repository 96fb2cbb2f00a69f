package router

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/session"
)

// chooseSnapshot sets the statement's snapshot and its mode, to the cheapest kind that is correct for the
// plan and the isolation level.
func (s *statement) chooseSnapshot(ctx context.Context) error {
	if s.sharesSnapshot() {
		if caller, ok := s.env.Snapshot.Taken().(*sharedSnapshot); ok && s.env.Inherits {
			return caller.lend(ctx, s)
		}
		return takeShared(ctx, s)
	}
	if s.balanced != nil {
		return nil
	}
	if w := s.q.PointWrite(); (w != nil && w.New != nil || !s.attempt.pinSnapshot && upsertsValues(s.q.Root)) && s.t.o.Isolation == session.ReadCommitted {
		return nil // reads no shard
	}
	gather, several, changes := shape(s.q.Root)
	if s.readsAnywhere() {
		return s.chooseNode(ctx, gather != nil, several)
	}
	if s.t.o.Isolation == session.RepeatableRead && s.env.Follows < exec.FollowsNewest {
		return s.chooseFixed(ctx, gather, several)
	}
	if !changes && !several {
		if gather == nil {
			return nil // reads no shard: an INSERT of values, pg_catalog
		}
		one, err := s.oneShard(ctx, gather)
		if err != nil {
			return err
		}
		if one {
			if s.attempt.pinSnapshot { // the shard has reported the least valid snapshot
				s.at = s.r.Heard()
			}
			return nil
		}
	}
	if s.at = max(s.r.Heard(), s.t.s.lastCommit()); s.at != 0 && !s.attempt.pinSnapshot && !(changes && skipsLocked(s.q.Root)) && !(several && searchesInPages(s.q.Root)) {
		return nil
	}
	kept, err := s.holding.keepSnapshot(ctx, s)
	if kept || err != nil {
		return err
	}
	if s.at, s.covered, err = s.r.snapshot(ctx); err != nil {
		return err
	}
	s.mode = shardproto.Pinned
	return nil
}

// searchesInPages reports whether a plan is a cursor over a vector index. It needs a snapshot that cannot
// restart: holding its rows back for a restart would run past the last page, and so read the whole table.
func searchesInPages(root ir.Node) (found bool) {
	ir.EachNode(root, func(n ir.Node) bool {
		pages, ok := n.(*ir.Pages)
		found = found || ok && pages.Approximate
		_, limited := n.(*ir.Limit) // it ends the pages below it
		return !found && !limited
	})
	return found
}

// chooseFixed makes the statement read at its REPEATABLE READ transaction's snapshot, which it takes if this
// is the first statement.
func (s *statement) chooseFixed(ctx context.Context, gather *ir.Gather, several bool) (err error) {
	t := s.t
	if t.fixed == 0 {
		if scope, _ := t.o.Info.Setting("helios.tx_scope"); scope == "single" && gather != nil && !several && !mayAskMoreShards(gather) {
			if err := s.chooseSingle(ctx, gather); err != nil {
				return err
			}
		}
		if t.fixed == 0 {
			if t.fixed, t.covered, err = s.r.snapshot(ctx); err != nil {
				return err
			}
		}
		t.fixed = max(t.fixed, t.s.lastCommit())
		s.r.snapshots.add(t, t.fixed)
	}
	s.at, s.mode, s.covered = t.fixed, shardproto.Fixed, t.covered
	return nil
}

// chooseSingle takes a REPEATABLE READ snapshot from the only shard that the first statement needs, and confines the
// transaction to that shard. It does nothing if the statement needs several shards, or if the shard has prepared
// transactions that other shards decide, which may have been acknowledged above what is visible there.
func (s *statement) chooseSingle(ctx context.Context, g *ir.Gather) error {
	targets, err := s.targets(ctx, s.env, g)
	if err != nil || len(targets) != 1 {
		return err
	}
	v, err := s.r.view(ctx, targets[0].shard, s.r.Heard())
	if err == nil && len(v.Coordinators) == 0 {
		s.t.scope, s.t.fixed = targets[0].shard, max(v.Visible, s.r.Heard())
	}
	return err
}

// shape summarizes how a plan uses shards. gather is its last Gather, or nil. several says that it may read
// shards more than once, as with several Gathers, a recursion or InitPlans. changes says that the router
// itself changes or locks rows.
func shape(root ir.Node) (gather *ir.Gather, several, changes bool) {
	ir.EachNode(root, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Gather:
			several = several || gather != nil
			gather = n
			return false
		case *ir.Update, *ir.Delete, *ir.Lock:
			changes = true
		case *ir.With:
			several = several || slices.ContainsFunc(n.CTEs, func(c *ir.CTE) bool { return c.Recursive != nil && asksShards(c.Recursive) })
		case *ir.InitPlans: // they are read first, and may decide which shards are asked next
			several = true
		case *ir.Insert:
			changes = changes || n.OnConflict != nil && n.OnConflict.DoUpdate
		}
		return true
	})
	return gather, several, changes
}

// skipsLocked reports whether the router runs a SKIP LOCKED. Such a statement expects concurrent
// writers of its rows, which would restart it unless its snapshot is gathered.
func skipsLocked(root ir.Node) (found bool) {
	ir.EachNode(root, func(n ir.Node) bool {
		lock, ok := n.(*ir.Lock)
		found = found || ok && lock.Wait == "skip locked"
		return !found
	})
	return found
}

func asksShards(n ir.Node) bool {
	found := false
	ir.EachNode(n, func(n ir.Node) bool {
		_, is := n.(*ir.Gather)
		found = found || is
		return !found
	})
	return found
}

// oneShard reports whether a statement's only Gather needs at most one shard, which may then choose the
// snapshot itself. It caches the targets in s.known.
func (s *statement) oneShard(ctx context.Context, g *ir.Gather) (bool, error) {
	if _, args := g.SQL(); readsOuter(args) || g.Everywhere || g.KNN != nil || readsVectorPlaced(g) {
		return false, nil
	}
	if _, ok := uniqueLookupOf(s, g); ok { // both of its reads need one snapshot
		return false, nil
	}
	targets, err := s.targets(ctx, s.env, g)
	if err != nil {
		return false, err
	}
	s.known = targets
	if len(targets) == 1 {
		s.r.stats.oneShard.Add(1)
	}
	return len(targets) <= 1, nil
}

// readsVectorPlaced reports whether a Gather reads a vector-placed table. It may then look a cell up first,
// which needs the same snapshot.
func readsVectorPlaced(g *ir.Gather) bool {
	return slices.ContainsFunc(g.Rels, func(r ir.Route) bool { return r.Rel.Placement.Strategy == catalog.Vector })
}

func readsOuter(list []ir.Expr) bool {
	found := false
	for _, e := range list {
		ir.Walk(e, func(x ir.Expr) bool {
			_, outer := x.(*ir.Outer)
			found = found || outer
			return true
		})
	}
	return found
}
