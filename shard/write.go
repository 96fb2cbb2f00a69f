package shard

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// beginWrite prepares a statement to write a table, and returns the compiled table. It checks that this node is
// the primary and the session may write, locks the table against DDL, and verifies that the plan still
// matches the newest definition. It also paces a large transaction.
func (s *source) beginWrite(ctx context.Context, rel *catalog.Relation) (*table, error) {
	return s.beginWriteIn(ctx, rel, txn.KeyShare)
}

// beginWriteIn is beginWrite with a given mode for the table lock.
func (s *source) beginWriteIn(ctx context.Context, rel *catalog.Relation, mode txn.Mode) (*table, error) {
	if err := s.e.pipeline.Serving(); err != nil {
		return nil, err
	}
	if err := s.e.checkWriteNeedsRouter(s.t.o.Info, rel); err != nil {
		return nil, err
	}
	if err := s.t.writable(); err != nil {
		return nil, err
	}
	if err := s.t.tx.Lock(ctx, tablecodec.TableLock(rel.StorageID()), mode, txn.Block, 0); err != nil {
		return nil, err
	}
	if err := s.checkDefinition(rel); err != nil {
		return nil, err
	}
	paceWrites(ctx, s.t)
	if rewritesAlone(s.t, rel) && s.t.tx.Overflowed() {
		if err := coverTable(ctx, s.t, rel); err != nil {
			return nil, err
		}
	}
	return s.e.table(ctx, s.t.Catalog(), rel)
}

// hasGlobalIndex reports whether a global unique index enforces one of a table's unique keys.
func hasGlobalIndex(rel *catalog.Relation) bool {
	global := func(x *catalog.Index) bool { return x != nil && x.Global != 0 }
	return global(rel.PrimaryKey) || slices.ContainsFunc(rel.Indexes, global)
}

// checkDefinition verifies, under the table lock, that a table's definition is still the one that the
// statement was planned with. While it waited for the lock, an index may have been added that needs entries
// for its rows. Nobody else can change a table that the transaction has defined itself.
func (s *source) checkDefinition(rel *catalog.Relation) error {
	if s.t.defines(rel) {
		return nil
	}
	if now, ok := s.e.Catalog().ByOID(rel.OID); ok && now.Keeps(rel) {
		return nil
	}
	changed := types.Errorf("40001", "could not serialize access due to a concurrent schema change")
	switch {
	case s.t.fixed != 0 || s.m.fixed(): // at this snapshot the schema stays the old one
		return changed
	case s.m.Schema != 0 || s.m.Base != 0:
		return types.Errorf(shardproto.StaleSchema, "stale schema: %q has changed since the plan was made", rel.Name)
	}
	return session.Replan(changed)
}

// place returns the unit in which a row belongs, and registers the write with registerWrite. It returns a
// stale-map error if another shard owns the unit.
func (s *source) place(ctx context.Context, t *table, row types.Row) (uint32, error) {
	u, err := t.Placer.Row(row)
	if err != nil {
		return 0, err
	}
	if sampled() && t.Placer.Spread() {
		t.accesses.addRow(t, u, row)
	}
	s.t.c.tenants.noteWrite(t, row)
	return u.N, s.registerWrite(ctx, t, u)
}

// registerWrite records that the transaction writes a unit, so that its commit can check the ownership again.
// It waits while the unit is sealed, and returns a stale-map error if the shard does not own it.
func (s *source) registerWrite(ctx context.Context, t *table, u placement.Unit) error {
	if !t.Placer.Spread() {
		if !s.e.seesWholeCluster(s.t.o.Info) {
			return errNeedsRouter("writing a reference table")
		}
		return s.t.noteWriteToAllShards(s.m.Ownership)
	}
	if err := s.m.confined.checkWrite(s.e, t, u); err != nil {
		return err
	}
	return s.t.registerUnit(ctx, u)
}

// registerUnit is source.registerWrite for a unit that only one shard has.
func (t *Tx) registerUnit(ctx context.Context, u placement.Unit) error {
	if t.units.has(u) {
		return nil
	}
	err := t.e.pipeline.Wait(ctx, func() (bool, error) {
		if t.e.mu.units.moving(u) && t.e.pipeline.LeadingLocked() {
			return false, nil
		}
		if !t.units.any {
			t.units.departures = t.e.mu.units.departures
		}
		return true, t.e.mu.units.checkAccess(u, true)
	})
	if err == nil {
		t.units.add(u)
	}
	return err
}

