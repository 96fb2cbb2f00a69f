package exec

import (
	"cmp"
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/types"
)

// assigner computes a new row from SET.
type assigner struct {
	set    []ir.Assign
	exprs  []evaluator
	shares bool // several columns read one row
}

func (env *Env) assigner(set []ir.Assign) (*assigner, error) {
	a := &assigner{set: set}
	for _, s := range set {
		f, err := env.compile(s.Expr)
		if err != nil {
			return nil, err
		}
		a.exprs, a.shares = append(a.exprs, f), a.shares || shares(s.Expr)
	}
	return a, nil
}

// apply gives the first width values of row with the assignments, which read row, and generated
// columns, which read what came of it.
func (a *assigner) apply(env *Env, row types.Row, width int) (types.Row, error) {
	out := make(types.Row, width)
	copy(out, row)
	if a.shares {
		env = env.sharing()
	}
	for i, f := range a.exprs {
		from := row
		if a.set[i].Generated {
			from = out
		}
		v, err := f(env, from)
		if err != nil {
			return nil, err
		}
		out[a.set[i].Attr] = v
	}
	return out, nil
}

// returner collects the rows of RETURNING.
type returner struct {
	env   *Env
	exprs []evaluator
	on    bool
	rows  *Spool
}

func newReturner(env *Env, exprs []evaluator, list []ir.Expr) *returner {
	return &returner{env: env, exprs: exprs, on: len(list) > 0, rows: env.run.ledger.newSpool()}
}

func (r *returner) add(row types.Row) error {
	if !r.on {
		return nil
	}
	out, err := evalRow(r.env, r.exprs, row)
	if err != nil {
		return err
	}
	return r.rows.Add(out)
}

// writer prepares an Update or a Delete.
func (env *Env) writer(n ir.Node) (writer, error) {
	if n, ok := n.(*ir.Update); ok {
		if n.Rel.Partitioned() {
			return env.routedUpdater(n)
		}
		return env.updater(n)
	}
	d := n.(*ir.Delete)
	if d.Rel.Partitioned() {
		return env.routedDeleter(d)
	}
	return env.deleter(d)
}

func (env *Env) updater(n *ir.Update) (w writer, err error) {
	check, err := env.checker(n.Rel, n.Checks)
	if err != nil {
		return w, err
	}
	set, err := env.assigner(n.Set)
	if err != nil {
		return w, err
	}
	triggers, err := env.rowTriggers(n.Triggers, n.Checks)
	if err != nil {
		return w, err
	}
	watch, err := env.watcher(n.Watches, triggers)
	if err != nil {
		return w, err
	}
	width, over := len(n.Rel.Columns), env.foreseeing()
	change := func(row types.Row, rest []types.Row) (types.Row, error) {
		over.coming(rest)
		fresh, err := set.apply(over, row, width)
		if err == nil {
			fresh, err = triggers.before(row[:width:width], fresh)
		}
		if err != nil {
			return nil, err
		}
		return fresh, check.check(fresh)
	}
	apply := func(ctx context.Context, changes []Change) ([]bool, error) {
		return env.tables(n.Rel).Update(ctx, env, n, changes)
	}
	return writer{action: "updated", strength: "no key update", single: triggers.oneAtATime() || env.rowByRow(n), table: n.Rel, rel: width, source: n.Source, returning: n.Returning, set: n.Set, change: change, apply: apply, watch: watch, merges: n.Once}, nil
}

func (env *Env) deleter(n *ir.Delete) (w writer, err error) {
	triggers, err := env.rowTriggers(n.Triggers, nil)
	if err != nil {
		return w, err
	}
	watch, err := env.watcher(n.Watches, triggers)
	if err != nil {
		return w, err
	}
	change := func(row types.Row, _ []types.Row) (types.Row, error) {
		return triggers.before(row[:len(n.Rel.Columns)], nil)
	}
	apply := func(ctx context.Context, changes []Change) ([]bool, error) {
		return env.tables(n.Rel).Delete(ctx, env, n, changes)
	}
	return writer{action: "deleted", strength: "update", single: triggers.oneAtATime(), table: n.Rel, rel: len(n.Rel.Columns), source: n.Source, returning: n.Returning, change: change, apply: apply, watch: watch, merges: n.Once}, nil
}

// writer is what UPDATE and DELETE differ in.
type writer struct {
	table     *catalog.Relation
	rel       int // its columns
	source    ir.Node
	returning []ir.Expr
	set       []ir.Assign                                              // of an update
	change    func(row types.Row, rest []types.Row) (types.Row, error) // rest come after it
	apply     func(context.Context, []Change) ([]bool, error)
	watch     *watcher
	action    string // "updated" or "deleted", for messages
	strength  string // of the lock that lockFirst takes
	single    bool   // each row is written before the next is looked at
	ordered   bool   // see showsOrder
	merges    bool   // for MERGE, which may not change a row twice

	leaves    *leafWriters   // of a partitioned table
	overtaken map[string]int // see Writers: by key, the number of the change
	depth     int            // in Writers.active
	total     int            // rows to change
}

