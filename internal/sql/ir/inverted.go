package ir

import (
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/inverted"
)

// TermKey is one key of an inverted index.
type TermKey struct {
	Index  *catalog.Index
	Number int // its position in Index.Keys
	Kind   inverted.Kind
}

// TermCond is a tree of conditions that inverted indexes narrow down. A leaf is "Key Op Value". An
// inner node requires all of Args, or with Any one of them. Its leaves may use different indexes.
type TermCond struct {
	Key   TermKey
	Op    string
	Value Expr // reads no column

	Args []*TermCond
	Any  bool

	source Expr // the condition of a leaf
}

func (c *TermCond) mapExprs(f func(Expr) Expr) *TermCond {
	if c == nil {
		return nil
	}
	out := *c
	if c.Args == nil {
		out.Value = f(c.Value)
		return &out
	}
	out.Args = make([]*TermCond, len(c.Args))
	for i, arg := range c.Args {
		out.Args[i] = arg.mapExprs(f)
	}
	return &out
}

// TermLeaves returns the leaves of a tree, which may be nil.
func TermLeaves(c *TermCond) (out []*TermCond) {
	if c == nil {
		return nil
	}
	if c.Args == nil {
		return []*TermCond{c}
	}
	for _, arg := range c.Args {
		out = append(out, TermLeaves(arg)...)
	}
	return out
}

// TermExpr returns the tree as a condition over the scan's row.
func TermExpr(c *TermCond) Expr {
	if c == nil {
		return nil
	}
	var args []Expr
	for _, arg := range c.Args {
		args = append(args, TermExpr(arg))
	}
	switch {
	case args == nil:
		return c.source
	case c.Any:
		return &Or{args}
	}
	return &And{args}
}

// Ranking says that only the K best rows of a scan are wanted, by a score that the postings of an
// inverted index determine. A source may leave out other rows, and returns rows in any order.
type Ranking struct {
	Key   TermKey
	Query Expr          // a tsquery or a sparse vector
	Func  *builtin.Func // for text: ts_rank, ts_rank_cd or bm25, highest first
	Args  []Expr        // its arguments other than the vector and the query
	Op    string        // for sparse vectors: the distance operator, nearest first
	Dims  int           // of the indexed sparse vectors
	K     Expr
	Ties  bool      // rows that tie with the Kth are wanted too
	Rest  *TermCond // the scan's other indexed conditions, or nil
}

func (r *Ranking) mapExprs(f func(Expr) Expr) *Ranking {
	if r == nil {
		return nil
	}
	c := *r
	c.Query, c.K, c.Rest = f(r.Query), f(r.K), r.Rest.mapExprs(f)
	c.Args, _ = MapList(r.Args, f)
	return &c
}
