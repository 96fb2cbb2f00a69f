package router

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// A row near the edge of its cell may have a boundary replica on a second shard (helios.border_copies). This
// file has what SQL statements do with replicas: searches read replicas, and updates and deletes remove them.
// The CellKeeper writes them (cells_boundary_worker.go). See docs/internals/vector-routing.md.

// termsOf returns a checksum of the shards' terms, which changes with every failover. A failover may have
// lost one shard's part of a transaction, so boundary replicas made under other terms are not trusted.
func termsOf(m *cluster.Map) (sum uint64) {
	for _, s := range m.Shards {
		sum += uint64(s.Term) + uint64(s.ID)<<32
	}
	return sum
}

// mayReadReplicas reports whether a search may read boundary replicas in place of the original rows. The
// replicas must be complete, which they are taken to be once the maintenance worker has scanned the table since
// its last ANALYZE (run when a tenth of the rows has changed). A search that has a filter, locks or changes
// what it finds, or reads a row's slot, needs the original rows.
func (s *statement) mayReadReplicas(g *ir.Gather, p *placement.Placer) bool {
	rel, b := g.Rels[0].Rel, p.Borders()
	if b == nil || g.KNN.Filtered || g.KNN.Within != nil || rel.Placement.BordersTerms != termsOf(s.m) {
		return false
	}
	if !s.q.ReadOnly || s.t.draft != nil || s.env.Follows != exec.FollowsNone {
		return false
	}
	if known := s.r.Catalog().Statistics(rel.OID); known == nil || known.Copied != b.First {
		return false
	}
	plain, scans := true, 0
	ir.EachNode(g.Fragment, func(n ir.Node) bool {
		if scan, ok := n.(*ir.Scan); ok {
			scans++
			for _, a := range scan.Attrs {
				plain = plain && a != ir.AttrSlot
			}
		}
		return true
	})
	return plain && scans == 1
}

// dropReplicas adds requests to w that delete the boundary replicas of the batch's changed rows, whether or not
// those replicas exist yet. The transaction has locked the rows, so the replicaWorker cannot be replicating
// them.
func (c *changeBatch) dropReplicas(ctx context.Context, w *writeBatch) error {
	if err := c.checkBoundaries(ctx); err != nil || c.placer.Borders() == nil {
		return err
	}
	var copies []placement.Copy
	for i, x := range c.changes {
		if !c.done[i] {
			continue
		}
		if one, ok := c.placer.CopyOf(c.old[i].unit.N, x.Old); ok {
			copies = append(copies, one)
		}
	}
	return w.addReplicaCalls(shardproto.DropCopies, c.t.rel, copies)
}

// checkBoundaries fails with 40001 if the table's boundaries in the newest catalog differ from those that the
// statement was planned with. It checks only a statement that changes the newest rows using the catalog of an
// older snapshot, because shards check the catalog version of all others.
func (c *changeBatch) checkBoundaries(ctx context.Context) error {
	s, rel := c.s, c.t.rel
	if s.schema != 0 || s.t.draft != nil || rel.Placement.Strategy != catalog.Vector {
		return nil
	}
	if _, err := s.r.refreshCatalog(ctx); err != nil {
		return err
	}
	if now, ok := s.r.Catalog().ByOID(rel.OID); ok && !bytes.Equal(now.Placement.Borders, rel.Placement.Borders) {
		return types.Errorf("40001", "could not serialize access due to a concurrent schema change")
	}
	return nil
}

// addReplicaCalls groups boundary replicas by the shard that owns their cell, and adds one request to w for
// each such shard. The request is the SQL text call, with the table's OID and that shard's replicas as
// parameters.
func (w *writeBatch) addReplicaCalls(call string, rel *catalog.Relation, copies []placement.Copy) error {
	return w.s.groupReplicas(rel, copies, func(t target, list remote.Param) {
		w.add(t.shard, remote.Statement{SQL: call, Params: []remote.Param{oidParam(rel.OID), list}}, nil, nil)
	})
}

// groupReplicas groups boundary replicas by the shard that owns their cell, and calls the function each once
// for every such shard, with that shard's replicas as a JSON parameter.
func (s *statement) groupReplicas(rel *catalog.Relation, copies []placement.Copy, each func(t target, list remote.Param)) error {
	var targets targetSet
	byShard := map[cluster.ShardID][]placement.Copy{}
	for _, c := range copies {
		id, err := s.owner(placement.Unit{Space: rel.Space(), N: c.Cell})
		if err != nil {
			return err
		}
		targets.addCell(id, rel.OID, c.Cell)
		byShard[id] = append(byShard[id], c)
	}
	for _, t := range targets.list() {
		text, err := json.Marshal(byShard[t.shard])
		if err != nil {
			return err
		}
		each(t, bytesParam(text))
	}
	return nil
}

func oidParam(oid types.OID) remote.Param { return param(types.T(types.OIDOID), types.Int(int64(oid))) }

func bigParam(n int64) remote.Param { return param(types.T(types.Int8OID), types.Int(n)) }

func bytesParam(b []byte) remote.Param {
	return param(types.T(types.ByteaOID), types.Bytes(append([]byte{}, b...)))
}
