package shard

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/ddllock"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Definitions (DDL statements) run concurrently: they share the catalog lock, and
// lock their footprints (catalog.Footprint) on the lowest-numbered shard (T22). An OID is reserved by locking it on
// every shard. Every definition changes the OID counter and the catalog mark, the key whose timestamp is the
// catalog's version. These two are therefore written only when the transaction finalizes its definitions, just
// before it commits.

// finalizeLock is the key of the lock that a transaction holds from finalizing its definitions until it ends,
// and briefly while it reserves OIDs. Finalization therefore sees the OIDs of every open transaction.
const finalizeLock = "Seal"

func footprintLock(key string) string { return "D" + key }

func oidLock(oid types.OID) string {
	return string(binary.BigEndian.AppendUint32([]byte{'O'}, uint32(oid)))
}

// definer applies one DDL statement to a transaction's catalog. It implements ddllock.Transaction.
type definer struct {
	t    *Tx
	stmt sql.Statement
	env  *exec.Env
}

// run takes the statement's locks and computes its catalog change. before is the catalog that the change
// edits.
func (d definer) run(ctx context.Context) (before *catalog.Catalog, change ddl.Change, err error) {
	t, m := d.t, d.t.defining
	switch {
	case m.Base != 0:
		return d.repeat(ctx, m)
	case t.o.Info.Login != RouterRole && (t.draft == nil || t.concurrent):
		t.concurrent = true
		if before, err = d.Newest(ctx); err != nil {
			return nil, change, err
		}
		return ddllock.Apply(ctx, d, before, d.stmt)
	}
	if err := t.lockNewestCatalog(ctx); err != nil {
		return nil, change, err
	}
	before = t.Catalog()
	change, err = d.Apply(before)
	return before, change, err
}

// repeat applies a definition whose footprint the router has already locked, to the same base catalog and
// with the same OIDs as the router.
func (d definer) repeat(ctx context.Context, m statementContext) (before *catalog.Catalog, change ddl.Change, err error) {
	t := d.t
	t.concurrent = true
	if err := t.lockFootprint(ctx, catalog.Footprint{}); err != nil {
		return nil, change, err
	}
	base, err := awaitBase(ctx, t.e.Shard, m.Base)
	if err == nil {
		before, err = t.draftOn(base)
	}
	if err != nil {
		return nil, change, err
	}
	before = before.Drawing(m.FirstOID)
	if change, err = d.Apply(before); err != nil {
		return nil, change, err
	}
	// A transaction that has lost these OIDs on the lowest shard may still be using them here.
	return before, change, t.lockOIDs(ctx, change.Edit.Drawn())
}

func (d definer) Apply(cat *catalog.Catalog) (ddl.Change, error) {
	t, groups := d.t, d.t.defining.Groups
	placeGroup := func(*catalog.Catalog, types.OID) (number types.OID) { // replay the router's choices
		if len(groups) > 0 {
			number, groups = types.OID(groups[0]), groups[1:]
		}
		return number
	}
	return ddl.Apply(cat, d.stmt, ddl.Env{
		User: t.o.Info.User(), SearchPath: d.env.Builtin.SearchPath, Password: t.e.o.Password, Alone: t.e.o.Alone, Protocol: t.defining.version,
		Bind: binder.Env{Functions: t.e.Functions(), Builtin: d.env.Builtin}, PlaceGroup: placeGroup,
	})
}

func (d definer) Lock(ctx context.Context, f catalog.Footprint) (types.OID, error) {
	if err := d.t.lockFootprint(ctx, f); err != nil {
		return 0, err
	}
	return d.t.reserveOIDs(ctx, f.OIDs)
}

// Newest returns the newest catalog with the transaction's own definitions applied. If the transaction was planning
// with an older catalog, the result becomes its draft, with which it plans later statements.
func (d definer) Newest(context.Context) (*catalog.Catalog, error) {
	t := d.t
	cat, err := t.draftOn(t.e.Catalog())
	if err == nil && cat.Version() != t.Catalog().Version() {
		t.draft = cat
	}
	d.env.Builtin = session.Renewed(d.env.Builtin)
	return cat, err
}

// draftOn returns base with the transaction's own definitions applied, and rebases the transaction's draft
// onto it. It returns 40001 if they conflict.
func (t *Tx) draftOn(base *catalog.Catalog) (*catalog.Catalog, error) {
	if t.draft == nil {
		return base.In(t.o.Info.DatabaseOID), nil
	}
	if t.draft.Version() != base.Version() {
		next, err := t.draft.Rebase(base)
		if err != nil {
			return nil, types.Errorf("40001", "could not serialize access due to a concurrent schema change: %w", err)
		}
		t.draft = next
	}
	return t.draft, nil
}

