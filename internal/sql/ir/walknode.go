package ir

import "slices"

// WithInputs gives a copy of n with f applied to each input.
func WithInputs(n Node, f func(Node) Node) Node {
	switch n := n.(type) {
	case *With:
		c := &With{CTEs: n.CTEs, Body: f(n.Body)}
		for _, cte := range n.CTEs { // CTEScans point at them: changed in place
			cte.Plan = f(cte.Plan)
			if cte.Recursive != nil {
				cte.Recursive = f(cte.Recursive)
			}
		}
		return c
	case *InitPlans:
		return MapInitPlans(n, f)
	case *Filter:
		return &Filter{f(n.Input), n.Cond}
	case *Barrier:
		return &Barrier{f(n.Input)}
	case *Project:
		return &Project{f(n.Input), n.Exprs, n.Columns}
	case *ProjectSet:
		return &ProjectSet{f(n.Input), n.Funcs, n.Columns}
	case *Sort:
		return &Sort{f(n.Input), n.Keys, n.Bound}
	case *Widen:
		return n.withInputs(f)
	case *Broadcast:
		return n.withInputs(f)
	case *Pages:
		return n.withInputs(f)
	case *Presorted:
		c := *n
		c.Input = f(n.Input)
		return &c
	case *Limit:
		return LimitOver(n, f(n.Input))
	case *Aggregate:
		return AggregateOver(n, f(n.Input))
	case *Distinct:
		return &Distinct{f(n.Input), n.On}
	case *WindowAgg:
		return &WindowAgg{f(n.Input), n.Partition, n.Order, n.Funcs, n.Columns}
	case *Lock:
		c := *n
		c.Input = f(n.Input)
		return &c
	case *Join:
		c := *n
		c.Left, c.Right = f(n.Left), f(n.Right)
		return &c
	case *SetOp:
		c := *n
		c.Left, c.Right = f(n.Left), f(n.Right)
		return &c
	}
	return withWriteInputs(n, f)
}

func withWriteInputs(n Node, f func(Node) Node) Node {
	switch n := n.(type) {
	case *Merge:
		c := &Merge{Rel: n.Rel, Branches: n.Branches}
		for _, part := range n.Parts {
			c.Parts = append(c.Parts, f(part))
		}
		return c
	case *Insert:
		c := *n
		c.Source = f(n.Source)
		return &c
	case *Update:
		c := *n
		c.Source = f(n.Source)
		return &c
	case *Delete:
		c := *n
		c.Source = f(n.Source)
		return &c
	}
	return n
}

// WithExprs gives a copy of n with f applied to each of its own expressions; nil
// expressions are left out.
func WithExprs(n Node, f func(Expr) Expr) Node {
	opt := func(e Expr) Expr {
		if e == nil {
			return nil
		}
		return f(e)
	}
	list := func(es []Expr) []Expr {
		out, _ := MapList(es, f)
		return out
	}
	keys := func(ks []SortKey) []SortKey {
		out := slices.Clone(ks)
		for i := range out {
			out[i].Expr = f(out[i].Expr)
		}
		return out
	}
	switch n := n.(type) {
	case *Values:
		c := &Values{Rows: make([][]Expr, len(n.Rows)), Given: n.Given, Columns: n.Columns}
		for i, r := range n.Rows {
			c.Rows[i] = list(r)
		}
		return c
	case *Scan:
		return withScanExprs(n, f, opt)
	case *FuncScan:
		c := *n
		c.Funcs = list(n.Funcs)
		return &c
	case *Filter:
		return &Filter{n.Input, f(n.Cond)}
	case *Project:
		return &Project{n.Input, list(n.Exprs), n.Columns}
	case *ProjectSet:
		return &ProjectSet{n.Input, list(n.Funcs), n.Columns}
	case *Sort:
		return &Sort{n.Input, keys(n.Keys), opt(n.Bound)}
	case *Limit:
		return &Limit{n.Input, opt(n.Count), opt(n.Offset), keys(n.Ties), n.Dense}
	case *Aggregate:
		return withAggExprs(n, list, keys, opt)
	case *Distinct:
		return &Distinct{n.Input, list(n.On)}
	case *WindowAgg:
		c := &WindowAgg{n.Input, list(n.Partition), keys(n.Order), slices.Clone(n.Funcs), n.Columns}
		for i, w := range c.Funcs {
			w.Args, w.Filter, w.Frame = list(w.Args), opt(w.Filter), MapFrameExprs(w.Frame, f)
			c.Funcs[i] = w
		}
		return c
	case *Join:
		c := *n
		c.Cond, c.Args, c.Keys = opt(n.Cond), list(n.Args), slices.Clone(n.Keys)
		for i, k := range c.Keys {
			c.Keys[i] = JoinKey{f(k.Left), f(k.Right), k.Eq}
		}
		return &c
	case *Insert, *Update, *Delete:
		return withWriteExprs(n, f)
	}
	return n
}

func withScanExprs(n *Scan, f, opt func(Expr) Expr) Node {
	c := *n
	c.Filter = opt(n.Filter)
	c.Access = MapAccessExprs(n.Access, f)
	c.Union = make([]*Access, len(n.Union))
	for i, a := range n.Union {
		c.Union[i] = MapAccessExprs(a, f)
	}
	if n.Reach != nil {
		r := *n.Reach
		r.Key, r.Query, r.Within = f(r.Key), f(r.Query), f(r.Within)
		c.Reach = &r
	}
	return &c
}

