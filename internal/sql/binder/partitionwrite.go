package binder

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// partitionBinder is the ir.LeafBinder of one partitioned table in one statement.
type partitionBinder struct {
	rel *catalog.Relation
	env Env // without a session's context
}

// partitionsOf returns nil for a table that is not partitioned.
func partitionsOf(b *binder, rel *catalog.Relation) *ir.Partitions {
	if !rel.Partitioned() || b.env.Checked {
		return nil
	}
	e := b.env
	env := Env{Catalog: e.Catalog, SearchPath: e.SearchPath, Fires: e.Fires, Replica: e.Replica, Backfill: e.Backfill, Functions: e.Functions}
	env.Role, env.AnySchema, env.Defines = e.Role, true, e.Defines // for EXECUTE on what the leaves' checks and indexes call
	return ir.NewPartitions(rel, e.Catalog, &partitionBinder{rel, env})
}

// partitionKey binds the key of a partitioned table over a row of rel, which is in its tree.
func partitionKey(b *binder, parent, rel *catalog.Relation) (key []ir.Expr, err error) {
	defer b.ofKey()()
	k := b.topBlock()
	k.scope = rowScope(rel)
	for _, part := range parent.Partitioning.Keys {
		var x ir.Expr
		if part.Column != 0 {
			c, _ := rel.Column(parent.Columns[part.Column-1].Name)
			x = &ir.Column{Index: int(c.Num) - 1, Typ: c.Type, Name: c.Name}
		} else if x, err = k.expr(part.ParsedExpr()); err != nil {
			return nil, err
		}
		key = append(key, b.fold(underStandardSettings(x)))
	}
	return key, nil
}

// partitionConstraint returns the condition that a row belongs in a partition at all levels.
func partitionConstraint(b *binder, rel *catalog.Relation) (ir.Expr, error) {
	var conds []ir.Expr
	cat, below := b.env.Catalog, rel.OID
	for _, parent := range cat.Ancestors(rel) {
		key, err := partitionKey(b, parent, rel)
		if err != nil {
			return nil, err
		}
		child := below
		accepts := func(_ *builtin.Context, key []types.Value) (types.Value, error) {
			found := cat.PartitionFor(parent, key)
			return types.Bool(found != nil && found.OID == child), nil
		}
		fn := &builtin.Func{Name: "helios.in_partition", Kind: 'f', Volatility: 'i', Ret: types.BoolOID, Eval: accepts}
		conds, below = append(conds, &ir.Call{Fn: fn, Args: key, Typ: ir.BoolType}), parent.OID
	}
	return ir.Conjoin(conds), nil
}

// BindPartitionConstraint returns the condition on a partition's rows, over a row of it.
func BindPartitionConstraint(rel *catalog.Relation, env Env) (ir.Expr, error) {
	return partitionConstraint(newBinder(env), rel)
}

// withPartitionCheck adds the partition constraint to the checks of a table that is a partition.
func withPartitionCheck(b *binder, rel *catalog.Relation, checks []ir.Check) ([]ir.Check, error) {
	if b.env.Catalog.Database().Importing != "" { // a restore runs no user code, and the source has checked its rows
		return checks, nil
	}
	if rel.Partition == nil {
		return checks, nil
	}
	cond, err := partitionConstraint(b, rel)
	return append(checks, ir.Check{Attr: -1, Expr: cond, Partition: true}), err
}

// Key implements ir.LeafBinder.
func (p *partitionBinder) Key(level *catalog.Relation) ([]ir.Expr, error) {
	return partitionKey(newBinder(p.env), level, p.rel)
}

// writtenLeaf is a leaf with the partitioned table that the statement names.
type writtenLeaf struct {
	*ir.Leaf
	root *catalog.Relation
}

// bindLeaf returns the node that build makes in a new block. letters are the privileges of the write.
func bindLeaf[N ir.Node](env Env, l writtenLeaf, letters string, build func(k *block) (N, error)) (N, error) {
	n, err := build(newBinder(env).topBlock())
	if err == nil && env.Fires {
		err = Replicable(env.Catalog, []*Permission{{Rel: l.Rel, Letters: letters}})
	}
	return n, err
}

