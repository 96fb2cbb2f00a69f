package shard

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/serial"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// serialTx is what a SERIALIZABLE transaction has read on this shard (T27). Other transactions
// have none.
type serialTx struct {
	at    hlc.Timestamp // the router's snapshot; a client of the shard has it in Tx.fixed
	reads serial.Reads
	// checks holds what the last statement's key checks have read. Row locks keep a passed check true, so these
	// keys are added to reads only if the transaction rolls back to a savepoint, as after a failed check.
	checks serial.Reads
	units  map[*catalog.Relation]unitsRead

	validated serial.Spans // reads, from validation on
}

// unitsRead holds the sets of units that the shard owned when statements read a table.
type unitsRead []*ownedSet

// noteUnits records the units among which a statement looks for a table's rows.
func (s *serialTx) noteUnits(rel *catalog.Relation, set *ownedSet) {
	for set.whole != nil {
		set = set.whole
	}
	if !slices.Contains(s.units[rel], set) {
		s.units[rel] = append(s.units[rel], set)
	}
}

// These bound a committing transaction's waits for conflicting transactions that other shards or clients
// decide. A definition waits longer, because it has more work to lose.
const (
	serialCommitWait     = time.Second
	definitionCommitWait = 10 * time.Second
)

// beginSerial starts a statement of a serializable transaction, and returns the set in which to record its
// reads, or nil if they need not be recorded.
func (t *Tx) beginSerial(m *statementContext) *serial.Reads {
	if t.serial == nil {
		t.serial = &serialTx{units: map[*catalog.Relation]unitsRead{}}
	}
	if m.Serializable {
		t.serial.at = m.SerialSnapshot
	}
	if !m.ChecksKeys {
		t.serial.checks.Take()
		return &t.serial.reads
	}
	if len(t.saved) == 0 { // a failure ends the transaction
		return nil
	}
	return &t.serial.checks
}

// serialSnapshot returns the snapshot above which nothing that the transaction read may change.
func (t *Tx) serialSnapshot() hlc.Timestamp { return max(t.serial.at, t.fixed) }

// readDefinitions adds the catalog rows of the tables to a read set. A definition can move a table's rows to
// other keys, or add partitions and cells, which no span of row keys covers.
func readDefinitions(reads *serial.Reads, relations []*catalog.Relation) {
	for _, rel := range relations {
		if stored(rel) {
			reads.Key(relationRowKey(rel.OID))
		}
	}
}

func relationRowKey(oid types.OID) []byte {
	return append([]byte{tablecodec.CatalogTag}, catalog.RelationKey(oid)...)
}

