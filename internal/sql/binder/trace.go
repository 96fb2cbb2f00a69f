package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Trace records what the names of a stored text resolve to, for the dependency graph. It is keyed by
// the nodes of syntax trees, so a reader finds those of its own tree among those of the views,
// defaults and checks that the statement brings in.
type Trace struct {
	Tables    map[*sql.Table]*catalog.Relation
	Columns   map[sql.Expr][]ColumnUse  // of a reference, a star, or a field of a table's whole row
	Joins     map[*sql.Join][]ColumnUse // the columns of USING or NATURAL
	Rows      map[sql.Expr]RowShape     // the row from which a field is selected
	Functions map[*sql.FuncTable][]RowShape
	Constants map[*sql.Literal]types.OID // the type of a string that names an object
	Inserted  map[*sql.Table]int         // the greatest number of values that a statement inserts without a column list
	Grouped   []*catalog.Relation        // the tables whose primary keys a GROUP BY covers

	whole map[sql.Expr][]scopeCol // the columns of each reference to a whole row of FROM
}

// NewTrace returns an empty trace, for Meanings.Trace.
func NewTrace() *Trace {
	return &Trace{
		Tables: map[*sql.Table]*catalog.Relation{}, Columns: map[sql.Expr][]ColumnUse{}, Joins: map[*sql.Join][]ColumnUse{},
		Rows: map[sql.Expr]RowShape{}, Functions: map[*sql.FuncTable][]RowShape{}, Constants: map[*sql.Literal]types.OID{},
		Inserted: map[*sql.Table]int{}, whole: map[sql.Expr][]scopeCol{},
	}
}

// ColumnUse is what a name of a column resolves to.
type ColumnUse struct {
	Name string // as the text knows it
	Of   string // the name of its FROM item; "" for a variable, a whole row, or a column that a join has merged
	// Table and Num are the column of a relation that it is or passes on. Direct reports the former.
	Table    types.OID
	Num      int16
	Direct   bool
	Whole    bool // it is a whole row
	Variable bool
	Origin
}

// Origin is the place of a column in a table or function of FROM. Item is nil for any other column.
type Origin struct {
	Item     sql.TableExpr
	Position int
}

// RowShape describes a row value. That of a table's row type has the type record.
type RowShape struct {
	Type  types.OID
	Names []string
}

func shapeOf(x ir.Expr, fields []ir.Col) RowShape {
	shape := RowShape{Type: x.Type().OID}
	for _, c := range fields {
		shape.Names = append(shape.Names, c.Name)
	}
	return shape
}

func useOf(c *scopeCol) ColumnUse {
	use := ColumnUse{Name: c.name, Of: c.of, Table: c.from.Table, Num: c.from.Num, Direct: c.asks != nil, Whole: c.row != nil}
	if c.origin != nil {
		use.Origin = *c.origin
	}
	return use
}

// tracing returns nil, whose methods do nothing, unless a trace is wanted.
func (m *Meanings) tracing() *Trace {
	if m == nil {
		return nil
	}
	return m.Trace
}

func (t *Trace) table(name *sql.Table, rel *catalog.Relation) {
	if t != nil {
		t.Tables[name] = rel
	}
}

func (t *Trace) column(e sql.Expr, c *scopeCol, variable bool) {
	if t != nil && c != nil {
		use := useOf(c)
		if use.Variable = variable; use.Whole && !variable {
			t.whole[e] = c.row
		}
		t.Columns[e] = []ColumnUse{use}
	}
}

func (t *Trace) star(e *sql.ColumnRef, cols []scopeCol) {
	if t == nil {
		return
	}
	uses := make([]ColumnUse, len(cols))
	for i := range cols {
		uses[i] = useOf(&cols[i])
	}
	t.Columns[e] = uses
}

func (t *Trace) join(j *sql.Join, names []string, sides ...*scope) {
	if t == nil {
		return
	}
	t.Joins[j] = nil
	for _, name := range names {
		for _, side := range sides {
			if i := slices.IndexFunc(side.visible, func(c scopeCol) bool { return c.name == name }); i >= 0 {
				t.Joins[j] = append(t.Joins[j], useOf(&side.visible[i]))
			}
		}
	}
}

// item marks the columns of a table or function in FROM with their origin.
func (t *Trace) item(item sql.TableExpr, sc *scope) {
	if t == nil || sc == nil {
		return
	}
	switch item.(type) {
	case *sql.Table, *sql.FuncTable:
		for _, cols := range [][]scopeCol{sc.tables[0].cols, sc.visible} {
			position := 0
			for i := range cols {
				if !cols[i].internal {
					cols[i].origin = &Origin{item, position}
					position++
				}
			}
		}
	}
}

func (t *Trace) function(item *sql.FuncTable, index int, x ir.Expr, cols []ir.Col) {
	if t != nil {
		t.Functions[item] = append(t.Functions[item][:index], shapeOf(x, cols))
	}
}

// field records the selection of a field, or of all if name is empty, from a row. If arg names an item of
// FROM, that is a use of its columns.
func (t *Trace) field(e, arg sql.Expr, name string, row ir.Expr, fields []ir.Col) {
	if t == nil {
		return
	}
	whole, ok := t.whole[arg]
	if !ok {
		t.Rows[e] = shapeOf(row, fields)
		return
	}
	t.Columns[e] = nil
	for i := range whole {
		if name == "" || whole[i].name == name {
			t.Columns[e] = append(t.Columns[e], useOf(&whole[i]))
		}
	}
}

func (t *Trace) insert(s *sql.Insert, values int) {
	if t != nil && len(s.Columns) == 0 {
		t.Inserted[s.Table] = max(t.Inserted[s.Table], values)
	}
}

func (t *Trace) group(rel *catalog.Relation) {
	if t != nil && rel != nil && !slices.Contains(t.Grouped, rel) {
		t.Grouped = append(t.Grouped, rel)
	}
}
