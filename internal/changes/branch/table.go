package branch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
	"github.com/heliosdb/helios/internal/changes/rowsync"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// tableMerge merges the rows of one table in two passes. The first finds what the parent has changed,
// before the branch's definitions convert its rows; the second writes.
type tableMerge struct {
	*merge
	from    *table
	into    types.OID                // 0 for a table that the branch has created
	changed map[string]*parentChange // by stored key
	engine  *conflict.MergeEngine
}

// parentChange describes a row that both sides have written.
type parentChange struct {
	columns []int // that differ from the branch point
	written hlc.Timestamp
	deleted bool // by the parent, while the branch has updated it
}

// conflictNotices bounds the conflicts that a merge reports one by one.
const conflictNotices = 20

var errShape = types.Errorf("55000", "a table of the branch does not match the parent's")

func keysOf(chunk []difference) []conflict.Row {
	rows := make([]conflict.Row, len(chunk))
	for i, d := range chunk {
		rows[i] = rowsync.Either(d.new, d.old)
	}
	return rows
}

// compare locks the parent's rows that the branch has written, and notes those that have changed.
func (m *tableMerge) compare(ctx context.Context) error {
	if m.from.origin == nil {
		return nil
	}
	err := m.each(ctx, m.from, func(chunk []difference) error {
		parent, err := m.parent(ctx)
		if err != nil {
			return err
		}
		if m.rekeyed() && slices.ContainsFunc(chunk, func(d difference) bool { return !d.moved }) {
			return types.Errorf("0A000", "merging rows of table %q is not supported, because the branch has converted its primary key", parent.Rel.Name).
				WithHint("Convert the key in the parent, and create a new branch.")
		}
		stored, err := m.db.Lock(ctx, parent, keysOf(chunk))
		dropped := droppedColumns(m.from.Rel, parent.Rel)
		for _, d := range chunk {
			if err := checkUnwritten(m.from.Rel, dropped, d.old, d.new); err != nil && m.strategy == failOnConflict {
				return err
			}
			ours := stored[parent.Key(rowsync.Either(d.new, d.old))]
			if base := parent.Base(d.old, d.new, ours); !base.Equal(ours) {
				c := &parentChange{written: hlc.Timestamp(m.At), deleted: ours == nil && d.new != nil && !d.moved}
				for i := range min(len(base), len(ours)) {
					if !base[i : i+1].Equal(ours[i : i+1]) {
						c.columns = append(c.columns, i)
					}
				}
				m.changed[d.key] = c
			}
		}
		return err
	})
	if err == nil && m.from.rekeyed && m.from.vanished {
		return types.Errorf("0A000", "merging table %q is not supported, because the branch has changed its primary key and deleted rows", m.from.Rel.Name).
			WithHint("Change the key in the parent, and create a new branch.")
	}
	if err != nil || len(m.changed) == 0 || slices.Contains([]conflict.Strategy{failOnConflict, parentWins, conflict.BranchWins}, m.strategy) {
		return err
	}
	now, err := m.source.Now(ctx)
	if err != nil {
		return err
	}
	err = m.eachParentWrite(ctx, m.into, now, func(d feed.Difference) error {
		if c := m.changed[string(d.Key)]; c != nil {
			c.written = d.Written
		}
		return nil
	})
	if base, _ := m.db.Catalog().ByOID(m.into); err != nil || base.StorageID() == m.Tables[m.from.Rel.OID].BaseStorage() {
		return err
	}
	for _, c := range m.changed { // the former storage had the tombstone
		if c.deleted && c.written == hlc.Timestamp(m.At) {
			return types.Errorf("55000", "the parent has deleted a row of table %q that the branch has written, and its placement change has lost the time of that", m.from.Rel.Name).
				WithHint("Use on_conflict => 'branch_wins' or 'parent_wins'.")
		}
	}
	return nil
}

// rekeyed reports whether the branch has converted the values of the table's primary key, so that
// equal keys may be those of different rows.
func (m *tableMerge) rekeyed() bool {
	return slices.ContainsFunc(m.from.Rel.Conversions, func(c catalog.Conversion) bool { return c.Rekeys })
}

// parent returns the inherited table in the parent, if rows can still be matched with it.
func (m *tableMerge) parent(ctx context.Context) (*rowsync.Table, error) {
	inherited := m.Tables[m.from.Rel.OID]
	base, ok := m.baseOf(inherited)
	if !ok {
		return nil, types.Errorf("55000", "the branch has changed rows of table %q, which its parent has dropped", m.from.Rel.Name)
	}
	for _, rel := range []*catalog.Relation{base, m.from.Rel} {
		if key, _ := rel.PrimaryKey.Columns(); !slices.Equal(key, inherited.Key) {
			return nil, types.Errorf("0A000", "merging table %q is not supported, because its primary key has changed", rel.Name).
				WithHint("Change the key in the parent, and create a new branch.")
		}
	}
	for i, c := range inherited.Columns {
		if err := m.enums.checkInherited(c.Type, base.Columns[i].Type); err != nil && !base.Columns[i].Dropped {
			return nil, err
		}
		if now := base.Columns[i]; !now.Dropped && c.Type.OID < types.FirstUserOID && now.Type.OID != c.Type.OID {
			return nil, types.Errorf("55000", "the branch has changed rows of table %q, whose column %q the parent has converted", base.Name, now.Name).
				WithHint("Create a new branch, and repeat the change there.")
		}
	}
	m.into = base.OID
	return m.db.Table(ctx, base.OID)
}

