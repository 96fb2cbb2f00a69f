package exec

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

func (env *Env) openInsert(n *ir.Insert) (Rows, error) {
	into, err := env.inserter(n)
	if err != nil {
		return nil, err
	}
	returning, err := env.compileAll(n.Returning)
	if err != nil {
		return nil, err
	}
	in, err := env.open(n.Source)
	if err != nil {
		return nil, err
	}
	each := eachBatch
	if into.triggers.oneAtATime() || len(n.Exclusions) > 0 || env.rowByRow(n) || n.Partitions != nil && env.Nested != nil {
		in = &oneByOne{cursor: cursor{rows: in}}
	} else if env.Nested == nil && generated(n.Source) {
		each = env.eachInsertBatch
	}
	if bulk, ok := env.Source.(BulkSource); ok && env.Nested == nil && n.OnConflict == nil && n.Triggers == nil && len(n.Exclusions) == 0 && !env.rowByRow(n) {
		in = &joinedBatches{in: in, most: bulk.InsertRows()}
	}
	out := newReturner(env, returning, n.Returning)
	return &deferred{inputs: []Rows{in}, start: func(ctx context.Context) (Rows, error) {
		err := each(ctx, in, func(batch []types.Row) error {
			if n.Partitions != nil {
				return into.insertRouted(ctx, batch, out)
			}
			return into.insert(ctx, batch, func(_ int, old, row types.Row) error {
				if err := into.count(ctx, row); err != nil || !out.on {
					return err
				}
				return out.add(ir.SystemRow(n.Rel, row, old != nil))
			})
		})
		return out.rows.Batches(), err
	}}, nil
}

// inserter writes new rows into one table.
type inserter struct {
	env      *Env
	node     *ir.Insert
	check    checker
	inserted checker // CHECK OPTION, which does not apply to the proposed rows that ON CONFLICT discards
	conflict Conflict
	updated  *updates
	triggers *rowTriggers
	watch    *watcher
	leaves   *leafWriters // of a partitioned table
}

func (env *Env) inserter(n *ir.Insert) (w *inserter, err error) {
	w = &inserter{env: env, node: n}
	if w.leaves, err = env.leafWriters(n, n.Rel, n.Partitions); err != nil {
		return nil, err
	}
	if n.OnConflict != nil && slices.ContainsFunc(n.Checks, func(c ir.Check) bool { return c.View }) {
		if w.inserted, err = env.checkerOf(n.Rel, n.Checks, func(c ir.Check) bool { return c.View }); err == nil {
			w.check, err = env.checkerOf(n.Rel, n.Checks, func(c ir.Check) bool { return !c.View })
		}
	} else {
		w.check, err = env.checker(n.Rel, n.Checks)
	}
	if err != nil {
		return nil, err
	}
	if w.conflict, w.updated, err = env.conflict(n); err != nil {
		return nil, err
	}
	if w.triggers, err = env.rowTriggers(n.Triggers, n.Checks); err != nil {
		return nil, err
	}
	w.watch, err = env.watcher(n.Watches, w.triggers)
	return w, err
}

// insert writes a batch, and calls stored for each row that is written, with its position in the
// batch. old is the row that ON CONFLICT has replaced, if the statement has a use for it.
func (w *inserter) insert(ctx context.Context, batch []types.Row, stored func(at int, old, row types.Row) error) error {
	batch, positions, err := w.triggers.beforeInserts(batch)
	if err != nil || len(batch) == 0 {
		return err
	}
	for _, row := range batch {
		if err := w.check.check(row); err != nil {
			return err
		}
	}
	if skipped, err := w.excluded(ctx, batch[0]); skipped || err != nil { // such rows come one by one
		return err
	}
	rows, err := w.env.tables(w.node.Rel).Insert(ctx, w.env, w.node, batch, w.conflict)
	if err != nil {
		return err
	}
	for at, row := range rows {
		if row == nil {
			continue
		}
		if positions != nil {
			at = positions[at]
		}
		if err := w.inserted.check(row); err != nil {
			return err
		}
		old := w.updated.replaced(row)
		if err := w.changed(old, row); err != nil {
			return err
		}
		if err := stored(at, old, row); err != nil {
			return err
		}
	}
	return w.updated.forget()
}

