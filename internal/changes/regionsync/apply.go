package regionsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// rebaseBytes bounds the unmerged changes that a region replays on top of the trunk's rows. With a
// greater backlog it keeps its own rows until the trunk has answered them.
const rebaseBytes = 4 << 20

// errDiverged says that the log cannot be applied, so that the database must be copied anew.
var errDiverged = errors.New("the trunk's log does not fit this region")

// apply applies entries of the trunk's log. One that changes the schema comes alone.
func (t *txn) apply(ctx context.Context, entries []entry) (err error) {
	if entries[0].defines() {
		err = t.applyDefinitions(ctx, entries[0])
	} else {
		err = t.applyRows(ctx, entries)
	}
	if rowsync.IsViolation(err) {
		return fmt.Errorf("%w: %w", errDiverged, err)
	}
	for i := 0; i < len(entries) && err == nil; i++ {
		err = t.store(ctx, entries[i])
	}
	return err
}

// standing is the trunk's last version of a row, which unmerged local changes are then merged into.
type standing struct {
	conflict.Version
	row *rowsync.Change
}

func (t *txn) applyRows(ctx context.Context, entries []entry) error {
	set, rows := t.db.NewSet(), map[uint64]*standing{}
	for _, e := range entries {
		for _, a := range e.Rows {
			table, err := t.table(ctx, a.Table)
			if table == nil || len(a.Row) > len(table.Rel.Columns) {
				return cmp.Or(err, errDiverged)
			}
			rows[a.Key] = &standing{conflict.Version{Row: table.Fit(a.value(), nil), Stamp: a.Stamp}, set.Add(table, a.Row)}
		}
	}
	if err := set.Lock(ctx, t.contended); err != nil {
		return err
	}
	if err := t.capture(ctx, set); err != nil {
		return err
	}
	if err := t.rebase(ctx, rows, entries[len(entries)-1].Merged[t.ID]); err != nil {
		return err
	}
	for _, s := range rows {
		s.row.New = s.Row
	}
	if err := set.WriteEvicting(ctx); err != nil {
		return err
	}
	if err := t.written(ctx, set); err != nil {
		return err
	}
	for _, c := range set.Changes {
		if c.Violation != nil && !c.Yields {
			t.send(c.Table, change{Ask: true, Old: rowsync.Either(c.New, c.Old)})
		}
	}
	return t.flush(ctx)
}

// rebase merges the local changes after a batch into the trunk's rows, as the trunk will.
func (t *txn) rebase(ctx context.Context, rows map[uint64]*standing, merged uint64) error {
	backlog, overlap := 0, false
	for _, b := range slices.Concat(t.index.batches, t.staged.batches) {
		if b.number > merged {
			backlog += b.bytes
		}
	}
	for key, s := range rows {
		if max(t.index.pending[key], t.staged.pending[key]) <= merged {
			continue
		}
		if overlap, s.row.Yields = true, true; backlog > rebaseBytes {
			s.Row = s.row.Old
		}
	}
	if !overlap || backlog > rebaseBytes {
		return nil
	}
	return eachItem(ctx, t.db.Local, outbox, merged, func(b batch) error {
		for _, c := range b.Changes {
			s := rows[c.Key]
			if s == nil || c.Ask {
				continue
			}
			if table, _ := t.tableFor(ctx, &b, c.Table); table == nil {
				continue
			}
			out, err := t.mergeChange(ctx, s.row.Table, s.Version, c, t.Group.member(t.ID).Number)
			if err != nil {
				return err
			}
			s.Version = out.Version
		}
		return nil
	})
}

