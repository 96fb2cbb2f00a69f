package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// cteScope is the common table expressions that a block can name.
type cteScope struct {
	up      *cteScope
	cte     *ir.CTE
	working bool // inside its own recursive part
}

func (s *cteScope) find(name string) *cteScope {
	for ; s != nil; s = s.up {
		if s.cte.Name == name {
			return s
		}
	}
	return nil
}

// with binds body with the expressions of a WITH clause around it.
func (k *block) with(w *sql.With, body func() (ir.Node, error)) (ir.Node, error) {
	if w == nil {
		return body()
	}
	saved := k.ctes
	defer func() { k.ctes = saved }()
	ctes, err := readFirst(w)
	if err != nil {
		return nil, err
	}
	var list []*ir.CTE
	for _, c := range ctes {
		cte, err := k.cte(c, w.Recursive)
		if err != nil {
			return nil, err
		}
		list = append(list, cte)
		k.ctes = &cteScope{up: k.ctes, cte: cte}
	}
	n, err := body()
	if err != nil {
		return nil, err
	}
	for _, c := range slices.Backward(list) { // each reads only earlier ones
		if notes := ir.CTENotesOf(c); notes.Readers > 0 && len(notes.Limited) >= notes.Readers && c.Recursive == nil {
			c.Lazy = lockOnDemand(c.Plan)
		}
	}
	return &ir.With{CTEs: list, Body: n}, nil
}

// readFirst gives the queries of a WITH clause in the order in which they are bound: with
// RECURSIVE each comes after the others that it reads, wherever they are written.
func readFirst(w *sql.With) ([]sql.CTE, error) {
	waiting := make(map[string]bool)
	for _, c := range w.CTEs {
		if waiting[c.Name] {
			return nil, types.Errorf("42712", "WITH query name %q specified more than once", c.Name)
		}
		waiting[c.Name] = true
	}
	if !w.Recursive {
		return w.CTEs, nil
	}
	var out []sql.CTE
	for rest := slices.Clone(w.CTEs); len(rest) > 0; {
		i := slices.IndexFunc(rest, func(c sql.CTE) bool { return !readsAny(c, waiting) })
		if i < 0 {
			return nil, errorAt(types.Errorf("0A000", "mutual recursion between WITH items is not implemented"), rest[0].At)
		}
		delete(waiting, rest[i].Name)
		out, rest = append(out, rest[i]), slices.Delete(rest, i, i+1)
	}
	return out, nil
}

// readsAny tells whether a query of a WITH clause reads another one of those names.
func readsAny(c sql.CTE, names map[string]bool) (found bool) {
	sql.Inspect(c.Query, func(n any) bool {
		if t, ok := n.(*sql.Table); ok && len(t.Name) == 1 && t.Name[0] != c.Name && names[t.Name[0]] {
			r := &selfReferences{name: t.Name[0]}
			sql.Inspect(c.Query, r.visit)
			found = found || r.count > 0 || r.err != nil
		}
		return !found
	})
	return found
}

func (k *block) cte(c sql.CTE, recursive bool) (*ir.CTE, error) {
	cte := &ir.CTE{Name: c.Name, Materialized: c.Materialized}
	if c.Search != nil || c.Cycle != nil {
		if !recursive {
			return nil, errorAt(types.Errorf("42601", "WITH query is not recursive"), c.At)
		}
		return cte, k.tracedCTE(cte, c)
	}
	if q, ok := c.Query.(*sql.Select); ok && recursive && mentions(q, c.Name) {
		return cte, k.recursiveCTE(cte, c, q)
	}
	in := k.inner()
	n, err := in.statement(c.Query, true)
	if err != nil {
		return nil, err
	}
	cte.Plan = n
	cte.Columns, err = cteColumns(c, n.Cols())
	return cte, err
}

func cteColumns(c sql.CTE, cols []ir.Col) ([]ir.Col, error) {
	if len(c.Columns) > len(cols) {
		return nil, types.Errorf("42P10", "WITH query %q has %d columns available but %d columns specified",
			c.Name, len(cols), len(c.Columns))
	}
	out := slices.Clone(cols)
	for i, name := range c.Columns {
		out[i].Name = name
	}
	return out, nil
}

