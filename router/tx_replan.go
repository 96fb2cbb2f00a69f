package router

import (
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// refusal is a plan that a shard refused because it had a newer catalog. That catalog has all DDL from before
// the statement began. Once the statement is planned again with it, any further DDL is concurrent with the
// statement, and matters only if it changes what a fragment uses (T22).
type refusal struct {
	plan    *plan.Query
	version uint64 // of the shard's catalog
}

// refusals are the refused plans of a transaction that its session is planning again. There can be several,
// because triggers may run other statements first.
type refusals []refusal

// note records the statement that a shard has refused with err.
func (rs *refusals) note(s *statement, err error) {
	if s.replanned {
		*rs = append(*rs, refusal{s.q, s.q.CatalogVersion})
	} else if version := shardproto.TimestampOf(err); version != 0 {
		*rs = append(*rs, refusal{s.q, uint64(version)})
	}
}

// take reports whether q replaces a refused plan and was planned with a catalog that is new enough. It
// removes that refusal and all later ones.
func (rs *refusals) take(q *plan.Query) bool {
	same := func(a, b *catalog.Relation) bool { return a.OID == b.OID }
	for i, r := range slices.Backward(*rs) {
		if r.plan.Kind == q.Kind && slices.EqualFunc(r.plan.Relations, q.Relations, same) {
			*rs = (*rs)[:i]
			return q.CatalogVersion >= r.version
		}
	}
	return false
}

// usesMax is the most relations for which a statement sends its dependencies to the shards.
var usesMax = threshold.Of("router.usesMax", 256, 1, 4)

// dependencies returns the OIDs of the relations and other catalog objects that a statement uses, by which
// shards can tell that newer DDL does not concern it. It returns nil, so that any newer catalog makes a shard
// refuse the statement, if the statement reads a virtual relation, uses more than usesMax relations, or is a
// single request that a refusal leaves without effect.
func dependencies(q *plan.Query) (used []types.OID) {
	if q.Brief() && !q.Volatile && !q.Nests && !q.Watched || len(q.Relations) > usesMax {
		return nil
	}
	used = append(make([]types.OID, 0, len(q.Dependencies)+2*len(q.Relations)), q.Dependencies...)
	for _, rel := range q.Relations {
		if rel.Virtual {
			return nil
		}
		used = append(used, rel.OID)
	}
	for _, p := range q.Permissions {
		used = append(used, p.Rel.OID)
	}
	for _, rel := range q.Relations { // the checks and actions of foreign keys name these tables
		if q.ReadOnly {
			break
		}
		for _, c := range rel.Constraints {
			used = append(used, cmp.Or(c.RefTable, rel.OID))
		}
		for _, ref := range rel.Referenced {
			used = append(used, ref.Table)
		}
	}
	slices.Sort(used)
	return slices.Compact(used)
}

// mayLagSnapshot reports whether a refused plan's catalog may be older than the transaction's snapshot. That
// happens when the transaction's first statement asks no shard: the router's cached catalog then becomes the
// snapshot's catalog, although no shard has checked its version.
func (t *Tx) mayLagSnapshot(refusal error) bool {
	return t.snapshotCatalog == nil || uint64(shardproto.TimestampOf(refusal)) > t.snapshotCatalog.Version()
}

// checkPruning checks the catalog version of a statement that has asked no shard, since no shard has checked
// it. If the statement reads a partitioned table and a newer catalog exists, it closes res and returns the
// error that asks the session for a new plan: another router may have added a partition.
func (s *statement) checkPruning(ctx context.Context, res *exec.Result) error {
	s.mu.Lock()
	asked := s.mu.asked
	s.mu.Unlock()
	t := s.t
	if asked || t.snapshotCatalog != nil || t.draft != nil || s.q.Volatile || !slices.ContainsFunc(s.q.Relations, (*catalog.Relation).Partitioned) {
		return nil
	}
	_, err := t.r.refreshCatalog(ctx)
	if err = clientError(err); err == nil && t.r.Catalog().Version() > s.q.CatalogVersion && t.dropSnapshot() {
		err = session.Replan(errStaleCatalog)
	}
	if err != nil {
		_ = res.Rows.Close() // it has read nothing
	}
	return err
}
