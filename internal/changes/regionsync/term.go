package regionsync

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/types"
)

// found makes the region the only member of a new group.
func (t *txn) found(ctx context.Context) error {
	if err := t.setRole(ctx, true); err != nil {
		return err
	}
	if err := t.leaveGroup(ctx); err != nil {
		return err
	}
	region := t.db.Catalog().Database().Region
	t.Group = group{ID: rand.Text(), Stride: region.Stride, progress: progress{
		Strategy: cmp.Or(t.o.Strategy, conflict.LastWriteWins), Merged: map[string]uint64{},
		Members: []member{{ID: t.ID, Name: t.Name, Number: region.Number, Endpoints: []string{t.o.Endpoint}}},
	}}
	t.Group.beginTerm(t.ID)
	return t.publish(ctx)
}

// leaveGroup forgets the queues and all commits so far.
func (t *txn) leaveGroup(ctx context.Context) error {
	t.state, t.stream, t.reindex = state{ID: t.ID, Name: t.Name, Wrote: marker{All: true}}, nil, true
	if err := t.capture(ctx, nil); err != nil {
		return err
	}
	return t.db.Exec(ctx, "DELETE FROM helios.region_queue")
}

// promote makes the region the trunk. It first takes its unmerged changes back, which leaves the rows
// that the old trunk had, and then merges them like any region's, with all constraints.
func (t *txn) promote(ctx context.Context) error {
	if err := t.setRole(ctx, true); err != nil {
		return err
	}
	if err := t.lockAll(ctx); err != nil {
		return err
	}
	if err := t.capture(ctx, nil); err != nil {
		return err
	}
	if t.Stale {
		return types.Errorf("55000", "region %q cannot become the trunk before it has copied the database anew", t.Name)
	}
	set, err := t.takeBack(ctx)
	if err != nil {
		return err
	}
	t.Group.beginTerm(t.ID)
	for _, c := range set.Changes {
		if c.Violation != nil {
			t.entry.Rows = append(t.entry.Rows, newAnswer(c.Table, c.Key, nil, conflict.Stamp{}))
			if err := t.recordLosses(ctx, []loss{t.lossOfRow(c, c.Violation.Message, nil, conflict.Version{Row: c.New}, conflict.Version{})}); err != nil {
				return err
			}
		}
	}
	if err := t.publish(ctx); err != nil {
		return err
	}
	return eachItem(ctx, t.db.Local, outbox, t.Group.Merged[t.ID], func(b batch) error { return t.merge(ctx, t.Group.member(t.ID), []batch{b}) })
}

// takeBack gives each row with unmerged changes its last value in the log. The log reaches back to
// before the oldest of them, so a row that it lacks still is what that change found.
func (t *txn) takeBack(ctx context.Context) (*rowsync.Set, error) {
	set, rows, err := t.unmerged(ctx)
	if err != nil {
		return nil, err
	}
	err = eachItem(ctx, t.db.Local, trunkLog, t.Pruned, func(e entry) error {
		for _, id := range e.Truncated {
			for _, s := range rows {
				if s.row.Table.Rel.Region.ID == id {
					s.Row = nil
				}
			}
		}
		for _, a := range e.Rows {
			if s := rows[a.Key]; s != nil {
				s.Row = a.value()
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, s := range rows {
		s.row.New = s.row.Table.Fit(s.Row, nil)
	}
	return set, set.WriteEvicting(ctx)
}

// follow adopts a greater term. The region discards the entries that the new trunk lacks, and asks for
// their rows. Its own changes among them are still in its outbox, and count as unmerged again.
func (t *txn) follow(ctx context.Context, other group) error {
	deposed := t.trunk()
	if deposed {
		if err := t.setRole(ctx, false); err != nil {
			return err
		}
	}
	if err := t.capture(ctx, nil); err != nil {
		return err
	}
	last, common := t.Group.Index, t.Group.common(other)
	t.Group.Terms, t.Group.progress, t.dirty = other.Terms, common, true
	t.Stale = t.Stale || common.Index < t.Pruned || common.member(t.ID).ID == ""
	if common.Index == last {
		return nil
	}
	t.Seen, t.Floor, t.reindex = min(t.Seen, common.Index), min(t.Floor, common.Index), true
	err := eachItem(ctx, t.db.Local, trunkLog, common.Index, func(e entry) error {
		if t.Stale = t.Stale || e.defines(); deposed {
			return t.sendLostDefinitions(ctx, e)
		}
		return nil
	})
	if err == nil && !t.Stale {
		err = eachItem(ctx, t.db.Local, trunkLog, common.Index, func(e entry) error { return t.askAgain(ctx, e) })
	}
	if err := cmp.Or(err, t.flush(ctx)); err != nil {
		return err
	}
	t.Settled = t.Sent
	return trunkLog.remove(ctx, t.db.Local, common.Index, last)
}

func (t *txn) askAgain(ctx context.Context, e entry) error {
	for _, a := range e.Rows {
		table, err := t.table(ctx, a.Table)
		if table == nil {
			return cmp.Or(err, errDiverged)
		}
		t.send(table, change{Ask: true, Old: a.Row, Absent: a.Deleted})
	}
	if t.bytes < batchBytes {
		return nil
	}
	return t.flush(ctx)
}

// skipLostHistory goes on from a new pin. The commits before it cannot be read, so a trunk begins a
// term without a log, which makes the other regions copy its database. Any other region copies the trunk's.
func (t *txn) skipLostHistory(ctx context.Context, from hlc.Timestamp) error {
	t.Captured, t.stream, t.dirty, t.reindex = from, nil, true, true
	if !t.trunk() {
		t.Stale, t.Unsent = true, true
		return nil
	}
	t.Group.beginTerm(t.ID)
	t.Group.Index++
	t.Pruned = t.Group.Index
	return trunkLog.remove(ctx, t.db.Local, 0, t.Pruned)
}

// prune deletes the batches that every member has applied, and the entries that no member's unmerged
// change can be concurrent with. All members must have reported in this term: whichever of them becomes
// the trunk then has what is deleted.
func (t *txn) prune(ctx context.Context, peers []status) error {
	batch, index := t.Group.Merged[t.ID], t.Floor
	for _, m := range t.Group.active() {
		at := slices.IndexFunc(peers, func(p status) bool {
			return p.Self.ID == m.ID && p.Group.ID == t.Group.ID && p.Group.term().Number == t.Group.term().Number
		})
		if at >= 0 {
			batch, index = min(batch, peers[at].Group.Merged[t.ID]), min(index, peers[at].Floor)
		} else if m.ID != t.ID {
			batch, index = 0, 0
		}
	}
	if x := t.index; index > t.Pruned || len(x.batches) > 0 && x.batches[0].number <= batch {
		first := batch
		if len(x.batches) > 0 {
			first = x.batches[0].number - 1
		}
		t.version = 0 // the index is ahead of the queues until the commit
		x.prune(batch, index)
		if err := cmp.Or(outbox.remove(ctx, t.db.Local, first, batch), trunkLog.remove(ctx, t.db.Local, t.Pruned, index)); err != nil {
			return err
		}
	}
	t.Pruned, t.Floor, t.dirty = max(t.Pruned, index), t.Seen, true
	for _, b := range slices.Concat(t.index.batches, t.staged.batches) {
		t.Floor = min(t.Floor, b.seen)
	}
	return nil
}