// count adds a written row to the statement's count. One of an upsert is also kept from its other nodes.
func (w *inserter) count(ctx context.Context, row types.Row) error {
	if w.env.run.affected++; w.conflict == nil {
		return nil
	}
	return w.env.run.changed.upserted(ctx, w.env, w.node.Rel, row)
}

// changed notes a written row for foreign keys and AFTER triggers.
func (w *inserter) changed(old, row types.Row) error {
	if old != nil {
		return w.updated.watch.changed(old, row)
	}
	return w.watch.changed(nil, row)
}

// updates remembers which rows of a batch ON CONFLICT has put in the place of others.
type updates struct {
	env   *Env
	watch *watcher
	old   map[*types.Value]types.Row // by the first value of the new row
	large int64                      // bytes of large values in the new rows
}

// forget ends a batch.
func (u *updates) forget() error {
	if u == nil {
		return nil
	}
	clear(u.old)
	large := u.large
	if u.large = 0; large == 0 {
		return nil
	}
	return u.env.run.ledger.pass(-large)
}

// count counts the large values of a new row until the batch ends.
func (u *updates) count(row types.Row) error {
	large := largeIn(row)
	if large == 0 {
		return nil
	}
	u.large += large
	return u.env.run.ledger.pass(large)
}

// replaced returns the row that ON CONFLICT has updated to a stored one, or nil for one inserted.
func (u *updates) replaced(row types.Row) types.Row {
	if u == nil || len(row) == 0 {
		return nil
	}
	return u.old[&row[0]]
}

var errUpsertMoves = types.Errorf("0A000", "invalid ON UPDATE specification").
	WithDetail("The result tuple would appear in a different partition than the original tuple.")

// conflict makes the decision of ON CONFLICT DO UPDATE; nil for the other forms.
func (env *Env) conflict(n *ir.Insert) (Conflict, *updates, error) {
	o := n.OnConflict
	if o == nil || !o.DoUpdate {
		return nil, nil, nil
	}
	set, err := env.assigner(o.Set)
	if err != nil {
		return nil, nil, err
	}
	where := evaluator(nil)
	if o.Where != nil {
		if where, err = env.compile(o.Where); err != nil {
			return nil, nil, err
		}
	}
	check, err := env.checker(n.Rel, o.Checks)
	if err != nil {
		return nil, nil, err
	}
	bounds, err := env.checkerOf(n.Rel, o.Checks, func(c ir.Check) bool { return c.Partition })
	if err != nil {
		return nil, nil, err
	}
	done, upserter := &updates{env: env, old: make(map[*types.Value]types.Row)}, &writer{table: n.Rel}
	triggers, err := env.rowTriggers(o.Triggers, o.Checks)
	if err != nil {
		return nil, nil, err
	}
	if done.watch, err = env.watcher(o.Watches, triggers); err != nil {
		return nil, nil, err
	}
	width, noted := len(n.Rel.Columns), len(n.Watches) > 0 || len(o.Watches) > 0 || n.ReadsXmax() || ir.TriggersOf(n) != nil || n.Rel.Partition != nil
	return func(existing, proposed types.Row, own bool) (types.Row, error) {
		if own {
			return nil, types.Errorf("21000", "ON CONFLICT DO UPDATE command cannot affect row a second time").
				WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")
		}
		both := make(types.Row, 2*width)
		copy(both, existing)
		copy(both[width:], proposed)
		if where != nil {
			v, err := where(env, both)
			if err != nil || !v.IsTrue() {
				return nil, err
			}
		}
		row, err := set.apply(env, both, width)
		if err == nil {
			row, err = triggers.before(existing, row)
		}
		if errors.Is(err, errSkipped) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		if err := cmp.Or(movedBy(bounds.check(row), errUpsertMoves), done.count(row), env.Writers.changed(upserter, existing, row)); err != nil {
			return nil, err
		}
		env.countChanges(n.Rel, o.Set, []Change{{Old: existing, New: row}})
		if noted {
			done.old[&row[0]] = existing
		}
		return row, check.check(row)
	}, done, nil
}