// over returns an expression over rows of the partitioned table, side by side, as one over such rows
// of the leaf.
func (l writtenLeaf) over(e ir.Expr) ir.Expr {
	if e == nil {
		return nil
	}
	return ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		c, ok := x.(*ir.Column)
		if !ok {
			return nil, false
		}
		at := l.Attrs[c.Index%len(l.Attrs)]
		if at < 0 {
			return ir.NullOf(c.Typ), true
		}
		return &ir.Column{Index: c.Index/len(l.Attrs)*len(l.Rel.Columns) + at, Typ: c.Typ, Name: c.Name}, true
	})
}

// checks returns the leaf's constraints between the policies and the views' conditions in outer. Routing
// has proved the partition constraint unless the row can have changed since.
func (l writtenLeaf) checks(k *block, outer []ir.Check, set []ir.Assign, changed bool) ([]ir.Check, error) {
	own, err := k.checks(l.Rel, set)
	own = slices.DeleteFunc(own, func(c ir.Check) bool { return c.Partition && !changed })
	for i, c := range own {
		if c.Expr != nil {
			own[i].Expr = k.b.fold(c.Expr)
		}
	}
	var policies []ir.Check
	for _, c := range outer {
		switch c.Expr = l.over(c.Expr); {
		case c.Policy:
			c.Table = l.root
			policies = append(policies, c)
		case c.View:
			own = append(own, c)
		}
	}
	return append(policies, own...), err
}

// rules returns the leaf's row triggers, and the foreign keys that the partitioned table's node does
// not watch.
func (l writtenLeaf) rules(k *block, t *ir.Triggers, w ir.Change) (*ir.Triggers, []*ir.Watch, error) {
	if t != nil {
		t.BeforeStatement, t.AfterStatement = nil, nil
		t.Transitions = slices.ContainsFunc(t.AfterRow, func(r ir.Trigger) bool { return r.OldTable+r.NewTable != "" })
		if len(t.BeforeRow)+len(t.AfterRow) == 0 {
			t = nil
		}
	}
	above := append(k.b.env.Catalog.Ancestors(l.root), l.root)
	watches, err := k.watches(l.Rel, w)
	return t, slices.DeleteFunc(watches, func(w *ir.Watch) bool {
		return slices.ContainsFunc(above, func(r *catalog.Relation) bool { return r.OID == ir.TableOfSide(w.ForeignKey, w.Side).OID })
	}), err
}

// assignments returns those of the partitioned table for the leaf's columns.
func (l writtenLeaf) assignments(set []ir.Assign, expr func(ir.Assign) ir.Expr) []ir.Assign {
	out := make([]ir.Assign, len(set))
	for i, a := range set {
		out[i] = ir.Assign{Attr: l.Attrs[a.Attr], Expr: expr(a), Generated: a.Generated, Sent: a.Sent}
	}
	return out
}

// Insert implements ir.LeafBinder.
func (p *partitionBinder) Insert(leaf *ir.Leaf, checks []ir.Check, conflict *ir.OnConflict) (*ir.Insert, error) {
	l, letters := writtenLeaf{leaf, p.rel}, "a"
	if conflict != nil && conflict.DoUpdate {
		letters = "aw"
	}
	return bindLeaf(p.env, l, letters, func(k *block) (n *ir.Insert, err error) {
		n = &ir.Insert{Rel: l.Rel, Source: &ir.Values{}}
		if n.Triggers, err = bindTriggers(k.b, l.Rel, catalog.TriggerInsert, nil); err != nil {
			return nil, err
		}
		if n.Triggers, n.Watches, err = l.rules(k, n.Triggers, ir.Change{Kind: 'i'}); err != nil {
			return nil, err
		}
		if n.Checks, err = l.checks(k, checks, nil, n.Triggers != nil || l.root.Partition != nil); err == nil && conflict != nil {
			n.OnConflict, err = l.onConflict(k, conflict)
			err = cmp.Or(err, excluder{k.b, l.Rel}.arbitrate(n))
		}
		return n, err
	})
}

