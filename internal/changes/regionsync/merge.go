package regionsync

import (
	"context"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/rowsync"
)

// merging is one row at the trunk while a region's changes are merged into it.
type merging struct {
	changes []change
	schema  uint64 // the columns that the last change lacks were added after this entry of the log
	stamp   conflict.Stamp
	losses  []loss
}

// merge takes a region's batches into the trunk. It answers every key that it was sent, changed or
// not, because the region may have left out or evicted the trunk's row.
func (t *txn) merge(ctx context.Context, from member, batches []batch) error {
	set, rows := t.db.NewSet(), map[*rowsync.Change]*merging{}
	var losses []loss
	for _, b := range batches {
		for _, c := range b.Changes {
			table, c, err := t.converted(ctx, &b, c)
			if err != nil {
				return err
			}
			if table != nil {
				row := set.Add(table, rowsync.Either(c.New, c.Old))
				if rows[row] == nil {
					rows[row] = &merging{}
				}
				rows[row].changes, rows[row].schema = append(rows[row].changes, c), b.Schema.Index
			} else if !c.Ask {
				losses = append(losses, lossOfShape(b.Tables[c.Table], c, from.Name))
			}
		}
	}
	if err := set.Lock(ctx, t.contended); err != nil {
		return err
	}
	if err := t.capture(ctx, set); err != nil {
		return err
	}
	for _, row := range set.Changes {
		if err := t.mergeRow(ctx, row, rows[row], from); err != nil {
			return err
		}
	}
	if err := set.WriteChecked(ctx); err != nil {
		return err
	}
	if err := t.written(ctx, set); err != nil {
		return err
	}
	for _, row := range set.Changes {
		losses = append(losses, t.answer(row, rows[row], from)...)
	}
	if err := t.recordLosses(ctx, losses); err != nil {
		return err
	}
	t.Group.Merged[from.ID] = batches[len(batches)-1].Number
	return t.publish(ctx)
}

func (t *txn) mergeRow(ctx context.Context, row *rowsync.Change, m *merging, from member) error {
	last := t.loggedStamp(keyHash(row.Table, row.Key))
	m.stamp = last.Stamp
	for _, c := range m.changes {
		if c.Ask {
			continue
		}
		if c.New == nil && (last.Time == 0 || last.index <= m.schema) && !seeded("a backfill is no write") { // only a backfill has set the columns that the region lacked
			c.Old = row.Table.Fit(c.Old, row.New)
		}
		out, err := t.mergeChange(ctx, row.Table, conflict.Version{Row: row.New, Stamp: m.stamp}, c, from.Number)
		if err != nil {
			return err
		}
		row.New, m.stamp = out.Row, out.Stamp
		reason := "concurrent change"
		if out.Err != nil {
			reason = "helios.resolve failed, so the last write wins: " + out.Err.Error()
		}
		for _, loser := range out.Losers {
			m.losses = append(m.losses, t.lossOfRow(row, reason, row.Table.Fit(c.Old, nil), loser, out.Version))
		}
	}
	return nil
}

// answer logs the row that stands, and returns the writes that lost. m is nil for a row that only a
// foreign key's action has reached.
func (t *txn) answer(row *rowsync.Change, m *merging, from member) []loss {
	stands := conflict.Version{Row: row.Stored, Stamp: t.stamp(keyHash(row.Table, row.Key))}
	if m == nil {
		m = &merging{stamp: stands.Stamp}
	}
	if row.Violation == nil {
		stands.Stamp = m.stamp
	} else {
		if row.Written() {
			stands.Stamp = conflict.Stamp{Time: t.Captured, Region: from.Number}
		}
		m.losses = append(m.losses, t.lossOfRow(row, row.Violation.Message, row.Old, conflict.Version{Row: row.New, Stamp: m.stamp}, stands))
	}
	if row.Written() || !seeded("the trunk answers an unchanged key") {
		t.entry.Rows = append(t.entry.Rows, newAnswer(row.Table, row.Key, stands.Row, stands.Stamp))
	}
	return m.losses
}