// target returns the parent's table once the branch's definitions are replayed.
func (m *tableMerge) target(ctx context.Context) (*rowsync.Table, error) {
	if rel, ok := m.db.Catalog().Relation(m.from.Rel.Schema, m.from.Rel.Name); ok && m.into == 0 {
		m.into = rel.OID
	}
	t, err := m.db.Table(ctx, m.into)
	if err != nil || len(t.Rel.Columns) < len(m.from.Rel.Columns) {
		return nil, errors.Join(errShape, err)
	}
	if m.engine == nil {
		if m.engine, err = t.Engine(ctx, m.db.Catalog(), nil); err != nil {
			return nil, err
		}
		m.engine.Strategy = m.strategy
	}
	return t, m.enums.checkTable(m.from.Rel)
}

// renumber draws new values for the serial columns that the branch has added. The replay has numbered the
// parent's rows from the start, and those that the branch lacks would keep numbers that it has used.
func (m *tableMerge) renumber(ctx context.Context) error {
	if m.into == 0 {
		return nil
	}
	t, err := m.db.Table(ctx, m.into)
	if err != nil {
		return err
	}
	for _, c := range t.Rel.Columns[len(m.from.origin.Rel.Columns):min(len(t.Rel.Columns), len(m.from.Rel.Columns))] {
		if !c.Dropped && (c.Identity != 0 || strings.Contains(c.Default, "nextval(")) && c.Missing == "" {
			if err := m.db.Exec(ctx, fmt.Sprintf("UPDATE %s SET %s = DEFAULT WHERE %[2]s IS NOT NULL", t.Name, sql.QuoteIdent(c.Name))); err != nil {
				return err
			}
		}
	}
	return nil
}

// write replaces the rows. One whose unique value is taken waits until the others have given theirs up.
func (m *tableMerge) write(ctx context.Context) error {
	if err := m.renumber(ctx); err != nil {
		return err
	}
	var t *rowsync.Table
	var waiting []conflict.Row
	err := m.each(ctx, m.from, func(chunk []difference) (err error) {
		if t, err = m.target(ctx); err != nil {
			return err
		}
		stored, err := m.db.Lock(ctx, t, keysOf(chunk))
		if err != nil {
			return err
		}
		var deletes, inserts []conflict.Row
		for _, d := range chunk {
			ours := stored[t.Key(rowsync.Either(d.new, d.old))]
			row, err := m.decide(ctx, t, d, ours)
			if err != nil {
				return err
			}
			if row.Equal(ours) {
				continue
			}
			if m.rows++; ours != nil {
				deletes = append(deletes, ours)
			}
			if row != nil {
				inserts = append(inserts, row)
			}
			if err := m.references.Note(ctx, m.db, t, ours, row); err != nil {
				return err
			}
		}
		if err := m.db.Delete(ctx, t, deletes); err != nil {
			return err
		}
		if err = m.db.Attempt(ctx, func() error { return m.db.Insert(ctx, t, inserts) }); types.CodeOf(err) == "23505" {
			waiting, err = append(waiting, inserts...), nil
		}
		return err
	})
	if err != nil || len(waiting) == 0 {
		return err
	}
	return m.db.Insert(ctx, t, waiting)
}

// decide returns the row that stands in the parent.
func (m *tableMerge) decide(ctx context.Context, t *rowsync.Table, d difference, ours conflict.Row) (conflict.Row, error) {
	c := m.changed[d.key]
	if d.moved && (c != nil || ours == nil || m.rekeyed()) {
		return ours, nil // the parent's write stands, as the replay has converted it
	}
	theirs, err := m.db.Complete(ctx, t, d.new, ours)
	if c == nil && d.old == nil && ours != nil {
		c = &parentChange{written: hlc.Max} // inserted since the first pass
	}
	if err != nil || c == nil {
		return theirs, err
	}
	old, ok, err := m.db.Convert(ctx, t, m.from.Rel.Conversions, d.old)
	if err != nil {
		return nil, err
	}
	if !ok { // its converted columns then count as written by the branch
		old = d.old
	}
	base := t.Fit(old, nil)
	for i := range min(len(base), len(ours)) {
		if !slices.Contains(c.columns, i) {
			base[i] = ours[i] // as the replayed definitions have converted it
		}
	}
	parent := conflict.Version{Row: ours, Stamp: conflict.Stamp{Time: c.written, Region: 1}}
	if m.strategy == parentWins {
		parent.Stamp.Time = hlc.Max
	}
	out := m.engine.Merge(base, parent, conflict.Version{Row: theirs, Stamp: conflict.Stamp{Time: d.written}})
	// The branch may have derived its row from a column that it then dropped.
	discarded := !theirs.Equal(ours) && slices.ContainsFunc(c.columns, func(i int) bool { return t.Rel.Columns[i].Dropped })
	if len(out.Losers) == 0 && !discarded {
		return out.Row, nil
	}
	key := *t.KeyJSON(rowsync.Either(ours, theirs))
	switch m.conflicts++; {
	case out.Err != nil:
		return nil, types.Errorf("23000", "helios.resolve of table %q failed for row %s: %w", t.Rel.Name, key, out.Err)
	case m.strategy == failOnConflict:
		return nil, types.Errorf("23000", "row %s of table %q has changed in both the branch and its parent", key, t.Rel.Name).
			WithHint("Make the rows equal, or choose a strategy with on_conflict.")
	case m.conflicts <= conflictNotices:
		m.notice("row %s of table %q has changed on both sides, and is resolved by %s", key, t.Rel.Name, m.strategy)
	}
	return out.Row, nil
}
