package plpgsql

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// variable is the state of one variable in one call.
type variable struct {
	collation string // that it has by %TYPE
	value     types.Value
	typ       catalog.TypeRef
	shape     *shape // of a row or record; nil for a scalar, and for a record before its first assignment

	elements *types.Composite // the row type of an array of a table's rows
	bytes    int64            // that Interpreter.memory counts for the value
	buffer   *buffer          // of an array that has been changed in place
}

// shape is the names and types of a record's fields. It is immutable.
type shape struct {
	names      []string
	types      []types.Type
	domains    []fieldDomain
	collations []string    // nil unless the fields are the columns of a relation or query
	declared   []types.OID // likewise; the domain of each field or 0, whether or not assignments check it
}

// fieldDomain says that a field was declared with a domain.
type fieldDomain struct {
	field  int
	domain types.OID
}

func plainType(oid types.OID) catalog.TypeRef { return catalog.TypeRef{Type: types.T(oid)} }

func declared(cat *catalog.Catalog, t catalog.TypeRef) variable {
	v := variable{typ: t}
	if v.hasRowType() {
		v.shape = shapeOfColumns(cat.RowColumns(t))
	} else if t.Row != 0 && !types.IsUserDefined(t.Type.OID) {
		if rel, ok := cat.ByOID(t.Row); ok {
			v.elements = rel.Composite()
		}
	}
	return v
}

func (v *variable) isRecord() bool { return types.IsRow(v.typ.Type.OID) }

// hasRowType reports whether the declaration fixes the fields of a record.
func (v *variable) hasRowType() bool {
	return v.typ.Row != 0 && v.isRecord() || types.IsComposite(v.typ.Type.OID)
}

func (v *variable) field(i int) types.Value {
	if v.value.IsNull() {
		return types.Null
	}
	return v.value.AsRecord()[i]
}

func shapeOfColumns(columns []catalog.Column) *shape {
	s := &shape{}
	for i, c := range columns {
		if c.Domain != 0 {
			s.domains = append(s.domains, fieldDomain{i, c.Domain})
		}
		s.names, s.types = append(s.names, c.Name), append(s.types, c.Type)
		s.collations, s.declared = append(s.collations, c.Collation), append(s.declared, c.Domain)
	}
	return s
}

func shapeOfFields(fields []builtin.Field) *shape {
	s := &shape{}
	for _, f := range fields {
		s.names, s.types, s.collations = append(s.names, f.Name), append(s.types, f.Type), append(s.collations, f.Collation)
		s.declared = append(s.declared, f.Domain)
	}
	return s
}

func shapeOfRecord(v types.Value) *shape {
	s := &shape{names: v.RecordNames(), types: v.RecordTypes()}
	for i := len(s.names); i < len(s.types); i++ {
		s.names = append(s.names, "f"+strconv.Itoa(i+1))
	}
	return s
}

func (s *shape) equal(o *shape) bool {
	return s == o || s != nil && o != nil && slices.Equal(s.types, o.types) && slices.Equal(s.names, o.names) &&
		slices.Equal(s.collations, o.collations) && slices.Equal(s.declared, o.declared)
}

// variable describes field i to the binder.
func (s *shape) variable(i, param int) builtin.Variable {
	v := builtin.Variable{Name: s.names[i], Type: s.types[i], Param: param}
	if s.collations != nil {
		v.Collation, v.Domain = s.collations[i], s.declared[i]
	}
	return v
}

func (s *shape) record(fields []types.Value) types.Value {
	return types.RecordNamed(fields, s.types, s.names)
}

// declaration is a variable as the body declares it.
type declaration struct {
	name              string
	index             int // in frame.vars
	typ               *typeSpec
	constant, notNull bool
	collation         string
	initial           *query
	cursor            *cursorDeclaration
	line              int
}

// typeSpec is a declared type, with the result of its last resolution.
type typeSpec struct {
	name     sql.TypeName
	ofColumn bool
	like     *target // of variable%TYPE
	epoch    Epoch
	resolved variable
}

// scope is a list of visible names, the innermost first.
type scope struct {
	up    *scope
	label string // of the block or loop that declares the name
	name  string
	decl  *declaration
}

// find returns the variable of a name, in a labelled block unless label is empty.
func (s *scope) find(label, name string) *declaration {
	for ; s != nil; s = s.up {
		if s.name == name && (label == "" || s.label == label) {
			return s.decl
		}
	}
	return nil
}

// resolve splits a qualified name into a variable and the name of one of its fields, if any.
func (s *scope) resolve(name sql.Name) (d *declaration, field string) {
	switch len(name) {
	case 1:
		return s.find("", name[0]), ""
	case 2:
		if d := s.find(name[0], name[1]); d != nil {
			return d, ""
		}
		return s.find("", name[0]), name[1]
	case 3:
		return s.find(name[0], name[1]), name[2]
	}
	return nil, ""
}

// Bindings maps the variables that one statement uses to its parameters. It implements binder.Variables.
type Bindings struct {
	frame  *frame // that runs the statement
	scope  *scope
	slots  []slot
	guards []guard
	stored bool
	exact  bool // see AsksForTypes
	// callCollation is catalog.Routine.Collation of the calls that the statement is planned for.
	callCollation string
	cat           *catalog.Catalog // of a body that is only bound: its frame has no interpreter
}

