package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// KindComposite is the kind of the relation that holds the attributes of a composite type.
const KindComposite = 'c'

// TypeRef is a type as a routine declares it.
type TypeRef struct {
	Type   types.Type `json:"type"`             // record, or record[], for a table's row type; the base type of a domain
	Row    types.OID  `json:"row,omitempty"`    // the relation whose row type it is
	Domain types.OID  `json:"domain,omitempty"` // the domain that it is
}

// Parameter modes, as in pg_proc.proargmodes.
const (
	ModeIn       = 'i'
	ModeOut      = 'o'
	ModeInOut    = 'b'
	ModeVariadic = 'v'
	ModeTable    = 't'
)

// Parameter is a parameter of a routine.
type Parameter struct {
	Name string `json:"name,omitempty"`
	Mode byte   `json:"mode"`
	TypeRef
	Default string `json:"default,omitempty"` // SQL text
}

// Input reports whether the caller supplies the parameter's value.
func (p Parameter) Input() bool { return p.Mode != ModeOut && p.Mode != ModeTable }

// Output reports whether the parameter is part of the result.
func (p Parameter) Output() bool { return p.Mode != ModeIn && p.Mode != ModeVariadic }

// Function is a function or procedure that a user has created.
type Function struct {
	OID      types.OID `json:"oid"`
	Database types.OID `json:"database,omitempty"` // as in Schema
	Schema   string    `json:"schema"`
	Name     string    `json:"name"`
	Owner    types.OID `json:"owner"`
	ACL      []Grant   `json:"acl,omitempty"`
	Comment  string    `json:"comment,omitempty"`

	Procedure bool        `json:"procedure,omitempty"`
	Params    []Parameter `json:"params,omitempty"`
	Result    TypeRef     `json:"result"`
	SetOf     bool        `json:"setOf,omitempty"`

	Language string `json:"language"` // "sql" or "plpgsql"
	Source   string `json:"source"`
	// Standard is "return" or "atomic" for a body in the standard's form. Source then holds
	// its statements with qualified names.
	Standard string `json:"standard,omitempty"`

	Volatility byte      `json:"volatility"` // as in pg_proc.provolatile
	Parallel   byte      `json:"parallel"`   // as in pg_proc.proparallel
	Strict     bool      `json:"strict,omitempty"`
	Definer    bool      `json:"definer,omitempty"`
	Leakproof  bool      `json:"leakproof,omitempty"`
	Cost       float64   `json:"cost"`
	Rows       float64   `json:"rows,omitempty"`
	Settings   []Setting `json:"settings,omitempty"`

	// Computes reports that the body itself names no table, runs no command and sends no
	// notice. Calls are then the bare names of the functions that it calls.
	Computes bool     `json:"computes,omitempty"`
	Calls    []string `json:"calls,omitempty"`

	Aggregate  *Aggregate `json:"aggregate,omitempty"`  // nil unless it is an aggregate, which has no body; never changed in place
	Constructs types.OID  `json:"constructs,omitempty"` // the range type with which it was created
}

// Access is who may execute the routine.
func (f *Function) Access() Access { return Access{FunctionObject, f.Owner, f.ACL} }

// Kind is "function", "procedure" or "aggregate".
func (f *Function) Kind() string {
	if f.Aggregate != nil {
		return "aggregate"
	}
	if f.Procedure {
		return "procedure"
	}
	return "function"
}

// Inputs returns the parameters that identify the routine among its overloads.
func (f *Function) Inputs() []Parameter {
	return slices.DeleteFunc(slices.Clone(f.Params), func(p Parameter) bool { return !p.Input() })
}

// Outputs returns the parameters that make up the result.
func (f *Function) Outputs() []Parameter {
	return slices.DeleteFunc(slices.Clone(f.Params), func(p Parameter) bool { return !p.Output() })
}

