package exec

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Writers tracks a session's UPDATE and DELETE statements while their triggers and functions run. Each has
// read its rows already, so it would overwrite what nested statements do to them. It also tells observers
// of the rows that the session changes.
type Writers struct {
	active    []*writer
	observers []Observer
	changes   int // made by nested statements so far
}

// Tables returns the tables of the tracked statements and of the observers. ws may be nil.
func (ws *Writers) Tables() (tables []types.OID) {
	if ws == nil || len(ws.active)+len(ws.observers) == 0 {
		return nil
	}
	for _, w := range ws.active {
		tables = append(tables, w.table.OID)
	}
	for _, o := range ws.observers {
		for _, t := range o.Targets() {
			tables = append(tables, t.Rel.OID)
		}
	}
	slices.Sort(tables)
	return slices.Compact(tables)
}

// Mark returns the point to which Undo goes back.
func (ws *Writers) Mark() int { return ws.changes }

// Undo forgets the changes since a mark, which have been rolled back.
func (ws *Writers) Undo(mark int) {
	if ws.changes == mark {
		return
	}
	for _, o := range ws.observers {
		o.Undo(mark)
	}
	for _, w := range ws.active {
		maps.DeleteFunc(w.overtaken, func(_ string, number int) bool { return number > mark })
	}
}

// enter tracks a statement until leave is called, if its triggers may run others.
func (ws *Writers) enter(w *writer) (leave func()) {
	if ws == nil || !w.single || w.table.Kind != catalog.KindTable {
		return func() {}
	}
	w.overtaken, w.depth = map[string]int{}, len(ws.active)
	ws.active = append(ws.active, w)
	return func() { ws.active = slices.Delete(ws.active, w.depth, len(ws.active)) }
}

// changed reports a row that w has changed to the statements around it, and to the observers.
func (ws *Writers) changed(w *writer, old, fresh types.Row) error {
	if ws == nil {
		return nil
	}
	around := ws.active
	if w.overtaken != nil {
		around = around[:w.depth]
	}
	for _, outer := range around {
		if !mayShareRows(outer.table, w.table) {
			continue
		}
		key, err := w.keyOf(old)
		if err != nil {
			return err
		}
		if outer.overtaken[key] == 0 {
			ws.changes++
			outer.overtaken[key] = ws.changes
		}
	}
	return ws.notify(w, old, fresh)
}

// mayShareRows reports whether two tables are the same, or may be in the same tree of partitions.
func mayShareRows(a, b *catalog.Relation) bool {
	inTree := func(r *catalog.Relation) bool { return r.Partitioned() || r.Partition != nil }
	return a.OID == b.OID || inTree(a) && inTree(b)
}

// keyOf identifies a row by the table that stores it, whichever ancestor a statement names.
func (w *writer) keyOf(row types.Row) (string, error) {
	table := w.table
	if w.leaves != nil {
		leaf, err := w.leaves.route(row)
		if err != nil {
			return "", err
		}
		table, row = leaf.Rel, toLeaf(leaf, row)
	}
	return storedKey(table, row), nil
}

// storedKey identifies a row of a table that is not partitioned.
func storedKey(table *catalog.Relation, row types.Row) string {
	key := binary.BigEndian.AppendUint32(nil, uint32(table.OID))
	for _, i := range ir.KeyPositions(table) {
		key = types.AppendKey(key, row[i], false, false)
	}
	return string(key)
}

// checkUnchanged refuses to write a row that a trigger's statement has changed. w may be nil.
func (w *writer) checkUnchanged(row types.Row) error {
	if w == nil || len(w.overtaken) == 0 {
		return nil
	}
	if key, err := w.keyOf(row); err != nil || w.overtaken[key] == 0 {
		return err
	}
	return types.Errorf("27000", "tuple to be %s was already modified by an operation triggered by the current command", w.action).
		WithHint("Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.")
}

// inOrder returns the locked rows in the order in which they are changed. Whether a trigger overtakes the statement depends
// on it, as do the numbers that it draws and the order of AFTER triggers, so the rows of shards are sorted by their key, as one node stores them.
func (w *writer) inOrder(env *Env, rows Rows) (Rows, error) {
	if shows := w.ordered || w.single && env.Nested != nil; !shows || w.total < 2 || env.run.merging != nil || w.table.Kind != catalog.KindTable || !hasOrderOfShards(w.source) {
		return rows, nil
	}
	n, columns := &ir.Sort{Input: w.source}, w.source.Cols()
	if w.leaves != nil {
		n.Keys = append(n.Keys, ir.SortKey{Expr: w.leaves.position(columns[:w.rel])})
	}
	for _, i := range w.storedOrder() {
		n.Keys = append(n.Keys, ir.SortKey{Expr: &ir.Column{Index: i, Typ: columns[i].Type}})
	}
	s, err := env.sorter(n.Keys)
	if err != nil {
		return nil, err
	}
	all := env.newSorting(s)
	return &deferred{inputs: []Rows{rows}, also: all.close, start: func(ctx context.Context) (Rows, error) {
		return env.sortRows(ctx, n, all, &cursor{rows: rows})
	}}, nil
}

// showsOrder reports whether sequences or AFTER triggers can tell the order of a node's rows.
func showsOrder(n ir.Node) bool {
	return binder.DrawsNumbers(n) || slices.ContainsFunc(ir.TriggersOf(n), func(t *ir.Triggers) bool { return len(t.AfterRow) > 0 })
}

// storedOrder returns the columns by which a table, or each of its partitions, orders its rows.
func (w *writer) storedOrder() []int {
	if id, ok := w.table.RowID(); ok && w.leaves != nil {
		return []int{int(id.Num) - 1}
	}
	return ir.KeyPositions(w.table)
}

// position returns an expression for the place of a row's leaf among all partitions.
func (l *leafWriters) position(columns []ir.Col) ir.Expr {
	places := map[types.OID]int64{}
	for i, r := range l.partitions.Descendants() {
		places[r.OID] = int64(i)
	}
	fn := &builtin.Func{Name: "helios.leaf_position", Kind: 'f', Volatility: 'v', Ret: types.Int8OID}
	fn.Eval = func(_ *builtin.Context, row []types.Value) (types.Value, error) {
		leaf, err := l.route(row)
		if err != nil {
			return types.Null, err
		}
		return types.Int(places[leaf.Rel.OID]), nil
	}
	call := &ir.Call{Fn: fn, Typ: types.T(fn.Ret)}
	for i, c := range columns {
		call.Args = append(call.Args, &ir.Column{Index: i, Typ: c.Type})
	}
	return call
}

// hasOrderOfShards reports whether a plan gathers rows, and joins them with no list or sorted query, by which a statement
// could ask for an order.
func hasOrderOfShards(plan ir.Node) bool {
	gathers, joins, ordered := false, false, false
	seen := map[*ir.CTE]bool{}
	var visit func(ir.Node) bool
	visit = func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Gather:
			gathers, ordered = true, ordered || len(n.MergeKeys) > 0
		case *ir.Join:
			joins = true
		case *ir.Sort, *ir.Values, *ir.FuncScan, *ir.WorkScan:
			ordered = true
		case *ir.CTEScan:
			if !seen[n.CTE] {
				seen[n.CTE] = true
				ir.EachNode(n.CTE.Plan, visit)
				ir.EachNode(n.CTE.Recursive, visit)
			}
		}
		return true
	}
	ir.EachNode(plan, visit)
	return gathers && !(joins && ordered)
}
