package router

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
)

// catalogCheck makes a statement see all DDL that was acknowledged before it began, through any router. Shards refuse a
// request that was planned with an outdated catalog. A statement for which none does that asks for the catalog's version
// before it runs.
type catalogCheck struct {
	// pausedUntil, in Unix nanoseconds, is when checks resume after one has failed. No DDL commits while a shard lacks
	// its primary, and the views that operators need then should not each wait for it.
	pausedUntil atomic.Int64
}

const (
	catalogCheckWait  = time.Second
	catalogCheckPause = 2 * time.Second
)

// run returns the error that asks the session for a new plan, if q is outdated. It checks once for each statement of the
// client, which covers those of its routines.
func (c *catalogCheck) run(ctx context.Context, t *Tx, q *plan.Query) error {
	if t.o.Info == nil || !needsCatalogCheck(t, q) {
		return nil
	}
	began := t.o.Info.Activity().QueryStart
	if began.Equal(t.s.catalogChecked) { // both are zero in a session without a client
		return nil
	}
	t.s.catalogChecked = began
	if time.Now().UnixNano() >= c.pausedUntil.Load() {
		limited, cancel := context.WithTimeout(ctx, catalogCheckWait)
		defer cancel()
		if _, err := t.r.Renew(limited, nil); ctx.Err() != nil {
			return cancelled(ctx)
		} else if err != nil { // it has adopted what the other nodes know
			c.pausedUntil.Store(time.Now().Add(catalogCheckPause).UnixNano())
		}
	}
	if t.r.Catalog().Version() <= q.CatalogVersion || t.draft == nil && !t.dropSnapshot() {
		return nil
	}
	return cmp.Or(t.Rebase(), session.Replan(errStaleCatalog))
}

// needsCatalogCheck reports whether a plan depends on definitions that no shard will check. Beside DDL of the
// transaction's own, shards check only what their fragments name, and so neither views nor roles.
func needsCatalogCheck(t *Tx, q *plan.Query) bool {
	if t.draft != nil {
		return t.concurrent
	}
	onShards := func(rel *catalog.Relation) bool { return rel.Kind == catalog.KindTable && !rel.Local() }
	if t.snapshotCatalog != nil || slices.ContainsFunc(q.Relations, onShards) {
		return false
	}
	shared := func(rel *catalog.Relation) bool { return !rel.Temp }
	return slices.ContainsFunc(q.Relations, shared) || catalog.ReadsDefinitions(q.Dependencies)
}