// Passed returns the parameters that a call lists: CALL has placeholders for the outputs.
func (f *Function) Passed() []Parameter {
	if f.Procedure {
		return f.Params
	}
	return f.Inputs()
}

// Uses reports whether a parameter or the result has a type that matches.
func (f *Function) Uses(matches func(TypeRef) bool) bool {
	return matches(f.Result) || f.Aggregate != nil && matches(f.Aggregate.State) || slices.ContainsFunc(f.Params, func(p Parameter) bool { return matches(p.TypeRef) })
}

func (f *Function) key() objectKey { return objectKey{f.Database, f.Name, f.OID} }

// FunctionByOID finds a routine in whichever database it is.
func (c *Catalog) FunctionByOID(oid types.OID) (*Function, bool) {
	if c.reads != nil {
		c.reads.add(rowLock(oidKey(functionRow, oid)), false)
	}
	return c.functions.byOID.get(oid)
}

// Functions returns the database's routines in order of OID.
func (c *Catalog) Functions() []*Function { return c.functions.in(c.number) }

// FunctionsNamed returns the database's routines of a name in all schemas, in order of OID.
func (c *Catalog) FunctionsNamed(name string) []*Function {
	if c.reads != nil {
		c.reads.add(functionLock(c.number, name), false)
	}
	c.dependencies.addName(name)
	named := c.functions.named(c.number, name)
	c.dependencies.found(len(named))
	return named
}

// Overloads returns the routines that a name can mean under a search path, in the order of the path.
func (c *Catalog) Overloads(searchPath []string, name sql.Name) []*Function {
	schema, bare, err := c.splitName(name)
	if err != nil {
		return nil
	}
	if schema != "" {
		searchPath = []string{schema}
	}
	found := slices.DeleteFunc(c.FunctionsNamed(bare), func(f *Function) bool { return !slices.Contains(searchPath, f.Schema) })
	slices.SortStableFunc(found, func(a, b *Function) int {
		return slices.Index(searchPath, a.Schema) - slices.Index(searchPath, b.Schema)
	})
	return found
}

// allCalled reports whether ok holds for f and for every routine that its body may call,
// directly or not, under any search path.
func (c *Catalog) allCalled(f *Function, ok func(*Function) bool) bool {
	seen := map[types.OID]bool{f.OID: true}
	for queue := []*Function{f}; len(queue) > 0; queue = queue[1:] {
		if !ok(queue[0]) {
			return false
		}
		for _, name := range queue[0].Calls {
			for _, callee := range c.FunctionsNamed(name) {
				if !seen[callee.OID] {
					seen[callee.OID] = true
					queue = append(queue, callee)
				}
			}
		}
	}
	return true
}

// SelfContained reports whether a routine, with all that it calls, only computes.
func (c *Catalog) SelfContained(f *Function) bool {
	return c.allCalled(f, func(f *Function) bool {
		return f.Computes && !slices.Contains(f.Calls, "pg_notify") && !slices.Contains(f.Calls, "pg_logical_emit_message")
	})
}

// Portable reports whether a function returns the same result without the caller's session. It
// then finds the functions that it calls in its own schema or in public. Shards do not check
// EXECUTE inside a body, so PUBLIC must have it on each of them.
func (c *Catalog) Portable(f *Function, needsSession func(name string) bool) bool {
	return c.allCalled(f, func(g *Function) bool {
		namesakes := c.FunctionsNamed(g.Name)
		return g.Computes && g.Volatility == 'i' && !g.Definer && len(g.Settings) == 0 && !slices.ContainsFunc(g.Calls, needsSession) &&
			(g == f || (g.Schema == f.Schema || g.Schema == "public") && c.May(0, g.Access(), "X") &&
				!slices.ContainsFunc(namesakes, func(o *Function) bool { return o.Schema != g.Schema }))
	})
}

