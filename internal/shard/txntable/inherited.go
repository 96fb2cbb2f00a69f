package txntable

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// AwaitInheritedParts returns when no part from an earlier term has an intent on a key that a batch writes.
// A key can have only one intent, and a standby of an earlier release stops at a record with a second.
//
// Row locks ensure that otherwise. But a large transaction logs its index entries before their rows, so a new
// primary may inherit entries without knowing which rows to lock (T15). Recovery resolves such parts without
// taking locks, and a term inherits none after its start.
func (t *Table) AwaitInheritedParts(ctx context.Context, batch []byte) error {
	t.o.Mu.Lock()
	none := len(t.prepared.inherited) == 0
	t.o.Mu.Unlock()
	if none {
		return nil
	}
	b, err := storage.DecodeBatch(batch)
	if err != nil {
		return err
	}
	for op := range b.Ops() {
		if op.Kind == storage.OpLock {
			continue
		}
		intent, found, err := t.o.IntentAt(op.Key)
		if found {
			err = t.o.Pipeline.Wait(ctx, func() (bool, error) { // after a step-down the caller's record is refused
				return !t.prepared.inherited[intent.GID] || !t.o.Pipeline.LeadingLocked(), nil
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Replaceable returns the predicate for storage.Effect.Replacing, or nil. It is true of the parts of other
// transactions than gid's that are neither prepared nor committed, and that this node is not logging.
//
// A primary of an earlier release may have logged a PREPARE record over such a part's intent. The record proves
// that the part has lost its locks with its term, so the part can only abort. The predicate takes no lock.
func (t *Table) Replaceable(gid string) func(part string) bool {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	var incomplete []string
	for whole := range t.prepared.partial {
		_, logging := t.inParts[whole]
		logging = logging && t.o.Pipeline.LeadingLocked() // a session notices a step-down late
		if !logging && whole != record.WholeGID(gid) && t.incompleteLocked(whole) {
			incomplete = append(incomplete, whole)
		}
	}
	if incomplete == nil {
		return nil
	}
	return partOfAny(incomplete)
}

// Orphaned reports whether gid is an inherited part of a transaction that its term did not log to the end.
// Such a part can only abort.
func (t *Table) Orphaned(gid string) bool {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	return t.orphanedLocked(gid)
}

// orphanedOnPrimary is Orphaned for readers. A node that was deposed before it led may take its
// successor's parts for inherited ones.
func (t *Table) orphanedOnPrimary(gid string) bool {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	return t.o.Pipeline.LeadingLocked() && t.orphanedLocked(gid)
}

func (t *Table) orphanedLocked(gid string) bool {
	return t.prepared.inherited[gid] && t.incompleteLocked(record.WholeGID(gid))
}

// incompleteLocked reports whether the log has parts of a transaction, but not the PREPARE or commit record that
// follows the last. The table keeps either until all parts are resolved.
func (t *Table) incompleteLocked(gid string) bool {
	return t.prepared.partial[gid] && t.decided[gid].outcome.State != twophase.Committed
}

func partOfAny(gids []string) func(string) bool {
	return func(part string) bool { return slices.Contains(gids, record.WholeGID(part)) }
}
