package router

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/types"
)

// sharedSnapshot is the snapshot of a READ COMMITTED statement, for the queries of the STABLE routines that it calls.
// They may ask any shard and cannot restart, so it is gathered from all. It implements exec.Taken.
type sharedSnapshot struct {
	holder  *snapshots
	at      hlc.Timestamp
	covered covered
	schema  uint64 // the catalog version of the statement's plan
}

func (sh *sharedSnapshot) Release() {
	sh.holder.mu.Lock()
	defer sh.holder.mu.Unlock()
	delete(sh.holder.shared, sh)
}

// sharesSnapshot reports whether the statement needs a sharedSnapshot. Under REPEATABLE READ the transaction's serves.
func (s *statement) sharesSnapshot() bool { return s.env.Snapshot != nil && !s.t.Repeats() }

// takeShared chooses a snapshot for the statement and its routines, unless it has a balanced one.
func takeShared(ctx context.Context, s *statement) (err error) {
	switch {
	case s.balanced != nil:
	case s.readsAnywhere():
		err = s.chooseNode(ctx, true, true)
	default:
		var kept bool
		if kept, err = s.holding.keepSnapshot(ctx, s); !kept && err == nil {
			s.at, s.covered, err = s.r.snapshot(ctx)
			s.at, s.mode = max(s.at, s.t.s.lastCommit()), shardproto.Pinned
		}
	}
	if err != nil {
		return err
	}
	h := &s.r.snapshots
	sh := &sharedSnapshot{holder: h, at: s.at, covered: s.covered, schema: s.q.CatalogVersion}
	s.env.Snapshot.Store(sh)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.shared == nil {
		h.shared = map[*sharedSnapshot]hlc.Timestamp{}
	}
	h.shared[sh] = sh.at
	return nil
}

// lend makes a query of a routine read at the snapshot. Shards use the catalog of that moment, so the query fails if
// later DDL has changed what it uses.
func (sh *sharedSnapshot) lend(ctx context.Context, s *statement) error {
	if s.schema > uint64(sh.at) && asksShards(s.q.Root) {
		used := slices.Clone(s.q.Dependencies)
		for _, rel := range s.q.Relations {
			used = append(used, rel.OID)
		}
		if !s.t.Catalog().Spares(sh.schema, s.t.Catalog().Database().OID, used) {
			return types.Errorf("40001", "could not serialize access due to a concurrent schema change")
		}
		s.schema, s.replanned = sh.schema, true
	}
	if s.balanced != nil {
		s.balanced.at, s.balanced.covered = sh.at, sh.covered
	} else if s.readsAnywhere() {
		if err := s.chooseNode(ctx, true, false); err != nil {
			return err
		}
		s.floor = sh.at
	}
	s.at, s.covered, s.mode = sh.at, sh.covered, shardproto.Fixed
	return nil
}