// followBase rebases the transaction's draft catalog onto the newest catalog or, in a router's session, onto the
// catalog version that the router has sent for the next statement. On a conflict the draft stays unchanged.
func (t *Tx) followBase() {
	base := t.e.Catalog()
	if t.o.Info.Login == RouterRole {
		t.c.mu.Lock()
		at := t.c.mu.next.Base
		t.c.mu.Unlock()
		if at <= t.draft.Version() {
			return
		}
		base = t.e.catalogs.At(hlc.Timestamp(at))
	}
	if base != nil {
		_, _ = t.draftOn(base) // the statement's schema check, or finalization, reports a failure
	}
}

// awaitBase returns the catalog of a given version. If the transaction that created it is still prepared
// here, it resolves that first. It returns a stale-schema error if the shard has no such version.
func awaitBase(ctx context.Context, s *Shard, version uint64) (*catalog.Catalog, error) {
	at := hlc.Timestamp(version)
	if s.Catalog().Version() < version && s.lostSpans().Check(version) == nil {
		if err := resolveUpTo(ctx, s, hlc.Max, at); err != nil {
			return nil, err
		}
	}
	if cat := s.catalogs.At(at); cat != nil && cat.Version() == version {
		return cat, nil
	}
	return nil, types.Errorf(shardproto.StaleSchema, "stale schema: the shard has no catalog of version %d", version)
}

// lockFootprint takes the catalog lock in shared mode and the locks of a definition's footprint. If the
// footprint covers everything, it takes the catalog lock exclusively.
func (t *Tx) lockFootprint(ctx context.Context, f catalog.Footprint) (err error) {
	t.tx.SetLockTimeout(t.o.Info.LockTimeout())
	if f.All {
		return t.lockMark(ctx)
	}
	if err := t.noteWriteToAllShards(t.last.Ownership); err != nil {
		return err
	}
	err = t.lockSharedScope(ctx, string(catalogcache.MarkKey))
	for _, key := range slices.Sorted(maps.Keys(f.Locks)) {
		switch {
		case err != nil:
			return err
		case f.Locks[key]:
			err = t.lockUncounted(ctx, footprintLock(key), txn.Update)
		case catalog.IsDatabaseLock(key):
			err = t.lockSharedScope(ctx, footprintLock(key))
		default:
			err = t.lockUncounted(ctx, footprintLock(key), txn.Share)
		}
	}
	return err
}

// lockUncounted acquires a lock for the transaction directly in the lock table, so that the lock does not count
// towards txn.Tx.Dirty. It waits up to the session's lock timeout.
func (t *Tx) lockUncounted(ctx context.Context, key string, mode txn.Mode) error {
	return t.e.locks.Acquire(ctx, t.tx.ID, key, mode, txn.Block, t.o.Info.LockTimeout())
}

// overtakeAfter is how long a request for a shared lock on a database or the catalog queues behind a waiting
// exclusive request, before it overtakes that request. The delay lets short transactions drain for the exclusive
// waiter. The limit keeps an open migration, which blocks that waiter, from also stopping unrelated DDL.
const overtakeAfter = 250 * time.Millisecond

// lockSharedScope acquires, in shared mode, a lock that all definitions of a database or of the cluster take.
// It overtakes exclusive waiters after overtakeAfter.
func (t *Tx) lockSharedScope(ctx context.Context, key string) error {
	if t.last.ShortLockWait { // on a timeout the router retries with an ordered attempt
		return t.tx.Lock(ctx, []byte(key), txn.Share, txn.Block, 0)
	}
	if limit := t.o.Info.LockTimeout(); limit == 0 || limit > 2*overtakeAfter {
		if err := t.e.locks.Acquire(ctx, t.tx.ID, key, txn.Share, txn.Block, overtakeAfter); err != nil && types.CodeOf(err) != "55P03" {
			return err
		}
	}
	return t.tx.Lock(ctx, []byte(key), txn.Share, txn.Block|txn.Pass, 0)
}

// reserveOIDs locks the lowest n consecutive free OIDs, and returns the first.
func (t *Tx) reserveOIDs(ctx context.Context, n int) (first types.OID, err error) {
	if n == 0 {
		return 0, nil
	}
	if err := t.lockUncounted(ctx, finalizeLock, txn.Update); err != nil {
		return 0, err
	}
	defer t.e.locks.ReleaseKey(t.tx.ID, finalizeLock)
	first = t.e.Catalog().NextOID()
	if t.draft != nil {
		first = max(first, t.draft.NextOID())
	}
	for oid := first; oid < first+types.OID(n); oid++ {
		if t.e.locks.HeldByOther(t.tx.ID, oidLock(oid), txn.Update) {
			first = oid + 1
		}
	}
	return first, t.lockOIDs(ctx, catalog.OIDRange{first, first + types.OID(n)})
}

