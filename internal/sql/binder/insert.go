package binder

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// insert binds INSERT: the source becomes whole rows of the relation, defaults filled in.
func (k *block) insert(s *sql.Insert) (ir.Node, error) {
	w, err := k.writable(s.Table, "insert into", "a")
	if err != nil {
		return nil, err
	}
	rel, written := w.rel, s
	if s, err = w.insertion(s); err != nil {
		return nil, err
	}
	attrs, err := insertColumns(rel, s)
	if err != nil {
		return nil, err
	}
	source, attrs, s, err := k.insertSource(s, rel, attrs)
	if err != nil {
		return nil, err
	}
	w.writes(attrs, inserted)
	k.b.env.Meanings.tracing().insert(written, len(attrs))
	n := &ir.Insert{Rel: rel, Partitions: w.partitions}
	if n.Source, err = k.wholeRows(source, rel, attrs, s); err != nil {
		return nil, err
	}
	if n.Checks, err = k.checks(rel, nil); err != nil {
		return nil, err
	}
	n.Checks = append(n.Checks, w.checks()...)
	if n.Watches, err = k.watches(rel, ir.Change{Kind: 'i'}); err != nil {
		return nil, err
	}
	if n.Triggers, err = bindTriggers(k.b, rel, catalog.TriggerInsert, nil); err != nil {
		return nil, err
	}
	exclusions := excluder{k.b, rel}
	named, err := exclusions.named(n, s.OnConflict)
	if !named {
		n.OnConflict, err = k.onConflict(s.OnConflict, w)
	}
	if err = cmp.Or(err, exclusions.arbitrate(n)); err != nil {
		return nil, err
	}
	k.scope = w.scope().withXmax()
	if n.Returning, n.Columns, err = k.returning(s.Returning); err != nil {
		return nil, err
	}
	return n, w.security.completeInsert(n)
}

// insertColumns gives the positions that the column list names; without a list all
// visible columns.
func insertColumns(rel *catalog.Relation, s *sql.Insert) ([]int, error) {
	names, at := s.Columns, s.Table.At
	var attrs []int
	if len(names) == 0 {
		for _, c := range rel.Visible() {
			attrs = append(attrs, int(c.Num)-1)
		}
		return attrs, nil
	}
	for i, name := range names {
		c, ok := rel.Column(name)
		if !ok {
			return nil, errorAt(types.Errorf("42703", "column %q of relation %q does not exist", name, rel.Name), at)
		}
		attr := int(c.Num) - 1
		before := slices.Index(attrs, attr)
		if before >= 0 && (placeOf(s.Places, i) == nil || placeOf(s.Places, before) == nil) {
			return nil, errorAt(types.Errorf("42701", "column %q specified more than once", name), at)
		}
		attrs = append(attrs, attr)
	}
	return attrs, nil
}

// insertSource binds what is inserted to a node whose column i goes to attrs[i]. The statement that it
// gives is s, or s as asSelect has it.
func (k *block) insertSource(s *sql.Insert, rel *catalog.Relation, attrs []int) (ir.Node, []int, *sql.Insert, error) {
	if s.Query == nil {
		return &ir.Values{Rows: [][]ir.Expr{{}}}, nil, s, nil
	}
	in := k.inner()
	if isPlainValues(s.Query) {
		n, err := in.insertValues(s, rel, attrs)
		if err == nil {
			return n, attrs[:len(n.Columns)], s, nil
		}
		if !in.refusedSet || len(s.Query.Values) > 1 {
			return nil, nil, nil, err
		}
		in = k.inner()
		s, attrs = asSelect(s, attrs)
	}
	n, err := in.query(s.Query, false)
	if err != nil {
		return nil, nil, nil, err
	}
	if err := checkWidth(len(n.Cols()), len(attrs), len(s.Columns) > 0); err != nil {
		return nil, nil, nil, err
	}
	return n, attrs[:len(n.Cols())], s, nil
}

// asSelect writes an INSERT of one list of VALUES as one of a select list, where set-returning functions
// may stand. It leaves out columns that get their DEFAULT.
func asSelect(s *sql.Insert, attrs []int) (*sql.Insert, []int) {
	out, q, rest := *s, &sql.Select{At: s.Query.At}, []int(nil)
	out.Query, out.Places = q, nil
	for i, e := range s.Query.Values[0] {
		if _, ok := e.(*sql.Default); ok {
			continue
		}
		q.Targets, rest = append(q.Targets, sql.Target{Expr: e}), append(rest, attrs[i])
		if s.Places != nil {
			out.Places = append(out.Places, s.Places[i])
		}
	}
	return &out, rest
}

func isPlainValues(q *sql.Select) bool {
	return len(q.Values) > 0 && q.With == nil && len(q.OrderBy) == 0 && q.Limit == nil && q.Offset == nil
}

func checkWidth(got, want int, listed bool) error {
	switch {
	case got > want:
		return types.Errorf("42601", "INSERT has more expressions than target columns")
	case got < want && listed:
		return types.Errorf("42601", "INSERT has more target columns than expressions")
	}
	return nil
}