// slot is the source of one parameter.
type slot struct {
	variable int
	field    int // or one of the constants below
}

const (
	wholeValue = -1
	presence   = -2 // true unless the row is NULL
)

// guard is the type that a variable had when the statement was planned.
type guard struct {
	variable         int
	typ, domain, row types.OID
	shape            *shape
}

// Variable returns what a name means, or nil.
func (b *Bindings) Variable(name sql.Name) (*builtin.Variable, error) {
	d, field := b.scope.resolve(name)
	if d == nil {
		return nil, nil
	}
	v := b.use(d.index)
	switch {
	case field != "" && !v.isRecord():
		return nil, nil
	case field != "":
		i, err := fieldIndex(d, v, field)
		if err != nil {
			return nil, err
		}
		found := v.shape.variable(i, b.param(d.index, i))
		return &found, nil
	case v.shape == nil:
		return &builtin.Variable{
			Name: d.name, Type: v.typ.Type, Param: b.param(d.index, wholeValue), Elements: v.elements, Collation: b.collation(d, v),
			Domain: v.typ.Declared(),
		}, nil
	}
	row := &builtin.Variable{Name: d.name, Type: v.typ.Type, Param: b.param(d.index, presence), Row: true, Domain: v.typ.Declared()}
	for i := range v.shape.names {
		row.Fields = append(row.Fields, v.shape.variable(i, b.param(d.index, i)))
	}
	return row, nil
}

// collation returns the collation that a scalar variable is declared with, or that of its domain.
func (b *Bindings) collation(d *declaration, v *variable) string {
	if d.collation == "" && v.collation != "" {
		return v.collation
	}
	if d.collation == "" && b.callCollation == "" && v.typ.Domain != 0 {
		cat := b.cat
		if cat == nil {
			cat = b.frame.in.host.Catalog()
		}
		if domain, ok := cat.DomainByOID(v.typ.Domain); ok {
			return domain.Collation
		}
	}
	return d.collation
}

func fieldIndex(d *declaration, v *variable, field string) (int, error) {
	if v.shape == nil {
		return 0, types.Errorf("55000", "record %q is not assigned yet", d.name).
			WithDetail("The tuple structure of a not-yet-assigned record is indeterminate.")
	}
	i := slices.Index(v.shape.names, field)
	if i < 0 {
		return 0, types.Errorf("42703", "record %q has no field %q", d.name, field)
	}
	return i, nil
}

// Table returns a transition table of the trigger that is firing, or nil.
func (b *Bindings) Table(name string) *builtin.Variable {
	t := b.frame.program.trigger
	if t == nil || b.frame.firing == nil {
		return nil
	}
	def, d := b.frame.firing.Trigger, t.newTable
	if name == def.OldTable {
		d = t.oldTable
	} else if name != def.NewTable {
		return nil
	}
	v := b.use(d.index)
	table := &builtin.Variable{Name: name, Type: v.typ.Type, Param: b.param(d.index, wholeValue)}
	for i := range v.shape.names {
		table.Fields = append(table.Fields, v.shape.variable(i, 0))
	}
	return table
}

// Stored reports that the statement is of a body in the standard's form, whose names were resolved when
// it was defined.
func (b *Bindings) Stored() bool { return b.stored }

// AsksForTypes keeps the plan from serving the rows of other relations with the same columns.
func (b *Bindings) AsksForTypes() { b.exact = true }

// CallCollation returns the collation of the variables that have none of their own.
func (b *Bindings) CallCollation() string { return b.callCollation }

// Prefers says what a name means that is both a variable and a column.
func (b *Bindings) Prefers() string { return b.frame.program.prefers }

// Values returns the parameters for the variables as they are now.
func (b *Bindings) Values() []types.Value {
	for _, s := range b.slots {
		b.frame.vars[s.variable].read()
	}
	return b.Borrow()
}

// Borrow is Values for a caller that keeps no array among them, whole or in part, once it has returned.
func (b *Bindings) Borrow() []types.Value {
	out := make([]types.Value, len(b.slots))
	for i, s := range b.slots {
		switch v := &b.frame.vars[s.variable]; {
		case s.field == wholeValue:
			out[i] = v.value
		case s.field != presence:
			out[i] = v.field(s.field)
		case !v.value.IsNull():
			out[i] = types.Bool(true)
		}
	}
	return out
}

func (b *Bindings) use(index int) *variable {
	v := &b.frame.vars[index]
	if !slices.ContainsFunc(b.guards, func(g guard) bool { return g.variable == index }) {
		b.guards = append(b.guards, guard{index, v.typ.Type.OID, v.typ.Domain, v.typ.Row, v.shape})
	}
	return v
}

func (b *Bindings) param(variable, field int) int {
	s := slot{variable, field}
	if i := slices.Index(b.slots, s); i >= 0 {
		return i + 1
	}
	b.slots = append(b.slots, s)
	return len(b.slots)
}

// fits reports whether the variables of a frame have the types that the statement was planned for.
func (b *Bindings) fits(f *frame) bool {
	for _, g := range b.guards {
		v := &f.vars[g.variable]
		if v.typ.Type.OID != g.typ || v.typ.Domain != g.domain || b.exact && v.typ.Row != g.row || !v.shape.equal(g.shape) {
			return false
		}
	}
	return true
}
