package exec

import (
	"cmp"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// tupleRouter finds the leaves of a partitioned table's rows.
type tupleRouter struct {
	env        *Env
	partitions *ir.Partitions
	keys       map[*ir.Expr][]evaluator // by the address of a level's key
}

func (r *tupleRouter) route(row types.Row) (*ir.Leaf, error) {
	return r.partitions.Route(func(key []ir.Expr) (_ []types.Value, err error) {
		compiled := r.keys[&key[0]]
		if compiled == nil {
			if compiled, err = r.env.compileAll(key); err != nil {
				return nil, err
			}
			r.keys[&key[0]] = compiled
		}
		return evalRow(r.env, compiled, row)
	})
}

// toLeaf returns a row of the partitioned table in the layout of a leaf.
func toLeaf(leaf *ir.Leaf, row types.Row) types.Row {
	if row == nil {
		return nil
	}
	out := make(types.Row, len(leaf.Rel.Columns))
	for i, at := range leaf.Attrs {
		if at >= 0 {
			out[at] = row[i]
		}
	}
	return out
}

// fromLeaf is the inverse of toLeaf.
func fromLeaf(leaf *ir.Leaf, row types.Row) types.Row {
	if row == nil {
		return nil
	}
	out := make(types.Row, len(leaf.Attrs))
	for i, at := range leaf.Attrs {
		if at >= 0 {
			out[i] = row[at]
		}
	}
	return out
}

// leafGroup is the positions of a batch's rows that belong to one leaf.
type leafGroup struct {
	leaf      *ir.Leaf
	positions []int
}

// group routes n rows, and returns their groups in order of first appearance.
func (r *tupleRouter) group(n int, row func(int) types.Row) (groups []leafGroup, err error) {
	index := map[types.OID]int{}
	for i := range n {
		leaf, err := r.route(row(i))
		if err != nil {
			return nil, err
		}
		at, ok := index[leaf.Rel.OID]
		if !ok {
			at, index[leaf.Rel.OID], groups = len(groups), len(groups), append(groups, leafGroup{leaf: leaf})
		}
		groups[at].positions = append(groups[at].positions, i)
	}
	return groups, nil
}

// leafWriters holds what one writing node on a partitioned table has prepared for its leaves.
type leafWriters struct {
	tupleRouter
	node      ir.Node
	inserters map[types.OID]*inserter
	deleters  map[types.OID]*writer
	updaters  map[types.OID]*leafUpdater
	arrivals  map[types.OID]*assigner // see arriving
}

// leafWriters returns nil for a table that is not partitioned.
func (env *Env) leafWriters(n ir.Node, rel *catalog.Relation, p *ir.Partitions) (*leafWriters, error) {
	switch {
	case !rel.Partitioned():
		return nil, nil
	case p == nil:
		return nil, types.Errorf("XX000", "a router has sent rows for partitioned table %q", rel.Name)
	}
	return &leafWriters{
		tupleRouter: tupleRouter{env, p, map[*ir.Expr][]evaluator{}}, node: n,
		inserters: map[types.OID]*inserter{}, deleters: map[types.OID]*writer{}, updaters: map[types.OID]*leafUpdater{},
		arrivals: map[types.OID]*assigner{},
	}, nil
}

// LeafWrite is a kind of write, by its command, that a statement on a partitioned table has made in
// a leaf.
type LeafWrite struct {
	Leaf *catalog.Relation
	Kind string
}

// count notes a written row for the leaf's statistics.
func (l *leafWriters) count(leaf *ir.Leaf, kind string) {
	if log := l.env.Log; log != nil {
		log.countRouted(LeafWrite{leaf.Rel, kind}, 1)
	}
}

func (l *KeyLog) countRouted(w LeafWrite, rows int64) {
	if l.Routed == nil {
		l.Routed = map[LeafWrite]int64{}
	}
	l.Routed[w] += rows
}

// inserted is a row as its leaf has stored it, in the layout of the partitioned table.
type inserted struct {
	leaf     *catalog.Relation
	old, row types.Row
}

// insert writes rows into their leaves. The result is parallel to them, with a nil row for those that a
// trigger or ON CONFLICT has skipped.
func (l *leafWriters) insert(ctx context.Context, rows []types.Row) ([]inserted, error) {
	groups, err := l.group(len(rows), func(i int) types.Row { return rows[i] })
	if err != nil {
		return nil, err
	}
	out := make([]inserted, len(rows))
	for _, g := range groups {
		into, err := once(l.inserters, g.leaf, func() (*inserter, error) {
			n, err := g.leaf.Insert(l.node)
			if err != nil {
				return nil, err
			}
			w, err := l.env.inserter(n)
			if _, moves := l.node.(*ir.Update); err == nil && w.triggers != nil {
				w.triggers.moved = moves
			}
			return w, err
		})
		if err != nil {
			return nil, err
		}
		batch := make([]types.Row, len(g.positions))
		for i, at := range g.positions {
			if batch[i], err = l.arriving(g.leaf, rows[at]); err != nil {
				return nil, err
			}
		}
		if err := into.insert(ctx, batch, func(i int, old, row types.Row) error {
			l.count(g.leaf, "INSERT")
			out[g.positions[i]] = inserted{g.leaf.Rel, fromLeaf(g.leaf, old), fromLeaf(g.leaf, row)}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// arriving is toLeaf for a row that is inserted. One that an UPDATE moves gets its generated columns anew, like any other.
func (l *leafWriters) arriving(leaf *ir.Leaf, row types.Row) (types.Row, error) {
	row = toLeaf(leaf, row)
	if _, moves := l.node.(*ir.Update); !moves {
		return row, nil
	}
	generated, err := once(l.arrivals, leaf, func() (*assigner, error) {
		set, err := leaf.Generated()
		if err != nil {
			return nil, err
		}
		return l.env.assigner(set)
	})
	if err != nil || len(generated.set) == 0 {
		return row, err
	}
	return generated.apply(l.env, row, len(row))
}

// once returns a leaf's entry of a map, and prepares it on first use.
func once[T any](prepared map[types.OID]*T, leaf *ir.Leaf, prepare func() (*T, error)) (x *T, err error) {
	if x = prepared[leaf.Rel.OID]; x == nil {
		x, err = prepare()
		prepared[leaf.Rel.OID] = x
	}
	return x, err
}

// insertRouted is insert for a partitioned table. RETURNING keeps the order of the batch, on which
// bulk inserts of ORMs rely.
func (w *inserter) insertRouted(ctx context.Context, batch []types.Row, out *returner) error {
	stored, err := w.leaves.insert(ctx, batch)
	if err != nil {
		return err
	}
	for _, s := range stored {
		if s.row == nil {
			continue
		}
		if err := w.count(ctx, s.row); err != nil {
			return err
		}
		if err := w.changed(s.old, s.row); err != nil {
			return err
		}
		row := ir.SystemRow(w.node.Rel, s.row, s.old != nil)
		row[len(s.row)+1] = types.Int(int64(s.leaf.OID))
		if err := out.add(row); err != nil {
			return err
		}
	}
	return nil
}

func (l *leafWriters) deleter(leaf *ir.Leaf) (*writer, error) {
	return once(l.deleters, leaf, func() (*writer, error) {
		n, err := leaf.Delete(l.node)
		if err != nil {
			return nil, err
		}
		w, err := l.env.deleter(n)
		return &w, err
	})
}

// beforeDelete fires the BEFORE DELETE triggers of a row's leaf.
func (l *leafWriters) beforeDelete(leaf *ir.Leaf, row types.Row) error {
	w, err := l.deleter(leaf)
	if err == nil {
		_, err = w.change(toLeaf(leaf, row), nil)
	}
	return err
}

// apply carries out changes of the partitioned table's rows by the writers of their leaves.
func (l *leafWriters) apply(ctx context.Context, changes []Change, writerOf func(*ir.Leaf) (*writer, error)) ([]bool, error) {
	groups, err := l.group(len(changes), func(i int) types.Row { return changes[i].Old })
	if err != nil {
		return nil, err
	}
	done := make([]bool, len(changes))
	for _, g := range groups {
		w, err := writerOf(g.leaf)
		if err != nil {
			return nil, err
		}
		own := make([]Change, len(g.positions))
		for i, at := range g.positions {
			own[i] = Change{Old: toLeaf(g.leaf, changes[at].Old), New: toLeaf(g.leaf, changes[at].New), Slot: changes[at].Slot}
		}
		applied, err := w.apply(ctx, own)
		if err != nil {
			return nil, err
		}
		for i, at := range g.positions {
			if done[at], changes[at].Slot = applied[i], own[i].Slot; !applied[i] {
				continue
			}
			if own[i].New == nil {
				l.count(g.leaf, "DELETE")
			} else {
				l.count(g.leaf, "UPDATE")
			}
			if err := w.watch.changed(own[i].Old, own[i].New); err != nil {
				return nil, err
			}
		}
	}
	return done, nil
}

// routedDeleter is deleter for a partitioned table.
func (env *Env) routedDeleter(n *ir.Delete) (w writer, err error) {
	if w, err = env.deleter(n); err != nil {
		return w, err
	}
	l, err := env.leafWriters(n, n.Rel, n.Partitions)
	w.leaves, w.single = l, env.Nested != nil
	w.change = func(row types.Row, _ []types.Row) (types.Row, error) {
		leaf, err := l.route(row)
		if err != nil {
			return nil, err
		}
		return nil, l.beforeDelete(leaf, row)
	}
	w.apply = func(ctx context.Context, changes []Change) ([]bool, error) { return l.apply(ctx, changes, l.deleter) }
	return w, err
}

// leafUpdater stores the changed rows that stay in one leaf.
type leafUpdater struct {
	writer
	triggers *rowTriggers
	check    checker
}

func (l *leafWriters) updater(leaf *ir.Leaf) (*leafUpdater, error) {
	return once(l.updaters, leaf, func() (*leafUpdater, error) {
		n, err := leaf.Update(l.node.(*ir.Update))
		if err != nil {
			return nil, err
		}
		u := &leafUpdater{}
		if u.writer, err = l.env.updater(n); err != nil {
			return nil, err
		}
		if u.triggers, err = l.env.rowTriggers(n.Triggers, n.Checks); err != nil {
			return nil, err
		}
		u.check, err = l.env.checker(n.Rel, n.Checks)
		return u, err
	})
}

// routedUpdater is updater for a partitioned table. A row whose new key belongs to another leaf is
// deleted and inserted, and fires the row triggers of both events as in PostgreSQL.
func (env *Env) routedUpdater(n *ir.Update) (w writer, err error) {
	unchecked := *n
	unchecked.Checks = nil // the leaf that stores the row makes them, after its triggers
	if w, err = env.updater(&unchecked); err != nil {
		return w, err
	}
	bounds, err := env.checkerOf(n.Rel, n.Checks, func(c ir.Check) bool { return c.Partition })
	if err != nil {
		return w, err
	}
	l, err := env.leafWriters(n, n.Rel, n.Partitions)
	assign := w.change
	w.leaves, w.single, w.apply = l, w.single || env.Nested != nil, l.update
	if w.merges && env.Log != nil && len(n.Rel.Triggers) > 0 {
		w.apply = l.mergeTransitions(n, w.watch)
	}
	w.change = func(row types.Row, rest []types.Row) (types.Row, error) {
		fresh, err := assign(row, rest)
		if err != nil {
			return nil, err
		}
		return l.beforeUpdate(row, fresh, &bounds)
	}
	return w, err
}

// mergeTransitions returns update for MERGE, and takes the transition tables over from watch. As in
// PostgreSQL 15, a row that moves is in those of DELETE and INSERT.
func (l *leafWriters) mergeTransitions(n *ir.Update, watch *watcher) func(context.Context, []Change) ([]bool, error) {
	var updated *rowTriggers
	if watch != nil {
		updated, watch.triggers = watch.triggers, nil
	}
	of := func(event catalog.TriggerType) *rowTriggers {
		return &rowTriggers{Triggers: &ir.Triggers{Rel: n.Rel, Event: event, Transitions: true}, env: l.env}
	}
	deleted, inserted := of(catalog.TriggerDelete), of(catalog.TriggerInsert)
	note := func(c Change) error {
		if c.New == nil {
			return deleted.after(c.Old, nil)
		}
		from, err := l.route(c.Old)
		to, other := l.route(c.New)
		switch {
		case err != nil || other != nil:
			return cmp.Or(err, other)
		case from.Rel == to.Rel:
			return updated.after(c.Old, c.New)
		}
		return cmp.Or(deleted.after(c.Old, nil), inserted.after(nil, c.New))
	}
	return func(ctx context.Context, changes []Change) ([]bool, error) {
		done, err := l.update(ctx, changes)
		for i := 0; i < len(done) && err == nil; i++ {
			if done[i] {
				err = note(changes[i])
			}
		}
		return done, err
	}
}

// beforeUpdate fires the BEFORE triggers of a row's leaf, and checks a result that stays there.
// bounds is the partition constraint of the table that the statement names.
func (l *leafWriters) beforeUpdate(old, fresh types.Row, bounds *checker) (types.Row, error) {
	leaf, err := l.route(old)
	if err != nil {
		return nil, err
	}
	u, err := l.updater(leaf)
	if err != nil {
		return nil, err
	}
	own, err := u.triggers.before(toLeaf(leaf, old), toLeaf(leaf, fresh))
	if err != nil {
		return nil, err
	}
	fresh = fromLeaf(leaf, own)
	to, err := l.route(fresh)
	if err = cmp.Or(bounds.check(fresh), err); err == nil && to.Rel == leaf.Rel {
		return fresh, u.check.check(own)
	}
	return fresh, cmp.Or(l.beforeDelete(leaf, old), err) // a trigger may keep a row that has no place to go
}

// update stores changed rows. Rows leave their leaves first, and arrive last, so that they do not
// collide with keys that the same batch frees. New becomes nil for a row that its new leaf skips.
func (l *leafWriters) update(ctx context.Context, changes []Change) ([]bool, error) {
	var staying, leaving []Change
	moves := make([]bool, len(changes))
	for i, c := range changes {
		from, err := l.route(c.Old)
		if err != nil {
			return nil, err
		}
		to, err := l.route(c.New)
		if err != nil {
			return nil, err
		}
		if moves[i] = from.Rel != to.Rel; moves[i] {
			leaving = append(leaving, Change{Old: c.Old, Slot: c.Slot})
		} else {
			staying = append(staying, c)
		}
	}
	l.env.ChangesPartition = true
	left, err := l.apply(ctx, leaving, l.deleter)
	l.env.ChangesPartition = false
	if err != nil {
		return nil, err
	}
	stayed, err := l.apply(ctx, staying, func(leaf *ir.Leaf) (*writer, error) {
		u, err := l.updater(leaf)
		if err != nil {
			return nil, err
		}
		return &u.writer, nil
	})
	if err != nil {
		return nil, err
	}
	done := make([]bool, len(changes))
	var arriving []types.Row
	var positions []int
	for i := range changes {
		if !moves[i] {
			done[i], changes[i].Slot = stayed[0], staying[0].Slot
			stayed, staying = stayed[1:], staying[1:]
			continue
		}
		if left[0] {
			arriving, positions = append(arriving, l.withoutRowID(changes[i].New)), append(positions, i)
		}
		left = left[1:]
	}
	l.env.ChangesPartition = true
	stored, err := l.insert(ctx, arriving)
	l.env.ChangesPartition = false
	for i, s := range stored {
		c := &changes[positions[i]]
		done[positions[i]], c.New = true, s.row
	}
	return done, err
}

// setTableOID gives a changed row, in the layout of an Update's source, the tableoid of its new leaf.
func (l *leafWriters) setTableOID(row types.Row) error {
	if l == nil {
		return nil
	}
	leaf, err := l.route(row)
	if err == nil {
		row[len(leaf.Attrs)+1] = types.Int(int64(leaf.Rel.OID))
	}
	return err
}

// withoutRowID lets the new leaf draw the hidden key of a row that moves.
func (l *leafWriters) withoutRowID(row types.Row) types.Row {
	if c, ok := l.partitions.Rel.RowID(); ok {
		row = slices.Clone(row)
		row[c.Num-1] = types.Null
	}
	return row
}

// lock is Source.Lock, and takes the locks of a partitioned table's rows in their leaves. It returns
// the rows that are locked, in their order.
func (env *Env) lock(ctx context.Context, n *ir.Lock, rows []types.Row) (_ []types.Row, err error) {
	if !n.LocksPartitions() {
		return env.Source.Lock(ctx, env, n, rows)
	}
	for _, t := range n.Targets {
		one := *n
		if one.Targets = []ir.LockTarget{t}; t.Partitions == nil {
			rows, err = env.Source.Lock(ctx, env, &one, rows)
		} else {
			rows, err = env.lockInLeaves(ctx, one, rows)
		}
		if err != nil || len(rows) == 0 {
			break
		}
	}
	return rows, err
}

func (env *Env) lockInLeaves(ctx context.Context, n ir.Lock, rows []types.Row) ([]types.Row, error) {
	t := n.Targets[0]
	attrs, sparse := t.Partitions.IdentityAttrs(), make(types.Row, len(t.Rel.Columns))
	groups, err := (&tupleRouter{env, t.Partitions, map[*ir.Expr][]evaluator{}}).group(len(rows), func(i int) types.Row {
		for j, attr := range attrs {
			sparse[attr] = rows[i][t.Key[j]]
		}
		return sparse
	})
	if err != nil {
		return nil, err
	}
	locked := map[*types.Value]bool{}
	for _, g := range groups {
		target := ir.LockTarget{Rel: g.leaf.Rel, Slot: t.Slot}
		for _, at := range ir.KeyPositions(g.leaf.Rel) {
			target.Key = append(target.Key, t.Key[slices.Index(attrs, slices.Index(g.leaf.Attrs, at))])
		}
		batch := make([]types.Row, len(g.positions))
		for i, at := range g.positions {
			batch[i] = rows[at]
		}
		own := n
		own.Targets = []ir.LockTarget{target}
		if batch, err = env.Source.Lock(ctx, env, &own, batch); err != nil {
			return nil, err
		}
		for _, row := range batch {
			locked[&row[0]] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(rows), func(row types.Row) bool { return !locked[&row[0]] }), nil
}

// newPartitionRule is NewRule for the partition constraint of rel, which was table before the statement.
func newPartitionRule(ctx context.Context, table, rel *catalog.Relation, env binder.Env) (func(types.Row) error, error) {
	cond, err := binder.BindPartitionConstraint(rel, env)
	if err != nil {
		return nil, err
	}
	holds, err := CompileExpr(ctx, cond, &Env{Builtin: env.Builtin.WithLabels(env.Catalog)})
	fault := types.Errorf("23514", "partition constraint of relation %q is violated by some row", table.Name)
	if table.Partition != nil && table.Partition.Default {
		fault = types.Errorf("23514", "updated partition constraint for default partition %q would be violated by some row", table.Name)
	}
	fault.Schema, fault.Table = table.Schema, table.Name
	return func(row types.Row) error {
		v, err := holds(row)
		if err == nil && !v.IsTrue() {
			return fault
		}
		return err
	}, err
}

// Pruned returns the plan of one execution; see plan.Query.Pruned.
func Pruned(ctx context.Context, q *plan.Query, env *Env) (*plan.Query, error) {
	if !q.Prunes() {
		return q, nil
	}
	return q.Pruned(env.Builtin, func(e ir.Expr) (types.Value, error) { return EvalConst(ctx, e, env) })
}
