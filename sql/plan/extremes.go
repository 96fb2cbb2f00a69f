package plan

import "github.com/heliosdb/helios/types"

// extremes has min and max read the first rows in the order of their argument instead of all
// rows, where indexes have that order; nil where they do not.
func (e *estimator) extremes(n *Aggregate, gives InOrderer) Node {
	if len(n.Group) > 0 || n.Sets != nil || len(n.Aggs) == 0 || !readsOneTable(n.Input) {
		return nil
	}
	var rows Node
	for _, a := range n.Aggs {
		if a.Agg == nil || a.Agg.Name != "min" && a.Agg.Name != "max" || a.Filter != nil || len(a.Args) != 1 || fixed(a.Args[0]) {
			return nil
		}
		last := a.Agg.Name == "max"
		in := n.Input
		if !storedNotNull(in, a.Args[0]) {
			in = push(e.budget, &Filter{in, &IsNull{Arg: a.Args[0], Not: true}}, nil)
		}
		one := &Const{types.Int(1), types.T(types.Int8OID)}
		first := e.inItsOrder(&Sort{in, []SortKey{{a.Args[0], last, last}}, one}, gives)
		if first == nil {
			return nil
		}
		if first = (&Limit{Input: first, Count: one}); rows == nil {
			rows = first
		} else { // each aggregate finds its own among them
			rows = &SetOp{Op: "union", All: true, Left: rows, Right: first, Columns: n.Input.Cols()}
		}
	}
	c := *n
	c.Input = rows
	return &c
}

// readsOneTable tells whether a node gives rows of one stored table.
func readsOneTable(n Node) bool {
	for {
		switch in := n.(type) {
		case *Project:
			n = in.Input
		case *Scan:
			return !in.Rel.Local()
		default:
			return false
		}
	}
}

func storedNotNull(n Node, e Expr) bool {
	c, ok := unrelabel(e).(*Column)
	if !ok {
		return false
	}
	scan, num := storedColumn(n, c.Index)
	return scan != nil && scan.Rel.Columns[num-1].NotNull
}