// touchParents rewrites, unchanged, the catalog row of each table that has gained a partition. That row does not
// list the table's partitions, but serializable readers of the table detect the change by its new version.
func touchParents(ctx context.Context, tx *txn.Tx, before *catalog.Catalog, changed []*catalog.Relation) error {
	for _, rel := range changed {
		if old, ok := before.ByOID(rel.OID); rel.Partition == nil || ok && old.Partition != nil {
			continue
		}
		key := relationRowKey(rel.Partition.Parent)
		if err := tx.Lock(ctx, key, txn.Update, txn.Block, 0); err != nil {
			return err
		}
		value, exists, err := tx.Newest(key)
		if exists && err == nil {
			err = tx.Put(key, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// duplicate returns the error for a unique violation on key. The violation tells the client that key exists,
// so a serializable transaction records it as read, and gets a serialization failure instead if the key was
// written above its snapshot.
func (s *source) duplicate(key []byte, violation error) error {
	if s.m.reads == nil {
		return violation
	}
	s.m.reads.Key(key)
	if at := s.t.serialSnapshot(); at != 0 && s.t.tx.Unchanged(key, at) != nil {
		return serial.Conflict("Another transaction has inserted the same key.")
	}
	return violation
}

// validate runs the commit-time checks of a transaction that is serializable or has run DDL, and does nothing for
// others. It finalizes the DDL, and registers a guard (serial.Guard) against which other committing transactions
// check for conflicts. The guard holds the read and write sets or, if the transaction is not serializable, the
// catalog rows written. It then returns 40001 if anything in the read set has changed. The caller sets the fields
// of g that say how the transaction commits.
func (t *Tx) validate(ctx context.Context, g serial.Guard) error {
	if t.serial == nil && t.draft == nil {
		return nil
	}
	if err := t.finalizeOwnDefinitions(ctx); err != nil {
		return err
	}
	guard := new(serial.Guard) // copy, so that g does not escape to the heap for other transactions
	*guard = g
	guard.ID, guard.Name, guard.Patience = uint64(t.tx.ID), t.gid, definitionCommitWait
	if t.serial != nil {
		t.serial.validated = t.serial.reads.Take()
		guard.Reads, guard.Writes = t.serial.validated, t.tx.WriteSet()
		guard.Snapshot, guard.Patience = t.serialSnapshot(), serialCommitWait
	} else {
		rows, err := t.catalogWrites()
		if err != nil {
			return err
		}
		for op := range rows.Ops() {
			if op.Kind != storage.OpLock {
				guard.Writes = append(guard.Writes, serial.Span{Lo: string(op.Key)})
			}
		}
	}
	if err := t.e.locks.Guards().Enter(ctx, guard, t.guardOutcome); err != nil {
		return err
	}
	if err := t.checkNoCommittedIntents(ctx, guard.Snapshot, guard.Reads); err != nil { // first, since they become versions
		return err
	}
	return unchangedSince(t.e.store(), guard.Snapshot, guard.Reads)
}

// checkNoCommittedIntents returns 40001 if a key in reads has an intent of a transaction that has committed above
// the snapshot at, or whose outcome cannot be learned. Writers of other isolation levels register no serial.Guard,
// and may be acknowledged before they are resolved here. Transactions that are logged in parts are not checked,
// because they have too many keys.
func (t *Tx) checkNoCommittedIntents(ctx context.Context, at hlc.Timestamp, reads serial.Spans) error {
	if len(reads) == 0 {
		return nil
	}
	for _, p := range t.e.txns.MayWrite(reads) {
		prepared, _, err := t.e.store().PreparedAs(p.GID)
		if err != nil {
			return sqlError(err)
		}
		if !slices.ContainsFunc(prepared.Keys, func(key []byte) bool { return reads.Overlaps(serial.Span{Lo: string(key)}) }) {
			continue
		}
		wait, cancel := context.WithTimeout(ctx, decidedWait)
		o, err := t.e.txns.Lookup(wait, p, 0)
		switch cancel(); {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			return serial.Conflict("Another transaction has written rows that this one read, and its outcome is unknown: " + err.Error())
		case o.Time > at:
			return errReadChanged()
		}
	}
	return nil
}

func errReadChanged() error {
	return serial.Conflict("Another transaction has changed rows that this one read.")
}

// guardOutcome implements serial.Outcomes.
func (t *Tx) guardOutcome(ctx context.Context, id uint64) (commit hlc.Timestamp, decided bool) {
	ctx, cancel := context.WithTimeout(ctx, decidedWait)
	defer cancel()
	if parts := t.e.txns.Holding([]txn.ID{txn.ID(id)}); len(parts) > 0 {
		if o, err := t.e.txns.Lookup(ctx, parts[0], 0); err == nil {
			t.e.clock.Observe(o.Time)
			return o.Time, o.State != twophase.Undecided
		}
	}
	return 0, false
}

// unchangedSince returns 40001 if a key that was read has a version above the snapshot.
func unchangedSince(store *storage.Store, at hlc.Timestamp, reads serial.Spans) error {
	if len(reads) == 0 || store.Visible() <= at {
		return nil
	}
	written, err := store.WrittenSince(at, func(yield func(lo, hi []byte) bool) {
		for _, s := range reads {
			if !yield([]byte(s.Lo), []byte(s.End())) {
				return
			}
		}
	})
	if written {
		return errReadChanged()
	}
	return sqlError(err)
}

// checkUnitsOwned returns 40001 if a unit that the transaction has read is moving or has moved, because its new
// owner would know nothing of the transaction's guard (T19). The shard's mu must be held.
func (s *serialTx) checkUnitsOwned(own *units) error {
	if s == nil {
		return nil
	}
	for rel, sets := range s.units {
		for _, set := range sets {
			if set == own.of(set.space) && !set.sealed {
				continue
			}
			for _, n := range slices.Concat(set.list, set.borders.list) {
				if u := (placement.Unit{Space: set.space, N: n}); own.checkAccess(u, true) != nil && s.touches(rel, n) {
					return types.Errorf("40001", "could not commit: %s moved to another shard", u).WithHint("Run the transaction again.")
				}
			}
		}
	}
	return nil
}

// touches reports whether the validated reads depend on a unit of a table. A read of index entries depends on
// all units.
func (s *serialTx) touches(rel *catalog.Relation, unit uint32) bool {
	return s.validated.Overlaps(serial.Prefix(string(tablecodec.UnitPrefix(rel.StorageID(), unit)))) ||
		slices.ContainsFunc(rel.StoredIndexes(), func(x *catalog.Index) bool {
			return s.validated.Overlaps(serial.Prefix(string(tablecodec.IndexPrefix(x.StorageID()))))
		})
}

// A PREPARE record stores a transaction's serial.Guard, its read and write sets, as locks. Each key is
// guardTag, then guardReads or guardWrites, then the prefix of a table or index, or a catalog key.
const (
	guardTag    = 'g'
	guardReads  = 'r'
	guardWrites = 'w'
)

// logGuard adds a serializable transaction's read and write sets to the batch that prepares it, so that a new
// primary can restore them.
func (t *Tx) logGuard(b *storage.Batch) {
	if t.serial == nil {
		return
	}
	add := func(kind byte, prefix string) { b.Lock(append([]byte{guardTag, kind}, prefix...), 0) }
	var rows serial.Spans
	for _, s := range t.serial.validated {
		if s.Lo[0] == tablecodec.CatalogTag && s.Hi == "" {
			add(guardReads, s.Lo)
		} else {
			rows = append(rows, s)
		}
	}
	for _, prefix := range rows.Groups() {
		add(guardReads, prefix)
	}
	for _, prefix := range t.tx.WriteSet().Groups() {
		add(guardWrites, prefix)
	}
}

// restoreGuard rebuilds the serial.Guard of a transaction that an earlier primary has prepared, from the read and
// write sets that logGuard stored and the catalog rows written. It adds the guard to guards unless it is empty.
func restoreGuard(guards *serial.Guards, id txn.ID, p storage.Prepared) {
	var reads, writes []serial.Span
	for _, l := range p.Locks {
		switch {
		case readsGuard(l):
			reads = append(reads, serial.Prefix(string(l.Key[2:])))
		case l.Key[0] == guardTag:
			writes = append(writes, serial.Prefix(string(l.Key[2:])))
		}
	}
	for _, key := range p.Keys {
		if key[0] == tablecodec.CatalogTag {
			writes = append(writes, serial.Span{Lo: string(key)})
		}
	}
	if len(reads)+len(writes) > 0 {
		guards.Restore(&serial.Guard{ID: uint64(id), Reads: serial.Merge(reads), Writes: serial.Merge(writes)})
	}
}

func readsGuard(l storage.Lock) bool { return l.Key[0] == guardTag && l.Key[1] == guardReads }

// readsRows reports whether a prepared SERIALIZABLE transaction holds locks for rows or index entries that it has
// read, and not only for the catalog.
func readsRows(p storage.Prepared) bool {
	return slices.ContainsFunc(p.Locks, func(l storage.Lock) bool { return readsGuard(l) && l.Key[2] != tablecodec.CatalogTag })
}
