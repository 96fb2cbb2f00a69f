// Package txntable is a shard's transaction table: the transactions that are prepared here, the
// decisions of those that this shard coordinates, and recent outcomes. It answers readers that meet
// an intent, and finishes the transactions that a failed router has left behind. The rules that the
// comments cite (T1, T2, …) are in docs/internals/transactions.md.
//
// The table shares the shard's mutex (see package commit). A method whose name ends in Locked needs
// that mutex; the others take it themselves.
package txntable

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txn"
)

// Peers reaches the primaries of other shards.
type Peers interface {
	// Outcome calls Table.Outcome on the shard gid.Owner.
	Outcome(ctx context.Context, gid twophase.GID, at hlc.Timestamp) (twophase.Outcome, error)
	// Decide calls Table.Decide on the shard gid.Owner.
	Decide(ctx context.Context, gid twophase.GID) (twophase.Outcome, error)
	// Resolve calls Table.Resolve on a participant.
	Resolve(ctx context.Context, shard twophase.ShardID, gid twophase.GID, o twophase.Outcome) error
}

// Options connect a Table to its shard. All but Peers and EarlyRelease are required.
type Options struct {
	ID       twophase.ShardID
	Mu       sync.Locker
	Pipeline *commit.Pipeline
	Clock    *hlc.Clock
	Locks    *txn.Locks
	Peers    Peers // nil if the shard is a cluster of its own
	Logger   *slog.Logger

	// IntentAt is that method of the shard's current store.
	IntentAt func(key []byte) (storage.Intent, bool, error)
	// ForgettableLocked returns the greatest commit timestamp whose intents no reader on any shard
	// can meet any more, once all participants have resolved them.
	ForgettableLocked func() hlc.Timestamp
	// OldestSnapshotLocked returns the oldest snapshot that is open on this node, or 0.
	OldestSnapshotLocked func() hlc.Timestamp
	// RemovedLocked reports whether a shard has left the cluster.
	RemovedLocked func(twophase.ShardID) bool
	// OpenLocked reports whether a session here is still in a transaction, named as by GID.Transaction.
	OpenLocked func(transaction string) bool
	// EarlyRelease decides whether a committed transaction, which holds its locks under an ID, releases
	// some of them before its RESOLVE record is durable (T10). releaseLocked does that, or is nil. With
	// lazy the record forces no sync. The function may be nil.
	EarlyRelease func(gid string, locks txn.ID, commit hlc.Timestamp) (releaseLocked func(), lazy bool)
}

// Table is the transaction table of one node. The applier fills it on primaries and standbys alike.
// It has no goroutines between calls.
type Table struct {
	o Options

	// Guarded by Options.Mu.
	prepared    preparedSet
	inParts     map[string]claim    // transactions that this node is logging in parts
	deciding    map[string]struct{} // transactions whose decision is in flight
	applying    string              // the transaction whose decision is being applied
	decided     map[string]decision
	running     map[string]time.Time // when a router last reported a transaction as running
	resolutions resolutions
	recent      recent
	fenced      map[uint64]struct{} // sessions that may not commit any more
}

// New returns an empty table. It needs LoadLocked before use.
func New(o Options) *Table {
	return &Table{
		o: o, prepared: newPreparedSet(o.ID), inParts: map[string]claim{}, deciding: map[string]struct{}{},
		decided: map[string]decision{}, running: map[string]time.Time{}, fenced: map[uint64]struct{}{},
	}
}

// LoadLocked replaces the prepared transactions and decisions by those of a store.
func (t *Table) LoadLocked(store *storage.Store) error {
	clear(t.decided)
	t.prepared = newPreparedSet(t.o.ID)
	t.recent.reset(store.Visible())
	t.resolutions.since = store.Visible()
	if err := t.loadDecisions(store); err != nil {
		return err
	}
	return store.Prepared(func(p storage.Prepared) error {
		t.prepared.put(p.GID, storedTx(p))
		return nil
	})
}

// StepDownLocked forgets what holds only for a primary: records in flight, which may be lost, fenced
// sessions, and who owns the locks of prepared transactions.
func (t *Table) StepDownLocked() {
	clear(t.deciding)
	clear(t.fenced)
	t.prepared.stepDown()
}

// Deciders returns the shards whose logs decide a transaction: its coordinator shard, or all members of
// a staged commit. It returns none if the GID names none.
func Deciders(gid string) []twophase.ShardID {
	g, err := twophase.ParseGID(record.WholeGID(gid))
	if err != nil {
		return nil
	}
	return g.Deciders()
}

// DecidedBy reports whether one of the shards is among a transaction's Deciders.
func DecidedBy(gid string, shards ...twophase.ShardID) bool {
	return len(shards) > 0 && slices.ContainsFunc(Deciders(gid), func(id twophase.ShardID) bool { return slices.Contains(shards, id) })
}

// localRouter is the incarnation in the GIDs that a shard draws itself. No router has it.
const localRouter = 0

var localPrefix = fmt.Sprintf("hx:%d:", localRouter)

// IsLocal reports whether a GID was drawn by LocalGID.
func IsLocal(gid string) bool { return strings.HasPrefix(gid, localPrefix) }

// hasRouter reports whether a router has drawn a GID.
func hasRouter(name string) bool {
	gid, err := twophase.ParseGID(name)
	return err == nil && gid.Incarnation != localRouter
}

// LocalGID names a transaction that no router takes part in.
func (t *Table) LocalGID(ctx context.Context) (twophase.GID, error) {
	ts, within := t.o.Clock.Next()
	if !within { // a successor could draw the same timestamp
		if err := t.o.Pipeline.RaiseCeiling(ctx); err != nil {
			return twophase.GID{}, err
		}
	}
	return twophase.GID{Incarnation: localRouter, Seq: uint64(ts), Owner: t.o.ID}, nil
}