// openChange reads all source rows first, so that the statement never meets its own
// changes, then writes them. A row that a join found several times is changed once.
func (env *Env) openChange(n ir.Node) (Rows, error) {
	w, err := env.writer(n)
	if err != nil {
		return nil, err
	}
	returning, err := env.compileAll(w.returning)
	if err != nil {
		return nil, err
	}
	in, err := env.open(w.source)
	if err != nil {
		return nil, err
	}
	out := newReturner(env, returning, w.returning)
	w.ordered = showsOrder(n)
	return &deferred{inputs: []Rows{in}, start: func(ctx context.Context) (Rows, error) {
		rows := env.run.ledger.newSpool()
		once := w.once(env)
		err := eachBatch(ctx, in, func(batch []types.Row) error {
			batch, err := once(ctx, batch)
			if err == nil {
				batch, err = env.run.changed.fresh(ctx, env, w, batch)
			}
			if err == nil && env.run.merging == nil { // else it has locked them
				batch, err = w.lockFirst(ctx, env, batch)
			}
			w.total += len(batch)
			return errors.Join(err, rows.Add(batch...))
		})
		if err := closing(err, in); err != nil {
			return nil, errors.Join(err, rows.Close())
		}
		// Rows that are not locked yet must reach the source even in an outdated run, which has to hold all that it selects.
		locked := w.locksFirst(env) || seeded("an outdated run locks all its rows")
		if holder, holds := env.Source.(recheck.Source); holds && locked {
			if outdated, err := holder.Outdated(); outdated || err != nil {
				return sliceRows(nil), errors.Join(err, rows.Close())
			}
		}
		ordered, err := w.inOrder(env, rows.Batches())
		if err != nil {
			return nil, errors.Join(err, rows.Close())
		}
		defer env.Writers.enter(&w)()
		err = eachBatch(ctx, ordered, func(batch []types.Row) error { return env.changeBatch(ctx, w, batch, out) })
		return out.rows.Batches(), errors.Join(err, ordered.Close())
	}}, nil
}

// changedRows remembers which rows the writing nodes of a plan have changed: a row changes
// once in a statement. It is nil where there are not several such nodes.
type changedRows struct {
	seen map[types.OID]*KeySet
}

func newChangedRows(root ir.Node) *changedRows {
	if _, remote := root.(*ir.Gather); remote { // the shards look after their rows
		return nil
	}
	writers, upserts := 0, 0
	ir.EachNode(root, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Insert:
			if n.OnConflict != nil && n.OnConflict.DoUpdate {
				upserts = 1 // they notice one another by themselves
			}
		case *ir.Update, *ir.Delete:
			writers++
		case *ir.Merge:
			writers += 2 // its one branch may meet a row again
		}
		return true
	})
	if writers+upserts < 2 {
		return nil
	}
	return &changedRows{seen: make(map[types.OID]*KeySet)}
}

func (c *changedRows) of(env *Env, table *catalog.Relation) *KeySet {
	if c.seen[table.OID] == nil {
		c.seen[table.OID] = env.NewKeySet()
	}
	return c.seen[table.OID]
}

// upserted notes a row that ON CONFLICT DO UPDATE has written. Another node would overwrite it with a
// change of the version in the statement's snapshot.
func (c *changedRows) upserted(ctx context.Context, env *Env, table *catalog.Relation, row types.Row) error {
	if c == nil || table.Kind == catalog.KindView {
		return nil
	}
	_, err := (&writer{table: table}).unseen(ctx, []types.Row{row}, c.of(env, table))
	return err
}

// fresh gives the rows that no other node has changed, and notes them.
func (c *changedRows) fresh(ctx context.Context, env *Env, w writer, rows []types.Row) ([]types.Row, error) {
	if c == nil || w.table.Kind == catalog.KindView {
		return rows, nil
	}
	out, err := w.unseen(ctx, rows, c.of(env, w.table))
	if err != nil {
		return nil, err
	}
	if w.merges && len(out) < len(rows) {
		return nil, types.Errorf("21000", "MERGE command cannot affect row a second time").
			WithHint("Ensure that not more than one source row matches any one target row.")
	}
	return out, nil
}

