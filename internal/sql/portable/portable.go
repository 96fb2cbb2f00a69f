// Package portable encodes a table's placement as SQL that PostgreSQL accepts, keeps and
// dumps again, and decodes it when such a dump is restored.
//
// PostgreSQL refuses unknown storage parameters, so the placement of a table is written as a
// check constraint that is always true:
//
//	CONSTRAINT helios_placement CHECK (ARRAY['helios.shard_key=tenant'] IS NOT NULL)
//
// A materialized view has no constraints; its query gets an unused common table expression of
// the same name that selects the same expression. docs/format/dump.md describes the items.
package portable

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// Name is the name of the constraint or common table expression. Underscores follow it when a
// user's own constraint has taken the name.
const Name = "helios_placement"

// Placement is what a restore needs to place a table as it was placed. pg_dump orders tables
// by name and adds primary keys and foreign keys last, so the options alone are not enough.
type Placement struct {
	// Options are the table's helios.* options.
	Options []sql.Option
	// Key names the columns that place the rows when no option names them.
	Key []string
	// Separate is set for a table in a colocation group made by colocate_with = 'none'.
	Separate bool
	// Group names other tables of that group, or of a single table's slot; a restore joins the first one that exists.
	Group []sql.Name
}

// Expr encodes the placement as an expression that is always true.
func (p *Placement) Expr() sql.Expr {
	items := &sql.ArrayExpr{At: -1}
	add := func(name, value string) {
		items.Elems = append(items.Elems, &sql.Literal{Kind: 's', Text: name + "=" + value, At: -1})
	}
	for _, o := range p.Options {
		add("helios."+o.Name, *o.Value)
	}
	for _, column := range p.Key {
		add("key", column)
	}
	if p.Separate {
		add("group", "separate")
	}
	for _, table := range p.Group {
		add("member", table.String())
	}
	return &sql.IsNull{Arg: items, Not: true, At: -1}
}

// Attach returns a copy of a materialized view's query that carries the placement.
func (p *Placement) Attach(q *sql.Select) *sql.Select {
	q = sql.Clone(q)
	if q.With == nil {
		q.With = &sql.With{}
	}
	name := Name
	for slices.ContainsFunc(q.With.CTEs, func(c sql.CTE) bool { return c.Name == name }) {
		name += "_"
	}
	carrier := &sql.Select{Targets: []sql.Target{{Expr: p.Expr()}}, At: -1}
	q.With.CTEs = append(q.With.CTEs, sql.CTE{Name: name, Query: carrier, At: -1})
	return q
}

// Detach returns the statement without its encoded placement, and that placement. For a
// statement that carries none it returns the statement itself and nil. An item that this
// version does not know is an error (22023), so that no placement is lost silently.
func Detach(s *sql.CreateTable) (*sql.CreateTable, *Placement, error) {
	rest := *s
	for i, c := range s.Constraints {
		if items := itemsOf(c.Name, c.Expr); items != nil {
			rest.Constraints = slices.Delete(slices.Clone(s.Constraints), i, i+1)
			p, err := decode(items)
			return &rest, p, err
		}
	}
	if !s.Materialized || s.Query.With == nil {
		return s, nil, nil
	}
	for i, c := range s.Query.With.CTEs {
		q, ok := c.Query.(*sql.Select)
		if !ok || len(q.Targets) != 1 {
			continue
		}
		if items := itemsOf(c.Name, q.Targets[0].Expr); items != nil {
			rest.Query = sql.Clone(s.Query)
			with := rest.Query.With
			if with.CTEs = slices.Delete(with.CTEs, i, i+1); len(with.CTEs) == 0 {
				rest.Query.With = nil
			}
			p, err := decode(items)
			return &rest, p, err
		}
	}
	return s, nil, nil
}

// itemsOf returns the strings of an expression that Expr wrote, or nil for any other name or
// expression. It accepts the casts that PostgreSQL adds when it dumps the expression.
func itemsOf(name string, e sql.Expr) []string {
	test, ok := e.(*sql.IsNull)
	if strings.TrimRight(name, "_") != Name || !ok || !test.Not {
		return nil
	}
	array, ok := test.Arg.(*sql.ArrayExpr)
	if !ok {
		return nil
	}
	var items []string
	for _, elem := range array.Elems {
		if cast, ok := elem.(*sql.Cast); ok {
			elem = cast.Arg
		}
		literal, ok := elem.(*sql.Literal)
		if !ok || literal.Kind != 's' {
			return nil
		}
		items = append(items, literal.Text)
	}
	return items
}

func decode(items []string) (*Placement, error) {
	p := &Placement{}
	for _, item := range items {
		name, value, _ := strings.Cut(item, "=")
		option, isOption := strings.CutPrefix(name, "helios.")
		switch {
		case isOption:
			p.Options = append(p.Options, sql.Option{Namespace: "helios", Name: option, Value: &value})
		case name == "key":
			p.Key = append(p.Key, value)
		case item == "group=separate":
			p.Separate = true
		case name == "member" && tableName(value) != nil:
			p.Group = append(p.Group, tableName(value))
		default:
			return nil, types.Errorf("22023", "unrecognized item %q in %s", item, Name).
				WithHint("Restore with the Helios version that wrote the dump, or replace %s with WITH (helios.…) options.", Name)
		}
	}
	return p, nil
}

// tableName parses a schema-qualified name; it returns nil for any other text.
func tableName(text string) sql.Name {
	e, _ := sql.ParseExpr(text) // a text that does not parse yields no column reference
	if ref, ok := e.(*sql.ColumnRef); ok && len(ref.Parts) == 2 && !ref.Star {
		return ref.Parts
	}
	return nil
}
