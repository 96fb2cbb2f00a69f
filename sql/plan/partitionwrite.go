package plan

import (
	"cmp"
	"slices"
	"sync"

	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Partitions plans the writes and row locks of a partitioned table's leaves when rows reach them, so
// that the cost of a statement does not grow with the leaves that it does not touch.
//
// A node on the partitioned table keeps what belongs to the statement: assignments, RETURNING,
// policies, statement triggers, and the foreign keys of that table and its ancestors. The nodes of
// the leaves add constraints, row triggers and the other foreign keys. Partitions is safe for
// concurrent use.
type Partitions struct {
	Rel *catalog.Relation

	env Env // without a session's context
	mu  struct {
		sync.Mutex
		keys   map[types.OID][]Expr
		leaves map[types.OID]*Leaf
	}
}

// Leaf is a table that stores rows of a partitioned one.
type Leaf struct {
	Rel *catalog.Relation
	// Attrs has the position in Rel of each column of the partitioned table, or -1.
	Attrs []int

	of *Partitions
	mu struct {
		sync.Mutex
		nodes map[Node]Node // by the node on the partitioned table
	}
}

// partitionsOf returns nil for a table that is not partitioned.
func partitionsOf(b *binder, rel *catalog.Relation) *Partitions {
	if !rel.Partitioned() || b.env.Checked {
		return nil
	}
	e := b.env
	p := &Partitions{Rel: rel, env: Env{Catalog: e.Catalog, SearchPath: e.SearchPath, Fires: e.Fires, Replica: e.Replica, Backfill: e.Backfill, Functions: e.Functions}}
	p.mu.keys, p.mu.leaves = map[types.OID][]Expr{}, map[types.OID]*Leaf{}
	return p
}

// partitionsWritten returns the Partitions of a writing node, or nil.
func partitionsWritten(n Node) *Partitions {
	switch n := n.(type) {
	case *Insert:
		return n.Partitions
	case *Update:
		return n.Partitions
	case *Delete:
		return n.Partitions
	}
	return nil
}

// partitionKey binds the key of a partitioned table over a row of rel, which is in its tree.
func partitionKey(b *binder, parent, rel *catalog.Relation) (key []Expr, err error) {
	defer b.ofCatalog()()
	k := b.topBlock()
	k.scope = rowScope(rel)
	for _, part := range parent.Partitioning.Keys {
		var x Expr
		if part.Column != 0 {
			c, _ := rel.Column(parent.Columns[part.Column-1].Name)
			x = &Column{int(c.Num) - 1, c.Type, c.Name}
		} else if x, err = k.expr(part.ParsedExpr()); err != nil {
			return nil, err
		}
		key = append(key, b.fold(x))
	}
	return key, nil
}

// partitionConstraint returns the condition that a row belongs in a partition at all levels.
func partitionConstraint(b *binder, rel *catalog.Relation) (Expr, error) {
	var conds []Expr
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
		conds, below = append(conds, &Call{Fn: fn, Args: key, Typ: boolType}), parent.OID
	}
	return conjoin(conds), nil
}

// BindPartitionConstraint returns the condition on a partition's rows, over a row of it.
func BindPartitionConstraint(rel *catalog.Relation, env Env) (Expr, error) {
	return partitionConstraint(newBinder(env), rel)
}

// withPartitionCheck adds the partition constraint to the checks of a table that is a partition.
func withPartitionCheck(b *binder, rel *catalog.Relation, checks []Check) ([]Check, error) {
	if b.env.Catalog.Database().Importing != "" { // a restore runs no user code, and the source has checked its rows
		return checks, nil
	}
	if rel.Partition == nil {
		return checks, nil
	}
	cond, err := partitionConstraint(b, rel)
	return append(checks, Check{Attr: -1, Expr: cond, Partition: true}), err
}

