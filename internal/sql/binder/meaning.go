package binder

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Meanings is what names of a statement mean that would mean another thing, or nothing, if the
// relations of the statement got more columns.
type Meanings struct {
	Columns  map[*sql.ColumnRef]string     // the item of FROM that a bare name finds its column in
	Joins    map[*sql.Join][]string        // the columns of a NATURAL join
	Groups   map[*sql.ColumnRef]int        // the select item, counted from 1, that a name in GROUP BY stands for
	Stars    map[*sql.ColumnRef][]sql.Name // the columns of a star, if each has a name that finds it
	Calls    map[sql.Expr]*builtin.Func    // the function that a call, an operator or a comparison resolves to
	Literals map[*sql.Literal]*ir.Const    // the value of a string that is read as a user-defined type
	Dated    map[*sql.Literal]types.Type   // the type of a string that is read as a date, a time or an interval, or has one
	// SearchObjects has the user's text search configuration or dictionary that a string names.
	SearchObjects map[*sql.Literal]SearchObject
	// Trace takes what the dependency graph needs besides; nil when nobody asks.
	Trace *Trace

	sources  map[*sql.ColumnRef]*scopeCol // of each reference, for BindPolicy
	resolved map[*sql.FuncCall]resolution
	current  sql.Expr // the expression being bound
	operands *operands
}

// enter makes e the expression being bound until its result is called.
func (m *Meanings) enter(e sql.Expr) (leave func()) {
	outer := m.current
	m.current = e
	return func() { m.current = outer }
}

func (m *Meanings) call(e sql.Expr, fn *builtin.Func) {
	if m == nil {
		return
	}
	if m.Calls == nil {
		m.Calls = make(map[sql.Expr]*builtin.Func)
	}
	m.Calls[e] = fn
}

func (m *Meanings) literal(e *sql.Literal, v types.Value, t types.Type) {
	if m == nil || !types.IsUserDefined(t.OID) {
		return
	}
	if m.Literals == nil {
		m.Literals = make(map[*sql.Literal]*ir.Const)
	}
	m.Literals[e] = &ir.Const{Value: v, Typ: t}
}

// operator records the function of an operator for the expression being bound.
func (m *Meanings) operator(fn *builtin.Func) {
	if m != nil && m.current != nil {
		m.call(m.current, fn)
	}
}

// source records what a column reference stands for.
func (m *Meanings) source(e *sql.ColumnRef, c *scopeCol) {
	if m != nil && m.sources != nil && c != nil {
		m.sources[e] = c
	}
}

func (m *Meanings) group(e *sql.ColumnRef, item int) {
	if m == nil {
		return
	}
	if m.Groups == nil {
		m.Groups = make(map[*sql.ColumnRef]int)
	}
	m.Groups[e] = item
}

func (m *Meanings) join(j *sql.Join, columns []string) {
	if m == nil {
		return
	}
	if m.Joins == nil {
		m.Joins = make(map[*sql.Join][]string)
	}
	m.Joins[j] = columns
}

// mean notes which item of FROM a bare name's column is of, where the item's own name says it. In
// a query over nothing but that item the name finds it first anyway.
func (k *block) mean(e *sql.ColumnRef, c *scopeCol) {
	m := k.b.env.Meanings
	if o := m.recording(); o != nil {
		source := ColumnSource{Col: c.from}
		if c.of != "" && c.row == nil && k.finds(sql.Name{c.of, e.Parts[len(e.Parts)-1]}, c.expr) {
			source.Item = c.of
		}
		o.sources[e] = source
	}
	if m == nil || len(e.Parts) != 1 || c.of == "" {
		return
	}
	if k.scope != nil && len(k.scope.tables) == 1 && k.scope.tables[0].name == c.of {
		return
	}
	if !k.finds(sql.Name{c.of, e.Parts[0]}, c.expr) {
		return
	}
	if m.Columns == nil {
		m.Columns = make(map[*sql.ColumnRef]string)
	}
	m.Columns[e] = c.of
}

// meanStar notes the columns that a star stands for.
func (k *block) meanStar(e *sql.ColumnRef, cols []scopeCol) {
	m := k.b.env.Meanings
	if m == nil {
		return
	}
	m.Trace.star(e, cols)
	names := make([]sql.Name, len(cols))
	for i, c := range cols {
		if names[i] = (sql.Name{c.of, c.name}); c.of == "" {
			names[i] = names[i][1:]
		}
		if !k.finds(names[i], c.expr) {
			return
		}
	}
	if m.Stars == nil {
		m.Stars = make(map[*sql.ColumnRef][]sql.Name)
	}
	m.Stars[e] = names
}

// finds tells whether a name means that value here.
func (k *block) finds(name sql.Name, value ir.Expr) bool {
	c, err := k.resolve(name)
	return err == nil && c != nil && ir.Key(c.expr) == ir.Key(value)
}

func (m *Meanings) searchObject(e *sql.Literal, v types.Value, t types.Type, cat *catalog.Catalog) {
	if m == nil || e == nil || t.OID != types.RegconfigOID && t.OID != types.RegdictionaryOID {
		return
	}
	if d, ok := cat.TextSearch().ByOID(types.OID(v.AsInt())); ok {
		if m.SearchObjects == nil {
			m.SearchObjects = map[*sql.Literal]SearchObject{}
		}
		m.SearchObjects[e] = SearchObject{d.OID, cat.TextSearchName(d)}
	}
}

// SearchObject is a text search configuration or dictionary with its qualified name.
type SearchObject struct {
	OID  types.OID
	Name sql.Name
}