func (t *Tx) lockOIDs(ctx context.Context, r catalog.OIDRange) (err error) {
	for oid := r[0]; oid < r[1] && err == nil; oid++ {
		err = t.lockUncounted(ctx, oidLock(oid), txn.Update)
	}
	return err
}

// finalization says how a transaction's concurrent definitions commit: on which catalog version, and which OIDs
// other open transactions still reserve. The lowest shard decides it, and the router passes it to the others.
type finalization struct {
	Base    uint64            `json:"base"`
	Pending catalog.OIDRanges `json:"pending,omitempty"`
}

// finalizeDefinitions rebases the transaction's definitions onto the catalog version in s, writes the OID
// counter and the catalog mark, and keeps other transactions from committing definitions until this one ends.
// If s has no base, this shard decides and fills in s.
func (t *Tx) finalizeDefinitions(ctx context.Context, s *finalization) error {
	if !t.needsFinalizing() {
		return nil
	}
	if err := t.lockUncounted(ctx, finalizeLock, txn.Update); err != nil {
		return err
	}
	decides := s.Base == 0
	s.Base = cmp.Or(s.Base, t.e.Catalog().Version())
	base, err := awaitBase(ctx, t.e.Shard, s.Base)
	if err == nil {
		_, err = t.draftOn(base)
	}
	if err != nil {
		return err
	}
	var abandoned catalog.OIDRanges
	for oid := range t.draft.Passed(base) {
		if decides && t.e.locks.HeldByOther(t.tx.ID, oidLock(oid), txn.Update) {
			s.Pending = s.Pending.With(catalog.OIDRange{oid, oid + 1})
		} else if !s.Pending.Has(oid) {
			abandoned = abandoned.With(catalog.OIDRange{oid, oid + 1})
		}
	}
	rows, err := t.draft.Seal(base, s.Pending)
	if err == nil {
		err = cmp.Or(dropOrphansIn(ctx, t.e.Shard, t.term, abandoned...), t.putCatalogRows(ctx, rows))
	}
	if err != nil {
		return err
	}
	t.concurrent = false
	return t.tx.Put(catalogcache.MarkKey, nil)
}

func (t *Tx) needsFinalizing() bool { return t.concurrent && t.draft != nil && t.draft.Edited() }

// finalizeOwnDefinitions calls finalizeDefinitions for a direct client's transaction that still needs it. A router
// must finalize its definitions before it commits, so a router's transaction in that state gets an internal error.
func (t *Tx) finalizeOwnDefinitions(ctx context.Context) error {
	if t.needsFinalizing() && t.o.Info.Login == RouterRole {
		return types.Errorf("XX000", "a router commits definitions that it has not sealed")
	}
	if !t.needsFinalizing() {
		return nil
	}
	return t.finalizeDefinitions(ctx, new(finalization))
}

// definitionFunctions returns the SQL functions with which a router locks and finalizes concurrent
// definitions. Both take JSON.
func definitionFunctions() []*builtin.Func {
	declare := func(name string, f func(context.Context, *Tx, []byte) (string, error)) *builtin.Func {
		return function(name, types.TextOID, []types.OID{types.TextOID}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			t := c.tx()
			if t == nil {
				return types.Null, types.Errorf("25P01", "helios.%s needs a transaction", name)
			}
			reply, err := f(ctx, t, []byte(a[0].AsText()))
			return types.Text(reply), err
		})
	}
	return []*builtin.Func{
		declare("lock_definition", func(ctx context.Context, t *Tx, text []byte) (string, error) {
			var f catalog.Footprint
			if err := json.Unmarshal(text, &f); err != nil || f.OIDs < 0 {
				return "", types.Errorf("22023", "invalid footprint of a definition")
			}
			first, err := definer{t: t}.Lock(ctx, f)
			return shardproto.Reservation{Version: t.e.Catalog().Version(), First: first}.String(), err
		}),
		declare("seal_definitions", func(ctx context.Context, t *Tx, text []byte) (string, error) {
			var s finalization
			if err := json.Unmarshal(text, &s); err != nil {
				return "", types.Errorf("22023", "invalid seal of definitions: %w", err)
			}
			if err := t.finalizeDefinitions(ctx, &s); err != nil {
				return "", err
			}
			reply, err := json.Marshal(s)
			return string(reply), err
		}),
	}
}
