package sql

import (
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
)

// Define is CREATE AGGREGATE, CREATE COLLATION or CREATE TYPE … AS RANGE, which take a list of attributes.
type Define struct {
	Kind        string // "aggregate", "collation" or "range"
	Name        Name
	Replace     bool
	IfNotExists bool
	Params      []Parameter // of an aggregate
	Attributes  []Attribute
}

// Attribute is name = value in a Define. The value is a type, which is also how the grammar reads the
// name of a function or collation; or else an operator, a constant or nothing.
type Attribute struct {
	Name     string
	Type     *TypeName
	Operator Name
	Value    *string
}

// Text returns a constant, or a word that is written without quotes.
func (a Attribute) Text() string {
	switch {
	case a.Value != nil:
		return *a.Value
	case a.Type != nil:
		return strings.Join(a.Type.Name, ".")
	}
	return strings.Join(a.Operator, ".")
}

// Object returns the value as the name of an object.
func (a Attribute) Object() Name {
	switch {
	case a.Type != nil:
		return a.Type.Name
	case a.Operator != nil:
		return a.Operator
	}
	return Name{a.Text()}
}

// AsType returns the value as a type.
func (a Attribute) AsType() TypeName {
	if a.Type != nil {
		return *a.Type
	}
	return TypeName{Name: a.Object(), At: -1}
}

func (*Define) statement() {}

// Tag is the command tag.
func (s *Define) Tag() string {
	if s.Kind == "range" {
		return "CREATE TYPE"
	}
	return "CREATE " + strings.ToUpper(s.Kind)
}

// define returns nil for other kinds of objects.
func (c *converter) define(x *pg.DefineStmt) Statement {
	s := &Define{Name: strs(x.Defnames), Replace: x.Replace, IfNotExists: x.IfNotExists}
	switch x.Kind {
	case pg.ObjectType_OBJECT_COLLATION:
		s.Kind, s.Attributes = "collation", c.attributes(x.Definition)
		return s
	case pg.ObjectType_OBJECT_AGGREGATE:
		s.Kind = "aggregate"
	default:
		return nil
	}
	if len(x.Args) == 2 { // the parameters, and how many of them are direct arguments
		if x.Args[1].GetInteger().GetIval() >= 0 {
			unsupported("CREATE AGGREGATE with ORDER BY")
		}
		s.Params = c.parameters(x.Args[0].GetList().GetItems())
	}
	for _, a := range c.attributes(x.Definition) {
		switch {
		case a.Name != "basetype" || !x.Oldstyle:
			s.Attributes = append(s.Attributes, a)
		case !strings.EqualFold(a.Text(), "any"):
			s.Params = []Parameter{{Mode: "in", Type: a.AsType()}}
		}
	}
	return s
}

func (c *converter) attributes(list []*pg.Node) (out []Attribute) {
	for _, n := range list {
		d := n.GetDefElem()
		a := Attribute{Name: d.Defname}
		switch {
		case d.Arg.GetTypeName() != nil:
			a.Type = new(c.typeName(d.Arg.GetTypeName()))
		case d.Arg.GetList() != nil && d.Defname == "from": // CREATE COLLATION … FROM name
			a.Type = &TypeName{Name: objectName(d.Arg), At: -1}
		case d.Arg.GetList() != nil:
			a.Operator = objectName(d.Arg)
		default:
			a.Value = c.option(d).Value
		}
		out = append(out, a)
	}
	return out
}

func (s *Define) print(p *Printer) {
	p.w("CREATE ")
	p.wIf(s.Replace, "OR REPLACE ")
	p.w(strings.TrimPrefix(s.Tag(), "CREATE "), " ")
	p.wIf(s.IfNotExists, "IF NOT EXISTS ")
	p.signatures(Signature{Name: s.Name, Listed: s.Kind == "aggregate", Params: s.Params, Star: len(s.Params) == 0})
	p.wIf(s.Kind == "range", " AS RANGE")
	p.w(" (")
	p.list(len(s.Attributes), func(i int) {
		a := s.Attributes[i]
		switch p.w(QuoteIdent(a.Name)); {
		case a.Type != nil:
			p.w(" = ")
			p.typeName(*a.Type)
		case len(a.Operator) > 1:
			last := len(a.Operator) - 1
			p.w(" = OPERATOR(", a.Operator[:last].String(), ".", a.Operator[last], ")")
		case a.Operator != nil:
			p.w(" = OPERATOR(", a.Operator[0], ")")
		case a.Value != nil:
			p.w(" = ", QuoteLiteral(*a.Value))
		}
	})
	p.w(")")
}
