package temp

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// Apply takes the temporary objects of a changed catalog and does to their rows what the
// change demands. After an error the transaction must go back.
func (s *Store) Apply(ctx context.Context, before *catalog.Catalog, change ddl.Change) error {
	s.touch()
	s.snapshot()
	after := change.Edit.Catalog()
	a := &applier{Store: s, before: before, env: binder.Env{Catalog: after, SearchPath: []string{"public"}, Builtin: &builtin.Context{}}}
	objects := after.Temporary()
	s.adopt(objects)
	s.now.definedIn = after
	for _, r := range objects.Relations() {
		if r.Kind == catalog.KindTable {
			if err := a.reshape(ctx, r, change.Fills); err != nil {
				return err
			}
		}
	}
	for _, f := range change.Fills {
		if err := a.fill(ctx, f); err != nil {
			return err
		}
	}
	return nil
}

type applier struct {
	*Store
	before *catalog.Catalog
	env    binder.Env
}

// reshape gives a table its new definition: rows get the columns that were added, and
// indexes and keys that were made are filled.
func (a *applier) reshape(ctx context.Context, rel *catalog.Relation, fills []ddl.Fill) error {
	old := a.now.tables[rel.OID]
	if old != nil && old.rel == rel {
		return nil
	}
	next := &shape{rel: rel}
	for _, x := range rel.Indexes {
		if x.Method != "btree" { // vector indexes: exact search over the rows serves them
			continue
		}
		ix, err := exec.CompileIndex(ctx, rel, x, a.env)
		if err != nil {
			return err
		}
		next.indexes = append(next.indexes, ix)
	}
	w := &writer{store: a.Store, table: newTable(next, a.gen)}
	a.now.tables[rel.OID] = w.table
	if old == nil {
		return nil
	}
	var changed []binder.Conversion
	for _, f := range fills {
		if f.Table == rel.OID {
			changed = append(changed, f.Convert...)
		}
	}
	convert, err := exec.NewConverter(ctx, old.rel, rel, changed, a.env)
	if err != nil {
		return err
	}
	a.now.bytes -= old.size()
	return old.each(func(row types.Row) error {
		full, err := convert(row)
		if err != nil {
			return err
		}
		if err = w.insert(w.filled(full)); types.CodeOf(err) == "23505" {
			err = w.duplicated(full)
		}
		return err
	})
}

// duplicated tells which new index cannot be made because of a row.
func (w *writer) duplicated(row types.Row) error {
	x, _, err := w.conflicting(nil, row)
	if x == nil {
		return err
	}
	return exec.DuplicatedKey(w.rel, x, row)
}

func (a *applier) fill(ctx context.Context, f ddl.Fill) error {
	switch f.Kind {
	case ddl.SetSequence:
		a.now.sequences[f.Table] = &sequence{value: f.Value} // in the map that adopt has just made
		return nil
	case ddl.DropSequence:
		return nil
	case ddl.FillEmpty:
		a.empty(f.Table)
		return nil
	case ddl.FillNotNull, ddl.FillCheck:
		return a.check(ctx, f)
	}
	return nil // what a new definition demands of rows and entries, reshape has done
}

// check holds a new NOT NULL or CHECK against the rows there are.
func (a *applier) check(ctx context.Context, f ddl.Fill) error {
	t := a.now.tables[f.Table]
	if t == nil {
		return nil
	}
	table := t.rel
	if was, ok := a.before.ByOID(f.Table); ok {
		table = was
	}
	holds, err := exec.NewRule(ctx, table, t.rel, f.Column, f.Constraint, a.env)
	if err != nil {
		return err
	}
	return t.each(holds)
}
