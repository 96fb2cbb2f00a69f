package rowsync

import (
	"context"
	"maps"
	"slices"

	"github.com/heliosdb/helios/conflict"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// References collects the values of foreign keys that writes may have broken. Its memory follows the
// number of distinct values. The zero value is ready.
type References struct{ keys []*foreignKey }

type foreignKey struct {
	*catalog.Constraint
	child, parent *Table
	values        map[string]conflict.Row // by their identity in the parent
	removedBy     map[string]conflict.Row // the parent rows that had them
}

// Orphan is a row whose parent does not exist.
type Orphan struct {
	Row    conflict.Row
	key    *foreignKey
	parent conflict.Row // as it was, if a noted write removed it
}

// Note records a write. That of a partition concerns the foreign keys of its ancestors too.
func (r *References) Note(ctx context.Context, db *DB, t *Table, before, after conflict.Row) error {
	for _, ancestor := range db.Catalog().Ancestors(t.Rel) {
		attrs := ancestor.ColumnsIn(t.Rel)
		if err := r.note(ctx, db, ancestor, inOrder(before, attrs), inOrder(after, attrs)); err != nil {
			return err
		}
	}
	return r.note(ctx, db, t.Rel, before, after)
}

// inOrder returns the values of a row at the given positions, with NULL for -1.
func inOrder(row conflict.Row, positions []int) (out conflict.Row) {
	for i := 0; i < len(positions) && row != nil; i++ {
		if out = append(out, nil); positions[i] >= 0 {
			out[i] = row[positions[i]]
		}
	}
	return out
}

func (r *References) note(ctx context.Context, db *DB, rel *catalog.Relation, before, after conflict.Row) error {
	for _, c := range rel.Constraints {
		if c.Kind != 'f' {
			continue
		}
		k, err := r.key(ctx, db, catalog.ForeignRef{Table: rel.OID, Constraint: c.OID})
		if err != nil {
			return err
		}
		k.note(pick(after, k.Columns), pick(before, k.Columns), nil)
	}
	for _, ref := range rel.Referenced {
		k, err := r.key(ctx, db, ref)
		if err != nil {
			return err
		}
		k.note(pick(before, k.RefColumns), pick(after, k.RefColumns), before)
	}
	return nil
}

func (k *foreignKey) note(value, other, removed conflict.Row) {
	if value == nil || slices.Contains(value, nil) || value.Equal(other) {
		return
	}
	id := k.parent.identity(k.RefColumns, value)
	if k.values[id] = value; removed != nil {
		k.removedBy[id] = k.parent.KeyOnly(removed)
	}
}

func (r *References) key(ctx context.Context, db *DB, ref catalog.ForeignRef) (k *foreignKey, err error) {
	for _, k := range r.keys {
		if k.OID == ref.Constraint {
			return k, nil
		}
	}
	k = &foreignKey{values: map[string]conflict.Row{}, removedBy: map[string]conflict.Row{}}
	if k.child, err = db.Table(ctx, ref.Table); err != nil {
		return nil, err
	}
	if k.Constraint, _ = k.child.Rel.Constraint(ref.Constraint); k.Constraint == nil {
		return nil, errConcurrent()
	}
	k.parent, err = db.Table(ctx, k.RefTable)
	r.keys = append(r.keys, k)
	return k, err
}

// Orphans checks the collected values and forgets them. It locks the parents that exist, as a foreign
// key's own check does, and the orphans.
func (r *References) Orphans(ctx context.Context, db *DB) (orphans []Orphan, err error) {
	for _, k := range r.keys {
		for some := range slices.Chunk(slices.Collect(maps.Values(k.values)), keysPerStatement) {
			parents, err := db.match(ctx, k.parent, k.parent.Select(), k.RefColumns, some, " FOR KEY SHARE")
			if err != nil {
				return nil, err
			}
			for _, row := range parents {
				delete(k.values, k.parent.identity(k.RefColumns, pick(row, k.RefColumns)))
			}
		}
		children, err := db.match(ctx, k.child, k.child.Select(), k.Columns, slices.Collect(maps.Values(k.values)), " FOR UPDATE")
		if err != nil {
			return nil, err
		}
		for _, row := range children {
			orphans = append(orphans, Orphan{row, k, k.removedBy[k.parent.identity(k.RefColumns, pick(row, k.Columns))]})
		}
	}
	r.keys = nil
	return orphans, nil
}

// Violation describes the broken foreign key.
func (o Orphan) Violation() *types.Error {
	k := o.key
	return types.Errorf("23503", "row %s of table %q would violate foreign key constraint %q", *k.child.KeyJSON(o.Row), k.child.Rel.Name, k.Name)
}

// errConcurrent asks the caller to run its transaction again.
func errConcurrent() error {
	return types.Errorf("40001", "could not serialize access due to a concurrent change")
}