// Insert writes new rows, handling ON CONFLICT, and returns them as stored, with nil for those that were
// skipped.
func (s *source) Insert(ctx context.Context, env *exec.Env, n *ir.Insert, rows []types.Row, conflict exec.Conflict) ([]types.Row, error) {
	s.changesPartition = env != nil && env.ChangesPartition
	t, err := s.beginWrite(ctx, n.Rel)
	if err != nil {
		return nil, err
	}
	if len(rows) == 1 && isSpanLock(n.Rel, rows[0]) {
		return rows, s.lockSpan(ctx, t, rows[0])
	}
	if err := cmp.Or(s.m.confined.checkRowKey(t), s.t.admitWrite()); err != nil {
		return nil, err
	}
	defer s.endEvents(s.beginEvents(t, len(rows)))
	if n.OnConflict == nil && len(rows) >= manyRows && !t.KeySpansUnits {
		return s.insertMany(ctx, t, rows)
	}
	s.update.inBatch = true
	defer s.update.endBatch()
	defer s.sendReport()
	out := make([]types.Row, len(rows))
	for i, row := range rows {
		row, err = s.e.fillHidden(ctx, n.Rel, row)
		if err != nil {
			return nil, err
		}
		if n.OnConflict == nil {
			out[i], err = row, s.insert(ctx, t, row)
		} else {
			out[i], err = s.upsert(ctx, t, n.OnConflict, row, conflict)
		}
		if err != nil {
			return nil, err
		}
		s.events.nextRow()
	}
	return out, nil
}

// fillHidden returns row with a generated row id, if its table has no primary key and the row has no id yet.
func (e *Engine) fillHidden(ctx context.Context, rel *catalog.Relation, row types.Row) (types.Row, error) {
	c, ok := rel.RowID()
	if !ok || !row[c.Num-1].IsNull() {
		return row, nil
	}
	id, err := e.o.NextRowID(ctx)
	row = slices.Clone(row)
	row[c.Num-1] = types.Int(e.Catalog().RegionOf(rel).RowID(id))
	return row, err
}

// insert locks and writes one new row with its index entries. It returns 23505 if a key is duplicate.
func (s *source) insert(ctx context.Context, t *table, row types.Row) error {
	unit, err := s.place(ctx, t, row)
	if err != nil {
		return err
	}
	key := tablecodec.RowKey(t.Rel, unit, row)
	if err := s.insertAt(ctx, t, unit, key, row); err != nil {
		return err
	}
	return cmp.Or(s.events.inserted(key), s.markMoved(t, key, arrival))
}

// insertAt is insert for a row whose unit and key are known. It writes no event.
func (s *source) insertAt(ctx context.Context, t *table, unit uint32, key []byte, row types.Row) error {
	if s.e.locks.SharedByOthers(s.t.tx.ID, t.KeyLock(key)) { // holders of a shared lock keep the row, so report a duplicate without waiting
		if err := s.checkPrimaryKey(t, key, row); err != nil {
			return err
		}
	}
	if err := s.t.tx.Lock(ctx, t.KeyLock(key), txn.Update, txn.Block, 0); err != nil {
		return err
	}
	if err := s.checkPrimaryKey(t, key, row); err != nil {
		return err
	}
	if t.KeySpansUnits { // only now, because the holder of a row at that key may be waiting for the key's value
		if err := s.t.tx.Lock(ctx, key, txn.Update, txn.Block, 0); err != nil {
			return err
		}
	}
	return s.store(ctx, t, unit, key, row)
}

// checkPrimaryKey returns a unique violation if one of the newest rows has the same primary key as a new row.
func (s *source) checkPrimaryKey(t *table, key []byte, row types.Row) error {
	other, err := s.findPrimaryKey(t, key)
	if err != nil || other == nil {
		return err
	}
	return s.duplicate(other, exec.DuplicateKey(t.Rel, exec.PrimaryKey(t.Rel), row))
}

