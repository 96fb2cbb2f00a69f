package router

import (
	"context"
	"maps"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

// A statement that meets a newer map runs again, as long as the client has seen nothing of it. One
// that reads at a snapshot which holds on all shards can go on afterwards, too: whoever owns rows has
// their former versions, so each of its Gathers may go by another map.

// remaps tells whether the statement is of that kind.
func (s *statement) remaps() bool {
	return s.q != nil && s.q.ReadOnly && s.at != 0 && s.mode != shardproto.Fresh
}

// byNewestMap runs a part of the statement that has given no rows when it fails, again while shards
// know of a newer map or a standby fails it.
func (s *statement) byNewestMap(ctx context.Context, part func(*statement) error) error {
	if !s.flowing || !s.remaps() {
		return part(s)
	}
	limit := time.Now().Add(s.r.o.Limits.Hold)
	for backoff := statementBackoff(); ; {
		m, err := s.r.clusterMap()
		if err != nil {
			return err
		}
		if err = s.by(m, part); err != nil && s.balanced.standbyFailed() && time.Now().Before(limit) {
			continue
		}
		if judge(err) != staleMap || s.linked() || time.Now().After(limit) {
			return err
		}
		s.r.stats.staleMaps.Add(1)
		if err := s.r.refresh(ctx, m); err != nil {
			return err
		}
		if err := sleep(ctx, backoff.Next()); err != nil {
			return err
		}
	}
}

// linked tells whether the transaction has work of its own on a shard, which a refusal may have ended.
func (s *statement) linked() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.t.links) > 0
}

// by runs a part of the statement by a map. Other parts may still go by the statement's own.
func (s *statement) by(m *cluster.Map, part func(*statement) error) error {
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
