package router

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

// snapshots registers the fixed snapshots of open transactions, so that shards keep the row versions that the
// oldest needs. The router reports the oldest to the shards every holdEvery, once it is older than holdAfter.
// Shards drop the hold when the router falls silent (T21).
type snapshots struct {
	mu     syncutil.Mutex
	open   map[*Tx]hlc.Timestamp
	shared map[*sharedSnapshot]hlc.Timestamp

	reported time.Time // of the last report; only the finisher's goroutine uses it
	held     bool      // the last report named a snapshot
}

const (
	holdAfter = 20 * time.Second // newer snapshots are above every garbage collection horizon
	holdEvery = 5 * time.Second
)

func (s *snapshots) add(t *Tx, at hlc.Timestamp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[*Tx]hlc.Timestamp{}
	}
	s.open[t] = at
}

func (s *snapshots) remove(t *Tx) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, t)
}

// oldest returns the oldest open snapshot whose age is between holdAfter and shardproto.SnapshotKept, or 0.
func (s *snapshots) oldest(now hlc.Timestamp) (at hlc.Timestamp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ts := range slices.AppendSeq(slices.Collect(maps.Values(s.open)), maps.Values(s.shared)) {
		age := time.Duration(now.Millis()-ts.Millis()) * time.Millisecond
		if age > holdAfter && age < shardproto.SnapshotKept && (at == 0 || ts < at) {
			at = ts
		}
	}
	return at
}

// holdSnapshots reports the oldest open snapshot to all primaries, at most every holdEvery, so that they keep
// its row versions. The finisher calls it once a second.
func (r *Router) holdSnapshots() {
	s := &r.snapshots
	oldest := s.oldest(max(r.Heard(), hlc.At(r.o.Wall(), 0)))
	if oldest == 0 && !s.held || time.Since(s.reported) < holdEvery {
		return
	}
	m, err := r.clusterMap()
	if err != nil {
		return
	}
	s.reported, s.held = time.Now(), oldest != 0
	ctx, cancel := context.WithTimeout(r.ctx, holdEvery)
	defer cancel()
	var wg sync.WaitGroup
	for _, id := range serving(m) {
		wg.Go(func() { r.holdAt(ctx, id, oldest) })
	}
	wg.Wait()
}

func (r *Router) holdAt(ctx context.Context, id cluster.ShardID, oldest hlc.Timestamp) {
	_, err := r.queryValue(ctx, primaryOf(id), shardproto.HoldSnapshot,
		textParam("router "+strconv.FormatUint(uint64(r.o.Incarnation), 10)), bigintParam(strconv.FormatUint(uint64(oldest), 10)))
	if err != nil {
		r.log.Debug("hold a snapshot", "shard", id, "err", err)
	}
}
