package binder

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// scope is what names mean at one place of a statement: the items of FROM and the
// columns that a bare name or * finds. Its expressions are over the row of the FROM
// clause so far.
type scope struct {
	tables  []*scopeTable
	visible []scopeCol
	width   int // columns of the row
}

// scopeTable is one item of FROM under its name.
type scopeTable struct {
	rowType  types.OID // of a function that returns a composite type; else 0
	declared types.OID // of a function that returns the rows of a relation; else 0
	name     string
	schema   string // of a table named without alias
	rel      *catalog.Relation
	catalog  *catalog.Catalog // that has its partitions; nil in a stored expression
	cols     []scopeCol
	later    []scopeCol          // columns that a view does not know: of its whole row alone
	system   map[string]scopeCol // tableoid, helios_slot
	key      []int               // row columns of the primary key, for functional dependency
	scalar   bool                // a function of one column: its name means the value
	// locked says that a subquery or view locks its rows itself, nullable that an outer join
	// may put NULLs in the place of the row.
	locked, nullable bool
	present          ir.Expr // never NULL in a row, so that NULL tells that there is none; may be nil
}

// scopeCol is a named column.
type scopeCol struct {
	name string
	expr ir.Expr
	from ir.Col
	of   string // the item of FROM that it is of; "" for one that a join has merged of two
	// internal columns are found by name but not shown by *.
	internal bool
	gone     bool // dropped since the view was made that names the table
	// asks is where reading the column is noted; nil if that needs no privilege, or was
	// noted further inside.
	asks *Permission
	row  []scopeCol // the columns of a whole row

	origin *Origin // set only for a Trace
}

func (c scopeCol) shifted(n int) scopeCol {
	c.expr = ir.ShiftColumns(c.expr, n)
	return c
}

func shiftCols(cols []scopeCol, n int) []scopeCol {
	out := make([]scopeCol, len(cols))
	for i, c := range cols {
		out[i] = c.shifted(n)
	}
	return out
}

// shifted gives the scope for a row in which n columns come first.
func (s *scope) shifted(n int) *scope {
	if n == 0 {
		return s
	}
	out := &scope{visible: shiftCols(s.visible, n), width: s.width}
	for _, t := range s.tables {
		c := *t
		c.cols, c.later = shiftCols(t.cols, n), shiftCols(t.later, n)
		c.system = make(map[string]scopeCol, len(t.system))
		for k, v := range t.system {
			c.system[k] = v.shifted(n)
		}
		if t.present != nil {
			c.present = ir.ShiftColumns(t.present, n)
		}
		c.key = make([]int, len(t.key))
		for i, k := range t.key {
			c.key[i] = k + n
		}
		out.tables = append(out.tables, &c)
	}
	return out
}

// beside gives the scope of left ++ right; 42712 when both have a table of one name.
func (s *scope) beside(right *scope) (*scope, error) {
	r := right.shifted(s.width)
	out := &scope{width: s.width + right.width}
	out.tables = append(append(out.tables, s.tables...), r.tables...)
	out.visible = append(append(out.visible, s.visible...), r.visible...)
	for i, t := range out.tables {
		for _, u := range out.tables[:i] {
			if t.name != "" && t.name == u.name && (t.schema == u.schema || t.schema == "" || u.schema == "") {
				return nil, types.Errorf("42712", "table name %q specified more than once", t.name)
			}
		}
	}
	return out, nil
}

// tableScope is the scope of one FROM item whose row is cols.
func tableScope(name string, rel *catalog.Relation, cols []ir.Col) *scope {
	t := &scopeTable{name: name, rel: rel}
	for i, c := range cols {
		t.cols = append(t.cols, scopeCol{name: c.Name, expr: &ir.Column{Index: i, Typ: c.Type, Name: c.Name}, from: c, of: name})
	}
	return &scope{tables: []*scopeTable{t}, visible: t.cols, width: len(cols)}
}