// recursiveCTE binds first UNION [ALL] next, where next reads the expression itself.
func (k *block) recursiveCTE(cte *ir.CTE, c sql.CTE, q *sql.Select) error {
	if clause := clauseOfRecursion(q); clause != "" && q.SetOp == "union" {
		return types.Errorf("0A000", "%s in a recursive query is not implemented", clause)
	}
	if q.SetOp != "union" || q.With != nil {
		return types.Errorf("42P19", "recursive query %q does not have the form non-recursive-term UNION [ALL] recursive-term", c.Name)
	}
	if mentions(q.Left, c.Name) {
		return types.Errorf("42P19", "recursive reference to query %q must not appear within its non-recursive term", c.Name)
	}
	if err := checkRecursiveTerm(q.Right, c.Name); err != nil {
		return err
	}
	first, err := k.inner().query(q.Left, true)
	if err != nil {
		return err
	}
	cte.Plan, cte.All = first, q.SetAll
	if cte.Columns, err = cteColumns(c, first.Cols()); err != nil {
		return err
	}
	if !q.SetAll && (collator{k}).hasNondeterministic(cte.Columns) {
		return errNondeterministic("a recursive UNION")
	}
	for i, c := range cte.Columns {
		cte.Columns[i].Table, cte.Columns[i].Num, cte.Columns[i].Domain = 0, 0, domainFinder{k}.ofColumn(c)
	}
	in := k.inner()
	in.ctes = &cteScope{up: k.ctes, cte: cte, working: true}
	next, err := in.query(q.Right, false)
	if err != nil {
		return err
	}
	if len(next.Cols()) != len(cte.Columns) {
		return types.Errorf("42601", "each UNION query must have the same number of columns")
	}
	for i, c := range next.Cols() {
		if (domainFinder{k}).ofColumn(c) != cte.Columns[i].Domain { // PostgreSQL refuses the query
			cte.Columns[i].Domain = 0
		}
	}
	cte.Recursive, err = k.recursiveTypes(cte, next)
	return err
}

// recursiveTypes checks that the recursive term gives the types of the first.
func (k *block) recursiveTypes(cte *ir.CTE, next ir.Node) (ir.Node, error) {
	want := make([]types.Type, len(cte.Columns))
	for i, c := range cte.Columns {
		want[i] = c.Type
		got := next.Cols()[i].Type
		if got.OID != c.Type.OID && got.OID != types.UnknownOID && !canImplicit(got.OID, c.Type.OID) {
			return nil, types.Errorf("42804", "recursive query %q column %d has type %s in non-recursive term but type %s overall",
				cte.Name, i+1, types.FormatType(c.Type), types.FormatType(got)).
				WithHint("Cast the output of the non-recursive term to the correct type.")
		}
		if got.OID != types.UnknownOID && !types.IsArray(got.OID) && !sameFields(c.Fields, next.Cols()[i].Fields) {
			return nil, types.Errorf("42846", "UNION could not convert rows of column %q to those of the first term", c.Name)
		}
	}
	return k.coerceOutput(next, want, "UNION")
}

// sameFields tells whether rows with these fields can be read as rows with those that are known.
func sameFields(known, fields []ir.Col) bool {
	settled := func(c ir.Col) types.OID {
		if c.Type.OID == types.UnknownOID {
			return types.TextOID
		}
		return c.Type.OID
	}
	return known == nil || slices.EqualFunc(known, fields, func(a, b ir.Col) bool {
		return settled(a) == settled(b) && sameFields(a.Fields, b.Fields)
	})
}

// fromCTE finds a common table expression; nil when the name is none.
func (k *block) fromCTE(t *sql.Table) (ir.Node, *scope, error) {
	c := k.ctes.find(t.Name[0])
	if c == nil {
		return nil, nil, nil
	}
	name := t.Name[0]
	if t.Alias != nil {
		name = t.Alias.Name
	}
	if len(c.cte.Columns) == 0 && !c.working {
		return nil, nil, errorAt(types.Errorf("0A000", "WITH query %q does not have a RETURNING clause", c.cte.Name), t.At)
	}
	var n ir.Node
	if c.working {
		k.recurs = true
		n = &ir.WorkScan{CTE: c.cte, Alias: name, Columns: c.cte.Columns}
	} else {
		ir.CTENotesOf(c.cte).Readers++
		n = &ir.CTEScan{CTE: c.cte, Alias: name, Columns: c.cte.Columns}
	}
	sc := tableScope(name, nil, c.cte.Columns)
	if own := len(c.cte.Columns) - ir.CTENotesOf(c.cte).Internal; own < len(c.cte.Columns) {
		cols := sc.tables[0].cols
		for i := range cols[own:] {
			cols[own+i].internal = true
		}
		sc.visible = shownCols(cols)
	}
	return k.aliased(n, sc, nil, t.Alias)
}

// mentions tells whether a query names a table that may be the CTE.
func mentions(q *sql.Select, name string) bool {
	found := false
	sql.Inspect(q, func(n any) bool {
		if t, ok := n.(*sql.Table); ok {
			found = found || len(t.Name) == 1 && t.Name[0] == name
		}
		return !found
	})
	return found
}