// store writes a new row, whose key the caller has locked and checked, with its index entries.
func (s *source) store(ctx context.Context, t *table, unit uint32, key []byte, row types.Row) error {
	if err := s.storeEntries(ctx, t, unit, row, false); err != nil {
		return err
	}
	return s.t.tx.Put(key, t.Encode(row))
}

// storeEntries checks the unique indexes for a new row, and writes its index entries. load is set for a router's
// bulk insert: values that a global unique index enforces are then locked but not checked here, because the router
// inserts them into that index in the same statement.
func (s *source) storeEntries(ctx context.Context, t *table, unit uint32, row types.Row, load bool) error {
	if ctx.Err() != nil { // index expressions can be slow, and do not see the statement's context
		return context.Cause(ctx)
	}
	entries, err := t.Entries(unit, row)
	if err != nil {
		return err
	}
	for _, e := range entries {
		x := e.Index
		enforcedGlobally := x.Global != 0 && !x.Filling && !x.Outdated
		if load && enforcedGlobally && e.Distinct() && !x.Deferrable {
			err = s.lockValue(ctx, e)
		} else {
			err = s.checkUnique(ctx, t, e, row, nil)
		}
		if err != nil {
			return err
		}
	}
	for _, e := range entries {
		if err := s.putEntry(ctx, e, row); err != nil {
			return err
		}
	}
	return nil
}

// checkUnique locks the value of a unique index entry, and returns 23505 if another row has it. It checks the
// newest entries, not the snapshot. except is the row's own former entry. For a deferrable key it only claims
// the value, and the session checks for duplicates later.
func (s *source) checkUnique(ctx context.Context, t *table, e tablecodec.Entry, row types.Row, except []byte) error {
	if e.Index.Deferrable && e.Distinct() {
		return s.t.claimDeferrable(ctx, e)
	}
	other, err := s.uniqueHolder(ctx, t, e, except)
	if err != nil || other == nil {
		return err
	}
	return s.duplicate(other, exec.DuplicateKey(t.Rel, e.Index.Compiled(), row))
}

// uniqueHolder locks the value of a unique index entry, and returns the entry of another row with that value,
// or nil. Under the lock no transaction, even a prepared one, can add or remove such an entry.
func (s *source) uniqueHolder(ctx context.Context, t *table, e tablecodec.Entry, except []byte) ([]byte, error) {
	if !e.Distinct() {
		return nil, nil
	}
	if err := s.lockValue(ctx, e); err != nil {
		return nil, err
	}
	return findHolder(ctx, s, t, e, except, refusePrepared)
}

// refusePrepared is a storage.Resolver that returns 40001 for any intent. It is for reads under a unique value's
// lock. An intent there can come only from a transaction prepared by an older release, which removed unique values
// without locking them.
func refusePrepared(in storage.Intent) (hlc.Timestamp, error) {
	return 0, types.Errorf("40001", "could not serialize access due to the prepared transaction %q", in.GID)
}

// lockValue locks a unique value. A transaction that gives the value to a row, or takes it away, holds this
// lock until it ends, because only then is it known whether the value is free. Rows are locked before values.
func (s *source) lockValue(ctx context.Context, e tablecodec.Entry) error {
	return s.t.tx.Lock(ctx, e.ValueLock(), txn.Update, txn.Block, 0)
}

// findValueHolder returns the newest live index entry of another row with the same value as e, ignoring
// except, or nil. resolve decides about intents.
func (s *source) findValueHolder(t *table, e tablecodec.Entry, except []byte, resolve storage.Resolver) ([]byte, error) {
	sn := s.e.store().Snapshot(s.e.store().Visible(), func(in storage.Intent) (hlc.Timestamp, error) {
		if in.Staged { // a packed part has other values, or it would hold the lock; see afterRows
			return 0, nil
		}
		return resolve(in)
	})
	defer sn.Close()
	it := txn.View{Snapshot: sn, Tx: s.t.tx}.Scan(e.Prefix, tablecodec.PrefixEnd(e.Prefix), false)
	defer it.Close()
	for it.Next() {
		k := it.Row().Key
		if bytes.Equal(k, e.Key) || bytes.Equal(k, except) {
			continue
		}
		live, err := s.isLiveEntry(t, e.Index, k)
		if err != nil {
			return nil, err
		}
		if live {
			return slices.Clone(k), nil
		}
	}
	return nil, it.Err()
}