func withAggExprs(n *Aggregate, list func([]Expr) []Expr, keys func([]SortKey) []SortKey, opt func(Expr) Expr) Node {
	c := &Aggregate{n.Input, list(n.Group), n.Sets, slices.Clone(n.Aggs), n.Columns, n.dependent}
	for i, a := range c.Aggs {
		a.Args, a.OrderBy, a.Filter = list(a.Args), keys(a.OrderBy), opt(a.Filter)
		c.Aggs[i] = a
	}
	return c
}

func withWriteExprs(n Node, f func(Expr) Expr) Node {
	checks := func(cs []Check) []Check {
		out := slices.Clone(cs)
		for i := range out {
			if out[i].Expr != nil {
				out[i].Expr = f(out[i].Expr)
			}
		}
		return out
	}
	set := func(as []Assign) []Assign {
		out := slices.Clone(as)
		for i := range out {
			out[i].Expr = f(out[i].Expr)
		}
		return out
	}
	switch n := n.(type) {
	case *Insert:
		c := *n
		c.Checks = checks(n.Checks)
		c.Returning, _ = MapList(n.Returning, f)
		if n.OnConflict != nil {
			o := *n.OnConflict
			o.Set, o.Checks = set(o.Set), checks(o.Checks)
			if o.Where != nil {
				o.Where = f(o.Where)
			}
			c.OnConflict = &o
		}
		return &c
	case *Update:
		c := *n
		c.Set, c.Checks = set(n.Set), checks(n.Checks)
		c.Returning, _ = MapList(n.Returning, f)
		return &c
	case *Delete:
		c := *n
		c.Returning, _ = MapList(n.Returning, f)
		return &c
	}
	return n
}

// MapAccessExprs returns a copy of an access path with f applied to its expressions, or nil for nil.
func MapAccessExprs(a *Access, f func(Expr) Expr) *Access {
	if a == nil {
		return nil
	}
	c := *a
	c.Prefix = slices.Clone(a.Prefix)
	for i, k := range c.Prefix {
		c.Prefix[i] = k.mapExprs(f)
	}
	bound := func(b *Bound) *Bound {
		if b == nil {
			return nil
		}
		return &Bound{f(b.Value), b.Inclusive, b.source}
	}
	c.Low, c.High = bound(a.Low), bound(a.High)
	c.Terms, c.Ranking = a.Terms.mapExprs(f), a.Ranking.mapExprs(f)
	c.Within = MapAccessExprs(a.Within, f)
	if a.First != nil {
		c.First = f(a.First)
	}
	if a.notes.Arm != nil {
		c.notes.Arm = f(a.notes.Arm)
	}
	if a.Like != nil {
		like := *a.Like
		like.Args = []Expr{a.Like.Args[0], f(a.Like.Args[1])} // the first one reads the scan's row
		c.Like = &like
	}
	return &c
}

func (k KeyCond) mapExprs(f func(Expr) Expr) KeyCond {
	k.Values, _ = MapList(k.Values, f)
	if k.Array != nil {
		k.Array = f(k.Array)
	}
	return k
}

// EachExpr calls f for each expression of the node itself.
func EachExpr(n Node, f func(Expr)) {
	if values, ok := n.(*Values); ok { // may have thousands of rows, which WithExprs would copy
		for _, row := range values.Rows {
			for _, e := range row {
				f(e)
			}
		}
		return
	}
	WithExprs(n, func(e Expr) Expr {
		f(e)
		return e
	})
}

// EachNode visits every node of a plan top down, those inside SubPlans and Gathers
// included, while f gives true.
func EachNode(n Node, f func(Node) bool) {
	if n == nil || !f(n) {
		return
	}
	for _, in := range n.Inputs() {
		EachNode(in, f)
	}
	if g, ok := n.(*Gather); ok {
		EachNode(g.Fragment, f)
	}
	EachSubPlan(n, func(s *SubPlan) { EachNode(s.Plan, f) })
}

// EachSubPlan calls f for each SubPlan of the node's own expressions.
func EachSubPlan(n Node, f func(*SubPlan)) {
	EachExpr(n, func(e Expr) {
		Walk(e, func(x Expr) bool {
			if s, ok := x.(*SubPlan); ok {
				f(s)
			}
			return true
		})
	})
}

// MapSubPlans applies f to every plan inside the node's own expressions.
func MapSubPlans(n Node, f func(Node) Node) Node {
	return MapSubPlan(n, func(s *SubPlan) Node { return f(s.Plan) })
}

// MapSubPlan gives every SubPlan of the node's own expressions the plan that f makes of it.
func MapSubPlan(n Node, f func(*SubPlan) Node) Node {
	has := false
	EachExpr(n, func(e Expr) { has = has || HasSubPlan(e) })
	if !has {
		return n
	}
	var rewrite func(Expr) Expr
	rewrite = func(e Expr) Expr {
		e = MapArgs(e, rewrite)
		if s, ok := e.(*SubPlan); ok {
			c := *s
			c.Plan = f(s)
			return &c
		}
		return e
	}
	return WithExprs(n, rewrite)
}

// WithOwnCTEs copies the common table expressions of a plan, which rewrites change in place.
func WithOwnCTEs(root Node) Node {
	copies := map[*CTE]*CTE{}
	var walk func(Node) Node
	walk = func(n Node) Node {
		switch n := n.(type) {
		case *CTEScan:
			return &CTEScan{copies[n.CTE], n.Alias, n.Columns}
		case *WorkScan:
			return &WorkScan{copies[n.CTE], n.Alias, n.Columns}
		case *With:
			c := &With{Body: n.Body}
			for _, cte := range n.CTEs {
				own := *cte
				copies[cte], c.CTEs = &own, append(c.CTEs, &own)
			}
			return MapSubPlans(WithInputs(c, walk), walk)
		}
		return MapSubPlans(WithInputs(n, walk), walk)
	}
	return walk(root)
}
