package binder

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// merging is a MERGE that is bound. Its rows are those of the target and, behind them, those
// of the source that they match, or the latter alone; the last column says which branch a
// row takes, from 1. So the Update of a branch finds its rows as that of UPDATE … FROM does.
type merging struct {
	k      *block
	s      *sql.Merge
	w      *written
	both   *scope // of target and source
	source *scope // of the source alone, in the same place
	rows   *ir.CTE
	joined *ir.Project // over the Join of source and target

	closed map[bool]bool // by MergeWhen.Matched: an unconditional branch has been bound
}

// merge binds MERGE.
func (k *block) merge(s *sql.Merge) (ir.Node, error) {
	w, err := k.writable(s.Table, "merge into", "")
	if err != nil {
		return nil, err
	}
	if w.view != nil {
		return nil, types.Errorf("0A000", "cannot execute MERGE on relation %q", w.view.Name).
			WithDetail("This operation is not supported for views.")
	}
	m := &merging{k: k, s: s, w: w, closed: map[bool]bool{}}
	joined, err := m.join()
	if err != nil {
		return nil, err
	}
	choice := m.number(joined)
	n := &ir.Merge{Rel: w.rel}
	for i := range s.Whens {
		if err := m.choose(choice, i); err != nil {
			return nil, err
		}
		part, err := m.branch(i)
		if err != nil {
			return nil, err
		}
		n.Parts = append(n.Parts, part)
	}
	if err := w.security.completeMerge(choice, n.Parts); err != nil {
		return nil, err
	}
	written := slices.Clone(n.Parts)
	n.Parts = slices.DeleteFunc(n.Parts, func(part ir.Node) bool { return part == nil })
	// What goes makes room for what comes.
	order := func(n ir.Node) int {
		switch n.(type) {
		case *ir.Delete:
			return 0
		case *ir.Update:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(n.Parts, func(a, b ir.Node) int { return cmp.Compare(order(a), order(b)) })
	if m.orderShows(n.Parts) {
		m.keepSourceOrder()
		for _, part := range n.Parts {
			n.Branches = append(n.Branches, int64(slices.Index(written, part)+1))
		}
	} else if isSorted(m.sourceRows()) && slices.ContainsFunc(n.Parts, func(part ir.Node) bool { return observesOrder(k.b.env.Catalog, part) }) {
		m.keepSourceOrder()
	}
	return &ir.With{CTEs: []*ir.CTE{m.rows}, Body: n}, nil
}

// join finds the partners of the source's rows. The source stands left in the join, so that
// they can be looked up, and right in its row.
func (m *merging) join() (ir.Node, error) {
	k, target := m.k, m.w.scope()
	around := k.hidden
	k.hidden = target
	source, from, err := k.fromItem(m.s.Source, nil)
	k.hidden = around
	if err != nil {
		return nil, err
	}
	if m.both, err = target.beside(from); err != nil {
		return nil, err
	}
	m.source = from.shifted(target.width)
	k.scope, k.clause = m.both, clauseOn
	cond, err := k.condition(m.s.On, "JOIN/ON")
	if err != nil {
		return nil, err
	}
	kind := ir.InnerJoin
	if slices.ContainsFunc(m.s.Whens, func(w sql.MergeWhen) bool { return !w.Matched }) {
		kind = ir.LeftJoin
	}
	width := len(source.Cols())
	place := func(i int) int { // in the join, of a column of the row
		if i < target.width {
			return width + i
		}
		return i - target.width
	}
	join := newJoin(kind, source, side{node: m.w.restrict(k.b, ir.NewScan(m.w.rel, m.w.alias))}, ir.Remap(cond, place))
	p := &ir.Project{Input: join}
	for i := range join.Columns {
		c := join.Columns[place(i)]
		p.Exprs, p.Columns = append(p.Exprs, &ir.Column{Index: place(i), Typ: c.Type, Name: c.Name}), append(p.Columns, c)
	}
	m.joined = p
	return p, nil
}

// within sets what the expressions of a branch see.
func (m *merging) within(when sql.MergeWhen, c clause) {
	m.k.scope, m.k.hidden, m.k.clause = m.both, nil, c
	if !when.Matched {
		m.k.scope, m.k.hidden = m.source, m.w.scope()
	}
}

// number adds a column with the number of the branch to the joined rows, and returns its
// expression, which choose completes.
func (m *merging) number(joined ir.Node) *ir.Case {
	number := types.T(types.Int4OID)
	choice := &ir.Case{Else: &ir.Const{Value: types.Int(0), Typ: number}, Typ: number}
	p := ir.PassThrough(joined)
	p.Exprs, p.Columns = append(p.Exprs, choice), append(p.Columns, ir.Col{Name: "branch", Type: number})
	m.rows = &ir.CTE{Name: "merge", Plan: p, Materialized: "yes", Columns: p.Columns}
	ir.CTENotesOf(m.rows).Merged = true
	return choice
}

// choose binds the condition of branch i and adds it to the choice.
func (m *merging) choose(choice *ir.Case, i int) error {
	when := m.s.Whens[i]
	if m.closed[when.Matched] {
		return types.Errorf("42601", "unreachable WHEN clause specified after unconditional WHEN clause")
	}
	m.closed[when.Matched] = when.Cond == nil
	at := ir.KeyPositions(m.w.rel)[0]
	if m.w.rel.Partitioned() { // its leaves may have other keys: tableoid is never NULL
		at = len(m.w.rel.Columns) + 1
	}
	key := m.rows.Columns[at]
	cond := ir.Expr(&ir.IsNull{Arg: &ir.Column{Index: at, Typ: key.Type, Name: key.Name}, Not: when.Matched})
	if when.Cond != nil {
		m.within(when, clauseMergeWhen)
		x, err := m.k.condition(when.Cond, "WHEN")
		if err != nil {
			return err
		}
		cond = &ir.And{Args: []ir.Expr{cond, x}}
	}
	choice.Whens = append(choice.Whens, ir.When{Cond: cond, Result: &ir.Const{Value: types.Int(int64(i + 1)), Typ: choice.Typ}})
	return nil
}

// branch binds what is done with the rows of a branch; nil for nothing.
func (m *merging) branch(i int) (ir.Node, error) {
	k, when := m.k, m.s.Whens[i]
	if when.Action == "nothing" {
		m.w.need.add("r")
		return nil, nil
	}
	last := len(m.rows.Columns) - 1
	number := m.rows.Columns[last].Type
	mine, err := k.operator("=", "", &ir.Column{Index: last, Typ: number, Name: "branch"}, &ir.Const{Value: types.Int(int64(i + 1)), Typ: number})
	if err != nil {
		return nil, err
	}
	ir.CTENotesOf(m.rows).Readers++
	rows := &ir.Filter{Input: &ir.CTEScan{CTE: m.rows, Alias: m.rows.Name, Columns: m.rows.Columns}, Cond: mine}
	switch when.Action {
	case "insert":
		return m.insert(when, rows)
	case "update":
		m.w.need.add("w")
		m.within(when, clauseSet)
		n, err := k.updating(m.w, rows, when.Set, regenerateAll)
		if n != nil {
			n.Once = true
		}
		return n, err
	}
	m.w.need.add("d")
	n := &ir.Delete{Rel: m.w.rel, Source: rows, Once: true, Partitions: m.w.partitions}
	if n.Triggers, err = bindTriggers(k.b, m.w.rel, catalog.TriggerDelete, nil); err != nil {
		return nil, err
	}
	n.Watches, err = k.watches(m.w.rel, ir.Change{Kind: 'd'})
	return n, err
}

// insert binds INSERT … VALUES over the rows of the source.
func (m *merging) insert(when sql.MergeWhen, rows ir.Node) (ir.Node, error) {
	k, rel := m.k, m.w.rel
	m.w.need.add("a")
	s := &sql.Insert{Table: m.s.Table, Columns: when.Columns, Places: when.Places, Overriding: when.Overriding}
	attrs, err := insertColumns(rel, s)
	if err != nil {
		return nil, err
	}
	if when.Values == nil {
		attrs = nil
	} else {
		m.within(when, clauseValues)
		lists, err := expandStars(k, [][]sql.Expr{when.Values})
		if err != nil {
			return nil, err
		}
		s.Query = &sql.Select{Values: lists}
		if err := checkWidth(len(lists[0]), len(attrs), len(when.Columns) > 0); err != nil {
			return nil, err
		}
		attrs = attrs[:len(lists[0])]
		p := &ir.Project{Input: rows}
		if p.Columns, err = insertCols(s, rel, attrs); err != nil {
			return nil, err
		}
		if p.Exprs, err = k.insertRow(lists[0], rel, attrs, p.Columns, when.Overriding); err != nil {
			return nil, err
		}
		rows = p
	}
	m.w.writes(attrs, inserted)
	k.b.env.Meanings.tracing().insert(s, len(attrs))
	n := &ir.Insert{Rel: rel, Partitions: m.w.partitions}
	if n.Source, err = k.wholeRows(rows, rel, attrs, s); err != nil {
		return nil, err
	}
	if n.Checks, err = k.checks(rel, nil); err != nil {
		return nil, err
	}
	if n.Triggers, err = bindTriggers(k.b, rel, catalog.TriggerInsert, nil); err != nil {
		return nil, err
	}
	n.Watches, err = k.watches(rel, ir.Change{Kind: 'i'})
	return n, err
}