// isLiveEntry reports whether an index entry points to a row that this shard owns and whose newest version
// still has the entry's value.
func (s *source) isLiveEntry(t *table, x *tablecodec.Index, key []byte) (bool, error) {
	rk, unit, err := x.RowKeyOf(t.Rel.StorageID(), key)
	if err != nil || !s.e.mayRead(t.Unit(unit), t) || t.Placer.Dropped(unit) {
		return false, err
	}
	value, ok, err := s.t.tx.NewestSummary(rk, x.Summaries)
	if err != nil || !ok {
		return false, err
	}
	row, err := t.Decode(value, nil)
	if err != nil {
		return false, err
	}
	return t.HasEntry(x, unit, row, key)
}

// Update replaces rows, and reports for each change whether it was made.
func (s *source) Update(ctx context.Context, _ *exec.Env, n *ir.Update, changes []exec.Change) ([]bool, error) {
	s.backfill = n.Backfill
	return s.change(ctx, n.Rel, changes)
}

// Delete deletes rows, and reports for each whether it was deleted.
func (s *source) Delete(ctx context.Context, env *exec.Env, n *ir.Delete, changes []exec.Change) ([]bool, error) {
	s.changesPartition = env != nil && env.ChangesPartition
	return s.change(ctx, n.Rel, changes)
}

// change updates or deletes rows: it locks each, checks that nobody has written it since the snapshot, and
// writes. It skips rows that are gone or that this statement has already changed, and reports which changes
// it made.
func (s *source) change(ctx context.Context, rel *catalog.Relation, changes []exec.Change) ([]bool, error) {
	t, err := s.beginWrite(ctx, rel)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(changes, func(c exec.Change) bool { return c.New != nil }) {
		err = s.t.admitWrite()
	} else {
		err = s.t.admitDelete()
	}
	if err != nil {
		return nil, err
	}
	defer s.endEvents(s.beginEvents(t, 0))
	s.update.inBatch = true
	defer s.update.endBatch()
	defer s.sendReport()
	done := make([]bool, len(changes))
	for i, c := range changes {
		if err := s.registerWrite(ctx, t, t.Unit(uint32(c.Slot))); err != nil {
			return nil, err
		}
		key := tablecodec.RowKey(rel, uint32(c.Slot), c.Old)
		exists, err := s.t.tx.LockRow(ctx, key, t.lockFor(c), txn.Block, s.t.conflictAt(s.r))
		if fate, err := s.fateOf(t, key, true, err); err != nil {
			return nil, err
		} else if fate != recheck.Take || !exists {
			if err := s.checkUnitStayed(t, uint32(c.Slot)); err != nil {
				return nil, err
			}
			continue
		}
		if changed, err := s.before.Changed(key); err != nil {
			return nil, err
		} else if changed { // this statement has already changed the row
			continue
		}
		if done[i] = true; c.New == nil { // source.place notes the others
			s.t.c.tenants.noteWrite(t, c.Old)
		}
		if c.New != nil {
			var unit uint32
			unit, err = s.replace(ctx, t, key, c.Old, c.New)
			changes[i].Slot = int32(unit)
		} else if err = cmp.Or(s.events.changing(key, c.Old, nil), s.markMoved(t, key, departure)); err == nil {
			err = s.remove(ctx, t, key, c.Old)
		}
		if err != nil {
			return nil, err
		}
	}
	return done, nil
}

// checkUnitStayed returns a stale-map error if a unit has moved away, as it may while a statement waits for a row's
// lock. The row is then missing or outdated here, and a transaction that writes nothing logs no commit to notice that.
func (s *source) checkUnitStayed(t *table, unit uint32) error {
	if !t.Placer.Spread() {
		return nil
	}
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	return s.e.mu.units.checkAccess(t.Unit(unit), false)
}

// lockFor returns the row lock mode that a change needs. An update that keeps the row's keys takes the weaker
// mode, which lets others reference the row.
func (t *table) lockFor(c exec.Change) txn.Mode {
	if c.New != nil && t.SameKeys(c.Old, c.New) {
		return txn.NoKeyUpdate
	}
	return txn.Update
}

