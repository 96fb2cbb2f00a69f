package shard

import (
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// checkSchema returns an error if the plan was made for other definitions than those at the statement's
// snapshot.
func (t *Tx) checkSchema(q *plan.Query, params []types.Value, m statementContext, r *readSnapshot) error {
	if err := r.awaitCatalog(); err != nil {
		return err
	}
	if t.draft != nil && !t.repeatable(m) && !m.fixed() {
		return t.checkDraftBase(q, params, m)
	}
	cat := t.e.catalogs.At(r.at)
	if cat == nil {
		return types.Errorf("57P03", "the shard is not set up yet")
	}
	if t.draft != nil {
		return cmp.Or(checkTablesUnchanged(q, cat, t.e.Catalog()), t.checkDraftBase(q, params, m))
	}
	if m.Schema != 0 && m.Schema != cat.Version() {
		if err := t.checkRouterSchema(q, params, m, cat, r.at); err != nil {
			return err
		}
	}
	if q.CatalogVersion == cat.Version() {
		return nil
	}
	for _, rel := range q.Relations { // the rows may have other types now
		if now, ok := cat.ByOID(rel.OID); stored(rel) && rel.Kind == catalog.KindTable && (!ok || !now.Same(rel)) {
			if m.Schema != 0 {
				return types.Errorf(shardproto.StaleSchema, "stale schema: %q differs between the snapshot and the plan", rel.Name)
			}
			changed := types.Errorf("40001", "could not serialize access due to a concurrent schema change")
			if r.shared != nil && q.CatalogVersion > cat.Version() { // no plan gets another snapshot
				return changed
			}
			return session.Replan(changed)
		}
	}
	return nil
}

// checkDraftBase returns an error if another transaction has changed a catalog row that the plan uses, since the
// catalog version on which the statement was planned. It applies only to a transaction whose own DDL is concurrent
// and not yet finalized, and skips the rows that this DDL has written.
func (t *Tx) checkDraftBase(q *plan.Query, params []types.Value, m statementContext) error {
	base := cmp.Or(m.Base, q.CatalogVersion)
	if !t.concurrent || base >= t.e.Catalog().Version() {
		return nil
	}
	keys := slices.DeleteFunc(usedRows(q, params, t.draft), t.draft.Owns)
	switch changed, err := rowsChanged(t.e.store(), keys, base, t.e.Visible()); {
	case !changed:
		return err
	case m.Base != 0:
		return types.Errorf(shardproto.StaleSchema, "stale schema: a definition has changed since version %d", base)
	}
	return session.Replan(types.Errorf("40001", "could not serialize access due to a concurrent schema change"))
}

// checkTablesUnchanged returns 40001 if another transaction has redefined a table of the plan since a fixed
// snapshot. A transaction with its own DDL plans with the newest catalog, which would not describe that
// table's rows at the snapshot.
func checkTablesUnchanged(q *plan.Query, snapshot, newest *catalog.Catalog) error {
	for _, rel := range q.Relations {
		now, committed := newest.ByOID(rel.OID)
		if !committed || !stored(rel) || rel.Kind != catalog.KindTable {
			continue
		}
		if then, ok := snapshot.ByOID(rel.OID); !ok || !then.Same(now) {
			return types.Errorf("40001", "could not serialize access due to a concurrent schema change")
		}
	}
	return nil
}

// lockNewestCatalog takes the exclusive catalog lock for a definition. Unlike lockCatalog, it lets a
// transaction with an older snapshot build on the newest catalog.
func (t *Tx) lockNewestCatalog(ctx context.Context) error {
	if err := t.lockMark(ctx); err != nil {
		return err
	}
	if newest := t.e.Catalog(); t.draft == nil && t.fixed != 0 && newest.Version() != t.Catalog().Version() {
		t.draft = newest.In(t.o.Info.DatabaseOID)
	}
	return nil
}

func (t *Tx) lockMark(ctx context.Context) error {
	if err := t.noteWriteToAllShards(t.last.Ownership); err != nil {
		return err
	}
	return t.tx.Lock(ctx, catalogcache.MarkKey, txn.Update, txn.Block, 0)
}

// checkRouterSchema returns a stale-schema error if the router planned a fragment with another catalog version
// than cat, the catalog at the snapshot, unless the differences cannot affect it (T22). If cat is newer, the
// error's detail is its version.
func (t *Tx) checkRouterSchema(q *plan.Query, params []types.Value, m statementContext, cat *catalog.Catalog, at hlc.Timestamp) error {
	stale := types.Errorf(shardproto.StaleSchema, "stale schema: the shard's catalog is %d, the plan's %d", cat.Version(), m.Schema)
	if m.Schema > cat.Version() || t.e.lostSpans().Check(m.Schema) != nil {
		return stale
	}
	if stale = stale.WithDetail("%d", cat.Version()); !m.Replanned && (m.Uses == nil || !cat.Spares(m.Schema, t.o.Info.DatabaseOID, m.Uses)) {
		return stale
	}
	keys := usedRows(q, params, cat)
	if q.Watched { // the router relied on the names and placement of the tables that foreign keys refer to
		keys = append(keys, relativeRows(q.Relations, cat)...)
	}
	if changed, err := rowsChanged(t.e.store(), keys, m.Schema, at); !changed {
		return err
	}
	return stale
}

// relativeRows returns the keys of the catalog rows of the tables that the checks and actions of some tables'
// foreign keys can reach: all their descendants, and the parents of each.
func relativeRows(tables []*catalog.Relation, cat *catalog.Catalog) (keys [][]byte) {
	seen := map[types.OID]bool{}
	for queue := slices.Clone(tables); len(queue) > 0; queue = queue[1:] {
		for _, c := range queue[0].Constraints {
			if c.RefTable != 0 {
				keys = append(keys, catalog.RelationKey(c.RefTable))
			}
		}
		for _, ref := range queue[0].Referenced {
			if child, ok := cat.ByOID(ref.Table); ok && !seen[child.OID] {
				seen[child.OID], queue, keys = true, append(queue, child), append(keys, catalog.RelationKey(child.OID))
			}
		}
	}
	return keys
}

// rowsChanged reports whether any of the catalog rows with these keys is missing at snapshot at, or newer
// than a catalog version. The rows' timestamps show that even if the catalog of that version is gone.
func rowsChanged(store *storage.Store, keys [][]byte, version uint64, at hlc.Timestamp) (bool, error) {
	sn := store.Snapshot(at, skipIntents)
	defer sn.Close()
	for _, key := range keys {
		row, ok, err := sn.Get(append([]byte{tablecodec.CatalogTag}, key...))
		if err != nil {
			return false, sqlError(err)
		}
		if !ok || uint64(row.Time) > version {
			return true, nil
		}
	}
	return false, nil
}

// usedRows returns the keys of the catalog rows of a plan's relations, types and functions.
func usedRows(q *plan.Query, params []types.Value, cat *catalog.Catalog) (keys [][]byte) {
	if len(q.Relations) == 0 && len(q.ParamTypes) > 0 && q.ParamTypes[0] == types.OIDOID && !params[0].IsNull() {
		keys = append(keys, catalog.RelationKey(types.OID(params[0].AsInt()))) // a function of the shard writes this table
	}
	for _, rel := range q.Relations {
		if stored(rel) {
			keys = append(keys, catalog.RelationKey(rel.OID))
		}
	}
	userTypes, functions := q.UserObjects()
	for _, oid := range userTypes {
		keys = append(keys, cat.UserTypeKey(oid))
	}
	for _, oid := range functions {
		if oid >= types.FirstUserOID {
			keys = append(keys, catalog.FunctionKey(oid))
		}
	}
	return keys
}
