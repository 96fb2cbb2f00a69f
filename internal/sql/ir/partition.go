package ir

import (
	"sync"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// LeafBinder binds for Partitions what is needed only once a row reaches a leaf. Its methods may be
// called concurrently.
type LeafBinder interface {
	// Key binds the key of a partitioned table in the tree over a row of the tree's root.
	Key(level *catalog.Relation) ([]Expr, error)
	// Insert binds the node of Leaf.Insert, given the statement's checks and its ON CONFLICT, if any.
	Insert(l *Leaf, checks []Check, conflict *OnConflict) (*Insert, error)
	// Update binds the node of Leaf.Update.
	Update(l *Leaf, outer *Update) (*Update, error)
	// Delete binds the node of Leaf.Delete.
	Delete(l *Leaf) (*Delete, error)
	// Generated binds the result of Leaf.Generated.
	Generated(l *Leaf) ([]Assign, error)
}

// NewPartitions returns the Partitions of a partitioned table, with nothing bound yet.
func NewPartitions(rel *catalog.Relation, cat *catalog.Catalog, b LeafBinder) *Partitions {
	p := &Partitions{Rel: rel, catalog: cat, binder: b}
	p.mu.keys, p.mu.leaves = map[types.OID][]Expr{}, map[types.OID]*Leaf{}
	return p
}

// PartitionsWritten returns the Partitions of a writing node, or nil.
func PartitionsWritten(n Node) *Partitions {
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

// routedLeavesMax bounds the leaves that a Partitions keeps.
const routedLeavesMax = 512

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

// derived returns the leaf's counterpart of a node, and binds it on first use.
func derived[N Node](l *Leaf, of Node, bind func() (N, error)) (N, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n, ok := l.mu.nodes[of].(N); ok {
		return n, nil
	}
	n, err := bind()
	if err == nil {
		if len(l.mu.nodes) >= leafNodesMax {
			clear(l.mu.nodes)
		}
		l.mu.nodes[of] = n
	}
	return n, err
}

// These keep the three nodes apart that one Update can have in a leaf.
type (
	updateKey struct{ Node }
	deleteKey struct{ Node }
)

// Partitions plans the writes and row locks of a partitioned table's leaves when rows reach them, so
// that the cost of a statement does not grow with the leaves that it does not touch.
//
// A node on the partitioned table keeps what belongs to the statement: assignments, RETURNING,
// statement triggers, and the foreign keys of that table and its ancestors. The node of the leaf that
// stores a row fires the row triggers, then checks the statement's policies, the leaf's constraints
// and the views' conditions, and watches the other foreign keys. Partitions is safe for concurrent use.
type Partitions struct {
	Rel *catalog.Relation

	catalog *catalog.Catalog
	binder  LeafBinder
	mu      struct {
		sync.Mutex
		keys   map[types.OID][]Expr
		leaves map[types.OID]*Leaf
	}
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
		child := p.catalog.PartitionFor(rel, key)
		if child == nil {
			return nil, errNoPartition(rel, key)
		}
		rel = child
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	leaf := p.mu.leaves[rel.OID]
	if leaf == nil {
		if len(p.mu.leaves) >= routedLeavesMax {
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
		key, err = p.binder.Key(level)
		p.mu.keys[level.OID] = key
	}
	return key, err
}

// Descendants returns the partitions at all levels, in the order in which a scan reads them.
func (p *Partitions) Descendants() []*catalog.Relation { return p.catalog.Descendants(p.Rel) }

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

// Insert returns the node that inserts rows into the leaf, for an *Insert on the partitioned table or
// for an *Update that moves rows. It has no source and no RETURNING.
func (l *Leaf) Insert(of Node) (*Insert, error) {
	return derived(l, of, func() (*Insert, error) {
		if outer, ok := of.(*Insert); ok {
			return l.of.binder.Insert(l, outer.Checks, outer.OnConflict)
		}
		return l.of.binder.Insert(l, of.(*Update).Checks, nil)
	})
}

// Update returns the node that stores changed rows in the leaf. Its assignments only tell which
// columns may have changed, and it does not check the partition constraint.
func (l *Leaf) Update(outer *Update) (*Update, error) {
	return derived(l, updateKey{outer}, func() (*Update, error) { return l.of.binder.Update(l, outer) })
}

// Generated returns the assignments that compute the generated columns of a row of the leaf.
func (l *Leaf) Generated() ([]Assign, error) { return l.of.binder.Generated(l) }

// Delete returns the node that deletes rows of the leaf, for a *Delete on the partitioned table or for
// an *Update that moves rows.
func (l *Leaf) Delete(outer Node) (*Delete, error) {
	return derived(l, deleteKey{outer}, func() (*Delete, error) { return l.of.binder.Delete(l) })
}
