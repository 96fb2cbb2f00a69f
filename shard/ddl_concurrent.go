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
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/sql/ddllock"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/ddl"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// From protocol.Serializable on, definitions share the catalog's lock, and lock their footprints on
// the lowest shard (T22). A number is reserved by a lock on it, on every shard. The mark and the
// counter, which all definitions write, wait for the seal just before the commit.

// finalizeLock is held from a definition's seal to its end, and while numbers are reserved. So the seal
// knows of every open transaction's numbers.
const finalizeLock = "Seal"

func footprintLock(key string) string { return "D" + key }

func oidLock(oid types.OID) string {
	return string(binary.BigEndian.AppendUint32([]byte{'O'}, uint32(oid)))
}

// definer applies one statement in a transaction. It implements ddllock.Transaction.
type definer struct {
	t    *Tx
	stmt sql.Statement
	env  *exec.Env
}

// run returns the statement's change under all its locks, and the catalog that it is an edit of.
func (d definer) run(ctx context.Context) (before *catalog.Catalog, change ddl.Change, err error) {
	t, m := d.t, d.t.defining
	switch {
	case m.Base != 0:
		return d.repeat(ctx, m)
	case t.o.Info.Login != RouterRole && m.version >= protocol.Serializable && (t.draft == nil || t.concurrent):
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

// repeat applies a definition whose footprint the router has locked, to the same catalog as the router.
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
	// A transaction that has lost these numbers on the lowest shard may still be using them here.
	return before, change, t.lockOIDs(ctx, change.Edit.Drawn())
}

func (d definer) Apply(cat *catalog.Catalog) (ddl.Change, error) {
	t, groups := d.t, d.t.defining.Groups
	placeGroup := func(*catalog.Catalog, types.OID) (number types.OID) { // as the router has
		if len(groups) > 0 {
			number, groups = types.OID(groups[0]), groups[1:]
		}
		return number
	}
	return ddl.Apply(cat, d.stmt, ddl.Env{
		User: t.o.Info.User(), SearchPath: d.env.Builtin.SearchPath, Password: t.e.o.Password, Alone: t.e.o.Alone, Protocol: t.defining.version,
		Bind: plan.Env{Functions: t.e.Functions(), Builtin: d.env.Builtin}, PlaceGroup: placeGroup,
	})
}

func (d definer) Lock(ctx context.Context, f catalog.Footprint) (types.OID, error) {
	if err := d.t.lockFootprint(ctx, f); err != nil {
		return 0, err
	}
	return d.t.reserveOIDs(ctx, f.OIDs)
}

// Newest also makes a transaction with an older snapshot plan by that catalog from now on.
func (d definer) Newest(context.Context) (*catalog.Catalog, error) {
	t := d.t
	cat, err := t.draftOn(t.e.Catalog())
	if err == nil && cat.Version() != t.Catalog().Version() {
		t.draft = cat
	}
	d.env.Builtin = session.Renewed(d.env.Builtin)
	return cat, err
}

// draftOn returns the transaction's catalog on a base, and moves its draft there.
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

// followBase moves the draft onto the newest catalog, or onto the base of the router's next statement.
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
		_, _ = t.draftOn(base) // the statement's check of its tables, or the seal, reports a failure
	}
}

// awaitBase returns the catalog of a version, whose transaction may still be prepared here.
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

// lockFootprint takes the catalog's lock and those of a footprint.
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

// lockUncounted takes a lock that does not bring the escalation of row locks nearer.
func (t *Tx) lockUncounted(ctx context.Context, key string, mode txn.Mode) error {
	return t.e.locks.Acquire(ctx, t.tx.ID, key, mode, txn.Block, t.o.Info.LockTimeout())
}

// overtakeAfter is how long a definition stays behind one that waits for a whole database or catalog.
// That is enough for short transactions to drain; an open migration must not stop unrelated work.
const overtakeAfter = 250 * time.Millisecond

// lockSharedScope takes a lock that all definitions of a database, or of the cluster, share.
func (t *Tx) lockSharedScope(ctx context.Context, key string) error {
	if t.last.ShortLockWait { // the router tries again, patiently
		return t.tx.Lock(ctx, []byte(key), txn.Share, txn.Block, 0)
	}
	if limit := t.o.Info.LockTimeout(); limit == 0 || limit > 2*overtakeAfter {
		if err := t.e.locks.Acquire(ctx, t.tx.ID, key, txn.Share, txn.Block, overtakeAfter); err != nil && types.CodeOf(err) != "55P03" {
			return err
		}
	}
	return t.tx.Lock(ctx, []byte(key), txn.Share, txn.Block|txn.Pass, 0)
}

// reserveOIDs locks the lowest n consecutive numbers that are free, and returns the first.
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

// finalization is how a definition commits. The lowest shard decides it, and the router passes it to the others.
type finalization struct {
	Base    uint64            `json:"base"`
	Pending catalog.OIDRanges `json:"pending,omitempty"`
}

// finalizeDefinitions writes what remains of the transaction's definitions, and keeps others from committing theirs
// until it ends. It decides s unless that has a base.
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

// finalizeOwnDefinitions seals the definitions of the shard's own client. A router must have sealed its own.
func (t *Tx) finalizeOwnDefinitions(ctx context.Context) error {
	if t.needsFinalizing() && t.o.Info.Login == RouterRole {
		return types.Errorf("XX000", "a router commits definitions that it has not sealed")
	}
	if !t.needsFinalizing() {
		return nil
	}
	return t.finalizeDefinitions(ctx, new(finalization))
}

// definitionFunctions are a shard's part in a router's concurrent definitions. Both take JSON.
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