// PutFunction adds a routine, or replaces the one with its OID.
func (e *Edit) PutFunction(f *Function) {
	if !e.draft.functions.byOID.has(f.OID) {
		f.Database = e.draft.number
	}
	e.draft.functions.put(f)
	e.changed[oidKey(functionRow, f.OID)] = true
}

// DropFunction removes a routine. The caller removes what depends on it.
func (e *Edit) DropFunction(oid types.OID) {
	e.draft.functions.remove(oid)
	e.changed[oidKey(functionRow, oid)] = true
}

// Routine is a function as one call in a plan uses it, with its polymorphic types settled.
type Routine struct {
	*Function
	Catalog *Catalog  // in which the call was bound
	Types   []TypeRef // of Params
	Returns TypeRef
	// Columns are those of a result that is a row; nil for a value, or a record of unknown shape.
	Columns []Column
	// OutputDomains are the domains of Columns that are output parameters, or nil.
	OutputDomains []types.OID
	// Verifies is nil unless the routine stands for a built-in function whose result has to pass domains. It has no body.
	Verifies *Verification
	// Spread asks for rows of Columns, as FROM wants them, instead of one value per row.
	Spread bool
	// Contained and OnShards are Catalog.SelfContained and Catalog.Portable.
	Contained, OnShards bool
	// Pinned reports that the call casts arguments to polymorphic types, to exclude other overloads.
	Pinned bool
	// Collation is that of the call's arguments, which the parameters and variables take. It is empty
	// if they are ordered as the database's default.
	Collation string
}

// SelfContained implements builtin.Routine.
func (r *Routine) SelfContained() bool { return r.Contained }

// RowColumns returns the columns of the row type that t refers to, nil for another type.
func (c *Catalog) RowColumns(t TypeRef) []Column {
	rel, ok := c.ByOID(t.Row)
	if types.IsComposite(t.Type.OID) { // also one that a column or a polymorphic argument supplies
		rel, ok = c.CompositeByOID(t.Type.OID)
	}
	if !ok || !types.IsRow(t.Type.OID) {
		return nil
	}
	columns := []Column{}
	for _, column := range rel.Visible() {
		columns = append(columns, *column)
	}
	return columns
}

// TypeText prints a declared type, with its schema unless the search path leads to it.
func (c *Catalog) TypeText(t TypeRef, searchPath []string) string {
	var name sql.Name
	if rel, ok := c.ByOID(t.Row); ok {
		name = sql.Name{rel.Schema, rel.Name}
	} else if d, ok := c.DomainByOID(t.Domain); ok {
		return visibleName(sql.Name{d.Schema, d.Name}, searchPath)
	} else if e, ok := c.EnumByOID(cmp.Or(types.ElemOf(t.Type.OID), t.Type.OID)); ok {
		name = sql.Name{e.Schema, e.Name}
	} else {
		return t.Type.OID.Name()
	}
	if types.IsArray(t.Type.OID) {
		return visibleName(name, searchPath) + "[]"
	}
	return visibleName(name, searchPath)
}

func visibleName(name sql.Name, searchPath []string) string {
	if name[0] == "pg_catalog" || slices.Contains(searchPath, name[0]) {
		name = name[1:]
	}
	return name.String()
}

// Signature prints a routine as regprocedure does: name(type,type).
func (c *Catalog) Signature(f *Function, searchPath []string) string {
	var args []string
	for _, p := range f.Inputs() {
		args = append(args, c.TypeText(p.TypeRef, searchPath))
	}
	return visibleName(sql.Name{f.Schema, f.Name}, searchPath) + "(" + strings.Join(args, ",") + ")"
}

// Names splits the value of a routine's SET search_path, which its definition has quoted.
func (s Setting) Names() (out []string) {
	tokens, _ := sql.Scan(s.Value) // the empty name "" does not scan, and names no schema
	for _, t := range tokens {
		if t.Kind != sql.SymbolToken {
			out = append(out, t.Text)
		}
	}
	return out
}
