package router

import (
	"context"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/types"
)

// rowLocker locks the rows of an upsert across shards without causing deadlocks that PostgreSQL would not
// have. PostgreSQL locks them in the order of the source, so transactions that sort their keys never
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

// run locks n rows in trials of adaptive size. An optimistic attempt is itself a trial of the whole
// statement, so it locks all rows at once.
func (r rowLocker) run(ctx context.Context, n int) error {
	if n == 1 || r.s.t.o.Info == nil || r.s.attempt.tryOptimistic() {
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
