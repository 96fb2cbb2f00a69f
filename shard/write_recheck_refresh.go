package shard

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// A run that stays at the snapshot of the run before (recheck.Held.Stays) must see the newest versions of the changed rows
// which that run holds. So the transaction first refreshes them: it writes those versions again, with their write times and
// index entries. Every access path then finds them among its own writes, and streams and merges omit them.
//
// A refresh waits for no lock. The statement may not need it, so a wait could cause a deadlock that its client cannot avoid.

// changedRowsMax bounds the changed rows that a statement remembers. With more, it takes a newer snapshot.
var changedRowsMax = threshold.Of("shard.changedRowsMax", 100_000, 2, 64)

// keptKeyBytes approximates the memory of an entry of changedRows.tables or reruns.refreshed without its key.
const keptKeyBytes = 64

// keyMemory charges the keys of changed and refreshed rows to the memory of transactions.
type keyMemory struct {
	charge txn.Charge
	bytes  int64
}

// add charges more bytes, or fewer if they are negative, and reports whether the budget allows for the total.
func (m *keyMemory) add(bytes int64) bool {
	m.bytes += bytes
	return m.charge.Set(m.bytes) >= m.bytes
}

// changedRows has the rows that the runs of a statement at one snapshot have found changed, by key.
type changedRows struct {
	tables  map[string]*table
	bytes   int64 // its part of a keyMemory
	tooMany bool
}

// add remembers a row. The keys cannot spill, so it stops where the budget would make other holders do so.
func (c *changedRows) add(m *keyMemory, t *table, key []byte) {
	if c.tooMany || c.tables[string(key)] != nil {
		return
	}
	if c.tooMany = len(c.tables) >= changedRowsMax; c.tooMany {
		return
	}
	if c.tables == nil {
		c.tables = map[string]*table{}
	}
	size := int64(keptKeyBytes + len(key))
	c.tables[string(key)], c.bytes = t, c.bytes+size
	c.tooMany = !m.add(size)
}

// forget drops the rows, and gives their memory back.
func (c *changedRows) forget(m *keyMemory) {
	m.add(-c.bytes)
	*c = changedRows{}
}

// noteRefreshed records the write time of a refreshed row, until the transaction ends.
func (r *reruns) noteRefreshed(key []byte, written hlc.Timestamp) {
	if r.refreshed == nil {
		r.refreshed = map[string]hlc.Timestamp{}
	}
	if _, known := r.refreshed[string(key)]; !known {
		r.memory.add(int64(keptKeyBytes + len(key))) // beyond the allowance, changedRows.add prevents the next refresh
	}
	r.refreshed[string(key)] = written
}

// conflictOfRefreshed returns the conflict that a refresh hides from a run at a snapshot, unless it was made for that run.
// A statement may meet a row that was refreshed for a statement of one of its routines. h may be nil.
func (r *reruns) conflictOfRefreshed(h *holdingRun, key []byte, at hlc.Timestamp) error {
	if written := r.refreshed[string(key)]; written > at && (h == nil || !h.stays || h.changed.tables[string(key)] == nil) {
		return &txn.NewerError{Time: written}
	}
	return nil
}

// errNotRefreshed means that a row cannot be refreshed by itself.
var errNotRefreshed = errors.New("a changed row needs a newer snapshot")

// unlessDeclined returns the error of a refresh, or nil if the statement should take a newer snapshot instead. That is so
// if the cause may be gone there, or if a run handles it by planning or routing the statement again.
func unlessDeclined(err error) error {
	err = sqlError(err)
	_, lossy := errors.AsType[*lossyError](err)
	switch code := types.CodeOf(err); {
	case errors.Is(err, errNotRefreshed), errors.Is(err, txn.ErrSkipped):
	case code == "72000", lossy: // the kept snapshot is too old
	case code == "53100", code == "53200": // the statement may fit without the refreshed rows
	case recheck.MayBeSpurious(err): // as from an index expression on an outdated row
	case session.WantsReplan(err), shardproto.AsksRetry(err):
	default:
		return err
	}
	return nil
}

// refresh refreshes the changed rows for a run at a snapshot. If it reports false, it has written and locked nothing, and
// the statement is to take a newer snapshot, unless there is an error.
func (c *changedRows) refresh(ctx context.Context, s *source) (bool, error) {
	if c.tooMany {
		return false, nil
	}
	mark, locks := s.t.tx.Mark(), s.t.tx.LockMark()
	for _, key := range slices.Sorted(maps.Keys(c.tables)) {
		err := context.Cause(ctx) // a refresh waits for nothing that would notice a cancellation
		if err == nil {
			err = rowRefresh{s, c.tables[key], []byte(key)}.run(ctx)
		}
		if err != nil {
			s.t.tx.Undo(mark)
			s.t.tx.Unlock(locks) // a row may come back to the key that it has left
			return false, unlessDeclined(err)
		}
	}
	return true, nil
}

// rowRefresh is the refresh of one row, for the snapshot of s.
type rowRefresh struct {
	s   *source
	t   *table
	key []byte
}

