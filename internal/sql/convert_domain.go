package sql

import pg "github.com/pganalyze/pg_query_go/v6"

func (c *converter) createDomain(x *pg.CreateDomainStmt) *CreateDomain {
	d := &CreateDomain{Name: strs(x.Domainname), Type: c.typeName(x.TypeName)}
	if x.CollClause != nil {
		d.Collation = strs(x.CollClause.Collname)
	}
	for _, n := range x.Constraints {
		d.Constraints = append(d.Constraints, c.constraint(n.GetConstraint()))
	}
	return d
}

// domainChanges are the letters of the grammar.
var domainChanges = map[string]string{
	"T": "set default", "N": "drop not null", "O": "set not null", "C": "add", "X": "drop", "V": "validate",
}

func (c *converter) alterDomain(x *pg.AlterDomainStmt) *AlterDomain {
	d := &AlterDomain{
		Name: strs(x.TypeName), Kind: domainChanges[x.Subtype], Constraint: Constraint{Name: x.Name},
		IfExists: x.MissingOk, Cascade: cascade(x.Behavior),
	}
	switch d.Kind {
	case "set default":
		if d.Constraint.Expr = c.expr(x.Def); d.Constraint.Expr == nil {
			d.Kind = "drop default"
		}
	case "add":
		d.Constraint = c.constraint(x.Def.GetConstraint())
	}
	return d
}