// Route returns the leaf for a row of the partitioned table, or 23514. eval computes a key over
// that row.
func (p *Partitions) Route(eval func(key []Expr) ([]types.Value, error)) (*Leaf, error) {
	rel := p.Rel
	for rel.Partitioned() {
		exprs, err := p.key(rel)
		if err != nil {
			return nil, err
		}
		key, err := eval(exprs)
		if err != nil {
			return nil, err
		}
		child := p.env.Catalog.PartitionFor(rel, key)
		if child == nil {
			return nil, errNoPartition(rel, key)
		}
		rel = child
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	leaf := p.mu.leaves[rel.OID]
	if leaf == nil {
		if len(p.mu.leaves) >= variantLeavesMax {
			clear(p.mu.leaves)
		}
		leaf = &Leaf{Rel: rel, Attrs: p.Rel.ColumnsIn(rel), of: p}
		leaf.mu.nodes, p.mu.leaves[rel.OID] = map[Node]Node{}, leaf
	}
	return leaf, nil
}

func (p *Partitions) key(level *catalog.Relation) (key []Expr, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if key = p.mu.keys[level.OID]; key == nil {
		key, err = partitionKey(newBinder(p.env), level, p.Rel)
		p.mu.keys[level.OID] = key
	}
	return key, err
}

func errNoPartition(parent *catalog.Relation, key []types.Value) error {
	var names, values []byte
	for i, k := range parent.Partitioning.Keys {
		if i > 0 {
			names, values = append(names, ", "...), append(values, ", "...)
		}
		if names = append(names, k.Expr...); k.Column != 0 {
			names = append(names, parent.Columns[k.Column-1].Name...)
		}
		if key[i].IsNull() {
			values = append(values, "null"...)
		} else {
			values = types.AppendText(values, parent.Partitioning.Types[i], key[i], nil)
		}
	}
	e := types.Errorf("23514", "no partition of relation %q found for row", parent.Name).
		WithDetail("Partition key of the failing row contains (%s) = (%s).", names, values)
	e.Schema, e.Table = parent.Schema, parent.Name
	return e
}

// leafNodesMax bounds the nodes that a Leaf keeps: each variant of a plan, and each batch of a COPY,
// has its own.
const leafNodesMax = 16

// derived returns the leaf's counterpart of a node, and makes it on first use. letter is the privilege
// of the write.
func derived[N Node](l *Leaf, of Node, letter string, build func(k *block) (N, error)) (N, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n, ok := l.mu.nodes[of].(N); ok {
		return n, nil
	}
	b := newBinder(l.of.env)
	n, err := build(b.topBlock())
	if err == nil && b.env.Fires {
		err = Replicable(b.env.Catalog, []*Permission{{Rel: l.Rel, Letters: letter}})
	}
	if err == nil {
		if len(l.mu.nodes) >= leafNodesMax {
			clear(l.mu.nodes)
		}
		l.mu.nodes[of] = n
	}
	return n, err
}

// over returns an expression over rows of the partitioned table, side by side, as one over such rows
// of the leaf.
func (l *Leaf) over(e Expr) Expr {
	if e == nil {
		return nil
	}
	return Map(e, func(x Expr) (Expr, bool) {
		c, ok := x.(*Column)
		if !ok {
			return nil, false
		}
		at := l.Attrs[c.Index%len(l.Attrs)]
		if at < 0 {
			return nullOf(c.Typ), true
		}
		return &Column{c.Index/len(l.Attrs)*len(l.Rel.Columns) + at, c.Typ, c.Name}, true
	})
}

// checks returns the leaf's constraints between the policies and the views' conditions in outer. Routing
// has proved the partition constraint unless the row can have changed since.
func (l *Leaf) checks(k *block, outer []Check, set []Assign, changed bool) ([]Check, error) {
	own, err := k.checks(l.Rel, set)
	own = slices.DeleteFunc(own, func(c Check) bool { return c.Partition && !changed })
	for i, c := range own {
		if c.Expr != nil {
			own[i].Expr = k.b.fold(c.Expr)
		}
	}
	var policies []Check
	for _, c := range outer {
		switch c.Expr = l.over(c.Expr); {
		case c.Policy:
			policies = append(policies, c)
		case c.View:
			own = append(own, c)
		}
	}
	return append(policies, own...), err
}

// rules returns the leaf's row triggers, and the foreign keys that the partitioned table's node does
// not watch.
func (l *Leaf) rules(k *block, t *Triggers, w write) (*Triggers, []*Watch, error) {
	if t != nil {
		if t.BeforeStatement, t.AfterStatement, t.Transitions = nil, nil, false; len(t.BeforeRow)+len(t.AfterRow) == 0 {
			t = nil
		}
	}
	above := append(k.b.env.Catalog.Ancestors(l.of.Rel), l.of.Rel)
	watches, err := k.watches(l.Rel, w)
	return t, slices.DeleteFunc(watches, func(w *Watch) bool {
		return slices.ContainsFunc(above, func(r *catalog.Relation) bool { return r.OID == w.table(w.Side).OID })
	}), err
}

// assignments returns those of the partitioned table for the leaf's columns.
func (l *Leaf) assignments(set []Assign, expr func(Assign) Expr) []Assign {
	out := make([]Assign, len(set))
	for i, a := range set {
		out[i] = Assign{Attr: l.Attrs[a.Attr], Expr: expr(a), Generated: a.Generated}
	}
	return out
}

// Insert returns the node that inserts rows into the leaf, for an *Insert on the partitioned table or
// for an *Update that moves rows. It has no source and no RETURNING.
func (l *Leaf) Insert(of Node) (*Insert, error) {
	outer, _ := of.(*Insert)
	letters := "a"
	if outer != nil && outer.upserts() {
		letters = "aw"
	}
	return derived(l, of, letters, func(k *block) (n *Insert, err error) {
		n = &Insert{Rel: l.Rel, Source: &Values{}}
		if n.Triggers, err = bindTriggers(k.b, l.Rel, catalog.TriggerInsert, nil); err != nil {
			return nil, err
		}
		if n.Triggers, n.Watches, err = l.rules(k, n.Triggers, write{kind: 'i'}); err != nil {
			return nil, err
		}
		var checks []Check
		if outer != nil {
			checks = outer.Checks
		}
		if n.Checks, err = l.checks(k, checks, nil, n.Triggers != nil || l.of.Rel.Partition != nil); err == nil && outer != nil && outer.OnConflict != nil {
			n.OnConflict, err = l.onConflict(k, outer.OnConflict)
			err = cmp.Or(err, excluder{k.b, l.Rel}.arbitrate(n))
		}
		return n, err
	})
}

func (l *Leaf) onConflict(k *block, outer *OnConflict) (o *OnConflict, err error) {
	o = &OnConflict{DoUpdate: outer.DoUpdate, Where: l.over(outer.Where)}
	for _, arbiter := range outer.Arbiters {
		x := attachedIndex(k.b.env.Catalog, l.Rel, arbiter)
		if x == nil {
			return nil, types.Errorf("42P10", "partition %q has no index that is attached to %q", l.Rel.Name, arbiter.Name)
		}
		o.Arbiters = append(o.Arbiters, l.Rel.Enforcer(x))
	}
	if !o.DoUpdate {
		return o, nil
	}
	if o.Triggers, o.Set, err = updateTriggers(k.b, l.Rel, l.assignments(outer.Set, func(a Assign) Expr { return l.over(a.Expr) })); err != nil {
		return nil, err
	}
	if o.Checks, err = l.checks(k, outer.Checks, checkedColumns(o.Triggers, o.Set), true); err != nil {
		return nil, err
	}
	o.Triggers, o.Watches, err = l.rules(k, o.Triggers, updateOf(o.Set))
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

// Update returns the node that stores changed rows in the leaf. Its assignments only tell which
// columns may have changed, and it does not check the partition constraint or the statement's conditions.
func (l *Leaf) Update(outer *Update) (*Update, error) {
	return derived(l, updateKey{outer}, "w", func(k *block) (n *Update, err error) {
		n = &Update{Rel: l.Rel, Source: &Values{}, Backfill: outer.Backfill}
		set := l.assignments(outer.Set, func(a Assign) Expr {
			if a.Generated {
				return l.over(a.Expr)
			}
			return nullOf(a.Expr.Type())
		})
		if n.Triggers, n.Set, err = updateTriggers(k.b, l.Rel, set); err != nil {
			return nil, err
		}
		if n.Checks, err = l.checks(k, nil, checkedColumns(n.Triggers, n.Set), false); err != nil {
			return nil, err
		}
		n.Triggers, n.Watches, err = l.rules(k, n.Triggers, updateOf(n.Set))
		return n, err
	})
}

// These keep the three nodes apart that one Update can have in a leaf.
type (
	updateKey struct{ Node }
	deleteKey struct{ Node }
)

// Delete returns the node that deletes rows of the leaf, for a *Delete on the partitioned table or for
// an *Update that moves rows.
func (l *Leaf) Delete(outer Node) (*Delete, error) {
	return derived(l, deleteKey{outer}, "d", func(k *block) (n *Delete, err error) {
		n = &Delete{Rel: l.Rel, Source: &Values{}}
		if n.Triggers, err = bindTriggers(k.b, l.Rel, catalog.TriggerDelete, nil); err == nil {
			n.Triggers, n.Watches, err = l.rules(k, n.Triggers, write{kind: 'd'})
		}
		return n, err
	})
}

// IdentityAttrs returns the positions of the columns that find a row of the partitioned table: its leaf,
// and its key there.
func (p *Partitions) IdentityAttrs() (attrs []int) {
	if key := p.Rel.PrimaryKey; !key.Hidden && !key.Incomplete {
		return KeyPositions(p.Rel)
	}
	for i, c := range p.Rel.Columns {
		if !c.Dropped {
			attrs = append(attrs, i)
		}
	}
	return attrs
}