// once drops rows whose target row came before: only a join gives some twice.
func (w *writer) once(env *Env) func(context.Context, []types.Row) ([]types.Row, error) {
	joins := false
	ir.EachNode(w.source, func(n ir.Node) bool {
		_, join := n.(*ir.Join)
		joins = joins || join
		return !joins
	})
	if !joins || w.table.Kind == catalog.KindView { // a view has no key
		return func(_ context.Context, rows []types.Row) ([]types.Row, error) { return rows, nil }
	}
	seen := env.NewKeySet()
	return func(ctx context.Context, rows []types.Row) ([]types.Row, error) { return w.unseen(ctx, rows, seen) }
}

// keyPositions returns the positions of the columns that identify a row.
func (w *writer) keyPositions() []int {
	if w.leaves != nil {
		return w.leaves.partitions.IdentityAttrs()
	}
	return ir.KeyPositions(w.table)
}

func (w *writer) unseen(ctx context.Context, rows []types.Row, seen *KeySet) ([]types.Row, error) {
	var key []byte
	out, positions := rows[:0:0], w.keyPositions()
	for _, row := range rows {
		key = key[:0]
		for _, i := range positions {
			key = types.AppendKey(key, row[i], false, false)
		}
		fresh, err := seen.Add(ctx, key)
		if err != nil {
			return nil, err
		}
		if fresh {
			out = append(out, row)
		}
	}
	return out, nil
}

// changeBatch changes rows: all at once, or in parts where the new ones are large.
func (env *Env) changeBatch(ctx context.Context, w writer, batch []types.Row, out *returner) error {
	changes, size, first := make([]Change, 0, len(batch)), int64(0), 0
	for i, row := range batch {
		fresh, err := w.change(row, batch[i+1:])
		if errors.Is(err, errSkipped) {
			if len(changes) > 0 {
				if err := env.applyChanges(ctx, w, batch[first:i], changes, out); err != nil {
					return err
				}
			}
			changes, size, first = changes[:0], 0, i+1
			continue
		}
		if err == nil {
			err = cmp.Or(w.checkUnchanged(row), env.run.merging.checkUnchanged(row))
		}
		if err != nil {
			return err
		}
		slot := int32(-1)
		if v := row[w.rel]; !v.IsNull() {
			slot = int32(v.AsInt())
		}
		changes = append(changes, Change{Old: row[:w.rel:w.rel], New: fresh, Slot: slot})
		for _, v := range fresh {
			size += types.Footprint(v)
		}
		if w.single || size >= batchBytes || i == len(batch)-1 {
			if err := env.applyChanges(ctx, w, batch[first:i+1], changes, out); err != nil {
				return err
			}
			changes, size, first = changes[:0], 0, i+1
		}
	}
	return nil
}

func (env *Env) applyChanges(ctx context.Context, w writer, batch []types.Row, changes []Change, out *returner) error {
	env.OnlyBatch = len(changes) == w.total
	done, err := w.apply(ctx, changes)
	env.OnlyBatch = false
	if err != nil {
		return err
	}
	env.countChanges(w.table, w.set, changes)
	for i, row := range batch {
		if !done[i] {
			continue
		}
		if err := cmp.Or(env.Writers.changed(&w, row, changes[i].New), w.watch.changed(changes[i].Old, changes[i].New)); err != nil {
			return err
		}
		if w.action == "updated" && changes[i].New == nil { // it has left its partition, and a trigger kept it from the next
			continue
		}
		env.run.affected++
		if fresh := changes[i].New; fresh != nil && out.on {
			row = append(append(make(types.Row, 0, len(row)), fresh...), row[w.rel:]...)
			if slot := changes[i].Slot; slot >= 0 {
				row[w.rel] = types.Int(int64(slot))
			}
			if err := w.leaves.setTableOID(row); err != nil {
				return err
			}
		}
		if err := out.add(row); err != nil {
			return err
		}
	}
	return nil
}

// eachBatch calls f for every batch of a stream.
func eachBatch(ctx context.Context, rows Rows, f func([]types.Row) error) error {
	for {
		if err := interrupted(ctx); err != nil {
			return err
		}
		batch, err := rows.Next(ctx)
		if isEOF(err) {
			return nil
		}
		if err == nil {
			err = f(batch)
		}
		if err != nil {
			return err
		}
	}
}

// openLock locks the rows that pass, in batches or one by one.
func (env *Env) openLock(n *ir.Lock, single bool) (Rows, error) {
	in, err := env.open(n.Input)
	if err != nil {
		return nil, err
	}
	if single {
		in = &oneByOne{cursor: cursor{rows: in}}
	}
	return &pipe{input: in, each: func(ctx context.Context, batch []types.Row) ([]types.Row, error) {
		return env.lock(ctx, n, batch)
	}}, nil
}
