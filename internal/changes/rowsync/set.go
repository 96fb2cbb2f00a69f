package rowsync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/types"
)

// Set is the rows that one transaction replaces. The caller adds their keys, locks them, sets each New
// and writes. An update is a delete and an insert, so rows may exchange unique values.
type Set struct {
	db      *DB
	Changes []*Change // in the order of Add, followed by those that a write has caused
	byKey   map[rowID]*Change
}

type rowID struct {
	table types.OID
	key   string
}

// Change is one row of a Set.
type Change struct {
	Table    *Table
	Key      conflict.Row // NULL outside the primary key
	Old, New conflict.Row // Lock sets both to the stored row
	Yields   bool         // for WriteEvicting: New is left out rather than evict another row

	// The results of a write.
	Stored    conflict.Row // differs from New if the row was refused, evicted or changed by a foreign key's action
	Violation *types.Error // why it differs

	refused bool
	cause   *Change // the deletion whose foreign key action changed the row
}

// NewSet returns an empty set.
func (db *DB) NewSet() *Set { return &Set{db: db, byKey: map[rowID]*Change{}} }

// Find returns the change of a row's key, or nil.
func (s *Set) Find(t *Table, row conflict.Row) *Change { return s.byKey[rowID{t.Rel.OID, t.Key(row)}] }

// Add returns the change of a row's key, which it creates if need be.
func (s *Set) Add(t *Table, row conflict.Row) *Change {
	id := rowID{t.Rel.OID, t.Key(row)}
	if s.byKey[id] == nil {
		s.byKey[id] = &Change{Table: t, Key: t.Fit(t.KeyOnly(row), nil)}
		s.Changes = append(s.Changes, s.byKey[id])
	}
	return s.byKey[id]
}

// addStored is Add for a row that is already locked.
func (s *Set) addStored(t *Table, row conflict.Row) *Change {
	c := s.Find(t, row)
	if c == nil {
		c = s.Add(t, row)
		c.Old, c.New, c.Stored = row, row, row
	}
	return c
}

// group sorts the rows that choose returns by table, leaving out nil.
func (s *Set) group(choose func(*Change) conflict.Row) (map[types.OID]*Table, map[types.OID][]conflict.Row) {
	tables, rows := map[types.OID]*Table{}, map[types.OID][]conflict.Row{}
	for _, c := range s.Changes {
		if row, oid := choose(c), c.Table.Rel.OID; row != nil {
			tables[oid], rows[oid] = c.Table, append(rows[oid], row)
		}
	}
	return tables, rows
}

func (s *Set) byTable(choose func(*Change) conflict.Row, f func(*Table, []conflict.Row) error) error {
	tables, rows := s.group(choose)
	for _, oid := range slices.Sorted(maps.Keys(tables)) {
		if err := f(tables[oid], rows[oid]); err != nil {
			return err
		}
	}
	return nil
}

// Written reports whether a write has changed the row.
func (c *Change) Written() bool { return !c.Old.Equal(c.Stored) }

// removeOld deletes the rows that are to be replaced.
func (s *Set) removeOld(ctx context.Context) error {
	return s.byTable(func(c *Change) conflict.Row {
		if !c.Written() {
			return nil
		}
		return c.Old
	}, func(t *Table, rows []conflict.Row) error { return s.db.Delete(ctx, t, rows) })
}

// insertNew inserts the replacements that yield, or those that do not.
func (s *Set) insertNew(ctx context.Context, yielding bool, refuse func(*Change, *types.Error) error) error {
	return s.byTable(func(c *Change) conflict.Row {
		if !c.Written() || c.Yields != yielding {
			return nil
		}
		return c.Stored
	}, func(t *Table, rows []conflict.Row) error {
		return s.db.InsertValid(ctx, t, rows, func(row conflict.Row, err *types.Error) error {
			if err.Code == "23505" && err.Constraint == t.Rel.PrimaryKey.Name {
				return errConcurrent()
			}
			return refuse(s.Find(t, row), err)
		})
	})
}

var errRefused = errors.New("rows were refused")

