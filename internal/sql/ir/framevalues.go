package ir

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A sub-query that reads columns of the row around it, and the right side of a LATERAL, run in a
// frame: the values of that row. A router sends them down where an index of the shards finds rows by
// them. Not each frame costs a flight: the shards are asked for several at once.

// Each is what a Gather asks for several frames at once.
type Each struct {
	// Values are what shards have to know of a frame.
	Values []Expr
	// Gather runs in a frame of its own, which has an array for each of Values with an element
	// for each of the frames. A row begins with the number of its frame, from 1; they come in
	// this order, and within a frame in that of the Gather for one.
	Gather *Gather
}

// frameValues are the values of a frame that a fragment reads, each written as a column.
type frameValues struct {
	list    []Expr
	numbers map[string]int // in list, from 1, by key
}

// number gives the number of a value, from 1.
func (v *frameValues) number(e Expr) int {
	key := Key(e)
	if v.numbers[key] == 0 {
		v.list = append(v.list, e)
		v.numbers[key] = len(v.list)
	}
	return v.numbers[key]
}

// column is how a value of the frame is written.
func (v *frameValues) column(e Expr) sql.Expr {
	return &sql.ColumnRef{Parts: sql.Name{"f", "v" + strconv.Itoa(v.number(e))}, At: -1}
}

// array is what stands for a value of a frame in that of several.
func (v *frameValues) array(e Expr) *Outer {
	return &Outer{v.number(e) - 1, types.T(types.ArrayOf(e.Type().OID)), ColumnName(e)}
}

// node gives a fragment as it stands for several frames: the ways to its rows have arrays.
func (v *frameValues) node(n Node) Node {
	s, ok := n.(*Scan)
	if !ok {
		return WithInputs(n, v.node)
	}
	c := *s
	c.Union = nil
	if c.Access != nil {
		if keys := v.keys(s.Access.Prefix); keys == nil {
			c.Access = nil
		} else {
			c.Access = &Access{Index: s.Access.Index, Prefix: keys}
		}
	}
	return &c
}

// keys gives conditions for several frames; nil where one has no array.
func (v *frameValues) keys(list []KeyCond) []KeyCond {
	out := slices.Clone(list)
	for i, k := range out {
		switch {
		case !k.readsOuter():
		case len(k.Values) == 1 && v.numbers[Key(k.Values[0])] > 0:
			out[i] = KeyCond{Array: v.array(k.Values[0])}
		default:
			return nil
		}
	}
	return out
}

func (v *frameValues) route(r Route) Route {
	r.Keys = v.keys(r.Keys)
	if r.Zone != nil {
		if zone := v.keys([]KeyCond{*r.Zone}); zone != nil {
			r.Zone = &zone[0]
		} else {
			r.Zone = nil
		}
	}
	return r
}

// forFrames writes the query that has a shard run another one, which reads a frame, for each of
// several frames. It gives the rows of g.
func (d *deparser) forFrames(inner *sql.Select, v *frameValues, g *Gather) *sql.Select {
	frames := &sql.FuncTable{Rows: true, Ordinality: true, Alias: &sql.Alias{Name: "f"}}
	for i, e := range v.list {
		unnest := &sql.FuncCall{Name: sql.Name{"unnest"}, Args: []sql.Expr{d.known(v.array(e))}, At: -1}
		frames.Funcs = append(frames.Funcs, unnest)
		frames.Alias.Columns = append(frames.Alias.Columns, "v"+strconv.Itoa(i+1))
	}
	frames.Alias.Columns = append(frames.Alias.Columns, "n")
	rows := &sql.Derived{Lateral: true, Query: inner, Alias: &sql.Alias{Name: "r"}}
	cols := []sql.Expr{&sql.ColumnRef{Parts: sql.Name{"f", "n"}, At: -1}}
	for i := range g.Columns[1:] {
		name := "c" + strconv.Itoa(i+1)
		rows.Alias.Columns = append(rows.Alias.Columns, name)
		cols = append(cols, &sql.ColumnRef{Parts: sql.Name{"r", name}, At: -1})
	}
	q := &sql.Select{From: []sql.TableExpr{frames, rows}, At: -1}
	for _, c := range cols {
		q.Targets = append(q.Targets, sql.Target{Expr: c})
	}
	for _, k := range g.MergeKeys {
		q.OrderBy = append(q.OrderBy, d.sortItem(k, cols))
	}
	return q
}

// EachOf makes the question for several frames of a Gather that reads its frame; nil where an array
// cannot have the values.
func EachOf(g *Gather, cat *catalog.Catalog) (*Each, error) {
	v := &frameValues{numbers: make(map[string]int)}
	d := &deparser{catalog: cat, numbers: make(map[string]int), frame: v}
	inner := d.finish(d.node(g.Fragment), g.Columns)
	if len(v.list) == 0 || slices.ContainsFunc(v.list, func(e Expr) bool { return !Listable(e.Type().OID) }) {
		return nil, d.err
	}
	d.frame = nil
	bigint := types.T(types.Int8OID)
	out := &Gather{Fragment: v.node(g.Fragment), One: g.One, MergeKeys: []SortKey{{Expr: &Column{0, bigint, "n"}}}}
	out.Columns = append([]Col{{Name: "n", Type: bigint}}, g.Columns...)
	for _, k := range g.MergeKeys {
		k.Expr = ShiftColumns(k.Expr, 1)
		out.MergeKeys = append(out.MergeKeys, k)
	}
	for _, r := range g.Rels {
		out.Rels = append(out.Rels, v.route(r))
	}
	q := d.forFrames(inner, v, out)
	out.text, out.args = sql.Print(q), d.args
	return &Each{Values: v.list, Gather: out}, d.err
}
