package router

import (
	"context"
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// rowLocker locks the rows of an upsert or a sorted query across shards without causing deadlocks that PostgreSQL
// would not have. PostgreSQL locks them in the order of the source, so transactions that sort their keys never
// deadlock. Shard order cannot give that, because every batch and statement begins at the first shard again.
// A rowLocker keeps the property that matters: it waits for a row only while it holds no later one (T25).
//
// It requests many rows at once as a trial, under a savepoint and with a short lock timeout. A trial that
// fails releases its locks, and the next one is smaller. A single row waits as long as it takes.
type rowLocker struct {
	s *statement
	// lock takes the locks of the rows at positions [from, to). It may be called again for the same rows.
	lock func(from, to int) error
}

const (
	trialSavepoint = "helios_trial"
	trialShrink    = 8 // after a failure, which has cost a lock timeout
	trialGrowth    = 2
)

// run locks n rows in trials of adaptive size. An optimistic or yielding attempt is itself a trial of the whole
// statement, so it locks all rows at once.
func (r rowLocker) run(ctx context.Context, n int) error {
	if n == 1 || r.s.t.o.Info == nil || r.s.yields || r.s.attempt.tryOptimistic() {
		return r.lock(0, n)
	}
	for from, size := 0, n; from < n; {
		size = min(size, n-from)
		done, err := r.try(ctx, from, from+size)
		switch {
		case err != nil:
			return err
		case done:
			from, size = from+size, size*trialGrowth
		default:
			size = max(1, size/trialShrink)
		}
	}
	return nil
}

// try runs one trial for the rows [from, to), and reports whether it has locked them all; otherwise it has
// locked none. A row that is newer than the snapshot fails a trial too, since the restarted statement would
// keep the locks of later rows.
func (r rowLocker) try(ctx context.Context, from, to int) (done bool, err error) {
	if to-from == 1 {
		return true, r.lock(from, to)
	}
	s := r.s
	s.trying = true
	defer func() {
		s.trying = false
		for _, l := range s.t.links {
			l.try, l.tried = false, false
		}
	}()
	err = r.lock(from, to)
	if code := types.CodeOf(err); err == nil || code != "55P03" && code != shardproto.Restart || ctx.Err() != nil {
		return true, err
	}
	s.r.stats.roundTrips.Add(1)
	return false, s.t.each(func(l *link) error {
		if !l.tried {
			return nil
		}
		l.remoteSession().settings = settings{} // the rollback also undoes SET
		return l.exec(ctx, "ROLLBACK TO SAVEPOINT "+trialSavepoint)
	})
}

// waitsInOrder reports whether a locking clause may wait, and gets sorted rows.
func waitsInOrder(n *ir.Lock) (sorted bool) {
	if n.Wait != "" || n.Input == nil {
		return false
	}
	ir.EachNode(n.Input, func(n ir.Node) bool {
		gather, remote := n.(*ir.Gather)
		_, sorts := n.(*ir.Sort)
		sorted = sorted || sorts || remote && len(gather.MergeKeys) > 0
		return !sorted && !remote
	})
	return sorted
}

// lockOrder keeps a rowLocker's property over the attempts of a statement. A holding attempt cannot hold a row that
// has moved or is newer than its snapshot, but it goes on to lock the later ones. The next attempt would wait for that
// row while it holds these. So it yields instead: if a lock is not free, it releases all that the holding attempts have
// locked, and the attempt after it waits in order.
type lockOrder struct {
	upserts bool
	before  []*link // the transaction's links before the first holding attempt; nil if there is no order to keep
	broken  bool    // the statement may hold rows that are later than one that it lacks
}

const orderSavepoint = "helios_order"

// begin prepares a holding attempt, and reports whether it yields. The statements of routines and the session's reruns
// have savepoints of their own, so a statement with those keeps the order only within an attempt.
func (o *lockOrder) begin(s *statement) (yields bool) {
	if o.before != nil {
		return o.broken
	}
	sorted := false
	ir.EachNode(s.q.Root, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Lock:
			sorted = sorted || waitsInOrder(n)
		case *ir.Insert:
			o.upserts = o.upserts || n.OnConflict != nil && n.OnConflict.DoUpdate
		}
		return true
	})
	links := slices.AppendSeq([]*link{}, maps.Values(s.t.links))
	nested := s.env.Nested != nil || slices.ContainsFunc(links, func(l *link) bool { return l.marked })
	if nested || !sorted && !o.upserts {
		return false
	}
	for _, l := range links {
		l.base, l.based = true, false
	}
	o.before = links
	return false
}

// noteRestart records that an attempt has met a changed row, and keeps its locks. An upsert also lacks a row that was
// deleted, since it will insert that.
func (o *lockOrder) noteRestart(s *statement) {
	lacksRow := o.upserts || s.holding.Report.Departed
	o.broken = o.broken || o.before != nil && lacksRow
}

// release undoes an attempt that has yielded, and releases the locks of all holding attempts.
func (o *lockOrder) release(ctx context.Context, t *Tx) error {
	o.broken = false
	for _, id := range slices.Clone(t.order) {
		if l := t.links[id]; !slices.Contains(o.before, l) {
			t.unbind(ctx, l)
		}
	}
	return t.each(func(l *link) error {
		if l.mark = false; !l.based {
			return nil
		}
		l.marked, l.queued = false, nil         // they concern the statement's savepoint, which is a later one
		l.remoteSession().settings = settings{} // the rollback also undoes SET
		return clientError(l.exec(ctx, "ROLLBACK TO SAVEPOINT "+orderSavepoint))
	})
}