// table finds the FROM item that a qualifier names.
func (s *scope) table(qualifier sql.Name) (*scopeTable, error) {
	if len(qualifier) == 3 {
		qualifier = qualifier[1:]
	}
	var found *scopeTable
	for _, t := range s.tables {
		switch {
		case t.name != qualifier[len(qualifier)-1], len(qualifier) == 2 && t.schema != qualifier[0]:
			continue
		case found != nil:
			return nil, types.Errorf("42P09", "table reference %q is ambiguous", t.name)
		}
		found = t
	}
	return found, nil
}

func (t *scopeTable) column(name string) (*scopeCol, error) {
	var found *scopeCol
	for i, c := range t.cols {
		if c.name != name {
			continue
		}
		if found != nil {
			return nil, types.Errorf("42702", "column reference %q is ambiguous", name)
		}
		found = &t.cols[i]
	}
	if found == nil {
		return t.systemColumn(name)
	}
	return found, nil
}

// wholeRow is the row of a table as one value.
func (t *scopeTable) wholeRow() ir.Expr {
	if t.scalar {
		return t.cols[0].expr
	}
	row := &ir.Row{Typ: types.T(cmp.Or(t.rowType, types.RecordOID)), Named: true, Present: t.present}
	for _, c := range t.rowCols() {
		row.Fields = append(row.Fields, c.expr)
		row.Names = append(row.Names, c.name)
	}
	return row
}

// rowCols are the columns of the whole row.
func (t *scopeTable) rowCols() []scopeCol { return append(starCols(t.cols), t.later...) }

// row is the whole row as a column, which asks for all of them.
func (t *scopeTable) row() *scopeCol {
	from := ir.Col{Domain: t.declared}
	if t.rel != nil {
		from.Domain = t.rel.OID
	} else if t.scalar {
		from.Domain = t.cols[0].from.Domain
	}
	return &scopeCol{name: t.name, expr: t.wholeRow(), row: t.rowCols(), from: from}
}

// asOf leaves the columns that a view's table had when the view was made, by their numbers; nil
// means all. Those that were dropped since keep their places, by which an alias names columns.
func (s *scope) asOf(known []int16) *scope {
	if known == nil {
		return s
	}
	t := s.tables[0]
	var cols []scopeCol
	for _, num := range known {
		i := slices.IndexFunc(t.cols, func(c scopeCol) bool { return !c.internal && c.from.Num == num })
		if i < 0 {
			cols = append(cols, scopeCol{gone: true, expr: &ir.Const{Value: types.Null, Typ: types.T(types.UnknownOID)}})
			continue
		}
		cols = append(cols, t.cols[i])
	}
	for _, c := range t.cols {
		switch {
		case c.internal:
			cols = append(cols, c)
		case !slices.Contains(known, c.from.Num):
			t.later = append(t.later, c)
		}
	}
	t.cols, s.visible = cols, shownCols(cols)
	return s
}

// find looks a column up; nil when the scope does not know the name.
func (s *scope) find(parts sql.Name) (*scopeCol, error) {
	if s == nil {
		return nil, nil
	}
	name := parts[len(parts)-1]
	if len(parts) > 1 {
		return s.findIn(parts[:len(parts)-1], name)
	}
	var found *scopeCol
	for i, c := range s.visible {
		if c.name != name {
			continue
		}
		if found != nil {
			return nil, types.Errorf("42702", "column reference %q is ambiguous", name)
		}
		found = &s.visible[i]
	}
	if found == nil {
		for _, t := range s.tables {
			c, err := t.systemColumn(name)
			if err != nil {
				return nil, err
			}
			if c != nil {
				if found != nil {
					return nil, types.Errorf("42702", "column reference %q is ambiguous", name)
				}
				found = c
			}
		}
	}
	if found == nil {
		t, err := s.table(parts)
		if err != nil || t == nil {
			return nil, err
		}
		return t.row(), nil
	}
	return found, nil
}

// findIn looks up table.column; a table of that name without the column is an error.
func (s *scope) findIn(qualifier sql.Name, name string) (*scopeCol, error) {
	t, err := s.table(qualifier)
	if err != nil || t == nil {
		return nil, err
	}
	c, err := t.column(name)
	if err != nil || c != nil {
		return c, err
	}
	parts := append(slices.Clone(qualifier), name)
	return nil, s.suggest(parts, types.Errorf("42703", "column %s.%s does not exist", t.name, name))
}