func (l writtenLeaf) onConflict(k *block, outer *ir.OnConflict) (o *ir.OnConflict, err error) {
	o = &ir.OnConflict{DoUpdate: outer.DoUpdate, Where: l.over(outer.Where)}
	for _, arbiter := range outer.Arbiters {
		x := attachedIndex(k.b.env.Catalog, l.Rel, arbiter)
		if x == nil {
			return nil, types.Errorf("42P10", "partition %q has no index that is attached to %q", l.Rel.Name, arbiter.Name)
		}
		o.Arbiters = append(o.Arbiters, l.Rel.Enforcer(x))
	}
	if len(o.Arbiters) == 0 {
		return o, immediate(l.Rel.AllIndexes()...)
	}
	if !o.DoUpdate {
		return o, nil
	}
	if o.Triggers, o.Set, err = updateTriggers(k.b, l.Rel, l.assignments(outer.Set, func(a ir.Assign) ir.Expr { return l.over(a.Expr) })); err != nil {
		return nil, err
	}
	if o.Checks, err = l.checks(k, outer.Checks, checkedColumns(o.Triggers, o.Set), true); err != nil {
		return nil, err
	}
	o.Triggers, o.Watches, err = l.rules(k, o.Triggers, ir.UpdateOf(o.Set))
	return o, err
}

// attachedIndex returns the index of a leaf that is attached to that of an ancestor, or nil.
func attachedIndex(cat *catalog.Catalog, leaf *catalog.Relation, ancestor *catalog.Index) *catalog.Index {
	for _, x := range leaf.AllIndexes() {
		parent := x.Parent
		for _, r := range cat.Ancestors(leaf) {
			if parent == ancestor.OID {
				return x
			}
			above, ok := r.IndexByOID(parent)
			if !ok {
				break
			}
			parent = above.Parent
		}
	}
	return nil
}

// Update implements ir.LeafBinder.
func (p *partitionBinder) Update(leaf *ir.Leaf, outer *ir.Update) (*ir.Update, error) {
	l := writtenLeaf{leaf, p.rel}
	return bindLeaf(p.env, l, "w", func(k *block) (n *ir.Update, err error) {
		n = &ir.Update{Rel: l.Rel, Source: &ir.Values{}, Backfill: outer.Backfill}
		set := l.assignments(outer.Set, func(a ir.Assign) ir.Expr {
			if a.Generated {
				return l.over(a.Expr)
			}
			return ir.NullOf(a.Expr.Type())
		})
		if n.Triggers, n.Set, err = updateTriggers(k.b, l.Rel, set); err != nil {
			return nil, err
		}
		if n.Checks, err = l.checks(k, outer.Checks, checkedColumns(n.Triggers, n.Set), false); err != nil {
			return nil, err
		}
		n.Triggers, n.Watches, err = l.rules(k, n.Triggers, ir.UpdateOf(n.Set))
		return n, err
	})
}

// Delete implements ir.LeafBinder.
func (p *partitionBinder) Delete(leaf *ir.Leaf) (*ir.Delete, error) {
	l := writtenLeaf{leaf, p.rel}
	return bindLeaf(p.env, l, "d", func(k *block) (n *ir.Delete, err error) {
		n = &ir.Delete{Rel: l.Rel, Source: &ir.Values{}}
		if n.Triggers, err = bindTriggers(k.b, l.Rel, catalog.TriggerDelete, nil); err == nil {
			n.Triggers, n.Watches, err = l.rules(k, n.Triggers, ir.Change{Kind: 'd'})
		}
		return n, err
	})
}

// Generated implements ir.LeafBinder.
func (p *partitionBinder) Generated(leaf *ir.Leaf) ([]ir.Assign, error) {
	return newBinder(p.env).topBlock().regenerate(nil, leaf.Rel, regenerateAll)
}
