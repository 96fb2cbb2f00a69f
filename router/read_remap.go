package router

import (
	"context"
	"maps"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

// A statement that meets a newer cluster map runs again, as long as the client has seen none of its rows. A
// read at a snapshot that is valid on all shards can continue even after that: the new owner of rows has
// their former versions, so each Gather may use another map.

// remaps reports whether the statement may switch to a newer cluster map midway: it is read-only, at a
// snapshot that is valid on all shards.
func (s *statement) remaps() bool {
	return s.q != nil && s.q.ReadOnly && s.at != 0 && s.mode != shardproto.Fresh
}

// byNewestMap runs part, a step of the statement that must yield no rows if it fails. Normally it just calls
// part, and Tx.run handles the errors. But a read that has already sent rows to the client cannot restart. If
// such a read may change maps (see remaps), part runs with the newest cluster map, and is retried for up to
// Limits.Hold after a stale map or a standby's failure.
func (s *statement) byNewestMap(ctx context.Context, part func(*statement) error) error {
	if !s.streaming || !s.remaps() {
		return part(s)
	}
	limit := time.Now().Add(s.r.o.Limits.Hold)
	for backoff := statementBackoff(); ; {
		m, err := s.r.clusterMap()
		if err != nil {
			return err
		}
		if err = s.withMap(m, part); err != nil && s.balanced.standbyFailed() && time.Now().Before(limit) {
			continue
		}
		if classify(err) != staleMap || s.linked() || time.Now().After(limit) {
			return err
		}
		s.r.stats.staleMaps.Add(1)
		if err := s.r.refreshMap(ctx, m); err != nil {
			return err
		}
		if err := sleep(ctx, backoff.Next()); err != nil {
			return err
		}
	}
}

// linked reports whether the transaction is open on any shard, where a refusal may have aborted its work.
func (s *statement) linked() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.t.links) > 0
}

// withMap runs part on a copy of the statement that uses the cluster map m, while other parts may still use
// the old one. It passes s itself if ownership is unchanged or the transaction is open on a shard.
func (s *statement) withMap(m *cluster.Map, part func(*statement) error) error {
	if m.Ownership == s.m.Ownership || s.linked() {
		return part(s)
	}
	other := &statement{
		t: s.t, r: s.r, q: s.q, env: s.env, m: m, settings: s.settings, schema: s.schema, replanned: s.replanned,
		at: s.at, mode: s.mode, covered: s.covered, node: s.node, floor: s.floor, explain: s.explain, balanced: s.balanced,
	}
	err := part(other)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.streams = append(s.mu.streams, other.mu.streams...)
	if s.mu.touched.gathers != nil {
		maps.Copy(s.mu.touched.gathers, other.mu.touched.gathers)
	}
	return err
}