// frame is the values that a plan gets from the row outside it. up resolves a name
// in the surrounding block; nil at the top of a statement.
type frame struct {
	up     func(parts sql.Name) (*scopeCol, error)
	knows  func(parts sql.Name) bool // whether up would find it; asking takes no value
	parent *frame
	args   []ir.Expr
	keys   map[string]int
	// aggregate binds in the surrounding block an aggregate that belongs to it or further out.
	aggregate func(e sql.Expr) (ir.Expr, error)
}

// outer resolves a name outside the frame to an Outer; nil when nothing there has it.
func (f *frame) outer(parts sql.Name) (*scopeCol, error) {
	if f.up == nil {
		return nil, nil
	}
	c, err := f.up(parts)
	if err != nil || c == nil {
		return nil, err
	}
	out := *c
	out.expr = f.pass(c.expr)
	return &out, nil
}

// pass makes a surrounding expression available inside.
func (f *frame) pass(e ir.Expr) ir.Expr {
	if row, ok := e.(*ir.Row); ok {
		fields, _ := ir.MapList(row.Fields, f.pass)
		out := &ir.Row{Fields: fields, Names: row.Names, Typ: row.Typ, Named: row.Named}
		if row.Present != nil {
			out.Present = f.pass(row.Present)
		}
		return out
	}
	key := ir.Key(e)
	i, ok := f.keys[key]
	if !ok {
		if f.keys == nil {
			f.keys = make(map[string]int)
		}
		i = len(f.args)
		f.keys[key] = i
		f.args = append(f.args, e)
	}
	return &ir.Outer{Index: i, Typ: e.Type(), Name: ir.ColumnName(e)}
}

// resolve finds what a column reference means in this block or around it.
func (k *block) resolve(parts sql.Name) (*scopeCol, error) {
	c, err := k.scope.find(parts)
	if err == nil && c == nil {
		c, err = k.frame.outer(parts)
	}
	if c != nil {
		c.read()
	}
	return c, err
}

// noColumn is the error for a reference that nothing knows.
func (k *block) noColumn(parts sql.Name) error {
	name := parts[len(parts)-1]
	if len(parts) == 1 {
		e := types.Errorf("42703", "column %q does not exist", name)
		for in := k; in != nil; in = in.enclosing {
			if table := in.hidden.tableWith(name); table != "" {
				return e.WithHint("There is a column named %q in table %q, but it cannot be referenced from this part of the query.", name, table)
			}
		}
		if k.scope == nil {
			return e
		}
		return k.scope.suggest(parts, e)
	}
	return k.noTable(parts[:len(parts)-1])
}

// tableWith returns the name of a FROM item that has a column, or "". s may be nil.
func (s *scope) tableWith(column string) string {
	if s == nil {
		return ""
	}
	for _, t := range s.tables {
		for _, c := range t.cols {
			if c.name == column && t.name != "" {
				return t.name
			}
		}
	}
	return ""
}

// noTable is the error for a FROM item that nothing knows by this name.
func (k *block) noTable(qualifier sql.Name) error {
	name := qualifier[len(qualifier)-1]
	invalid := types.Errorf("42P01", "invalid reference to FROM-clause entry for table %q", name)
	for in := k; in != nil; in = in.enclosing {
		if in.hidden == nil {
			continue
		}
		if t, err := in.hidden.table(qualifier); err == nil && t != nil {
			return invalid.WithHint("There is an entry for table %q, but it cannot be referenced from this part of the query.", name)
		}
	}
	if k.scope != nil {
		for _, t := range k.scope.tables {
			if t.rel != nil && t.rel.Name == name && t.name != name {
				return invalid.WithHint("Perhaps you meant to reference the table alias %q.", t.name)
			}
		}
	}
	return types.Errorf("42P01", "missing FROM-clause entry for table %q", name)
}