// applyDefinitions applies one commit of the trunk. A definition that the present rows violate is tried
// again behind the commit's rows, which may be a backfill, unless those are already converted.
func (t *txn) applyDefinitions(ctx context.Context, e entry) error {
	ids := slices.Clone(e.Truncated)
	for _, a := range e.Rows {
		ids = append(ids, a.Table)
	}
	if err := t.claimTables(ctx, slices.Compact(slices.Sorted(slices.Values(ids)))...); err != nil {
		return err
	}
	if err := t.capture(ctx, nil); err != nil {
		return err
	}
	var later []history.Definition
	before := t.db.Catalog()
	for _, d := range e.Definitions {
		err := t.replay(ctx, d, len(e.Truncated) > 0)
		if errors.Is(err, errDiverged) && len(e.Truncated) == 0 {
			later = append(later, d)
		} else if err != nil {
			return err
		}
	}
	for id, oid := range t.currentSchema().oids { // filling a new column of unmerged rows is no local change
		old, existed := before.ByOID(oid)
		if rel, _ := t.db.Catalog().ByOID(oid); existed && len(rel.Columns) > len(old.Columns) {
			if err := t.claimTables(ctx, id); err != nil {
				return err
			}
		}
	}
	for _, id := range e.Truncated {
		table, err := t.table(ctx, id)
		if table == nil {
			return cmp.Or(err, errDiverged)
		}
		if err := t.db.Exec(ctx, "DELETE FROM "+table.Name); err != nil {
			return err
		}
	}
	err := t.applyRows(ctx, []entry{e})
	for i := 0; i < len(later) && err == nil; i++ {
		err = t.replay(ctx, later[i], true)
	}
	return err
}

// claimTables locks those of the tables that exist yet, and marks all their changes in this commit as
// the applier's.
func (t *txn) claimTables(ctx context.Context, ids ...uint64) error {
	t.Wrote.Tables = append(t.Wrote.Tables, ids...)
	var oids []types.OID
	for _, id := range ids {
		if oid, ok := t.currentSchema().oids[id]; ok {
			oids = append(oids, oid)
		}
	}
	return t.db.LockTables(ctx, oids...)
}

// replay runs a definition. With evict it removes the unmerged local rows if they are in its way.
func (t *txn) replay(ctx context.Context, d history.Definition, evict bool) error {
	if d.Role == "" && d.Database != 0 {
		return t.replayAccess(ctx, d.Statement)
	} else if d.Role == "" {
		return t.replayRole(ctx, d.Statement)
	}
	err := t.db.Replay(ctx, d)
	if evict && rowsync.IsViolation(err) {
		if err = t.evictUnmerged(ctx); err == nil {
			return t.replay(ctx, d, false)
		}
	}
	if rowsync.IsViolation(err) || rowsync.IsMisfit(err) {
		return fmt.Errorf("%w: %s: %w", errDiverged, d.Statement, err)
	}
	for i := 0; i < len(d.Defaults) && err == nil; i++ { // existing rows take the trunk's value of now() and the like
		added := d.Defaults[i]
		rel, ok := t.db.Catalog().Relation(added.Schema, added.Table)
		if !ok {
			return errDiverged
		}
		if c, ok := rel.Column(added.Column); ok && c.Missing != added.Value {
			if err := t.claimTables(ctx, rel.Region.ID); err != nil {
				return err
			}
			err = t.db.Exec(ctx, fmt.Sprintf("UPDATE %s SET %s = %s", rowsync.Name(rel), sql.QuoteIdent(added.Column), added.Value))
		}
	}
	return err
}

// evictUnmerged deletes the rows that have unmerged local changes, which the trunk's answers restore.
func (t *txn) evictUnmerged(ctx context.Context) error {
	if err := t.lockAll(ctx); err != nil {
		return err
	}
	if err := t.capture(ctx, nil); err != nil {
		return err
	}
	set, _, err := t.unmerged(ctx)
	if err != nil {
		return err
	}
	for _, c := range set.Changes {
		c.New = nil
	}
	return set.WriteEvicting(ctx)
}

// unmerged locks the rows that have unmerged local changes, and returns them as they were before.
func (t *txn) unmerged(ctx context.Context) (*rowsync.Set, map[uint64]*standing, error) {
	set, rows := t.db.NewSet(), map[uint64]*standing{}
	err := eachItem(ctx, t.db.Local, outbox, t.Group.Merged[t.ID], func(b batch) error {
		for _, c := range b.Changes {
			table, err := t.tableFor(ctx, &b, c.Table)
			if err != nil {
				return err
			}
			if table != nil && rows[c.Key] == nil {
				s := &standing{row: set.Add(table, rowsync.Either(c.New, c.Old))}
				if rows[c.Key] = s; !c.Absent {
					s.Row = c.Old
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	return set, rows, set.Lock(ctx, false)
}
