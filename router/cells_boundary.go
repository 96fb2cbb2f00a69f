package router

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// Rows at the borders of shards may have a copy on a second one (helios.border_copies). This is
// what statements do about them: searches read them, changes remove them. The keeper of cells makes
// them (cells_boundary_worker.go). See docs/internals/vector-routing.md.

// termsOf changes with every failover. One may have taken back a shard's part of a transaction,
// so that copies from before it do not count.
func termsOf(m *cluster.Map) (sum uint64) {
	for _, s := range m.Shards {
		sum += uint64(s.Term) + uint64(s.ID)<<32
	}
	return sum
}

// countsOnCopies tells whether a search may ask for copies in place of rows. They are complete when
// the keeper has been through the table since its statistics were made: these are made anew when a
// tenth of the rows has changed. Who locks or changes what is found, or asks where it lies, needs the
// rows themselves.
func (s *statement) countsOnCopies(g *plan.Gather, p *placement.Placer) bool {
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
	plan.EachNode(g.Fragment, func(n plan.Node) bool {
		if scan, ok := n.(*plan.Scan); ok {
			scans++
			for _, a := range scan.Attrs {
				plain = plain && a != plan.AttrSlot
			}
		}
		return true
	})
	return plain && scans == 1
}

// dropCopies adds to the work that the copies of the changed rows go, whether they have been made
// yet or not. The rows are locked by now, so that none is being made.
func (c *changing) dropCopies(ctx context.Context, w *work) error {
	if err := c.knowsBorders(ctx); err != nil || c.placer.Borders() == nil {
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
	return w.addCopies(shardproto.DropCopies, c.t.rel, copies)
}

// knowsBorders holds that no other rows get copies than the statement knows of. Shards see to that,
// but for a statement that changes the newest rows by the catalog of an older snapshot.
func (c *changing) knowsBorders(ctx context.Context) error {
	s, rel := c.s, c.t.rel
	if s.schema != 0 || s.t.draft != nil || rel.Placement.Strategy != catalog.Vector {
		return nil
	}
	if _, err := s.r.renew(ctx); err != nil {
		return err
	}
	if now, ok := s.r.Catalog().ByOID(rel.OID); ok && !bytes.Equal(now.Placement.Borders, rel.Placement.Borders) {
		return types.Errorf("40001", "could not serialize access due to a concurrent schema change")
	}
	return nil
}

// addCopies adds a call of a function on each shard that some of the copies belong on.
func (w *work) addCopies(call string, rel *catalog.Relation, copies []placement.Copy) error {
	return w.s.dealCopies(rel, copies, func(t target, list remote.Param) {
		w.add(t.shard, remote.Statement{SQL: call, Params: []remote.Param{oidParam(rel.OID), list}}, nil, nil)
	})
}

// dealCopies lists copies for each shard that has some of their cells.
func (s *statement) dealCopies(rel *catalog.Relation, copies []placement.Copy, each func(t target, list remote.Param)) error {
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