func (r rowRefresh) run(ctx context.Context) error {
	tx, unit := r.s.t.tx, tablecodec.UnitOfRowKey(r.key)
	if own, err := r.s.view().Owns(r.key); own || err != nil { // since an earlier run
		return err
	}
	if !r.t.Placer.Spread() || r.t.Rel.Placement.Strategy == catalog.Vector { // other shards may have copies of the row
		return errNotRefreshed
	}
	if _, err := r.s.beginWrite(ctx, r.t.Rel); err != nil {
		return err
	}
	// Tx.admitWrite would cost a DELETE its right to run on a nearly full disk.
	if err := cmp.Or(r.s.t.admitDelete(), r.s.registerWrite(ctx, r.t, r.t.Unit(unit))); err != nil {
		return err
	}
	if err := tx.Lock(ctx, r.key, txn.NoKeyUpdate, txn.Skip|txn.Pass, 0); err != nil { // a run keeps no lock of a row that is gone
		return err
	}
	newest, ok, err := r.s.e.store().Newest(r.key)
	if err != nil || !ok {
		return cmp.Or(err, errNotRefreshed)
	}
	if err := r.checkInPlace(newest.Tombstone); err != nil {
		return err
	}
	old, existed, err := r.s.view().Get(r.key)
	if err != nil || !existed {
		return cmp.Or(err, errNotRefreshed)
	}
	if newest.Tombstone {
		err = cmp.Or(r.replaceEntries(ctx, old.Value, nil), tx.DeleteMoved(r.key, newest.WriteTime))
	} else {
		err = cmp.Or(r.replaceEntries(ctx, old.Value, newest.Value), tx.PutMoved(r.key, newest.Value, newest.WriteTime))
	}
	r.s.t.reruns.noteRefreshed(r.key, newest.WriteTime)
	return err
}

// checkInPlace returns errNotRefreshed if the row that the snapshot sees may be at another key now, where the run would
// miss it.
func (r rowRefresh) checkInPlace(gone bool) error {
	trail, at := rowTrail{r.s.e.store(), r.t.Rel, r.key}, r.s.r.at
	departed, failed := trail.marked(departure, at)
	arrived, err := trail.arrivedAfter(at)
	if err = cmp.Or(failed, err); err != nil {
		return err
	}
	if departed || arrived || gone && r.t.Rel.Partition != nil {
		return errNotRefreshed
	}
	return nil
}

// replaceEntries replaces the index entries of a stored row by those of another, which is nil if the row is gone.
func (r rowRefresh) replaceEntries(ctx context.Context, former, value []byte) error {
	_, before, err := r.decode(former)
	if err != nil {
		return err
	}
	row, after, err := r.decode(value)
	if err != nil {
		return err
	}
	removed, added := entriesWithout(before, after), entriesWithout(after, before)
	isGlobal := func(e tablecodec.Entry) bool { return e.Index.Global != 0 }
	differing := slices.Concat(removed, added)
	if value != nil && slices.ContainsFunc(differing, isGlobal) { // its router would miss the new value
		return errNotRefreshed
	}
	for _, e := range differing {
		if err := r.s.lockEntry(ctx, e, txn.Skip); err != nil {
			return err
		}
	}
	for _, e := range removed {
		if err := r.s.t.tx.Delete(e.Key); err != nil {
			return err
		}
	}
	for _, e := range after {
		if e.Index.IsVector() { // it has a version for each of its row
			added = append(added, e)
		}
	}
	for _, e := range added {
		if err := r.s.putEntry(ctx, e, row); err != nil {
			return err
		}
	}
	return nil
}

// decode returns a stored row with its index entries, or nothing for nil.
func (r rowRefresh) decode(value []byte) (row types.Row, entries []tablecodec.Entry, err error) {
	if value == nil {
		return nil, nil, nil
	}
	if row, err = r.t.Decode(value, nil); err == nil {
		entries, err = r.t.Entries(tablecodec.UnitOfRowKey(r.key), row)
	}
	return row, entries, err
}

// entriesWithout returns those of some entries that the others lack, or have with another value.
func entriesWithout(entries, others []tablecodec.Entry) []tablecodec.Entry {
	byKey := func(a, b tablecodec.Entry) int { return bytes.Compare(a.Key, b.Key) }
	others = slices.SortedFunc(slices.Values(others), byKey)
	return slices.DeleteFunc(slices.Clone(entries), func(e tablecodec.Entry) bool {
		i, found := slices.BinarySearchFunc(others, e, byKey)
		return found && bytes.Equal(others[i].Value, e.Value)
	})
}

// refreshHeld implements helios.refresh_held(snapshot). It prepares a router's next run at the snapshot of its last one,
// and reports whether that may follow.
func refreshHeld(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	at, run := hlc.Timestamp(a[0].AsInt()), &t.reruns.routed
	t.o.Info.ParameterStatus(recheck.Parameter, "")
	if run.At != at {
		return types.Bool(true), nil
	}
	*run = holdingRun{Run: recheck.Run{At: at}, changed: run.changed}
	r, err := t.e.openPrimarySnapshot(ctx, at, &restartState{}, true)
	if err != nil {
		return types.Bool(false), unlessDeclined(err)
	}
	defer r.close()
	run.stays, err = run.changed.refresh(ctx, &source{e: t.e, t: t, r: r})
	return types.Bool(run.stays), err
}

// openKept returns the snapshot of the last run, if the next is to stay at it and its rows could be refreshed. Otherwise it
// returns nil. A statement that continues one of a router would take the refreshed rows for ones that it has changed.
func (s *statementRuns) openKept(ctx context.Context) (*readSnapshot, error) {
	t, last, stays := s.t, s.t.reruns.last, s.held.Stays
	if s.held.Stays = false; !stays || last == nil || last.At != s.held.At || s.m.Continues {
		return nil, nil
	}
	r, err := t.e.openPrimarySnapshot(ctx, last.At, &restartState{reads: s.from.reads}, true)
	if err != nil {
		return nil, unlessDeclined(err)
	}
	if refreshed, err := last.changed.refresh(ctx, &source{e: t.e, t: t, r: r}); !refreshed {
		r.close()
		return nil, err
	}
	s.held.Stays, s.mark = true, t.tx.Mark()
	return r, nil
}