// remove deletes a locked row and its index entries.
func (s *source) remove(ctx context.Context, t *table, key []byte, old types.Row) error {
	if err := s.m.confined.checkRowKey(t); err != nil {
		return err
	}
	if err := s.lockPrimaryKey(ctx, t, key); err != nil {
		return err
	}
	entries, err := t.Entries(tablecodec.UnitOfRowKey(key), old)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := s.removeEntry(ctx, e); err != nil {
			return err
		}
	}
	return s.t.tx.Delete(key)
}

func (s *source) removeEntry(ctx context.Context, e tablecodec.Entry) error {
	if err := s.lockEntry(ctx, e, txn.Block); err != nil {
		return err
	}
	return s.t.tx.Delete(e.Key)
}

// lockEntry locks the unique value of an entry, if it has one, for a write that needs no check of that value.
func (s *source) lockEntry(ctx context.Context, e tablecodec.Entry, wait txn.Wait) error {
	switch {
	case !e.Distinct():
		return nil
	case e.Index.Deferrable:
		return s.t.tx.Lock(ctx, e.ValueLock(), txn.Share, wait, 0)
	}
	return s.t.tx.Lock(ctx, e.ValueLock(), txn.Update, wait, 0)
}

// replace replaces a locked row, updating its index entries, and returns the new row's unit. A row whose unit
// or primary key changes is deleted and inserted under its new key.
func (s *source) replace(ctx context.Context, t *table, key []byte, old, row types.Row) (unit uint32, err error) {
	if unit, err = s.place(ctx, t, row); err != nil {
		return 0, err
	}
	return unit, s.replaceIn(ctx, t, unit, key, old, row)
}

// replaceIn is replace for a new row whose unit is already known.
func (s *source) replaceIn(ctx context.Context, t *table, unit uint32, key []byte, old, row types.Row) error {
	next := tablecodec.RowKey(t.Rel, unit, row)
	if err := s.events.changing(key, old, next); err != nil {
		return err
	}
	if !bytes.Equal(next, key) {
		row, err := s.withVectors(t, key, row)
		if err == nil {
			err = s.remove(ctx, t, key, old)
		}
		if err != nil {
			return err
		}
		if err := s.insertAt(ctx, t, unit, next, row); err != nil {
			return err
		}
		return cmp.Or(s.mark(t, key, departure), s.mark(t, next, arrival))
	}
	before, err := t.SingleEntries(unit, old)
	if err != nil {
		return err
	}
	after, err := t.SingleEntries(unit, row)
	if err == nil {
		err = cmp.Or(s.m.confined.checkEntries(before, after), replacePostings(s.t.tx, t, unit, old, row))
	}
	if err != nil {
		return err
	}
	for _, e := range after {
		if slices.ContainsFunc(before, func(b tablecodec.Entry) bool { return bytes.Equal(b.Key, e.Key) }) {
			continue
		}
		i := slices.IndexFunc(before, func(b tablecodec.Entry) bool { return b.Index == e.Index })
		var former []byte
		if i >= 0 {
			former = before[i].Key
		}
		if err := s.checkUnique(ctx, t, e, row, former); err != nil {
			return err
		}
	}
	for _, b := range before {
		if !slices.ContainsFunc(after, func(e tablecodec.Entry) bool { return bytes.Equal(b.Key, e.Key) }) {
			if err := s.removeEntry(ctx, b); err != nil {
				return err
			}
		}
	}
	for _, e := range after { // a vector index entry gets a new version with each version of its row
		if e.Index.IsVector() {
			err = replaceVectorEntry(ctx, s, t, key, e, old, row)
		} else if !slices.ContainsFunc(before, func(b tablecodec.Entry) bool { return bytes.Equal(b.Key, e.Key) }) {
			err = s.putEntry(ctx, e, row)
		}
		if err != nil {
			return err
		}
	}
	if s.backfill {
		former, _, err := s.view().Get(key)
		return cmp.Or(err, s.t.tx.PutMoved(key, t.Encode(row), former.Written))
	}
	return s.putUpdated(t, key, old, row)
}
