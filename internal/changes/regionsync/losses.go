package regionsync

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"time"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// loss is a row of helios.conflicts, which is replicated like any table. Keys and rows are JSON.
type loss struct {
	table, reason, loserRegion, winnerRegion string
	key, base, loser, winner                 *string
}

func (l loss) row() conflict.Row {
	optional := func(s string) *string {
		if s == "" {
			return nil
		}
		return &s
	}
	now := types.ToText(types.T(types.TimestampTZOID), types.FromTime(time.Now()))
	return conflict.Row{new(rand.Text()), &now, optional(l.table), l.key, &l.reason, optional(l.loserRegion), l.loser, optional(l.winnerRegion), l.winner, l.base}
}

func (t *txn) lossOfRow(row *rowsync.Change, reason string, base conflict.Row, loser, winner conflict.Version) loss {
	region := func(v conflict.Version) string {
		if v.Stamp.Time == 0 {
			return ""
		}
		return t.Group.names()[v.Stamp.Region]
	}
	table := row.Table
	return loss{
		table: shownName(table), reason: reason, loserRegion: region(loser), winnerRegion: region(winner),
		key: table.KeyJSON(row.Key), base: table.JSON(base), loser: table.JSON(loser.Row), winner: table.JSON(winner.Row),
	}
}

// lossOfShape describes a change whose table no longer exists in that form.
func lossOfShape(s shape, c change, region string) loss {
	object := func(row conflict.Row) *string {
		if row == nil {
			return nil
		}
		values := map[string]*string{}
		for i, v := range row {
			values[s.Columns[i]] = v
		}
		text, _ := json.Marshal(values) // strings and nulls
		return new(string(text))
	}
	return loss{table: s.Name, reason: "the trunk has dropped or rewritten the table, or lacks one of its columns", loserRegion: region, base: object(c.Old), loser: object(c.New)}
}

// recordLosses inserts losses at the trunk, and adds them to the entry being filled.
func (t *txn) recordLosses(ctx context.Context, losses []loss) error {
	table, err := t.table(ctx, ddl.ConflictsTableID)
	if err != nil {
		return err
	}
	rows := make([]conflict.Row, len(losses))
	for i, l := range losses {
		rows[i] = l.row()
		a := newAnswer(table, rows[i], rows[i], conflict.Stamp{})
		t.entry.Rows, t.Wrote.Keys = append(t.entry.Rows, a), append(t.Wrote.Keys, a.Key)
	}
	return t.db.Insert(ctx, table, rows)
}

// sendLoss has the trunk record a loss that another region has found.
func (t *txn) sendLoss(ctx context.Context, l loss) error {
	table, err := t.table(ctx, ddl.ConflictsTableID)
	if err != nil {
		return err
	}
	l.loserRegion = t.Name
	if t.send(table, change{Time: t.Captured, New: l.row()}); t.bytes < batchBytes {
		return nil
	}
	return t.flush(ctx)
}

// sendLostDefinitions records the statements of an entry that the new trunk does not have. Those for
// roles are left out, because they hold password verifiers.
func (t *txn) sendLostDefinitions(ctx context.Context, e entry) (err error) {
	const reason = "the new trunk lacks this statement: "
	for _, d := range e.Definitions {
		if d.Role != "" && err == nil {
			err = t.sendLoss(ctx, loss{reason: reason + d.Statement})
		}
	}
	for _, id := range e.Truncated {
		if table, _ := t.table(ctx, id); table != nil && err == nil && len(e.Definitions) == 0 {
			err = t.sendLoss(ctx, loss{table: shownName(table), reason: reason + "TRUNCATE"})
		}
	}
	return err
}