// WriteChecked writes the rows that satisfy all constraints together, and leaves the others as they
// were. A refused row may be one that others depend on, so it starts over until none is refused.
func (s *Set) WriteChecked(ctx context.Context) error {
	for given := len(s.Changes); ; s.Changes = s.Changes[:given] {
		for _, c := range s.Changes {
			if c.Stored, c.cause = c.Old, nil; !c.refused {
				c.Stored, c.Violation = c.New, nil
			}
		}
		if err := s.db.Attempt(ctx, func() error { return s.tryChecked(ctx) }); !errors.Is(err, errRefused) {
			return err
		}
		for _, c := range s.Changes[given:] {
			delete(s.byKey, rowID{c.Table.Rel.OID, c.Table.Key(c.Key)})
		}
	}
}

func (s *Set) tryChecked(ctx context.Context) (refused error) {
	refuse := func(c *Change, err *types.Error) error {
		c = cmp.Or(c.cause, c)
		c.refused, c.Violation, refused = true, err, errRefused
		return nil
	}
	if err := s.removeOld(ctx); err != nil {
		return err
	}
	if err := s.insertNew(ctx, false, refuse); err != nil {
		return err
	}
	var references References
	for _, c := range s.Changes {
		if err := references.Note(ctx, s.db, c.Table, c.Old, c.Stored); err != nil {
			return err
		}
	}
	for refused == nil && len(references.keys) > 0 {
		orphans, err := references.Orphans(ctx, s.db)
		for i := 0; i < len(orphans) && err == nil; i++ {
			err = s.repair(ctx, orphans[i], &references, refuse)
		}
		if err != nil {
			return err
		}
	}
	return refused
}

// repair runs the foreign key's action on an orphan, or refuses the change that made it one.
func (s *Set) repair(ctx context.Context, o Orphan, references *References, refuse func(*Change, *types.Error) error) error {
	k := o.key
	child := s.addStored(k.child, o.Row)
	if o.parent == nil {
		if pick(child.Old, k.Columns).Equal(pick(child.Stored, k.Columns)) {
			return nil // it predates a key that is NOT VALID
		}
		return refuse(child, o.Violation())
	}
	parent, before := s.Find(k.parent, o.parent), child.Stored
	after, ok, err := s.action(ctx, k, before, parent.Stored)
	switch {
	case err != nil, before == nil:
		return err
	case !ok:
		return refuse(parent, o.Violation())
	}
	child.Stored, child.Violation, child.cause = after, o.Violation(), cmp.Or(parent.cause, parent)
	if err = s.db.Delete(ctx, k.child, []conflict.Row{before}); err == nil && after != nil {
		err = s.db.InsertValid(ctx, k.child, []conflict.Row{after}, func(_ conflict.Row, err *types.Error) error { return refuse(child, err) })
	}
	return cmp.Or(err, references.Note(ctx, s.db, k.child, before, after))
}

// action returns a child as a foreign key leaves it when its parent becomes another row, or none.
// ok is false if the key forbids that.
func (s *Set) action(ctx context.Context, k *foreignKey, child, parent conflict.Row) (after conflict.Row, ok bool, err error) {
	action, columns := k.OnUpdate, k.Columns
	if parent == nil {
		if action = k.OnDelete; len(k.SetColumns) > 0 {
			columns = k.SetColumns
		}
	}
	if child == nil || action == "cascade" && parent == nil {
		return nil, true, nil
	}
	after = slices.Clone(child)
	for i, num := range columns {
		switch action {
		case "cascade":
			after[num-1] = parent[k.RefColumns[i]-1]
		case "set null":
			after[num-1] = nil
		case "set default":
			rows, err := s.db.queryAsOwner(ctx, k.child, "SELECT "+cmp.Or(k.child.Rel.Columns[num-1].Default, "NULL"))
			if err != nil {
				return nil, false, err
			}
			after[num-1] = rows[0][0]
		}
	}
	return after, !after.Equal(child) && k.child.Key(after) == k.child.Key(child), nil
}
