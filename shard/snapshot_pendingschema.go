package shard

import (
	"cmp"
	"context"
	"maps"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// A transaction's rows are visible from its commit on, but its definitions reach the catalog cache later. These
// methods keep a statement from seeing the rows without the definitions (T22).

// mayMissDefinitions reports whether the statement may have to see DDL that the snapshot's catalog lacks: DDL is
// prepared here or, if the snapshot is not fixed, is being applied or has committed above it. Such DDL may have
// been acknowledged before the statement began, without leaving a row version that would reveal it (T6).
func (r *readSnapshot) mayMissDefinitions() bool {
	pending := &r.s.catalogs.Pending
	return pending.Prepared() || !r.fixed && (pending.Applying(hlc.Max) || r.s.Catalog().Version() > uint64(r.at))
}

// resolveDefinitions reads the catalog rows that a plan uses, as the first reads of the snapshot. It thus meets the
// intents of prepared DDL as it would those of rows (T8). It waits until such DDL is applied if it has committed at
// or below the snapshot, and returns a restart error if the statement must see a commit above it. Statements on
// other tables do not wait for the DDL's coordinator shard, unless the router's catalog is newer than the shard's,
// or other DDL may have outdated the plan.
func (r *readSnapshot) resolveDefinitions(q *plan.Query, params []types.Value, m *statementContext, database types.OID) error {
	cat := r.s.Catalog()
	keys := usedRows(q, params, cat)
	for _, rel := range q.Relations { // a new partition rewrites its parent, which no fragment names
		for _, parent := range cat.Ancestors(rel) {
			keys = append(keys, catalog.RelationKey(parent.OID))
		}
	}
	for i, key := range keys {
		keys[i] = append([]byte{tablecodec.CatalogTag}, key...)
	}
	if m.Schema > cat.Version() || r.mayOutdatePlan(m, database) {
		keys = append(keys, catalogcache.MarkKey)
	}
	for _, key := range keys {
		if _, _, err := r.snap.Get(key); err != nil {
			return sqlError(err)
		}
	}
	if err := r.checkRestart(); err != nil {
		return err
	}
	r.mu.Lock()
	met := maps.Clone(r.mu.outcomes)
	r.mu.Unlock()
	for p, o := range met {
		if o.State == twophase.Committed && o.Time <= r.at {
			if err := r.awaitResolution(p, o); err != nil {
				return err
			}
		}
	}
	return nil
}

// mayOutdatePlan reports whether DDL that has committed above the snapshot may concern a router's first plan. A fragment
// names no view or role, nor an object that now hides one of its own. So only the catalog's mark restarts such a statement.
func (r *readSnapshot) mayOutdatePlan(m *statementContext, database types.OID) bool {
	if r.fixed || m.Schema == 0 || m.Replanned {
		return false
	}
	if r.s.catalogs.Pending.Applying(hlc.Max) { // before the cache is read, which has that DDL afterwards
		return true
	}
	cat := r.s.Catalog()
	return cat.Version() > max(uint64(r.at), m.Schema) && (m.Uses == nil || !cat.Spares(m.Schema, database, m.Uses))
}

// awaitResolution waits until a committed transaction's resolution is applied here. A primary logs the
// resolution itself.
func (r *readSnapshot) awaitResolution(p txntable.Preparation, o twophase.Outcome) error {
	if _, leading := r.s.Leading(); !leading {
		ctx, cancel := context.WithTimeoutCause(r.ctx, replicaWait, errBehind())
		defer cancel()
		return r.s.txns.WaitResolved(ctx, p)
	}
	err := commitIntents(r.ctx, r.s, p, o)
	if types.CodeOf(err) == "40003" { // the reader has committed nothing
		return cmp.Or[error](context.Cause(r.ctx), commit.NotPrimary())
	}
	return err
}

// awaitCatalog waits until the catalog cache has the catalog that the store shows at the snapshot.
func (r *readSnapshot) awaitCatalog() error {
	pending := &r.s.catalogs.Pending
	if !pending.Applying(r.at) {
		return nil
	}
	return r.s.pipeline.Wait(r.ctx, func() (bool, error) { return !pending.Applying(r.at), nil })
}