// insertValues binds VALUES lists straight to the types of the columns; DEFAULT is
// allowed in them.
func (k *block) insertValues(s *sql.Insert, rel *catalog.Relation, attrs []int) (*ir.Values, error) {
	k.scope, k.clause = &scope{}, clauseValues
	lists, err := expandStars(k, s.Query.Values)
	if err != nil {
		return nil, err
	}
	if err := checkWidth(len(lists[0]), len(attrs), len(s.Columns) > 0); err != nil {
		return nil, err
	}
	n := &ir.Values{}
	if n.Columns, err = insertCols(s, rel, attrs[:len(lists[0])]); err != nil {
		return nil, err
	}
	for _, list := range lists {
		if len(list) != len(lists[0]) {
			return nil, types.Errorf("42601", "VALUES lists must all be the same length").At(list[0].Pos() + 1)
		}
		row, err := k.insertRow(list, rel, attrs, n.Columns, s.Overriding)
		if err != nil {
			return nil, err
		}
		n.Rows = append(n.Rows, row)
	}
	return n, nil
}

// insertCols are the columns of what is inserted, with the types of the places it goes to.
func insertCols(s *sql.Insert, rel *catalog.Relation, attrs []int) ([]ir.Col, error) {
	var out []ir.Col
	for i, attr := range attrs {
		c := rel.Columns[attr]
		typ, err := placeType(&c, placeOf(s.Places, i))
		if err != nil {
			return nil, errorAt(err, s.Table.At)
		}
		out = append(out, ir.Col{Name: c.Name, Type: typ})
	}
	return out, nil
}

// insertRow binds one list of VALUES.
func (k *block) insertRow(list []sql.Expr, rel *catalog.Relation, attrs []int, cols []ir.Col, overriding string) ([]ir.Expr, error) {
	row := make([]ir.Expr, len(list))
	for i, e := range list {
		x, err := k.insertValue(e, rel, attrs[i], cols[i].Type, overriding)
		if err != nil {
			return nil, err
		}
		row[i] = x
	}
	return row, nil
}

func (k *block) insertValue(e sql.Expr, rel *catalog.Relation, attr int, typ types.Type, overriding string) (ir.Expr, error) {
	c := &rel.Columns[attr]
	if _, ok := e.(*sql.Default); ok {
		if typ != c.Type {
			return nil, errorAt(errElementDefault, sql.At(e.Pos()))
		}
		return k.defaultFor(rel, c)
	}
	if err := checkGenerated(c, overriding); err != nil && !k.b.env.takesSent(c) {
		return nil, err
	}
	x, err := k.expr(e)
	if err == nil {
		x, err = k.assign(x, typ, c.Name)
	}
	return x, errorAt(err, sql.At(e.Pos()))
}

// checkGenerated refuses a value for a column that generates its own.
func checkGenerated(c *catalog.Column, overriding string) error {
	switch {
	case c.Generated != 0:
		return types.Errorf("428C9", "cannot insert a non-DEFAULT value into column %q", c.Name).
			WithDetail("Column %q is a generated column.", c.Name)
	case c.Identity == 'a' && overriding == "":
		return types.Errorf("428C9", "cannot insert a non-DEFAULT value into column %q", c.Name).
			WithDetail("Column %q is an identity column defined as GENERATED ALWAYS.", c.Name).
			WithHint("Use OVERRIDING SYSTEM VALUE to override.")
	}
	return nil
}

// wholeRows projects the source to rows of the relation: given columns by assignment
// cast, the others by default, generated columns last of all.
func (k *block) wholeRows(source ir.Node, rel *catalog.Relation, attrs []int, s *sql.Insert) (ir.Node, error) {
	p := &ir.Project{Input: source}
	values := s.Query != nil && isPlainValues(s.Query)
	for i := range rel.Columns {
		c := &rel.Columns[i]
		p.Columns = append(p.Columns, ir.Col{Name: c.Name, Type: ir.TypeInRows(c)})
		from := slices.Index(attrs, i)
		x, err := ir.Expr(nil), error(nil)
		if from >= 0 && placeOf(s.Places, from) != nil {
			x, err = k.insertPlaces(source, c, i, attrs, s)
		} else {
			x, err = k.insertColumn(source, rel, i, from, values, s.Overriding)
		}
		if err != nil {
			return nil, err
		}
		p.Exprs = append(p.Exprs, x)
	}
	return k.generate(p, rel)
}

// insertColumn is the value of column attr; from is its place in the source, or -1. checked
// tells that insertValue has looked at the source's values.
func (k *block) insertColumn(source ir.Node, rel *catalog.Relation, attr, from int, checked bool, overriding string) (ir.Expr, error) {
	c := &rel.Columns[attr]
	switch {
	case c.Dropped || c.Hidden && from < 0 || c.Generated != 0 && (from < 0 || checked && !k.b.env.takesSent(c)):
		return ir.NullOf(ir.TypeInRows(c)), nil
	case from < 0:
		return k.defaultFor(rel, c)
	case overriding == "user" && c.Identity != 0:
		return k.defaultFor(rel, c)
	}
	in := source.Cols()[from]
	x := ir.Expr(&ir.Column{Index: from, Typ: in.Type, Name: in.Name})
	if checked {
		return x, nil
	}
	if err := checkGenerated(c, overriding); err != nil && !k.b.env.takesSent(c) {
		return nil, err
	}
	if p, ok := source.(*ir.Project); ok && in.Type.OID == types.UnknownOID {
		switch p.Exprs[from].(type) {
		case *ir.Const, *ir.Param:
			x = p.Exprs[from]
		}
	}
	return k.assign(x, c.Type, c.Name)
}
